#include "broker/groups/job_reclaimer.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"

namespace skein::shard::groups {

using session::Session;

namespace {

bool HasUnsearched(const Session& session, const JobRange& range) {
  return session.stored.messages > 0 &&
         std::max(range.from, session.stored.cursor.next()) <= range.last;
}

}  // namespace

// --- which members are watched ---

JobReclaimer::Watched& JobReclaimer::Watch(const Session& session) {
  const auto [found, added] = watched_.try_emplace(session.token());
  if (added) {
    found->second.session = {session.slot(), session.token()};
    found->second.busy_since = env_.now;
    alarm_.SetAt(poll_at_);
  }
  return found->second;
}

JobReclaimer::Stock* JobReclaimer::Find(uint64_t token, std::string_view group) {
  const auto watched = watched_.find(token);
  if (watched == watched_.end()) return nullptr;
  const auto stock = watched->second.stocks.find(group);
  return stock == watched->second.stocks.end() ? nullptr : &stock->second;
}

void JobReclaimer::OnWaiting(BacklogOwners::Handle member) {
  const std::string_view group = owners_.GroupOf(member);
  if (!workers_.enabled() || owners_.IsOrdered(group)) return;
  Session& session = sessions_[subscriptions_.session(member)];
  Stock* stock = Find(session.token(), group);
  if (stock == nullptr) {
    stock = &Watch(session).stocks[std::string(group)];
    stock->declared = owners_.Survey(group).traits.declared;
  }
  stock->range.last = session.last_sequence();
  stock->searched_at = 0;
  // Further jobs have to wait in the declared queue, whose bounds are for them.
  if (stock->declared && session.waiting_messages() > kPrefetchedJobs) SetLagging(&session, true);
}

bool JobReclaimer::OnUnsubscribing(const Session& session, routing::FilterId group) {
  const std::string_view text = subscriptions_.text(group);
  if (session.held_bytes() == 0 || !workers_.enabled()) return false;
  // EndedSessions takes a transient member's waiting jobs at once, so they overtake its window.
  if (!session.recorded() && !owners_.IsOrdered(text)) return false;
  const auto is_left = [](const auto& each) { return each.second.left(); };
  if (absl::c_count_if(Watch(session).stocks, is_left) >= kMostLeft) return false;
  OnLeft(session, text, session.last_sequence());
  if (owners_.BeginDeparture(group)) {
    routes_.OnGroup(text, ClusterMap::ToRoute(cluster_.self()));
    paused_.Pause(text);
  }
  return true;
}

void JobReclaimer::OnLeft(const Session& session, std::string_view group, uint64_t last) {
  Stock& stock = Watch(session).stocks[std::string(group)];
  stock.left_at = env_.now;
  stock.range.last = last;
  stock.searched_at = 0;
}

void JobReclaimer::OnSubscribed(const Session& session, std::string_view group) {
  if (Stock* const stock = Find(session.token(), group)) stock->left_at = kNever;
}

bool JobReclaimer::HasLeftJobs(std::string_view group) const {
  return absl::c_any_of(watched_, [group](const auto& each) {
    const auto stock = each.second.stocks.find(group);
    return stock != each.second.stocks.end() && stock->second.left();
  });
}

// --- when jobs are taken ---

void JobReclaimer::Run() {
  for (const BacklogOwners::Handle member : owners_.TakeWaiting())
    OnWaiting(member);
  if (env_.now >= poll_at_) Poll();
  if (!watched_.empty()) alarm_.SetAt(poll_at_);
}

// Polls, because no event reports that a member on another shard has room.
void JobReclaimer::Poll() {
  constexpr size_t kPolledAMs = 20;  // keeps polling a small share of the shard's time
  size_t polled = 0;
  for (auto each = watched_.begin(); each != watched_.end();) {
    Watched& watched = each->second;
    Session* const session = sessions_.Find(watched.session);
    polled += watched.stocks.size();
    if (session != nullptr && cluster_.Serves(session->key)) Review(session, &watched);
    each = session == nullptr || watched.stocks.empty() ? watched_.erase(each) : std::next(each);
  }
  poll_at_ = env_.now + kPollMs + static_cast<TimeMs>(polled / kPolledAMs);
}

void JobReclaimer::Review(Session* session, Watched* watched) {
  const bool busy = session->connected() && !workers_.IsReady(*session);
  if (!busy) watched->busy_since = env_.now;
  const TimeMs connected_at = session->connected() ? session->connected_at : 0;
  for (auto each = watched->stocks.begin(); each != watched->stocks.end();) {
    const auto current = each++;
    auto& [group, stock] = *current;
    if (stock.phase != Stock::Phase::kResting) continue;
    // When a connection ends, its window and its memory return to the stored queue.
    if (std::exchange(stock.connected_at, connected_at) != connected_at)
      stock.range.from = stock.searched_at = 0;
    if (stock.left() ? MayHoldJobs(*session, group, stock) : busy) {
      if (IsWanted(*session, group, stock)) Reclaim(session, group, &stock);
      continue;
    }
    if (stock.left()) journal_.Record(*session, session::Unsubscribed{group}, nullptr);
    watched->stocks.erase(current);
  }
  const bool lags = session->lagging || watched->busy_since <= env_.now - kLagMs;
  SetLagging(session, busy && lags && !watched->stocks.empty());
}

void JobReclaimer::SetLagging(Session* session, bool lagging) {
  if (std::exchange(session->lagging, lagging) == lagging) return;
  for (const auto& [filter, member] : session->subscriptions) {
    if (!subscriptions_.IsPlain(filter))
      routes_.OnGroup(subscriptions_.text(filter), cluster_.RouteTo(session->key));
  }
}

bool JobReclaimer::MayHoldJobs(const Session& session, std::string_view group, const Stock& stock) {
  bool holds =
      HasUnsearched(session, stock.range) || (session.connected() && session.stored.sent > 0);
  if (const session::Outbound* const outbound = session.outbound_if_any()) {
    outbound->ForEach([&](const session::Delivery& delivery, PacketId) {
      holds |= delivery.share.text() == group;
      return !holds;
    });
  }
  return holds;
}

bool JobReclaimer::IsWanted(const Session& session, const std::string& group, const Stock& stock) {
  if (!session.has_queued() || !ended_.begun() || connections_.draining) return false;
  const bool ordered = owners_.IsOrdered(group);
  if (!stock.left()) return session.lagging && !ordered && owners_.Survey(group).any_ready;
  if (ordered && session.connected() && env_.now < stock.left_at + kLeavingMs) return false;
  return owners_.Survey(group).traits.has_worker();
}

// --- taking them ---

template <class Jobs>
std::function<void()> JobReclaimer::BeginGiving(const Session& session, const std::string& group,
                                                Stock* stock, const Jobs& jobs) {
  stock->phase = Stock::Phase::kGiving;
  env_.stats.jobs_reclaimed.Add(jobs.size());
  if (tracing_.on()) {
    const std::string why = "returns to " + group +
                            (stock->left() ? ": the member has unsubscribed"
                                           : ": the member lags, and another has room");
    for (const auto& job : jobs)
      tracing_.Note(trace::Step::kQueued, session, *job.message, why);
  }
  return [this, token = session.token(), group] {
    if (Stock* const given = Find(token, group)) given->phase = Stock::Phase::kResting;
  };
}

void JobReclaimer::Reclaim(Session* session, const std::string& group, Stock* stock) {
  session::Outbound* const outbound = session->outbound_if_any();
  const uint64_t cursor = session->stored.cursor.next();
  if (outbound != nullptr && std::exchange(stock->searched_at, cursor) != cursor) {
    const std::vector<session::Delivery> jobs = outbound->TakeWaiting(group);
    if (!jobs.empty()) {
      if (outbound->moved_at() <= env_.now - kPollMs)
        session->notes().slow_until = env_.now + kSlowMs;
      ended_.Adopt(session, jobs, BeginGiving(*session, group, stock, jobs));
      return deliverer_.Pump(*session);
    }
  }
  if (!HasUnsearched(*session, stock->range) || pages_.free_reads == 0) return;
  stock->phase = Stock::Phase::kReading;
  stock->cursor.Seek(stock->range.BeginPage(*session));
  const SessionRef ref{session->slot(), session->token()};
  journal_.queues().Read(
      *session, session->stored.last_lsn, &stock->cursor, &pages_,
      [this, ref, group, stock](CursorPage* page) { OnPage(ref, group, stock, page); });
}

void JobReclaimer::OnPage(const SessionRef& ref, const std::string& group, Stock* stock,
                          CursorPage* page) {
  stock->phase = Stock::Phase::kResting;
  Session* const session = sessions_.Find(ref);
  if (session == nullptr || page->stale || !cluster_.Serves(session->key)) return;
  // The client has loaded a page meanwhile, and the older jobs in its memory go first.
  if (session->stored.cursor.next() > page->from) return;
  const std::vector<session::StoredDelivery> jobs =
      stock->range.TakeJobs(session, group, page, /*with_sent=*/!session->connected());
  if (session->connected()) stock->connected_at = session->connected_at;
  if (jobs.empty()) return;
  ended_.Adopt(session, jobs, std::make_shared<EndedSessions::Pace>(),
               BeginGiving(*session, group, stock, jobs));
  deliverer_.Pump(*session);
}

}  // namespace skein::shard::groups
