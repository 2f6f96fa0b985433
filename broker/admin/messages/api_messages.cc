// Requests about retained messages, and publishing.
//
// Purpose: /api/v1/retained and /api/v1/publish. Every node has all retained messages, so this one
// answers alone. Thread: any of the API's. Limits: one request removes up to
// kMostRemoved messages, and says if there are more.
#include <nlohmann/json.hpp>

#include "broker/access/auth/topic_rules.h"
#include "broker/admin/answers.h"
#include "broker/admin/api.h"
#include "broker/admin/messages/messages.h"
#include "broker/admin/messages/publish_body.h"
#include "broker/base/base64.h"
#include "broker/base/status.h"
#include "broker/routing/topic.h"

namespace skein::admin {
namespace {

constexpr size_t kMostRemoved = 5'000;
constexpr uint32_t kMostLevels = 128;
constexpr size_t kRemovedAtOnce = 500;

// A filter for retained messages, without "$share/".
absl::StatusOr<std::string> FilterOf(const Request& request) {
  const auto filter = ParameterOf(request, "filter");
  const bool good = filter && !filter->starts_with("$share/") &&
                    routing::ValidateTopicFilter(*filter, kMostLevels) == routing::FilterError::kOk;
  if (!good) return absl::InvalidArgumentError("filter: a topic filter is needed, as plant/+/temp");
  if (auth::IsOwnTopic(*filter))
    return absl::PermissionDeniedError("filter: these topics are the broker's own");
  return *filter;
}

Json RetainedJson(const mqtt::Message& message) {
  Json json;
  json["topic"] = message.topic();
  json["qos"] = static_cast<int>(message.qos());
  json["payload_bytes"] = message.payload().size();
  json["payload_base64"] = Base64(message.payload().substr(0, kShownPayload));
  json["stored_at"] = TimeOf(message.received_at());
  json["expires_at"] = TimeOf(message.expires_at());
  return json;
}

Reply ListRetained(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const auto filter, FilterOf(request));
  ASSIGN_OR_RETURN(const auto limit, LimitOf(request));
  ASSIGN_OR_RETURN(const auto after, PlaceOf(request));
  ASSIGN_OR_RETURN(const auto page, api.messages->Retained(filter, after, limit));
  Json json;
  json["messages"] = Json::array();
  for (const mqtt::MessagePtr& message : page.messages)
    json["messages"].push_back(RetainedJson(*message));
  json["next"] =
      page.more && !page.messages.empty() ? Json(CursorOf(page.messages.back()->topic())) : Json();
  return Ok(json);
}

Reply RemoveRetained(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const auto filter, FilterOf(request));
  size_t removed = 0;
  bool more = true;
  std::string after;
  while (more && removed < kMostRemoved) {
    ASSIGN_OR_RETURN(const auto page, api.messages->Retained(filter, after, kRemovedAtOnce));
    more = page.more;
    if (page.messages.empty()) break;
    std::vector<std::string> topics;
    for (const mqtt::MessagePtr& message : page.messages)
      topics.emplace_back(message->topic());
    RETURN_IF_ERROR(api.messages->Remove(topics));
    removed += topics.size();
    after = topics.back();
  }
  return Ok({{"deleted", removed}, {"more", more}});
}

Reply PublishMessage(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(const auto body, BodyOf(request));
  ASSIGN_OR_RETURN(const auto publish, ReadPublish(body));
  ASSIGN_OR_RETURN(const auto published, api.messages->Publish(publish.init()));
  return Ok({{"accepted", true}, {"no_subscriber", !published.matched}});
}

}  // namespace

void AddMessageRoutes(const ApiOptions& api, Router* router) {
  router->Add("GET", "/api/v1/retained", Role::kRead, {"filter", "limit", "cursor"}, &api,
              ListRetained);
  router->Add("DELETE", "/api/v1/retained", Role::kOperate, {"filter"}, &api, RemoveRetained);
  router->Add("POST", "/api/v1/publish", Role::kOperate, {}, &api, PublishMessage);
}

}  // namespace skein::admin
