#include "broker/shard/inspect/pending_scans.h"

#include <algorithm>
#include <utility>

#include "broker/mqtt/client_codec.h"
#include "broker/session/client_hash.h"
#include "broker/shard/inspect/pending_selection.h"
#include "broker/shard/queues/connector_holds.h"
#include "broker/shard/queues/portions.h"

namespace skein::shard::inspect {
namespace {

bool MayHavePending(const session::Session& session, const PendingQuery& query) {
  const session::Outbound* const outbound = session.outbound_if_any();
  const bool holds_any = session.has_queued() || (outbound != nullptr && outbound->in_flight() > 0);
  if (!holds_any || !session.recorded()) return false;
  if (session.of_client()) return session.client_id().starts_with(query.id_prefix);
  return queues::DelayOf(session) > 0 || (query.all_queues && !session.of_stream);
}

// An expired message is not sent any more, unless it has been sent before.
bool IsPending(const session::StoredDelivery& entry, const PendingQuery& query, TimeMs now) {
  if (!entry.message || entry.released) return false;
  const mqtt::Message& message = *entry.message;
  return (entry.packet_id != 0 || !message.expired(now)) &&
         (query.id.empty() || mqtt::PropertiesOf(message).correlation_data == query.id);
}

// An operator or an HTTP caller has published it, or it is a scheduled command that became due.
// A rule publishes through its second session.
bool IsKnownAsCommand(const QueueRules& rules, const mqtt::Message& message) {
  const auto has_delayed_it = [&message](const QueueRule& rule) {
    return rule.delay_ms > 0 &&
           message.client_hash() ==
               session::Session::HashOf(session::DeadLettersIdOf(rule.client_id));
  };
  return !session::IsHashOfMqttClient(message.client_hash()) ||
         std::ranges::any_of(rules, has_delayed_it);
}

// Some devices copy all properties of the request into their reply.
bool LooksLikeRequest(const mqtt::Message& message) {
  const std::string_view reply_to = mqtt::PropertiesOf(message).response_topic;
  return !reply_to.empty() && reply_to != message.topic();
}

// Any client can set any Correlation Data, tenants choose it independently, and a reply has that
// of its command. So a withdrawal by id stays in the tenant that the query names, and removes an
// MQTT client's message only with a filter that names the topic's levels. A list may guess.
bool IsMeantById(const Env& env, const QueueRules& rules, const mqtt::Message& message,
                 const PendingQuery& query) {
  if (query.id.empty()) return true;
  const bool in_tenant = IsInTenantOfQuery(env, message.topic(), query);
  const bool is_certain =
      IsKnownAsCommand(rules, message) || (!query.filter.empty() && !query.filter.ends_with('#'));
  if (query.withdraws) return is_certain && in_tenant;
  return is_certain || (in_tenant && LooksLikeRequest(message));
}

}  // namespace

Question::Left PendingScans::Step(const PendingQuery& query,
                                  const std::shared_ptr<PendingReport>& report) {
  scans_.remove_if([](const Scan& each) { return each.report.use_count() == 1; });
  auto scan = std::ranges::find(scans_, report, &Scan::report);
  if (scan == scans_.end())
    scan = scans_.insert(scan, {query, report, env_.now + query.patience_ms, query.from});
  Collect(&*scan);
  const bool goes_on = (HasTime(*scan) || !scan->begun) && !IsFull(*scan) &&
                       !(query.withdraws && receipts_.congested());
  if (goes_on && scan->next.slot < sessions_.slots() && scan->visits.size() < kQueuesAtOnce) {
    BeginVisits(&*scan);
    return Question::Left::kMore;
  }
  for (Visit& visit : scan->visits) {
    if (goes_on) walker_.Resume(&visit.walk);
  }
  if (goes_on && !scan->visits.empty() && scan->visits.front().walk.over())
    return Question::Left::kMore;
  if ((goes_on && !scan->visits.empty()) || !Finish(&*scan)) return Question::Left::kWaits;
  scans_.erase(scan);
  return Question::Left::kNothing;
}

bool PendingScans::IsFull(const Scan& scan) const {
  return scan.query.rows > 0 && scan.report->rows.size() >= scan.query.rows;
}

void PendingScans::BeginVisits(Scan* scan) {
  scan->begun = true;
  const size_t end = std::min<size_t>(sessions_.slots(), scan->next.slot + kSlotsAStep);
  for (; scan->next.slot < end && scan->visits.size() < kQueuesAtOnce; ++scan->next.slot) {
    const session::Session* const session = sessions_.At(scan->next.slot);
    const uint64_t from = std::exchange(scan->next.sequence, 0);
    if (session == nullptr || !MayHavePending(*session, scan->query)) continue;
    Visit& visit = scan->visits.emplace_back();
    if (!session->of_client()) {
      visit.holder = session->client_id();
      visit.delays = queues::DelayOf(*session) > 0;
    }
    visit.walk.Reset(*session, std::max(from, jobs::FirstQueued(*session)),
                     session->last_sequence());
    visit.walk.visit = [this, scan, &visit](session::Session* queue, const auto& entry) {
      return Examine(scan, &visit, queue, entry);
    };
    walker_.Resume(&visit.walk);
  }
}

jobs::QueueWalk::Step PendingScans::Examine(Scan* scan, Visit* visit, session::Session* session,
                                            const session::StoredDelivery& entry) {
  using Next = jobs::QueueWalk::Step;
  using State = receipts::Withdrawal::State;
  if (std::exchange(visit->moved_on, true) && !HasTime(*scan)) return Next::kPause;
  if (!IsPending(entry, scan->query, env_.now) || !Selects(scan, *visit, *entry.message))
    return Next::kNext;
  if (scan->query.withdraws) {
    const State state = withdrawals_.EndEntry(session, entry, scan->query.force);
    if (state == State::kWithdrawn) {
      ++scan->report->withdrawn;
      scan->lsn = journal_.last();
    }
    if (state == State::kWithdrawn || state == State::kNotQueued) return Next::kNext;
  }
  if (!visit->holder.empty() || scan->query.counts_messages) {
    ++visit->messages;
    return Next::kNext;
  }
  visit->row = {session->client_id(),
                receipts::MessageId(session->key, entry.sequence, *entry.message),
                std::string(entry.message->topic()),
                entry.message->received_at(),
                session->connected(),
                entry.packet_id != 0};
  return scan->query.withdraws ? Next::kNext : Next::kFinish;
}

// A rule can publish to any topic, so a delayed message is named whatever its topic, unless it is
// another tenant's.
bool PendingScans::Selects(Scan* scan, const Visit& visit, const mqtt::Message& message) {
  const PendingQuery& query = scan->query;
  const bool of_client = visit.holder.empty();
  const std::string_view topic = of_client ? message.topic() : queues::OwnersTopic(message);
  const bool in_scope =
      MatchesFilter(topic, query) && (of_client || IsDelayedForPrefix(env_, topic, query));
  if (in_scope && IsMeantById(env_, quota_.rules, message, query)) return true;
  const bool may_be_meant = visit.delays ? IsDelayedForPrefix(env_, topic, query) ||
                                               env_.tenants.HolderOfTopic(topic).empty()
                                         : in_scope;
  if (may_be_meant) scan->report->other_topic = topic;
  return false;
}

void PendingScans::Collect(Scan* scan) {
  while (!scan->visits.empty() && scan->visits.front().walk.over() && !IsFull(*scan)) {
    Report(&scan->visits.front(), scan);
    scan->visits.pop_front();
  }
}

void PendingScans::Report(Visit* visit, Scan* scan) {
  PendingReport& report = *scan->report;
  if (visit->walk.state == jobs::QueueWalk::State::kInterrupted)
    report.unread += sessions_.Find(visit->walk.session) != nullptr ? 1 : 0;
  if (visit->holder.empty()) {
    report.messages += visit->messages;
  } else if (visit->messages > 0) {
    (visit->delays ? report.delayed[visit->holder.substr(session::kConnectorIdPrefix.size())]
                   : report.held[visit->holder]) += visit->messages;
  }
  if (!visit->row) return;
  ++report.clients;
  report.offline += visit->row->connected ? 0 : 1;
  if (scan->query.rows > 0) report.rows.push_back(*std::move(visit->row));
}

bool PendingScans::Finish(Scan* scan) {
  const auto reads = [](const Visit& visit) {
    return visit.walk.state == jobs::QueueWalk::State::kReading;
  };
  if (scan->lsn > journal_.durable() ||
      (!IsFull(*scan) && std::ranges::any_of(scan->visits, reads)))
    return false;
  if (scan->visits.empty()) {
    if (scan->next.slot < sessions_.slots()) scan->report->next = scan->next;
    return true;
  }
  // The next scan has to find a row again that the report has no room for.
  Visit& first = scan->visits.front();
  const bool again = first.row && IsFull(*scan);
  scan->report->next = {first.walk.session.slot, again ? 0 : first.walk.cursor.next()};
  if (!again) Report(&first, scan);
  return true;
}

}  // namespace skein::shard::inspect
