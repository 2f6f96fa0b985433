#include "broker/admin/clients/problem_json.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "broker/base/typed_text.h"

namespace skein::admin {
namespace {

// Null for kNone.
Json DeniedActionJson(shard::DeniedAction action) {
  return OrNull(std::string(shard::kDeniedActionNames[static_cast<size_t>(action)]));
}

Json IncidentJson(const shard::Incident& incident) {
  Json json;
  json["kind"] = shard::kProblemNames[static_cast<size_t>(incident.kind)];
  json["count"] = incident.count;
  json["since"] = incident.since;
  json["at"] = incident.at;
  json["username"] = incident.event.user_name;
  json["address"] = incident.event.address;
  json["reason"] = incident.event.reason;
  json["topic"] = incident.event.topic;
  json["rule"] = incident.event.rule;
  json["action"] = DeniedActionJson(incident.action);
  for (const shard::ConnectionEnd& end : incident.ends)
    json["ends"].push_back({{"at", end.at}, {"orderly", end.orderly}});
  return json;
}

// Nodes send times as numbers, and operators get them as text.
Json CommandJson(const shard::CommandOutcome& command, bool for_node) {
  const auto time = [for_node](TimeMs at) { return for_node ? Json(at) : Json(TimeOf(at)); };
  Json json;
  json["id"] = command.id;
  json["topic"] = command.topic;
  json["outcome"] = command.outcome;
  json["reason"] = OrNull(command.reason);
  json["sent"] = command.sent;
  json["received_at"] = time(command.received_at);
  json["time"] = time(command.time);
  return json;
}

Json EvidenceJson(const std::string& client_id, const inspect::Evidence& evidence) {
  Json json;
  json["client_id"] = client_id;
  json["now"] = evidence.now;
  json["login_at"] = evidence.login.at;
  json["connected"] = evidence.login.connected;
  json["durable"] = evidence.login.durable;
  json["username"] = evidence.login.user_name;
  json["address"] = evidence.login.address;
  for (const shard::Incident& incident : evidence.incidents)
    json["incidents"].push_back(IncidentJson(incident));
  for (const shard::CommandOutcome& command : evidence.commands)
    json["commands"].push_back(CommandJson(command, /*for_node=*/true));
  return json;
}

TimeMs MillisecondsOf(const Json& row, const char* name) {
  return static_cast<TimeMs>(std::min<uint64_t>(CountOf(row, name), kNever / 2));
}

bool IsTrueIn(const Json& row, const char* name) {
  return row.contains(name) && row[name] == true;
}

shard::Incident ReadIncident(shard::ProblemKind kind, const Json& json) {
  shard::Incident incident{kind, CountOf(json, "count"), MillisecondsOf(json, "since"),
                           MillisecondsOf(json, "at")};
  incident.event.user_name = StringOf(json, "username");
  incident.event.address = StringOf(json, "address");
  incident.event.reason = StringOf(json, "reason");
  incident.event.topic = StringOf(json, "topic");
  incident.event.rule = StringOf(json, "rule");
  incident.action =
      ParseEnum<shard::DeniedAction>(StringOf(json, "action"), shard::kDeniedActionNames)
          .value_or(shard::DeniedAction::kNone);
  for (const Json& end : json.value("ends", Json()))
    incident.ends.push_back({MillisecondsOf(end, "at"), IsTrueIn(end, "orderly")});
  return incident;
}

inspect::Evidence ReadEvidence(const Json& json) {
  inspect::Evidence evidence{
      MillisecondsOf(json, "now"),
      {MillisecondsOf(json, "login_at"), IsTrueIn(json, "connected"), IsTrueIn(json, "durable"),
       StringOf(json, "username"), StringOf(json, "address")}};
  for (const Json& incident : json.value("incidents", Json())) {
    const auto kind =
        ParseEnum<shard::ProblemKind>(StringOf(incident, "kind"), shard::kProblemNames);
    if (kind) evidence.incidents.push_back(ReadIncident(*kind, incident));
  }
  for (const Json& each : json.value("commands", Json())) {
    evidence.commands.push_back({StringOf(each, "id"), StringOf(each, "topic"),
                                 StringOf(each, "outcome"), StringOf(each, "reason"),
                                 IsTrueIn(each, "sent"), MillisecondsOf(each, "received_at"),
                                 MillisecondsOf(each, "time")});
  }
  return evidence;
}

Json ProblemJson(const inspect::Problem& problem) {
  Json json;
  json["kind"] = shard::kProblemNames[static_cast<size_t>(problem.kind)];
  json["text"] = problem.text;
  json["count"] = problem.count;
  json["since"] = TimeOf(problem.since);
  json["at"] = TimeOf(problem.at);
  json["topic"] = OrNull(problem.event.topic);
  json["rule"] = OrNull(problem.event.rule);
  json["action"] = DeniedActionJson(problem.action);
  return json;
}

}  // namespace

Response WithEvidence(Json part, const inspect::ClientIds& client_ids, Clients& clients,
                      int status) {
  const absl::StatusOr<inspect::EvidenceByClient> found = clients.EvidenceOn(client_ids);
  if (!found.ok()) return Fail(found.status());
  for (const auto& [client_id, evidence] : *found)
    part["evidence"].push_back(EvidenceJson(client_id, evidence));
  return Ok(part, status);
}

inspect::EvidenceByClient TakeEvidence(Parts* parts) {
  inspect::EvidenceByClient all;
  for (const Json& row : RowsOf(parts, "evidence"))
    all[StringOf(row, "client_id")].Merge(ReadEvidence(row));
  for (Part& part : parts->parts)
    part.json->erase("evidence");
  return all;
}

Json DiagnosisJson(const inspect::LastLogin& login, const std::vector<inspect::Problem>& problems) {
  const bool of_login = login.connected || login.durable || problems.empty();
  Json json;
  json["username"] = OrNull(of_login ? login.user_name : problems.front().event.user_name);
  json["address"] = OrNull(of_login ? login.address : problems.front().event.address);
  json["connected"] = login.connected;
  json["problems"] = Json::array();
  for (const inspect::Problem& problem : problems)
    json["problems"].push_back(ProblemJson(problem));
  return json;
}

Json TakeDiagnosis(Parts* parts, const std::string& client_id) {
  const inspect::Evidence evidence = TakeEvidence(parts)[client_id];
  Json json = DiagnosisJson(evidence.login, inspect::Diagnose(evidence));
  json["commands"] = Json::array();
  for (auto each = evidence.commands.rbegin(); each != evidence.commands.rend(); ++each)
    json["commands"].push_back(CommandJson(*each, /*for_node=*/false));
  return json;
}

}  // namespace skein::admin
