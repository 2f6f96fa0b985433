#include "broker/admin/clients/evidence.h"

#include <algorithm>

#include "broker/base/typed_text.h"

namespace skein::admin {
namespace {

std::string NameOfProblem(shard::ProblemKind kind) {
  return std::string(shard::kProblemNames[static_cast<size_t>(kind)]);
}

ops::Nullable<std::string> NameOfDeniedAction(shard::DeniedAction action) {
  return ops::OrNull(shard::kDeniedActionNames[static_cast<size_t>(action)]);
}

ops::CommandResult ResultOfCommand(const shard::CommandOutcome& command) {
  return {command.id,      command.topic,
          command.outcome, ops::OrNull(command.reason),
          command.sent,    ops::UnlessEmpty(command.publish_id)};
}

ops::Evidence::Incident WriteIncident(const shard::Incident& incident) {
  std::vector<ops::Evidence::ConnectionEnd> ends;
  for (const shard::ConnectionEnd& end : incident.ends)
    ends.push_back({end.at, end.orderly});
  return {.kind = NameOfProblem(incident.kind),
          .count = incident.count,
          .since = incident.since,
          .at = incident.at,
          .username = incident.event.user_name,
          .address = incident.event.address,
          .reason = incident.event.reason,
          .topic = incident.event.topic,
          .rule = incident.event.rule,
          .action = NameOfDeniedAction(incident.action),
          .ends = ops::UnlessEmpty(std::move(ends))};
}

ops::Evidence WriteEvidence(const std::string& client_id, const inspect::Evidence& evidence) {
  std::vector<ops::Evidence::Incident> incidents;
  for (const shard::Incident& incident : evidence.incidents)
    incidents.push_back(WriteIncident(incident));
  std::vector<ops::Evidence::Command> commands;
  for (const shard::CommandOutcome& command : evidence.commands)
    commands.push_back({ResultOfCommand(command), command.received_at, command.time});
  return {.client_id = client_id,
          .now = evidence.now,
          .login_at = evidence.login.at,
          .connected = evidence.login.connected,
          .durable = evidence.login.durable,
          .username = evidence.login.user_name,
          .address = evidence.login.address,
          .incidents = ops::UnlessEmpty(std::move(incidents)),
          .commands = ops::UnlessEmpty(std::move(commands))};
}

// The diagnosis adds durations to these times.
TimeMs BoundedTime(TimeMs time) {
  return std::clamp<TimeMs>(time, 0, kNever / 2);
}

shard::Incident ReadIncident(shard::ProblemKind kind, const ops::Evidence::Incident& told) {
  shard::Incident incident{kind, told.count, BoundedTime(told.since), BoundedTime(told.at)};
  incident.event.user_name = told.username;
  incident.event.address = told.address;
  incident.event.reason = told.reason;
  incident.event.topic = told.topic;
  incident.event.rule = told.rule;
  incident.action =
      ParseEnum<shard::DeniedAction>(told.action.value_or(""), shard::kDeniedActionNames)
          .value_or(shard::DeniedAction::kNone);
  for (const ops::Evidence::ConnectionEnd& end : ops::ValueOrEmpty(told.ends))
    incident.ends.push_back({BoundedTime(end.at), end.orderly});
  return incident;
}

inspect::Evidence ReadEvidence(const ops::Evidence& told) {
  inspect::Evidence evidence{
      BoundedTime(told.now),
      {BoundedTime(told.login_at), told.connected, told.durable, told.username, told.address}};
  for (const ops::Evidence::Incident& incident : ops::ValueOrEmpty(told.incidents)) {
    if (const auto kind = ParseEnum<shard::ProblemKind>(incident.kind, shard::kProblemNames))
      evidence.incidents.push_back(ReadIncident(*kind, incident));
  }
  for (const ops::Evidence::Command& each : ops::ValueOrEmpty(told.commands)) {
    evidence.commands.push_back({each.id, each.topic, each.outcome, each.reason.value_or(""),
                                 each.sent, each.received_at, each.time,
                                 each.publish_id.value_or("")});
  }
  return evidence;
}

}  // namespace

absl::Status AddEvidence(Clients& clients, const inspect::ClientIds& client_ids,
                         ops::WithEvidence* part) {
  ASSIGN_OR_RETURN(const inspect::EvidenceByClient found, clients.EvidenceOn(client_ids));
  if (!found.empty()) part->evidence.emplace();
  for (const auto& [client_id, evidence] : found)
    part->evidence->push_back(WriteEvidence(client_id, evidence));
  return absl::OkStatus();
}

void MergeEvidence(const ops::WithEvidence& part, inspect::EvidenceByClient* all) {
  for (const ops::Evidence& told : ops::ValueOrEmpty(part.evidence))
    (*all)[told.client_id].Merge(ReadEvidence(told));
}

ops::ClientProblems DiagnosisOf(const std::string& client_id, const inspect::Evidence& evidence) {
  const inspect::LastLogin& login = evidence.login;
  const std::vector<inspect::Problem> problems = inspect::Diagnose(evidence);
  const bool of_login = login.connected || login.durable || problems.empty();
  ops::ClientProblems client{
      .client_id = client_id,
      .username = ops::OrNull(of_login ? login.user_name : problems.front().event.user_name),
      .address = ops::OrNull(of_login ? login.address : problems.front().event.address),
      .connected = login.connected};
  for (const inspect::Problem& problem : problems) {
    client.problems.push_back({.kind = NameOfProblem(problem.kind),
                               .text = problem.text,
                               .count = problem.count,
                               .since = ops::TimeOrNull(problem.since),
                               .at = ops::TimeOrNull(problem.at),
                               .topic = ops::OrNull(problem.event.topic),
                               .rule = ops::OrNull(problem.event.rule),
                               .action = NameOfDeniedAction(problem.action)});
  }
  return client;
}

ops::CommandOutcome OutcomeOfCommand(const shard::CommandOutcome& command) {
  return {ResultOfCommand(command), ops::TimeOrNull(command.received_at),
          ops::TimeOrNull(command.time)};
}

std::vector<ops::CommandOutcome> CommandsOf(const inspect::Evidence& evidence) {
  std::vector<ops::CommandOutcome> commands;
  for (const shard::CommandOutcome& each : evidence.commands)
    commands.push_back(OutcomeOfCommand(each));
  std::ranges::reverse(commands);
  return commands;
}

}  // namespace skein::admin
