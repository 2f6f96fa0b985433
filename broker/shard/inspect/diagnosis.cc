#include "broker/shard/inspect/diagnosis.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace skein::shard::inspect {
namespace {

// How long an incident remains a problem after the client has reconnected.
constexpr TimeMs kRecentMs = 300'000;
// A loop is Incident::kEnds connections that end within this time. Many devices connect for each
// reading on purpose, so the time is shorter if the client sends DISCONNECT.
constexpr TimeMs kOrderlyLoopMs = 60'000;
constexpr TimeMs kBrokenLoopMs = 600'000;

// The time between the first and the last of the newest `count` ends, if that is a loop's pace.
std::optional<TimeMs> LoopSpan(const Evidence& evidence, size_t count) {
  std::vector<ConnectionEnd> ends;
  for (const Incident& incident : evidence.incidents)
    ends.insert(ends.end(), incident.ends.begin(), incident.ends.end());
  if (ends.size() < count) return std::nullopt;
  absl::c_sort(ends, [](const ConnectionEnd& a, const ConnectionEnd& b) { return a.at > b.at; });
  ends.resize(count);
  const bool orderly = absl::c_any_of(ends, [](const ConnectionEnd& end) { return end.orderly; });
  const TimeMs span = ends.front().at - ends.back().at;
  if (span > (orderly ? kOrderlyLoopMs : kBrokenLoopMs)) return std::nullopt;
  if (evidence.now - ends.front().at > kRecentMs) return std::nullopt;
  return span;
}

bool IsCurrent(const Incident& incident, const Evidence& evidence) {
  const LastLogin& login = evidence.login;
  const bool recent = evidence.now - incident.at <= kRecentMs;
  const bool remembered = evidence.now - incident.at <= Incident::kLifeMs;
  const bool reconnected = login.at > incident.at;
  switch (incident.kind) {
    case ProblemKind::kLoginRefused:
      return remembered && login.at < incident.at;
    case ProblemKind::kTakeover:
    case ProblemKind::kThrottled:
    case ProblemKind::kJobFailed:
      return recent;
    case ProblemKind::kClosed:
    case ProblemKind::kPublishDenied:
      return reconnected ? recent : remembered;
    case ProblemKind::kReconnectLoop:
      return remembered && LoopSpan(evidence, Incident::kEnds).has_value();
    case ProblemKind::kSubscribeDenied:
      // Only a client that resumes its session may go on without subscribing again.
      return reconnected ? remembered && login.durable : remembered || login.connected;
    case ProblemKind::kStalled:
      return incident.at - incident.since >= kStalledMs;
    case ProblemKind::kDropped:
    case ProblemKind::kCheckFailed:
    case ProblemKind::kDeadLetter:
    case ProblemKind::kExpired:
    case ProblemKind::kRejecting:
    case ProblemKind::kUnknownFields:
      return remembered;
    case ProblemKind::kForeignPrefix:
      return remembered || (login.connected && !reconnected);
    case ProblemKind::kStarving:
    case ProblemKind::kQueueFilling:
    case ProblemKind::kQueueFull:
      return true;
  }
  return false;
}

// " from 192.0.2.7:51234", or nothing if the value is not known.
std::string Phrase(const char* words, const std::string& value) {
  return value.empty() ? "" : words + value;
}

std::vector<std::string> DistinctReasons(const std::vector<const Incident*>& incidents) {
  std::vector<std::string> reasons;
  for (const Incident* incident : incidents) {
    const ClientEvent& event = incident->event;
    const bool by_bound = incident->kind == ProblemKind::kDropped && !event.rule.empty();
    std::string reason = by_bound ? "its queue reached " + event.rule : event.reason;
    if (reasons.size() < IncidentLog::kSubjects && !absl::c_linear_search(reasons, reason))
      reasons.push_back(std::move(reason));
  }
  return reasons;
}

std::string ProblemText(const Problem& problem, const std::vector<std::string>& reasons,
                        const Evidence& evidence) {
  const ClientEvent& event = problem.event;
  const std::string times = problem.count == 1 ? "" : " " + Counted(problem.count, "time");
  const std::string causes = absl::StrCat(" (", absl::StrJoin(reasons, "; "), ").");
  switch (problem.kind) {
    case ProblemKind::kLoginRefused:
      return absl::StrCat("Its login", Phrase(" as user ", event.user_name),
                          Phrase(" from ", event.address), " was refused (", event.reason, ").");
    case ProblemKind::kTakeover:
      return absl::StrCat("Another connection with the same client id took over", times, ".",
                          problem.count > 1 ? " Two devices may share this id." : "",
                          " The replaced connection came from ", event.address,
                          Phrase(", the newest one from ", evidence.login.address), ".");
    case ProblemKind::kClosed:
      return absl::StrCat("The broker closed its connection (", event.reason, ").");
    case ProblemKind::kReconnectLoop:
      return absl::StrCat(
          "It reconnects in a loop: its last ", Incident::kEnds, " connections ended within ",
          SpanText(LoopSpan(evidence, Incident::kEnds).value_or(0)), " (", event.reason, ").");
    case ProblemKind::kSubscribeDenied:
    case ProblemKind::kPublishDenied:
    case ProblemKind::kForeignPrefix:
    case ProblemKind::kStarving:
      return absl::StrCat("Its ", absl::StrJoin(reasons, ". Its "), ".");
    case ProblemKind::kStalled:
      return absl::StrCat("Its window is stalled: it has acknowledged no message for ",
                          SpanText(problem.at - problem.since), " (", event.reason, ").");
    case ProblemKind::kDropped:
      return absl::StrCat("The broker dropped ", Counted(problem.count, "message"), " for it",
                          causes);
    case ProblemKind::kThrottled:
      return "The broker throttled it, so its messages arrived late" + causes;
    case ProblemKind::kCheckFailed:
      return absl::StrCat(problem.count, " of its messages failed a check that only counts",
                          causes);
    case ProblemKind::kDeadLetter:
      return absl::StrCat(problem.count, " of its messages became ",
                          problem.count == 1 ? "a dead letter" : "dead letters", causes);
    case ProblemKind::kUnknownFields:
      return absl::StrCat(problem.count, " of its messages had fields that were not read", causes);
    case ProblemKind::kJobFailed:
      return absl::StrCat(Counted(problem.count, "job"), " failed at this worker", causes);
    case ProblemKind::kExpired:
      return absl::StrCat(Counted(problem.count, "message"), " for it expired before delivery",
                          causes);
    case ProblemKind::kRejecting:
      return absl::StrCat("It rejected ", Counted(problem.count, "message"), causes);
    case ProblemKind::kQueueFilling:
    case ProblemKind::kQueueFull:
      return event.reason;
  }
  return {};
}

}  // namespace

