// GET /api/v1/topics and /api/v1/messages: what is being published, on all nodes.
//
// Purpose: the dashboard's live topic tree and `skeinmqctl subscribe` poll these routes, so they
// need no MQTT listener and no MQTT user. Thread: any of the API's. Limits: those of
// trace::TopicWatches and trace::MessageFeeds.
#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "broker/access/auth/topic_rules.h"
#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/gather.h"
#include "broker/admin/traces/traces.h"
#include "broker/base/base64.h"
#include "broker/base/status.h"
#include "broker/mqtt/client_codec.h"
#include "broker/routing/topic.h"

namespace skein::admin {
namespace {

// With the names that POST /api/v1/publish takes.
Json WatchedPropertiesJson(const trace::WatchedMessage& watched) {
  if (!watched.properties) return {};
  Json json = Json::object();
  if (watched.expiry_seconds != mqtt::Message::kNoExpiry)
    json["expiry_seconds"] = watched.expiry_seconds;
  if (watched.properties->empty()) return json;
  const mqtt::MessagePtr message = mqtt::Message::Make({.properties = *watched.properties});
  const mqtt::Properties properties = mqtt::PropertiesOf(*message);
  if (properties.payload_format_indicator == 1) json["payload_is_utf8"] = true;
  if (!properties.content_type.empty()) json["content_type"] = properties.content_type;
  if (!properties.response_topic.empty()) json["response_topic"] = properties.response_topic;
  if (!properties.correlation_data.empty())
    json["correlation_data_base64"] = Base64(properties.correlation_data);
  mqtt::ForEachUserProperty(properties, [&](std::string_view name, std::string_view value) {
    json["user_properties"].push_back(Json::array({name, value}));
  });
  return json;
}

Json WatchedMessageJson(const trace::WatchedMessage& message) {
  return {{"time", TimeOf(message.time)},
          {"client_id", OrNull(message.client_id)},
          {"properties", WatchedPropertiesJson(message)},
          {"qos", static_cast<int>(message.qos)},
          {"retain", message.retain},
          {"payload_bytes", message.payload_bytes},
          {"payload_base64", Base64(message.payload)}};
}

Json WatchedTopicJson(const trace::WatchedTopic& topic, const std::string& node) {
  Json messages = Json::array();
  for (const trace::WatchedMessage& message : topic.messages)
    messages.push_back(WatchedMessageJson(message));
  return {{"topic", topic.topic},
          {"node", node},
          {"count", topic.count},
          {"messages", std::move(messages)}};
}

absl::StatusOr<std::string> WatchedFilterOf(const Request& request) {
  const std::string filter = ParameterOf(request, "filter").value_or("#");
  if (filter.starts_with("$share/") ||
      routing::ValidateTopicFilter(filter, UINT32_MAX) != routing::FilterError::kOk)
    return absl::InvalidArgumentError(
        "filter: a topic filter without $share/ is needed, such as plant/+/temp; + must be a whole "
        "level, and # the whole last level");
  return filter;
}

Response RefuseWatch(const absl::Status& why) {
  return absl::IsResourceExhausted(why) ? Fail(429, std::string(why.message())) : Fail(why);
}

Response WatchHere(const ApiOptions& api, const std::string& filter, uint64_t after) {
  const absl::StatusOr<trace::TopicChanges> changes = api.traces->WatchTopics(filter, after);
  if (!changes.ok()) return RefuseWatch(changes.status());
  Json topics = Json::array();
  for (const trace::WatchedTopic& topic : changes->topics)
    topics.push_back(WatchedTopicJson(topic, api.node_name()));
  return Ok(
      {{"topics", std::move(topics)}, {"last", changes->last}, {"evicted", changes->evicted}});
}

Reply WatchTopics(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const std::string filter, WatchedFilterOf(request));
  ASSIGN_OR_RETURN(auto after, AfterOf(request));
  Response mine = WatchHere(api, filter, after[api.node_name()]);
  if (request.from_node || mine.status != 200) return mine;
  Parts parts = Gather(request, api.peers, api.node_name(), mine);
  uint64_t evicted = 0;
  for (const Part& part : parts.parts) {
    if (part.status != 200) {
      parts.silent.push_back(part.node);
      continue;
    }
    after[part.node] = part.json->value("last", uint64_t{0});
    evicted += part.json->value("evicted", uint64_t{0});
  }
  return Ok({{"topics", RowsOf(&parts, "topics")},
             {"last", AfterText(after)},
             {"evicted", evicted},
             {"silent_nodes", parts.silent}});
}

Response FollowHere(const ApiOptions& api, const std::string& filter,
                    const std::map<std::string, uint64_t>& after) {
  const std::string node = api.node_name();
  const absl::StatusOr<trace::FeedPage> page = api.traces->ReadFeed(
      filter, after.contains(node) ? std::optional(after.at(node)) : std::nullopt);
  if (!page.ok()) return RefuseWatch(page.status());
  Json messages = Json::array();
  for (const trace::FedMessage& message : page->messages) {
    Json& row = messages.emplace_back(WatchedMessageJson(message.watched));
    row["topic"] = message.topic;
    row["node"] = node;
  }
  return Ok({{"messages", std::move(messages)},
             {"last", page->last},
             {"lost", page->lost},
             {"interrupted", page->interrupted}});
}

Reply FollowMessages(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const std::string filter, WatchedFilterOf(request));
  if (auth::IsOwnTopic(filter)) return Fail(403, "filter: these topics are the broker's own");
  ASSIGN_OR_RETURN(auto after, AfterOf(request));
  Response mine = FollowHere(api, filter, after);
  if (request.from_node || mine.status != 200) return mine;
  Parts parts = Gather(request, api.peers, api.node_name(), mine);
  AddFailures(&parts);
  const bool begun = !after.empty();
  uint64_t lost = 0;
  Json interrupted = Json::array();
  for (const Part& part : parts.parts) {
    if (part.status != 200) continue;
    if (part.json->value("interrupted", false) || (begun && !after.contains(part.node)))
      interrupted.push_back(part.node);
    after[part.node] = CountOf(*part.json, "last");
    lost += CountOf(*part.json, "lost");
  }
  std::vector<Json> rows = RowsOf(&parts, "messages");
  std::stable_sort(rows.begin(), rows.end(), [](const Json& a, const Json& b) {
    return StringOf(a, "time") < StringOf(b, "time");
  });
  return Ok({{"messages", std::move(rows)},
             {"last", AfterText(after)},
             {"lost", lost},
             {"interrupted_nodes", std::move(interrupted)},
             {"silent_nodes", parts.silent}});
}

}  // namespace

void AddTopicRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/topics", Role::kOperate, {"filter", "after"}, &api, WatchTopics);
  router->Add("GET", "/api/v1/messages", Role::kOperate, {"filter", "after"}, &api, FollowMessages);
}

}  // namespace skein::admin
