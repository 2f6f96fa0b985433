#include "broker/admin/connectors/sql_trials.h"

#include <nlohmann/json.hpp>

#include "broker/admin/api.h"
#include "broker/admin/messages/payload_viewer.h"
#include "broker/admin/messages/publish_body.h"
#include "broker/admin/traces/traces.h"
#include "broker/base/base64.h"
#include "broker/connectors/rule.h"
#include "broker/mqtt/due.h"
#include "broker/mqtt/utf8.h"
#include "broker/rules/checks.h"

namespace skein::admin {
namespace {

ops::SqlTrial SqlTrialOf(const char* result, const absl::Status& status, ops::Texts warnings,
                         const rules::FieldNotes& notes = {}) {
  warnings.insert(warnings.end(), notes.mistyped.begin(), notes.mistyped.end());
  return {.result = result,
          .error = ops::OrNull(std::string(status.message())),
          .warnings = std::move(warnings),
          .missing_fields = ops::Texts(notes.missing.begin(), notes.missing.end())};
}

ops::SqlTrial TryWithFormat(const ops::SqlTrialRequest& body, const connectors::Spec& spec,
                            const mqtt::MessagePtr& message, const rules::Format* format) {
  using Kind = rules::Query::Kind;
  const absl::Status mistake = body.select.empty()
                                   ? rules::Query(Kind::kCondition, body.require).Mistake()
                                   : rules::Query(Kind::kSelect, body.select).Mistake();
  if (!mistake.ok()) return SqlTrialOf("invalid", mistake, {});
  ops::SqlTrial trial = SqlTrialOf("passed", absl::OkStatus(), {});
  if (!body.select.empty()) trial = TrySelect(spec, message, format);
  if (!body.require.empty()) trial = TryCondition(body.require, *message, format);
  if (format == nullptr) return trial;
  trial.decoded = DecodedPayloadOf(*format, message->ToInit());
  if (body.select.empty() && body.require.empty() && trial.decoded->error) {
    trial.result = "failed";
    trial.error = trial.decoded->error;
  }
  return trial;
}

Result<ops::SqlTrial> TryRule(const ApiOptions& api, const Call<ops::TryRule>& call) {
  const ops::SqlTrialRequest& body = call.body;
  RETURN_IF_ERROR(CheckTrialText("select", body.select));
  RETURN_IF_ERROR(CheckTrialText("require", body.require));
  const bool only_decodes = body.select.empty() && !body.format.empty();
  if (body.select.empty() == body.require.empty() && !only_decodes)
    return Fail(400, "select, require: exactly one of them is needed");
  connectors::Spec spec;
  spec.select = body.select;
  for (const ops::Json& filter : body.publish_to.json()) {
    if (!filter.is_string()) return Fail(400, "publish_to: a list of topic filters");
    spec.type = connectors::Type::kRepublish;
    spec.publish_to.push_back(filter.get<std::string>());
  }
  if (spec.publish_to.empty() && !spec.select.empty() &&
      rules::Query(rules::Query::Kind::kSelect, spec.select).HasColumn("due")) {
    spec.type = connectors::Type::kRepublish;  // no other type has that column
    spec.publish_to = {"#"};
  }
  ASSIGN_OR_RETURN(mqtt::MessagePtr message, ReadTrialMessage(body));
  message = message->ReceivedAt(api.traces->Now());
  const rules::Formats formats = FormatsOfNode(api);
  if (body.format.empty()) return TryWithFormat(body, spec, message, formats.Of(message->ToInit()));
  const rules::Format* const format = formats.Named(body.format);
  if (format == nullptr) return Fail(404, "format: there is no such format, or it is paused");
  return TryWithFormat(body, spec, message, format);
}

}  // namespace

ops::SqlTrial TryCondition(const std::string& sql, const mqtt::Message& message,
                           const rules::Format* format) {
  rules::Query condition(rules::Query::Kind::kCondition, sql);
  if (!condition.status().ok())
    return SqlTrialOf("invalid", condition.status(), condition.Warnings());
  const absl::Status met = rules::Require(
      &condition, {message.ToInit(), message.origin(), {}, /*names_missing=*/true, format});
  return SqlTrialOf(met.ok() ? "passed" : "failed", met, condition.Warnings(), condition.notes());
}

ops::SqlTrial TrySelect(const connectors::Spec& spec, const mqtt::MessagePtr& message,
                        const rules::Format* format) {
  connectors::Rule rule(spec, /*names_missing=*/true);
  if (const absl::Status valid = rule.Check(); !valid.ok())
    return SqlTrialOf("invalid", valid, rule.Warnings());
  rules::FieldNotes notes;
  const absl::StatusOr<connectors::Batch> rows =
      rule.Apply({.message = message, .id_salt = 1}, &notes, format);
  ops::SqlTrial trial =
      SqlTrialOf(rows.ok() ? "rows" : "dead", rows.status(), rule.Warnings(), notes);
  if (!rows.ok()) return trial;
  for (const connectors::Delivery& row : *rows) {
    const std::string_view payload = row.message->payload();
    trial.rows.push_back({.topic = std::string(row.message->topic()),
                          .qos = static_cast<uint8_t>(std::min(row.message->qos(), spec.qos)),
                          .retain = row.message->retain(),
                          .payload_base64 = Base64(payload)});
    if (mqtt::IsUtf8(payload)) trial.rows.back().payload = std::string(payload);
    const mqtt::Due due =
        mqtt::ReadDue(row.message->topic(), row.message->properties(), message->received_at());
    if (due.at != kNever) trial.rows.back().due_at = ops::TimeOrNull(due.at);
  }
  return trial;
}

void AddRuleRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::TryRule>(&api, TryRule);
}

}  // namespace skein::admin