std::string Counted(uint64_t count, const char* noun) {
  return absl::StrCat(count, " ", noun, count == 1 ? "" : "s");
}

std::string SpanText(TimeMs span) {
  const auto seconds = static_cast<uint64_t>(std::max<TimeMs>((span + 500) / 1'000, 1));
  const uint64_t hours = seconds / 3'600;
  if (hours >= 2) return hours < 48 ? Counted(hours, "hour") : Counted(hours / 24, "day");
  return seconds < 120 ? Counted(seconds, "second") : Counted(seconds / 60, "minute");
}

void Evidence::Merge(Evidence other) {
  if (now == 0) now = other.now;
  if (std::tie(other.login.connected, other.login.at) > std::tie(login.connected, login.at))
    login = std::move(other.login);
  for (Incident& incident : other.incidents)
    incidents.push_back(std::move(incident));
  for (CommandOutcome& command : other.commands)
    commands.push_back(std::move(command));
  absl::c_stable_sort(commands, [](const auto& a, const auto& b) { return a.time < b.time; });
  if (commands.size() > CommandLog::kCommands)
    commands.erase(commands.begin(), commands.end() - CommandLog::kCommands);
}

std::vector<Problem> Diagnose(const Evidence& evidence) {
  std::map<ProblemKind, std::vector<const Incident*>> current;
  for (const Incident& incident : evidence.incidents) {
    if (IsCurrent(incident, evidence)) current[incident.kind].push_back(&incident);
  }
  std::vector<Problem> problems;
  for (auto& [kind, incidents] : current) {
    // The order must not depend on which node was asked.
    absl::c_sort(incidents, [](const Incident* a, const Incident* b) {
      return std::tie(b->at, a->event.reason, a->event.address) <
             std::tie(a->at, b->event.reason, b->event.address);
    });
    const Incident& newest = *incidents.front();
    Problem problem{.kind = kind, .since = newest.since, .at = newest.at, .event = newest.event};
    problem.action = newest.action;
    for (const Incident* incident : incidents) {
      problem.count += incident->count;
      problem.since = std::min(problem.since, incident->since);
    }
    problem.text = ProblemText(problem, DistinctReasons(incidents), evidence);
    problems.push_back(std::move(problem));
  }
  return problems;
}

bool MayBeLooping(const Evidence& evidence) {
  return LoopSpan(evidence, 2).has_value();
}

}  // namespace skein::shard::inspect
