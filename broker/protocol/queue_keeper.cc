#include "broker/protocol/queue_keeper.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

namespace skein::shard {
namespace {

using session::Session;

constexpr TimeMs kLookEveryMs = 1'000;
constexpr TimeMs kUrgentSweepEveryMs = 100;
// A round frees this part of the quota beyond what is needed, so that the next one is not due at
// once.
constexpr uint64_t kStepsOfQuota = 256;

bool IsAbout(uint64_t bytes, uint64_t most) {
  return bytes >= most - (most / 16);
}

// Other shards' parts are known only of the users who hold most there.
UserHolding HoldingOf(uint64_t user, const Holdings& own, const Holdings& node) {
  const UserHolding& here = own.users.at(user);
  const auto found = node.users.find(user);
  return found != node.users.end() && found->second.bytes() >= here.bytes() ? found->second : here;
}

// Of the users who have a queue that can give way.
struct Most {
  uint64_t bytes = 0;
  uint64_t dropping_bytes = 0;
  bool refuses = false;  // the largest queue of the user who holds most
};

Most MostOf(const Holdings& node) {
  Most most;
  for (const auto& [user, holding] : node.users) {
    if (holding.dropping.largest > 0)
      most.dropping_bytes = std::max(most.dropping_bytes, holding.dropping.bytes);
    const bool refuses = holding.refusing.largest > holding.dropping.largest;
    if (!refuses && holding.dropping.largest == 0) continue;
    if (std::pair(holding.bytes(), refuses) <= std::pair(most.bytes, most.refuses)) continue;
    most.bytes = holding.bytes();
    most.refuses = refuses;
  }
  return most;
}

}  // namespace

bool QueueKeeper::RunSome(bool loading) {
  signal_ = state_.budgets.node().signal();
  state_.budgets.Exchange();
  if (!state_.budgets.over_level()) {
    used_after_round_ = 0;
    if (!capped_.empty()) LiftCaps();
  }
  const bool more = !(loading && phase_ == Phase::kIdle) && Step();
  next_at_ = phase_ == Phase::kIdle && !loading ? std::min(SweepAt(), RoundAt()) : kNever;
  look_at_ = more || loading ? 0 : std::min(next_at_, state_.now + kLookEveryMs);
  return more;
}

template <class Visit>
bool QueueKeeper::VisitSlice(Visit visit) {
  const size_t end = std::min(slot_ + kSlice, state_.sessions.slots());
  for (; slot_ < end; ++slot_) {
    if (Session* const session = state_.sessions.At(static_cast<SessionSlot>(slot_)))
      visit(*session);
  }
  if (slot_ < state_.sessions.slots()) return false;
  slot_ = 0;
  return true;
}

bool QueueKeeper::Step() {
  switch (phase_) {
    case Phase::kIdle:
      return Begin();
    case Phase::kFindExpired:
      if (VisitSlice([this](Session& session) { SweepIfDue(session); })) phase_ = Phase::kSweep;
      return true;
    case Phase::kSweep:
      if (trimmer_.awaited() > 0) return false;
      next_sweep_ = state_.now + kSweepEveryMs;
      next_urgent_sweep_ = state_.now + kUrgentSweepEveryMs + Rest();
      phase_ = Phase::kIdle;
      return true;
    case Phase::kWeigh:
      if (VisitSlice([this](const Session& session) { Weigh(session); })) Report();
      return true;
    case Phase::kAwaitResult: {
      const std::shared_ptr<const Holdings> node = state_.budgets.node().ResultOf(reported_round_);
      if (node != nullptr) Choose(*node);
      return node != nullptr;
    }
    case Phase::kCut:
      return CutSome();
  }
  return false;
}

bool QueueKeeper::Begin() {
  NodeQueues& node = state_.budgets.node();
  if (RoundAt() <= state_.now) node.OpenRound();
  const uint64_t round = node.round();
  if (round == reported_round_) {
    if (SweepAt() > state_.now) return false;
    BeginFindExpired(IsRoomShort());
  } else if (std::exchange(swept_round_, round) != round &&
             state_.thorough_sweep_due <= state_.now) {
    BeginFindExpired(true);
  } else {
    phase_ = Phase::kWeigh;
  }
  return true;
}

// Where queues have bounds of their own, those that were loaded are read at once.
bool QueueKeeper::IsRoomShort() const {
  const bool bounded = state_.limits.max_queued_messages != Limits::kAnyMessages ||
                       state_.limits.max_queued_bytes != Limits::kAnyBytes ||
                       !state_.queue_rules.empty();
  return (bounded && state_.thorough_sweep_due == 0) || state_.tight ||
         state_.budgets.over_level() || state_.limits.max_user_queued_percent < 100;
}

TimeMs QueueKeeper::SweepAt() const {
  return IsRoomShort() ? std::max(state_.thorough_sweep_due, next_urgent_sweep_)
                       : std::max(state_.sweep_due, next_sweep_);
}

TimeMs QueueKeeper::RoundAt() const {
  const QueueBudgets& budgets = state_.budgets;
  if (!budgets.over_level()) return kNever;
  const bool grown = budgets.used() > used_after_round_ + (budgets.quota() / kStepsOfQuota);
  return round_ended_ + (grown ? Rest() : kReviseMs);
}

TimeMs QueueKeeper::Rest() const {
  return static_cast<TimeMs>(state_.sessions.slots() / kSlice);
}

// --- expired messages ---

void QueueKeeper::BeginFindExpired(bool thorough) {
  thorough_ = thorough;
  state_.sweep_due = state_.thorough_sweep_due = kNever;
  phase_ = Phase::kFindExpired;
}

void QueueKeeper::SweepIfDue(Session& session) {
  if (QueueTrimmer::SweepDue(session, thorough_) <= state_.now) {
    trimmer_.Sweep(session, thorough_);
  } else {
    state_.NoteSweep(QueueTrimmer::SweepDue(session, false), QueueTrimmer::SweepDue(session, true));
  }
}

// --- who gives way ---

// Anonymous clients count as one user.
void QueueKeeper::Weigh(const Session& session) {
  const uint64_t bytes = session.held_bytes();
  if (!session.budgeted() || bytes == 0) return;
  // A user holds only a part of a shared payload; among the user's queues each has all of it.
  const uint64_t weight = std::max<uint64_t>(session.weight(), 1);
  const uint64_t user = std::hash<std::string_view>()(session.user_name());
  const bool refuses = session.RefusesAtQuota(state_.limits);
  const session::QueueNotes* const notes = session.notes_if_any();
  const bool can =
      session.has_queued() && state_.Serves(session) && (notes == nullptr || bytes > notes->uncut);
  UserHolding& holding = holdings_.users[user];
  (refuses ? holding.refusing : holding.dropping).Add({weight, can ? bytes : 0});
  if (refuses) holdings_.refusing += weight;
  if (can) queues_.push_back({{session.slot(), session.token()}, user, bytes, refuses});
}

void QueueKeeper::Report() {
  std::vector<std::pair<uint64_t, uint64_t>> users;  // bytes, user
  users.reserve(holdings_.users.size());
  for (const auto& [user, holding] : holdings_.users)
    users.emplace_back(holding.bytes(), user);
  const auto last = users.begin() + static_cast<ptrdiff_t>(std::min(users.size(), kUsersReported));
  std::nth_element(users.begin(), last, users.end(), std::greater<>());
  Holdings report;
  report.refusing = holdings_.refusing;
  for (auto each = users.begin(); each != last; ++each)
    report.users[each->second] = holdings_.users.at(each->second);
  reported_round_ = state_.budgets.node().round();
  state_.budgets.node().Report(report);
  phase_ = Phase::kAwaitResult;
}

// Queues that refuse cannot be cut. Where such a one is the largest it stops growing, and the
// others may use the rest of the quota, a sixteenth of it at least.
void QueueKeeper::Choose(const Holdings& node) {
  const QueueBudgets& budgets = state_.budgets;
  const Most most = MostOf(node);
  const bool node_drops = state_.limits.when_node_full == WhenNodeFull::kDrop;
  const uint64_t step = budgets.quota() / kStepsOfQuota;
  uint64_t target = budgets.level() - step;
  if (node_drops && most.refuses)
    target = std::max(budgets.quota() - step, node.refusing + (budgets.quota() / 16));
  beyond_quota_ = static_cast<int64_t>(target - budgets.quota());
  const bool caps_refusing = node_drops && budgets.over_level();
  std::erase_if(queues_, [&](const Queue& queue) {
    const UserHolding user = HoldingOf(queue.user, holdings_, node);
    if (!queue.refuses) {
      return !IsAbout(user.dropping.bytes, most.dropping_bytes) ||
             !IsAbout(queue.bytes, user.dropping.largest);
    }
    const bool largest =
        IsAbout(user.bytes(), most.bytes) &&
        IsAbout(queue.bytes, std::max(user.refusing.largest, user.dropping.largest));
    Session* const session = state_.sessions.Find(queue.session);
    if (caps_refusing && session != nullptr && (largest || node.refusing > budgets.level()))
      Cap(*session, queue.bytes);
    return true;
  });
  std::stable_sort(queues_.begin(), queues_.end(),
                   [](const Queue& a, const Queue& b) { return a.bytes < b.bytes; });
  std::erase_if(capped_, [this](const SessionRef& ref) { return !state_.sessions.Find(ref); });
  holdings_ = {};
  cut_ = false;
  phase_ = Phase::kCut;
}

// A batch at a time: what it has freed is known before the next one begins.
bool QueueKeeper::CutSome() {
  if (trimmer_.awaited() > 0) return false;
  const uint64_t used = state_.budgets.used();
  uint64_t excess =
      used - std::min(used, state_.budgets.quota() + static_cast<uint64_t>(beyond_quota_));
  while (excess > 0 && !queues_.empty() && trimmer_.awaited() < kSlice) {
    Session* const session = state_.sessions.Find(queues_.back().session);
    queues_.pop_back();
    if (session == nullptr || !session->has_queued()) continue;
    const uint64_t bytes = session->held_bytes();
    const uint64_t cut = std::min({excess, (bytes / 16) + 1, bytes});
    Cap(*session, bytes - cut);
    trimmer_.Cut(*session, bytes - cut);
    const uint64_t freed = std::max(cut, bytes / session->waiting_messages());
    // A payload that many queues hold is freed when all of them have given it up.
    const uint64_t holders = bytes / std::max<uint64_t>(session->weight(), 1);
    excess -= std::min(excess, freed / std::max<uint64_t>(holders, 1));
    cut_ = true;
  }
  if (trimmer_.awaited() > 0) return true;
  queues_ = {};
  round_ended_ = state_.now;
  used_after_round_ = cut_ ? 0 : used;
  phase_ = Phase::kIdle;
  return true;
}

void QueueKeeper::Cap(Session& session, uint64_t bytes) {
  uint64_t& cap = session.notes().cap;
  if (cap == UINT64_MAX) capped_.push_back({session.slot(), session.token()});
  cap = std::min(cap, bytes);
  capped_at_ = state_.now;
  state_.Review(session);
}

void QueueKeeper::LiftCaps() {
  const QueueBudgets& budgets = state_.budgets;
  const bool roomy = budgets.used() + (budgets.quota() / 8) <= budgets.level();
  if (phase_ != Phase::kIdle || (!roomy && state_.now < capped_at_ + kReviseMs)) return;
  for (const SessionRef& ref : std::exchange(capped_, {})) {
    Session* const session = state_.sessions.Find(ref);
    if (session == nullptr) continue;
    session->notes().cap = UINT64_MAX;
    session->notes().uncut = 0;
    state_.Review(*session);
  }
}

}  // namespace skein::shard
