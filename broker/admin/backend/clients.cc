#include "broker/admin/backend/clients.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/access/tenants/names.h"
#include "broker/admin/backend/shards.h"
#include "broker/base/status.h"
#include "broker/shard/inspect/password_scan.h"
#include "broker/shard/node/tenant_purge.h"

namespace skein::admin {
namespace {

using Left = inspect::Question::Left;
using EndResult = inspect::OperatorDesk::Result;

absl::Status Unknown(const std::string& client_id) {
  return absl::NotFoundError(absl::StrCat("there is no client '", client_id, "'"));
}

struct EndOrder {
  explicit EndOrder(std::string id) : client_id(std::move(id)) {}

  Left Kick(shard::Core* core) {
    if (!std::exchange(begun, true)) result = core->desk().Kick(client_id);
    return Await(core);
  }
  Left EndSession(shard::Core* core) {
    if (!std::exchange(begun, true)) result = core->desk().EndSession(client_id, &lsn);
    return Await(core);
  }
  Left Await(shard::Core* core) const {
    if (core->edge_permits().IsRecalled(client_id)) return Left::kWaits;
    return lsn > core->state().journal.store().durable() ? Left::kWaits : Left::kNothing;
  }

  const std::string client_id;
  bool begun = false;
  session::Lsn lsn = {};
  EndResult result = EndResult::kUnknown;
};

shard::ProblemKind ProblemOf(const inspect::FillingQueue& queue) {
  return queue.refusing ? shard::ProblemKind::kQueueFull : shard::ProblemKind::kQueueFilling;
}

struct EventScan {
  bool Step(const shard::ShardState& state) {
    for (const shard::ClientEvent& event : state.diagnostics.events.events())
      AddIfWanted(event);
    if (!query.kind && !query.client_id && !query.username && !query.tenant) return true;
    // An incident keeps its event when other clients have pushed that out of the log.
    for (const shard::IncidentLog::Entry& entry : state.diagnostics.incidents.All())
      AddIfWanted(entry.incident->event);
    return true;
  }

  void AddIfWanted(const shard::ClientEvent& event) {
    const std::string_view kind = shard::kEventNames[static_cast<size_t>(event.kind)];
    const bool wanted = (!query.kind || kind == *query.kind) &&
                        Names(query.client_id, event.client_id) &&
                        Names(query.username, event.user_name) &&
                        (!after || event.number > *after) && event.number <= last;
    if (!wanted || !IsOfTenant(event)) return;
    events.push_back({.id = event.number,
                      .time = ops::TimeOrNull(event.time),
                      .kind = std::string(kind),
                      .client_id = ops::OrNull(event.client_id),
                      .username = ops::OrNull(event.user_name),
                      .listener = ops::OrNull(event.listener),
                      .address = ops::OrNull(event.address),
                      .reason = ops::OrNull(event.reason),
                      .topic = ops::OrNull(event.topic),
                      .rule = ops::OrNull(event.rule)});
  }

  // A refused login may have its tenant only in the user name.
  bool IsOfTenant(const shard::ClientEvent& event) const {
    if (!query.tenant) return true;
    const std::string_view by_id = tenants::TenantOfId(event.client_id);
    return *query.tenant == (by_id.empty() ? tenants::TenantOfUser(event.user_name) : by_id);
  }

  // The log has only the beginning of a long name.
  static bool Names(const std::optional<std::string>& wanted, const std::string& logged) {
    return !wanted || wanted->compare(0, shard::EventLog::kTextBytes, logged) == 0;
  }

  const ops::ListEvents::Parameters query;
  const std::optional<uint64_t> after;
  const uint64_t last;
  std::vector<ops::Event> events = {};
};

struct OutcomeScan {
  bool Step(const shard::ShardState& state) {
    const shard::CommandLog& log = state.diagnostics.commands;
    log.by_publish().ForEach([this](const shard::PublishKey& key, const auto& outcomes) {
      if (key.id == publish_id && key.id_prefix.starts_with(id_prefix))
        found.by_topic.emplace_back(key.topic, outcomes);
    });
    log.by_client().ForEach([this](const std::string& client_id, const auto& commands) {
      for (const shard::CommandOutcome& command : commands) {
        if (command.publish_id == publish_id && client_id.starts_with(id_prefix))
          found.by_client.emplace_back(client_id, command);
      }
    });
    found.forgotten_until = log.forgotten_until();
    return true;
  }

