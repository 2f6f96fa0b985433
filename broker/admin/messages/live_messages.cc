// GET /api/v1/topics and /api/v1/messages: what is being published, on all nodes.
//
// Purpose: the dashboard's live topic tree and `skeinmqctl subscribe` poll these routes, so they
// need no MQTT listener and no MQTT user. Thread: any of the API's. Limits: those of
// trace::TopicWatches and trace::MessageFeeds.
#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/admin/api.h"
#include "broker/admin/messages/payload_viewer.h"
#include "broker/admin/operations/messages.h"
#include "broker/admin/traces/traces.h"
#include "broker/base/base64.h"
#include "broker/mqtt/client_codec.h"
#include "broker/routing/topic.h"

namespace skein::admin {
namespace {

ops::Nullable<ops::MessageProperties> WatchedPropertiesOf(const trace::WatchedMessage& watched) {
  if (!watched.properties) return {};
  ops::MessageProperties shown;
  if (watched.expiry_seconds != mqtt::Message::kNoExpiry)
    shown.expiry_seconds = watched.expiry_seconds;
  if (watched.properties->empty()) return shown;
  const mqtt::MessagePtr message = mqtt::Message::Make({.properties = *watched.properties});
  const mqtt::Properties properties = mqtt::PropertiesOf(*message);
  if (properties.payload_format_indicator == 1) shown.payload_is_utf8 = true;
  shown.content_type = ops::UnlessEmpty(std::string(properties.content_type));
  shown.response_topic = ops::UnlessEmpty(std::string(properties.response_topic));
  shown.correlation_data_base64 = ops::UnlessEmpty(Base64(properties.correlation_data));
  std::vector<ops::Texts> pairs;
  mqtt::ForEachUserProperty(properties, [&](std::string_view name, std::string_view value) {
    pairs.push_back({std::string(name), std::string(value)});
  });
  shown.user_properties = ops::UnlessEmpty(std::move(pairs));
  return shown;
}

ops::WatchedMessage WatchedMessageOf(const trace::WatchedMessage& message) {
  return {.time = ops::TimeOrNull(message.time),
          .client_id = ops::OrNull(message.client_id),
          .username = ops::OrNull(message.user_name),
          .properties = WatchedPropertiesOf(message),
          .qos = static_cast<uint8_t>(message.qos),
          .retain = message.retain,
          .payload_bytes = message.payload_bytes,
          .payload_base64 = Base64(message.payload)};
}

// The node that was asked decodes, so that answers between nodes keep their size.
constexpr size_t kLiveJsonBytes = 32u << 20;

void AddDecoded(const std::string& topic, PayloadViewer* viewer, ops::WatchedMessage* message) {
  if (!viewer->has_formats()) return;
  std::string payload;
  absl::Base64Unescape(message->payload_base64, &payload);
  message->decoded = viewer->View({.topic = topic, .payload = payload, .retain = message->retain},
                                  message->payload_bytes);
}

absl::Status CheckWatchedFilter(const std::string& filter) {
  if (!filter.starts_with("$share/") &&
      routing::ValidateTopicFilter(filter, UINT32_MAX) == routing::FilterError::kOk)
    return absl::OkStatus();
  return absl::InvalidArgumentError(
      "filter: a topic filter without $share/ is needed, such as plant/+/temp; + must be a whole "
      "level, and # the whole last level");
}

Response RefuseWatch(const absl::Status& why) {
  return absl::IsResourceExhausted(why) ? Fail(429, std::string(why.message())) : Fail(why);
}

Result<ops::WatchTopics::Part> WatchOwnTopics(const ApiOptions& api,
                                              const Call<ops::WatchTopics>& call) {
  const std::string& filter = call.parameters.filter;
  RETURN_IF_ERROR(CheckWatchedFilter(filter));
  ASSIGN_OR_RETURN(auto after, AfterOf(call.parameters.after));
  const auto changes = api.traces->WatchTopics(filter, after[api.node_name()]);
  if (!changes.ok()) return RefuseWatch(changes.status());
  ops::WatchTopics::Part part{.last = changes->last, .evicted = changes->evicted};
  for (const trace::WatchedTopic& topic : changes->topics) {
    part.topics.push_back({topic.topic, api.node_name(), topic.count});
    for (const trace::WatchedMessage& message : topic.messages)
      part.topics.back().messages.push_back(WatchedMessageOf(message));
  }
  return part;
}

Result<ops::Topics> WatchAllTopics(const ApiOptions& api, const Call<ops::WatchTopics>& call) {
  const auto mine = WatchOwnTopics(api, call);
  if (!mine.has_value()) return mine.ToResponse();
  auto parts = GatherParts(api, call, mine);
  parts.CountFailuresAsSilent();
  ASSIGN_OR_RETURN(auto after, AfterOf(call.parameters.after));
  ops::Topics all;
  for (const auto& each : parts.answers) {
    if (!each.value) continue;
    after[each.node] = each.value->last;
    all.evicted += each.value->evicted;
  }
  all.topics = parts.TakeRows(&ops::WatchTopics::Part::topics);
  PayloadViewer viewer(api, kLiveJsonBytes);
  for (ops::WatchedTopic& row : all.topics) {
    for (ops::WatchedMessage& message : row.messages)
      AddDecoded(row.topic, &viewer, &message);
  }
  all.last = AfterText(after);
  all.silent_nodes = parts.silent;
  return all;
}

Result<ops::FollowMessages::Part> FollowOwnMessages(const ApiOptions& api,
                                                    const Call<ops::FollowMessages>& call) {
  const std::string& filter = call.parameters.filter;
  RETURN_IF_ERROR(CheckWatchedFilter(filter));
  if (auth::IsOwnTopic(filter)) return Fail(403, "filter: these topics are the broker's own");
  ASSIGN_OR_RETURN(const auto after, AfterOf(call.parameters.after));
  const std::string& node = api.node_name();
  const absl::StatusOr<trace::FeedPage> page = api.traces->ReadFeed(
      filter, after.contains(node) ? std::optional(after.at(node)) : std::nullopt, {});
  if (!page.ok()) return RefuseWatch(page.status());
  ops::FollowMessages::Part part{{}, page->last, page->lost, page->interrupted};
  for (const trace::FedMessage& message : page->messages)
    part.messages.push_back({WatchedMessageOf(message.watched), message.topic, node});
  return part;
}

// The followed nodes that have failed over or left. Their last messages were not read.
ops::Texts DepartedNodes(const ops::Map<uint64_t>& after,
                         const PartsFor<ops::FollowMessages>& parts) {
  ops::Texts nodes;
  for (const auto& [node, last] : after)
    nodes.push_back(node);
  RemoveNodes(parts.silent, &nodes);
  for (const auto& each : parts.answers)
    std::erase(nodes, each.node);
  return nodes;
}

Result<ops::LiveMessages> FollowAllMessages(const ApiOptions& api,
                                            const Call<ops::FollowMessages>& call) {
  const auto mine = FollowOwnMessages(api, call);
  if (!mine.has_value()) return mine.ToResponse();
  auto parts = GatherParts(api, call, mine);
  parts.CountFailuresAsSilent();
  ASSIGN_OR_RETURN(auto after, AfterOf(call.parameters.after));
  const bool begun = !after.empty();
  ops::LiveMessages all;
  all.interrupted_nodes = DepartedNodes(after, parts);
  for (const std::string& node : all.interrupted_nodes)
    after.erase(node);
  for (const auto& each : parts.answers) {
    if (!each.value) continue;
    if (each.value->interrupted || (begun && !after.contains(each.node)))
      all.interrupted_nodes.push_back(each.node);
    after[each.node] = each.value->last;
    all.lost += each.value->lost;
  }
  all.messages = parts.TakeRows(&ops::FollowMessages::Part::messages);
  PayloadViewer viewer(api, kLiveJsonBytes);
  for (ops::LiveMessage& message : all.messages)
    AddDecoded(message.topic, &viewer, &message);
  std::ranges::stable_sort(all.messages, {}, [](const ops::LiveMessage& message) {
    return message.time.value_or(ops::Time()).ms;
  });
  all.last = AfterText(after);
  all.silent_nodes = parts.silent;
  return all;
}

}  // namespace

void AddTopicRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::WatchTopics>(&api, WatchOwnTopics, WatchAllTopics);
  router->Add<ops::FollowMessages>(&api, FollowOwnMessages, FollowAllMessages);
}

}  // namespace skein::admin
