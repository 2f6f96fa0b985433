#include "broker/admin/connectors/api_rules.h"

#include <nlohmann/json.hpp>

#include "broker/admin/messages/publish_body.h"
#include "broker/admin/traces/traces.h"
#include "broker/base/base64.h"
#include "broker/base/status.h"
#include "broker/connectors/rule.h"
#include "broker/mqtt/utf8.h"
#include "broker/rules/checks.h"

namespace skein::admin {
namespace {

// Removes the field from the body; empty: it is not there.
absl::StatusOr<std::string> TakeTextField(const char* field, Json* body) {
  const Json value = body->value(field, Json(""));
  body->erase(field);
  if (value.is_string() && value.get<std::string>().size() <= UINT16_MAX &&
      mqtt::IsUtf8(value.get<std::string>()))
    return value.get<std::string>();
  return absl::InvalidArgumentError(std::string(field) + ": a text of at most 65535 bytes");
}

Json SqlResultJson(const char* result, const absl::Status& status,
                   std::vector<std::string> warnings = {}, const rules::FieldNotes& notes = {}) {
  warnings.insert(warnings.end(), notes.mistyped.begin(), notes.mistyped.end());
  return {{"result", result},
          {"error", OrNull(std::string(status.message()))},
          {"warnings", warnings},
          {"missing_fields", notes.missing},
          {"rows", Json::array()}};
}

Json TryCondition(const std::string& sql, const mqtt::Message& message) {
  rules::Query condition(rules::Query::Kind::kCondition, sql);
  if (!condition.status().ok())
    return SqlResultJson("invalid", condition.status(), condition.Warnings());
  const absl::Status met =
      rules::Require(&condition, {message.ToInit(), message.origin(), {}, /*names_missing=*/true});
  return SqlResultJson(met.ok() ? "passed" : "failed", met, condition.Warnings(),
                       condition.notes());
}

Json TrySelect(const connectors::Spec& spec, const mqtt::MessagePtr& message) {
  connectors::Rule rule(spec, /*names_missing=*/true);
  if (const absl::Status valid = rule.Check(); !valid.ok())
    return SqlResultJson("invalid", valid, rule.Warnings());
  rules::FieldNotes notes;
  const absl::StatusOr<connectors::Batch> rows =
      rule.Apply({.message = message, .id_salt = 1}, &notes);
  Json json = SqlResultJson(rows.ok() ? "rows" : "dead", rows.status(), rule.Warnings(), notes);
  if (!rows.ok()) return json;
  for (const connectors::Delivery& row : *rows) {
    const std::string_view payload = row.message->payload();
    json["rows"].push_back({{"topic", row.message->topic()},
                            {"qos", static_cast<int>(std::min(row.message->qos(), spec.qos))},
                            {"retain", row.message->retain()},
                            {"payload", mqtt::IsUtf8(payload) ? Json(payload) : Json()},
                            {"payload_base64", Base64(payload)}});
  }
  return json;
}

Reply TrySql(const ApiOptions& api, const Request& request) {
  ASSIGN_OR_RETURN(Json body, BodyOf(request));
  connectors::Spec spec;
  ASSIGN_OR_RETURN(spec.select, TakeTextField("select", &body));
  ASSIGN_OR_RETURN(const std::string require, TakeTextField("require", &body));
  if (spec.select.empty() == require.empty())
    return Fail(400, "select, require: exactly one of them is needed");
  for (const Json& filter : body.value("publish_to", Json::array())) {
    if (!filter.is_string()) return Fail(400, "publish_to: a list of topic filters");
    spec.type = connectors::Type::kRepublish;
    spec.publish_to.push_back(filter.get<std::string>());
  }
  body.erase("publish_to");
  ASSIGN_OR_RETURN(mqtt::MessagePtr message, ReadTrialMessage(std::move(body)));
  message = message->ReceivedAt(api.traces->Now());
  return Ok(require.empty() ? TrySelect(spec, message) : TryCondition(require, *message));
}

}  // namespace

absl::StatusOr<mqtt::MessagePtr> ReadTrialMessage(Json body) {
  ASSIGN_OR_RETURN(const std::string client_id, TakeTextField("client_id", &body));
  ASSIGN_OR_RETURN(const std::string user_name, TakeTextField("user_name", &body));
  if (client_id.empty() && !user_name.empty())
    return absl::InvalidArgumentError("user_name: it needs client_id");
  ASSIGN_OR_RETURN(const PublishBody message, ReadPublish(body, /*any_topic=*/true));
  return mqtt::Message::Make(message.init(), mqtt::Origin{client_id, user_name});
}

void ExplainRules(const ApiOptions& api, const inspect::ExplainQuery& query,
                  const inspect::Explanation& told, Json* answer) {
  const std::string payload = query.payload.value_or("");
  mqtt::Message::Init init{query.topic, {}, payload, query.qos, query.retain};
  init.received_at = api.traces->Now();
  const mqtt::MessagePtr message =
      mqtt::Message::Make(init, mqtt::Origin{told.publisher.client_id, told.publisher.user_name});
  bool reaches_rules = query.payload.has_value();
  for (const rules::Check& check : told.checks) {
    Json json = {{"name", check.name}, {"require", check.require}, {"action", check.action()}};
    if (query.payload) {
      json["trial"] = TryCondition(check.require, *message);
      if (check.refuses && json["trial"]["result"] != "passed") {
        (*answer)["refused_by"] = check.name;
        reaches_rules = false;
      }
    }
    (*answer)["checks"].push_back(std::move(json));
  }
  if (api.connectors == nullptr) return;
  for (const connectors::Status& status : api.connectors->List()) {
    connectors::Spec spec{.name = status.name, .type = status.type};
    spec.from.assign(status.topics.begin(), status.topics.end());
    spec.select = status.select;
    spec.publish_to = status.publish_to;
    if (spec.select.empty() || !connectors::Subscribes(spec, query.topic)) continue;
    Json json = {{"name", spec.name}, {"select", spec.select}, {"publish_to", spec.publish_to}};
    if (reaches_rules) json["trial"] = TrySelect(spec, message);
    (*answer)["rules"].push_back(std::move(json));
  }
}

void AddRuleRoutes(const ApiOptions& api, Router* router) {
  router->Add("POST", "/api/v1/rules/try", Role::kOperate, {}, &api, TrySql);
}

}  // namespace skein::admin