  const std::string publish_id;
  const std::string id_prefix;
  RememberedOutcomes found = {};
};

}  // namespace

absl::StatusOr<inspect::ClientList> AdminClients::List(const inspect::ClientQuery& query) {
  ASSIGN_OR_RETURN(const auto scans, ScanShards<inspect::ClientScan>(node_.broker(), query));
  const auto key = [&](const inspect::ClientRow& row) {
    const uint64_t order = inspect::RankIn(query.order, row.queued_messages, row.traffic);
    return std::tuple(order, std::string_view(row.client_id));
  };
  return MergeRows<inspect::ClientList>(
      scans, query.limit, [&](const auto& a, const auto& b) { return key(a) < key(b); });
}

absl::StatusOr<ClientDetail> AdminClients::Find(const std::string& client_id) {
  const auto find = [client_id](shard::Core* core) -> std::optional<ClientDetail> {
    const shard::ShardState& state = core->state();
    const session::Session* const session = state.sessions.Find(client_id);
    if (session == nullptr) return std::nullopt;
    inspect::SubscriptionQuery query;
    query.client_id = client_id;
    query.limit = kShownSubscriptions;
    inspect::SubscriptionScan subscriptions(query);
    subscriptions.Step(state);
    return ClientDetail{inspect::RowOf(*session, state), subscriptions.Take()};
  };
  return FindOnShards<ClientDetail>(node_.broker(), find, Unknown(client_id));
}

absl::StatusOr<DepartedClient> AdminClients::FindDeparted(const std::string& client_id) {
  const auto find = [client_id](shard::Core* core) -> std::optional<DepartedClient> {
    const auto* const entry = core->state().diagnostics.departed.Find(client_id);
    if (entry == nullptr) return std::nullopt;
    return DepartedClient{entry->user_name, entry->last_seen.Unpack()};
  };
  return FindOnShards<DepartedClient>(node_.broker(), find, Unknown(client_id));
}

absl::StatusOr<inspect::SubscriptionList> AdminClients::Subscriptions(
    const inspect::SubscriptionQuery& query) {
  ASSIGN_OR_RETURN(const auto scans, ScanShards<inspect::SubscriptionScan>(node_.broker(), query));
  return MergeRows<inspect::SubscriptionList>(scans, query.limit, [](const auto& a, const auto& b) {
    return std::tie(a.client_id, a.filter) < std::tie(b.client_id, b.filter);
  });
}

absl::StatusOr<ops::ListEvents::Part> AdminClients::EventsOf(
    const ops::ListEvents::Parameters& query, std::optional<uint64_t> after) {
  ASSIGN_OR_RETURN(const auto broker, node_.broker());
  ops::ListEvents::Part all;
  // A shard that is asked later may have newer ones, and another one of in between may be missing.
  all.last = broker->last_event();
  const EventScan wanted{query, after, all.last};
  ASSIGN_OR_RETURN(const auto scans, ScanShards<EventScan>(broker, wanted));
  for (const auto& scan : scans)
    std::ranges::move(scan->events, std::back_inserter(all.events));
  // The log's copy of an event counts: unlike the incident's, its reason names the problem.
  std::ranges::stable_sort(all.events, {}, &ops::Event::id);
  const auto same = [](const ops::Event& a, const ops::Event& b) { return a.id == b.id; };
  all.events.erase(std::unique(all.events.begin(), all.events.end(), same), all.events.end());
  if (all.events.size() <= query.limit) return all;
  if (after) {  // the rest comes the next time
    all.events.resize(query.limit);
    all.last = all.events.back().id;
  } else {
    all.events.erase(all.events.begin(), all.events.end() - static_cast<ptrdiff_t>(query.limit));
  }
  return all;
}

absl::StatusOr<inspect::ClientIds> AdminClients::Suspects(const inspect::SuspectQuery& query) {
  ASSIGN_OR_RETURN(const auto broker, node_.broker());
  ASSIGN_OR_RETURN(const auto scans, ScanShards<inspect::SuspectScan>(broker, query));
  std::vector<inspect::ClientIds> lists(1);
  const inspect::ClientSearch search(query.search);
  for (const inspect::FillingQueue& queue : broker->filling_queues()) {
    if ((!query.kind || *query.kind == ProblemOf(queue)) &&
        queue.client_id.starts_with(query.id_prefix) &&
        (search.MatchesName(queue.client_id) || search.MatchesName(queue.user_name)))
      lists.front().push_back(queue.client_id);
  }
  for (const auto& scan : scans)
    lists.push_back(scan->Take());
  return inspect::MergeSuspects(lists);
}

absl::StatusOr<inspect::EvidenceByClient> AdminClients::EvidenceOn(
    const inspect::ClientIds& client_ids) {
  ASSIGN_OR_RETURN(const auto broker, node_.broker());
  ASSIGN_OR_RETURN(const auto scans, ScanShards<inspect::EvidenceScan>(broker, client_ids));
  inspect::EvidenceByClient all;
  for (const auto& scan : scans) {
    for (auto& [client_id, evidence] : scan->Take())
      all[client_id].Merge(std::move(evidence));
  }
  for (const inspect::FillingQueue& queue : broker->filling_queues()) {
    const auto found = all.find(queue.client_id);
    if (found == all.end()) continue;
    shard::Incident incident{.kind = ProblemOf(queue), .count = 1, .at = broker->Now()};
    incident.event.reason = queue.Describe(incident.at);
    incident.event.rule = queue.key;
    found->second.incidents.push_back(std::move(incident));
  }
  return all;
}

absl::StatusOr<RememberedOutcomes> AdminClients::OutcomesOf(const std::string& publish_id,
                                                            const std::string& id_prefix) {
  ASSIGN_OR_RETURN(const auto scans,
                   ScanShards<OutcomeScan>(node_.broker(), OutcomeScan{publish_id, id_prefix}));
  RememberedOutcomes all{.forgotten_until = started_at_};
  for (const auto& scan : scans) {
    std::ranges::move(scan->found.by_topic, std::back_inserter(all.by_topic));
    std::ranges::move(scan->found.by_client, std::back_inserter(all.by_client));
    all.forgotten_until = std::max(all.forgotten_until, scan->found.forgotten_until);
  }
  return all;
}

absl::Status AdminClients::Kick(const std::string& client_id) {
  ASSIGN_OR_RETURN(const auto orders,
                   AskShards<EndOrder>(node_.serving(), client_id, &EndOrder::Kick));
  for (const auto& order : orders) {
    if (order->result == EndResult::kDone) return absl::OkStatus();
  }
  return absl::NotFoundError(
      absl::StrCat("there is no client '", client_id, "' that is connected"));
}

absl::Status AdminClients::EndSession(const std::string& client_id) {
  ASSIGN_OR_RETURN(const auto orders,
                   AskShards<EndOrder>(node_.serving(), client_id, &EndOrder::EndSession));
  absl::Status status = Unknown(client_id);
  for (const auto& order : orders) {
    if (order->result == EndResult::kMoving)
      return absl::UnavailableError("the session is moving to another node; try again");
    if (order->result == EndResult::kDone) status = absl::OkStatus();
  }
  return status;
}

absl::StatusOr<shard::SessionPurge::Result> AdminClients::EndSessions(
    const shard::SessionPurge::Order& order) {
  ASSIGN_OR_RETURN(const auto passes, AskShards<shard::SessionPurge>(node_.serving(), order,
                                                                     &shard::SessionPurge::Step));
  shard::SessionPurge::Result all;
  for (const auto& pass : passes)
    all.Merge(pass->result());
  return all;
}

absl::Status AdminClients::CountPasswords(auth::PasswordUses* uses) {
  ASSIGN_OR_RETURN(const auto scans, ScanShards<inspect::PasswordScan>(node_.broker(), *uses));
  for (const auto& scan : scans) {
    for (const auto& [password, use] : scan->uses())
      (*uses)[password].Merge(use);
  }
  return absl::OkStatus();
}

absl::StatusOr<tenants::Purged> AdminClients::Purge(const std::string& tenant) {
  ASSIGN_OR_RETURN(const auto passes, AskShards<shard::TenantPurge>(node_.serving(), tenant,
                                                                    &shard::TenantPurge::Step));
  tenants::Purged all;
  for (const auto& pass : passes) {
    const tenants::Purged& part = pass->result();
    all.found += part.found;
    all.covered.insert(all.covered.end(), part.covered.begin(), part.covered.end());
    all.partitions = part.partitions;
  }
  return all;
}

}  // namespace skein::admin
