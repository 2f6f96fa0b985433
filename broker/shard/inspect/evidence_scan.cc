#include "broker/shard/inspect/evidence_scan.h"

#include <algorithm>
#include <string_view>

#include "absl/algorithm/container.h"
#include "absl/container/flat_hash_set.h"
#include "absl/strings/str_cat.h"
#include "broker/base/queue_rule.h"
#include "broker/shard/groups/queue_advice.h"
#include "broker/shard/groups/workers.h"
#include "broker/shard/kernel/access.h"
#include "broker/shard/kernel/state.h"
#include "broker/shard/queues/drop_report.h"
#include "broker/shard/streams/wish.h"

namespace skein::shard::inspect {
namespace {

using session::Session;

// Since when the client has acknowledged none of its messages in flight; kNever: none is in flight.
// A connector holds its window on purpose, and reports its own state.
TimeMs UnacknowledgedSince(const Session& session) {
  const session::Outbound* const outbound = session.outbound_if_any();
  if (!session.connected() || outbound == nullptr || outbound->in_flight() == 0 ||
      session.of_connector())
    return kNever;
  return std::max(outbound->moved_at(), session.connected_at);
}

// Returns null if no bound has cost the queue a message.
const session::QueueNotes* DropsOf(const Session& session) {
  const session::QueueNotes* const notes = session.notes_if_any();
  return notes != nullptr && notes->dropped > 0 ? notes : nullptr;
}

// Returns true if the access rules have changed, and now allow the denied action.
bool IsAllowedNow(const ShardState& state, const Session& session, const Incident& incident) {
  const std::string& topic = incident.subject;
  const bool cut = topic.size() == EventLog::kTextBytes;
  if (cut || session.rules_unknown) return false;
  if (incident.action == DeniedAction::kSubscribe)
    return state.permissions.RuleForFilter(state.permissions.PrincipalOf(session), topic).access !=
           auth::Access::kDeny;
  const bool retain = incident.action == DeniedAction::kRetain;
  return (retain || incident.action == DeniedAction::kPublish) &&
         state.permissions.RuleForPublish(state.permissions.PrincipalOf(session), topic, retain)
             .allowed;
}

// Adds a logged incident, unless new access rules have resolved it.
void AddIfUnresolved(const ShardState& state, const Session& session, Incident incident,
                     Evidence* evidence) {
  if (IsAllowedNow(state, session, incident)) {
    if (incident.kind == ProblemKind::kPublishDenied ||
        session.subscriptions.contains(state.subscriptions.Find(incident.subject)))
      return;
    incident.event.reason += ". The rules allow it now, but the client has to subscribe again";
  }
  evidence->incidents.push_back(std::move(incident));
}

// Drops at a bound are logged only now and then. The session has the exact count.
void AddDrops(const session::QueueNotes& notes, const QueueRule* rule,
              std::vector<Incident>* incidents) {
  auto drops = absl::c_find_if(*incidents, [](const Incident& incident) {
    return incident.kind == ProblemKind::kDropped && incident.subject.empty();
  });
  if (drops == incidents->end())
    drops = incidents->insert(drops, {.kind = ProblemKind::kDropped, .since = notes.dropped_at});
  drops->count = notes.dropped;
  drops->at = notes.dropped_at;
  drops->event.rule = queues::KeyOfQueueBound(notes.dropped_by, rule);
}

// Returns an incident for each shared subscription that brings the connected client no jobs.
std::vector<Incident> StarvationOf(const ShardState& state, const Session& session,
                                   groups::Workers* workers) {
  std::vector<Incident> incidents;
  if (!session.shares || !session.connected()) return incidents;
  for (const auto& [filter, handle] : session.subscriptions) {
    if (state.subscriptions.IsPlain(filter)) continue;
    const routing::SharedGroup& group = state.subscriptions.GroupAt(filter);
    const std::string_view prefix = state.env.tenants.PrefixOf(session);
    const std::string own = groups::FilterToJoin(prefix, group.text());
    // These were granted before the queue was declared, or by an older release.
    const auto missed = groups::FindMissedQueue(state.env, prefix, group.text(), /*alias=*/true);
    std::string why = missed ? missed->Advice(prefix) : "";
    if (streams::WishOf(state.env, session, own, {}))
      why = "it is stored as a shared group, and reads no stream: unsubscribe from it";
    if (why.empty() && !groups::IsWorker(state.subscriptions.At(handle)))
      why = workers->WhyQos0Starves(group);
    if (why.empty() && session.of_client()) why = groups::AdviceOnPause(state.env, group.text());
    if (why.empty()) continue;
    Incident incident{.kind = ProblemKind::kStarving,
                      .count = 1,
                      .since = session.connected_at,
                      .at = state.env.now};
    incident.event.topic = group.text().substr(0, EventLog::kTextBytes);
    incident.event.reason = absl::StrCat("subscription to '", own.substr(0, EventLog::kTextBytes),
                                         "' gets no jobs (", why, ")");
    incidents.push_back(std::move(incident));
    if (incidents.size() == IncidentLog::kSubjects) break;
  }
  return incidents;
}

Evidence EvidenceOnSession(const ShardState& state, const Session& session) {
  Evidence evidence{state.env.now,
                    {session.connected_at, session.connected(), session.durable(),
                     std::string(session.user_name()), std::string(session.last_seen.address())}};
  if (session.connected())
    evidence.login.address = state.connections.peer(state.connections[session.connection]).name;
  for (const Incident& incident : state.diagnostics.incidents.Of(session.client_id()))
    AddIfUnresolved(state, session, incident, &evidence);
  if (const session::QueueNotes* const notes = DropsOf(session))
    AddDrops(*notes, session.rule, &evidence.incidents);
  if (const TimeMs since = UnacknowledgedSince(session); since != kNever) {
    Incident window{.kind = ProblemKind::kStalled, .count = 1, .since = since, .at = state.env.now};
    window.event.reason = absl::StrCat(session.outbound_if_any()->in_flight(), " in flight, ",
                                       session.waiting_messages(), " queued");
    evidence.incidents.push_back(std::move(window));
  }
  groups::Workers workers(state.services);
  for (Incident& incident : StarvationOf(state, session, &workers))
    evidence.incidents.push_back(std::move(incident));
  return evidence;
}

Evidence EvidenceOnClient(const ShardState& state, const std::string& client_id) {
  if (const Session* const session = state.sessions.Find(client_id))
    return EvidenceOnSession(state, *session);
  const auto incidents = state.diagnostics.incidents.Of(client_id);
  Evidence evidence{.now = state.env.now, .incidents = {incidents.begin(), incidents.end()}};
  if (const DepartedClients::Entry* const departed = state.diagnostics.departed.Find(client_id)) {
    const session::LastSeen seen = departed->last_seen.Unpack();
    evidence.login = {
        .at = seen.connected_at, .user_name = departed->user_name, .address = seen.address};
  }
  return evidence;
}

// Two client ids can have one hash. A tenant's client gets only the incidents of its own topics.
void AddIncidentsOfAlias(const ShardState& state, const std::string& client_id,
                         Evidence* evidence) {
  const std::string_view tenant = tenants::TenantOfId(client_id);
  for (const Incident& incident :
       state.diagnostics.incidents.Of(AliasOf(Session::HashOf(client_id)))) {
    if (tenant.empty() || incident.event.topic.starts_with(state.env.tenants.PrefixOf(tenant)))
      evidence->incidents.push_back(incident);
  }
}

ClientIds ClientsWithIncidents(const IncidentLog& log) {
  ClientIds client_ids;
  absl::flat_hash_set<const std::string*> seen;
  for (const IncidentLog::Entry& entry : log.InFairOrder()) {
    if (seen.insert(entry.client_id).second) client_ids.push_back(*entry.client_id);
  }
  return client_ids;
}

}  // namespace

ClientIds MergeSuspects(const std::vector<ClientIds>& lists) {
  ClientIds merged;
  absl::flat_hash_set<std::string_view> seen;
  for (size_t turn = 0; turn <= kMaxSuspects; ++turn) {
    for (const ClientIds& list : lists) {
      if (merged.size() > kMaxSuspects) return merged;
      if (turn < list.size() && seen.insert(list[turn]).second) merged.push_back(list[turn]);
    }
  }
  return merged;
}

bool EvidenceScan::Step(const ShardState& state) {
  for (size_t i = 0; i < kClientsASlice && !left_.empty(); ++i, left_.pop_back()) {
    Evidence evidence = EvidenceOnClient(state, left_.back());
    AddIncidentsOfAlias(state, left_.back(), &evidence);
    if (with_commands_) {
      const auto commands = state.diagnostics.commands.Of(left_.back());
      evidence.commands.assign(commands.begin(), commands.end());
    }
    if (evidence.login.at != 0 || !evidence.incidents.empty() || !evidence.commands.empty())
      found_[left_.back()] = std::move(evidence);
  }
  return left_.empty();
}

bool SuspectScan::Step(const ShardState& state) {
  if (!with_incidents_) with_incidents_ = ClientsWithIncidents(state.diagnostics.incidents);
  const size_t end = std::min(with_incidents_->size(), next_client_ + EvidenceScan::kClientsASlice);
  if (next_client_ == end) return StepThroughSessions(state);
  for (; next_client_ < end; ++next_client_)
    Examine(state, (*with_incidents_)[next_client_], &logged_);
  return false;
}

bool SuspectScan::StepThroughSessions(const ShardState& state) {
  size_t examined = 0;
  groups::Workers workers(state.services);
  const auto examine = [&](const Session& session, ProblemKind kind, ClientIds* list) {
    if (!Wants(kind) || list->size() > kMaxSuspects) return;
    if (!search_.may_be_address() && !search_.MatchesName(session.client_id()) &&
        !search_.MatchesName(session.user_name()))
      return;
    Examine(state, session.client_id(), list);
    ++examined;
  };
  const size_t end = std::min(state.sessions.slots(), next_slot_ + kSessionsASlice);
  for (; next_slot_ < end && examined < EvidenceScan::kClientsASlice; ++next_slot_) {
    const Session* const session = state.sessions.At(next_slot_);
    if (session == nullptr) continue;
    if (UnacknowledgedSince(*session) <= state.env.now - kStalledMs)
      examine(*session, ProblemKind::kStalled, &stalled_);
    const session::QueueNotes* const drops = DropsOf(*session);
    if (drops != nullptr && state.env.now - drops->dropped_at <= Incident::kLifeMs)
      examine(*session, ProblemKind::kDropped, &dropping_);
    if (!StarvationOf(state, *session, &workers).empty())
      examine(*session, ProblemKind::kStarving, &starving_);
    if (hashes_.contains(session->client_hash()))
      examine(*session, ProblemKind::kDeadLetter, &by_hash_);
  }
  return next_slot_ >= state.sessions.slots();
}

void SuspectScan::Examine(const ShardState& state, const std::string& client_id, ClientIds* list) {
  if (HashInAlias(client_id) == 0 && !client_id.starts_with(id_prefix_)) return;
  const Evidence evidence = EvidenceOnClient(state, client_id);
  if (HashInAlias(client_id) == 0 && !Matches(client_id, evidence)) return;
  const auto wanted = [this](const Problem& problem) { return Wants(problem.kind); };
  if (absl::c_any_of(Diagnose(evidence), wanted) || hashes_.contains(Session::HashOf(client_id))) {
    list->push_back(client_id);
  } else if (Wants(ProblemKind::kReconnectLoop) && MayBeLooping(evidence)) {
    may_be_looping_.push_back(client_id);
  }
}

bool SuspectScan::Matches(const std::string& client_id, const Evidence& evidence) const {
  const auto matches = [this](const auto& seen) {
    return search_.MatchesName(seen.user_name) || search_.MatchesAddress(seen.address);
  };
  return search_.MatchesName(client_id) || matches(evidence.login) ||
         absl::c_any_of(evidence.incidents,
                        [&](const Incident& incident) { return matches(incident.event); });
}

}  // namespace skein::shard::inspect
