// GET /api/v1/topics: the topics that are being published to, on all nodes.
//
// Purpose: the dashboard's live topic tree reads it once a second, so it needs no MQTT listener and
// no MQTT user. Thread: any of the API's. Limits: those of trace::TopicWatch and
// trace::TopicWatches.
#include <nlohmann/json.hpp>
#include <utility>

#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/gather.h"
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

Json WatchedTopicJson(const trace::WatchedTopic& topic, const std::string& node) {
  Json messages = Json::array();
  for (const trace::WatchedMessage& message : topic.messages) {
    messages.push_back({{"time", TimeOf(message.time)},
                        {"client_id", OrNull(message.client_id)},
                        {"properties", WatchedPropertiesJson(message)},
                        {"qos", static_cast<int>(message.qos)},
                        {"retain", message.retain},
                        {"payload_bytes", message.payload_bytes},
                        {"payload_base64", Base64(message.payload)}});
  }
  return {{"topic", topic.topic},
          {"node", node},
          {"count", topic.count},
          {"messages", std::move(messages)}};
}

Response WatchHere(const ApiOptions& api, const std::string& filter, uint64_t after) {
  const absl::StatusOr<trace::TopicChanges> changes = api.traces->WatchTopics(filter, after);
  if (absl::IsResourceExhausted(changes.status()))
    return Fail(429, std::string(changes.status().message()));
  if (!changes.ok()) return Fail(changes.status());
  Json topics = Json::array();
  for (const trace::WatchedTopic& topic : changes->topics)
    topics.push_back(WatchedTopicJson(topic, api.node->name()));
  return Ok(
      {{"topics", std::move(topics)}, {"last", changes->last}, {"evicted", changes->evicted}});
}

Reply WatchTopics(const ApiOptions& api, const Request& request) {
  const std::string filter = ParameterOf(request, "filter").value_or("#");
  if (filter.starts_with("$share/") ||
      routing::ValidateTopicFilter(filter, UINT32_MAX) != routing::FilterError::kOk)
    return Fail(400, "filter: a topic filter without $share/ is needed, such as plant/+/temp");
  ASSIGN_OR_RETURN(auto after, AfterOf(request));
  Response mine = WatchHere(api, filter, after[api.node->name()]);
  if (request.from_node || mine.status != 200) return mine;
  Parts parts = Gather(request, api.peers, api.node->name(), mine);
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

}  // namespace

void AddTopicRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/topics", Role::kOperate, {"filter", "after"}, &api, WatchTopics);
}

}  // namespace skein::admin
