#include "broker/shard/quotas/quota_enforcer.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/base/check.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/groups/workers.h"

namespace skein::shard::queues {
namespace {

using session::Session;

constexpr TimeMs kLookEveryMs = 1'000;
constexpr TimeMs kUrgentSweepEveryMs = 100;
// A round frees an extra 1/kStepsOfQuota of the quota, so that the next one is not due at once.
constexpr uint64_t kStepsOfQuota = 256;

// Other shards report only their heaviest users, so `node` may know less of a user than `own`.
UserHolding HoldingOf(UserKey user, const Holdings& own, const Holdings& node) {
  const auto known = own.users.find(user);
  const UserHolding here = known == own.users.end() ? UserHolding() : known->second;
  const auto found = node.users.find(user);
  return found != node.users.end() && found->second.bytes() >= here.bytes() ? found->second : here;
}

struct Most {
  uint64_t bytes = 0;           // the maximum among users with a queue to cut or cap
  uint64_t dropping_bytes = 0;  // the maximum among all users
  uint64_t any_bytes = 0;       // the same, of queues of both kinds
  bool refuses = false;         // MostlyRefuses(), of the heaviest user
};

// Many small queues that can be cut outweigh one that refuses. Otherwise they would fill the room
// that is kept for other users.
bool MostlyRefuses(const UserHolding& user) {
  return user.refusing.largest > user.dropping.largest &&
         (user.dropping.largest == 0 || user.refusing.bytes > user.dropping.bytes);
}

Most MostOf(const Holdings& node) {
  Most most;
  for (const auto& [user, holding] : node.users) {
    most.dropping_bytes = std::max(most.dropping_bytes, holding.dropping.bytes);
    most.any_bytes = std::max(most.any_bytes, holding.bytes());
    const bool refuses = MostlyRefuses(holding);
    if (!refuses && holding.dropping.largest == 0) continue;
    if (std::pair(holding.bytes(), refuses) <= std::pair(most.bytes, most.refuses)) continue;
    most.bytes = holding.bytes();
    most.refuses = refuses;
  }
  return most;
}

// Whether the user's dropping queues are cut. Nobody's are while a user whose messages are all in
// flight holds more.
bool GivesWay(const UserHolding& user, const Most& most) {
  return !MostlyRefuses(user) && IsAbout(user.bytes(), std::max(most.bytes, most.dropping_bytes));
}

// A queue's size relative to the largest queue of its user, times that user's relative to `most`.
double RelativeSize(uint64_t bytes, const UserHolding& user, uint64_t most) {
  const auto ratio = [](uint64_t part, uint64_t whole) {
    return part >= whole ? 1 : static_cast<double>(part) / static_cast<double>(whole);
  };
  return ratio(bytes, std::max({user.refusing.largest, user.dropping.largest,
                                user.dropping.largest_sent})) *
         ratio(user.bytes(), most);
}

bool HasCap(Session& session) {
  return session.notes().cap != UINT64_MAX ||
         (session.portions() != nullptr && session.portions()->any_cap);
}

}  // namespace

bool QuotaEnforcer::RunSome(bool loading) {
  signal_ = budgets_.node().signal();
  budgets_.Exchange();
  if (!budgets_.over_level()) {
    used_after_round_ = 0;
    if (!capped_.empty()) LiftCaps();
  }
  const bool more = !(loading && phase_ == Phase::kIdle) && Step();
  next_at_ = phase_ == Phase::kIdle && !loading ? std::min(SweepAt(), RoundAt()) : kNever;
  look_at_ = more || loading ? 0 : std::min(next_at_, env_.now + kLookEveryMs);
  return more;
}

template <class Visit>
bool QuotaEnforcer::VisitSlice(Visit visit) {
  const size_t end = std::min(slot_ + kSlice, sessions_.slots());
  for (; slot_ < end; ++slot_) {
    Session* const session = sessions_.At(static_cast<SessionSlot>(slot_));
    if (session != nullptr && (of_clients() || session->of_connector())) visit(*session);
  }
  if (slot_ < sessions_.slots()) return false;
  slot_ = 0;
  return true;
}

bool QuotaEnforcer::Step() {
  switch (phase_) {
    case Phase::kIdle:
      return Begin();
    case Phase::kFindExpired:
      if (VisitSlice([this](Session& session) { SweepIfDue(session); })) phase_ = Phase::kSweep;
      return true;
    case Phase::kSweep:
      if (trimmer_.awaited() > 0) return false;
      next_sweep_ = env_.now + kSweepEveryMs;
      next_urgent_sweep_ = env_.now + kUrgentSweepEveryMs + Rest();
      phase_ = Phase::kIdle;
      return true;
    case Phase::kWeigh:
      if (VisitSlice([this](Session& session) { Weigh(session); })) Report();
      return true;
    case Phase::kAwaitResult: {
      const std::shared_ptr<const Holdings> node = budgets_.node().ResultOf(reported_round_);
      if (node != nullptr) Choose(*node);
      return node != nullptr;
    }
    case Phase::kCut:
      return CutSome();
  }
  return false;
}

bool QuotaEnforcer::Begin() {
  NodeQueues& node = budgets_.node();
  if (RoundAt() <= env_.now) node.OpenRound();
  const uint64_t round = node.round();
  if (round == reported_round_) {
    if (SweepAt() > env_.now) return false;
    BeginFindExpired(IsRoomShort());
  } else if (std::exchange(swept_round_, round) != round && budgets_.over_level() &&
             quota_.thorough_sweep_due <= env_.now) {
    BeginFindExpired(true);
  } else {
    phase_ = Phase::kWeigh;
  }
  return true;
}

// If queues have bounds of their own, freshly loaded queues are swept at once.
bool QuotaEnforcer::IsRoomShort() const {
  const bool bounded = env_.limits.max_queued_messages != Limits::kAnyMessages ||
                       env_.limits.max_queued_bytes != Limits::kAnyBytes || !quota_.rules.empty();
  return (bounded && quota_.thorough_sweep_due == 0) || quota_.tight || budgets_.over_level() ||
         env_.limits.max_user_queued_percent < 100;
}

TimeMs QuotaEnforcer::SweepAt() const {
  if (!of_clients()) return kNever;
  return IsRoomShort() ? std::max(quota_.thorough_sweep_due, next_urgent_sweep_)
                       : std::max(quota_.sweep_due, next_sweep_);
}

TimeMs QuotaEnforcer::RoundAt() const {
  const TimeMs for_others = of_clients() ? scale_.DueAt(Rest()) : kNever;
  if (!budgets_.over_level()) return for_others;
  const bool grown = budgets_.used() > used_after_round_ + (budgets_.quota() / kStepsOfQuota);
  return std::min(for_others, round_ended_ + (grown ? Rest() : kReviseMs));
}

TimeMs QuotaEnforcer::Rest() const {
  return static_cast<TimeMs>(sessions_.slots() / kSlice);
}

// --- expired messages ---

void QuotaEnforcer::BeginFindExpired(bool thorough) {
  thorough_ = thorough;
  if (of_clients()) quota_.sweep_due = quota_.thorough_sweep_due = kNever;
  phase_ = Phase::kFindExpired;
}

void QuotaEnforcer::SweepIfDue(Session& session) {
  if (QueueTrimmer::SweepDue(session, thorough_) <= env_.now) {
    trimmer_.Sweep(session, thorough_);
  } else {
    quota_.NoteSweep(QueueTrimmer::SweepDue(session, false), QueueTrimmer::SweepDue(session, true));
  }
}

// --- choosing the queues to cut ---

bool QuotaEnforcer::Refuses(const Session& session) const {
  const auto refuses = [this](std::string_view group) {
    return groups::IsRefusingQueue(env_.options, group);
  };
  return session.RefusesAtQuota(env_.limits) ||
         groups::WorksOnlyFor(subscriptions_, session, refuses);
}

void QuotaEnforcer::Weigh(Session& session) {
  const UserKey user = UserOf(session);
  scale_.Weigh(session, user, &holdings_);
  const uint64_t bytes = session.held_bytes();
  if ((of_clients() && !session.budgeted()) || bytes == 0 || session.of_stream) return;
  Queue queue{{session.slot(), session.token()}, 0, user, bytes, session.weight()};
  if (const session::Outbound* const outbound = session.outbound_if_any())
    queue.sent = outbound->bytes() - outbound->queued_bytes();
  if (const session::QueueNotes* const notes = session.notes_if_any();
      notes && !session.connected())
    queue.sent = std::min(notes->uncut, bytes);
  queue.can_be_cut = session.has_queued() && bytes > queue.sent && cluster_.Serves(session.key);
  queue.refuses = Refuses(session);
  if (QueueTrimmer::ChoosesTenants(session) && session.portions()->counted())
    WeighPortions(session, &queue);
  if (queue.refuses && queue.bytes == 0) SetFull(queue, false);  // it consists of portions
  Add(queue);
}

void QuotaEnforcer::WeighPortions(const Session& session, Queue* queue) {
  const uint64_t holders = queue->holders();
  for (const auto& [seat, portion] : session.portions()->all()) {
    const uint64_t bytes =
        std::min(portion.held[Portions::Measure::kBytes], queue->bytes - queue->sent);
    if (bytes == 0) continue;
    const UserKey user = KeyOfUser(tenants::IdPrefixOf(env_.tenants[seat].tenant->name()));
    Add({queue->session, 0, user, bytes, bytes / holders, 0, queue->can_be_cut, queue->refuses,
         seat});
    queue->bytes -= bytes;
    queue->weight -= std::min(queue->weight, bytes / holders);
  }
  queue->can_be_cut &= Portions::HeldBy(session, 0)[Portions::Measure::kMessages] > 0;
}

// A shared payload counts in part towards its user, but in full when queues are compared.
void QuotaEnforcer::Add(const Queue& queue) {
  if (queue.bytes == 0) return;
  const uint64_t weight = std::max<uint64_t>(queue.weight, 1);
  UserHolding& holding = holdings_.users[queue.user];
  (queue.refuses ? holding.refusing : holding.dropping)
      .Add({weight, queue.can_be_cut || queue.refuses ? queue.bytes : 0,
            queue.sent / queue.holders(), queue.sent});
  queues_.push_back(queue);
}

void QuotaEnforcer::Report() {
  if (of_clients()) {
    for (const jobs::EndedSessions::Charged& each : ended_.charged())
      Add({{}, each.id, each.user, each.bytes, each.weight, 0, true, each.refuses});
    scale_.WeighWithoutSessions(&holdings_);
  }
  reported_round_ = budgets_.node().round();
  budgets_.node().Report(holdings_.Shortened());
  phase_ = Phase::kAwaitResult;
}

// If the heaviest user's queues drop, cutting them frees the room. If they mostly refuse, no queue
// loses what it has, and the smaller queues of both kinds share the room that is left.
void QuotaEnforcer::Choose(const Holdings& node) {
  constexpr double kAbout = 0.875;  // a sixteenth less than the largest, of both queues and users
  const Most most = MostOf(node);
  cut_ = false;
  if (of_clients()) scale_.Judge(node);
  if (budgets_.node().streams().bytes > budgets_.quota() / kStepsOfQuota) queues_.clear();
  if (of_clients()) EvictSome(node, most.dropping_bytes);
  const uint64_t target = budgets_.level() - (budgets_.quota() / kStepsOfQuota);
  beyond_quota_ = static_cast<int64_t>(target - budgets_.quota());
  const double full_from = kAbout * (most.refuses ? budgets_.FullFrom() : 1);
  std::erase_if(queues_, [&](const Queue& queue) {
    if (!budgets_.over_level()) return true;
    const UserHolding user = HoldingOf(queue.user, holdings_, node);
    const bool large = RelativeSize(queue.bytes, user, most.any_bytes) >= full_from;
    const bool stays = queue.refuses || most.refuses;
    if (stays) SetFull(queue, queue.can_be_cut && large);
    return stays || !queue.can_be_cut || !GivesWay(user, most) ||
           !IsAbout(queue.bytes, user.dropping.largest);
  });
  LiftCapsOfLesserUsers(node);
  std::stable_sort(queues_.begin(), queues_.end(),
                   [](const Queue& a, const Queue& b) { return a.bytes < b.bytes; });
  holdings_ = {};
  phase_ = Phase::kCut;
}

// A client that is connected may catch up, so it gets some room in which publishers are throttled.
void QuotaEnforcer::SetFull(const Queue& queue, bool full) {
  Session* const session = queue.ended != 0 ? nullptr : sessions_.Find(queue.session);
  if (session == nullptr) return;
  if (full) {
    const uint64_t bytes = queue.portion != 0 ? queue.bytes : session->held_bytes();
    return Cap(*session, queue.portion, bytes + (session->connected() ? bytes / 64 : 0));
  }
  if (session->notes_if_any() == nullptr) return;
  if (queue.portion == 0) {
    if (std::exchange(session->notes().cap, UINT64_MAX) != UINT64_MAX) quota_.Review(*session);
  } else if (auto* const portion = session->portions()->Find(queue.portion)) {
    portion->cap = UINT64_MAX;
  }
}

void QuotaEnforcer::LiftCapsOfLesserUsers(const Holdings& node) {
  const Most most = MostOf(node);
  std::erase_if(capped_, [&](const SessionRef& ref) {
    Session* const session = sessions_.Find(ref);
    if (session == nullptr) return true;
    const UserHolding user = HoldingOf(UserOf(*session), holdings_, node);
    if (most.refuses || Refuses(*session) || GivesWay(user, most)) return !HasCap(*session);
    LiftCap(*session);
    return true;
  });
}

// Evicts, because only Session Present 0 tells a client that its packet ids are free again.
void QuotaEnforcer::EvictSome(const Holdings& node, uint64_t most) {
  if (!budgets_.far_over_quota()) return;
  size_t left = kSlice;
  for (const Queue& queue : queues_) {
    const Holding user = HoldingOf(queue.user, holdings_, node).dropping;
    if (queue.refuses || !IsAbout(user.bytes, most) || user.sent <= user.bytes / 2 ||
        !IsAbout(queue.sent, user.largest_sent))
      continue;
    Session* const session = sessions_.Find(queue.session);
    if (session == nullptr || !cluster_.Serves(session->key)) continue;
    report_.Evicted(*session);
    lifecycle_.Evict(*session);
    cut_ = true;
    if (--left == 0 || budgets_.used() <= budgets_.quota()) return;
  }
}

// A payload that many queues hold is freed when all of them have given it up.
uint64_t QuotaEnforcer::Cut(const Queue& queue, uint64_t excess) {
  Session* const session = queue.ended != 0 ? nullptr : sessions_.Find(queue.session);
  if (queue.ended == 0 && (session == nullptr || !session->has_queued())) return 0;
  SKEIN_CHECK(session != nullptr || queue.portion == 0) << "an ended session has no portions";
  uint64_t bytes = session == nullptr ? queue.bytes : session->held_bytes();
  if (queue.portion != 0)
    bytes = Portions::HeldBy(*session, queue.portion)[Portions::Measure::kBytes];
  uint64_t cut = std::min({excess, (bytes / 16) + 1, bytes});
  if (queue.portion != 0) {
    Cap(*session, queue.portion, bytes - cut);
    trimmer_.TrimPortions(*session, /*awaited=*/true);
  } else if (session != nullptr) {
    Cap(*session, 0, bytes - cut);
    trimmer_.Cut(*session, bytes - cut,
                 of_clients() ? session::Room::kGivesWay : session::Room::kConnectorGivesWay);
    cut = std::max(cut, bytes / session->waiting_messages());
  } else if (!ended_.Cut(queue.ended, bytes - cut)) {
    return 0;
  }
  cut_ = true;
  return cut / queue.holders();
}

// Cuts one batch of queues at a time, so that the freed bytes are known before the next batch.
bool QuotaEnforcer::CutSome() {
  if (trimmer_.awaited() + ended_.cutting() > 0) return false;
  const uint64_t used = budgets_.used();
  uint64_t excess = used - std::min(used, budgets_.quota() + static_cast<uint64_t>(beyond_quota_));
  for (; excess > 0 && !queues_.empty() && trimmer_.awaited() < kSlice &&
         ended_.cutting() < QueueTrimmer::kReads;
       queues_.pop_back())
    excess -= std::min(excess, Cut(queues_.back(), excess));
  if (trimmer_.awaited() + ended_.cutting() > 0) return true;
  queues_ = {};
  round_ended_ = env_.now;
  used_after_round_ = cut_ ? 0 : used;
  phase_ = Phase::kIdle;
  return true;
}

void QuotaEnforcer::Cap(Session& session, session::SeatNumber portion, uint64_t bytes) {
  session::TenantPortions* const portions = session.portions();
  if (!HasCap(session)) capped_.push_back({session.slot(), session.token()});
  uint64_t* cap = &session.notes().cap;
  if (portion != 0) {
    auto* const found = portions == nullptr ? nullptr : portions->Find(portion);
    SKEIN_CHECK(found != nullptr);
    portions->any_cap = true;
    cap = &found->cap;
  }
  *cap = std::min(*cap, bytes);
  capped_at_ = env_.now;
  portion == 0 ? quota_.Review(session) : quota_.ReviewPortions(session);
}

void QuotaEnforcer::LiftCaps() {
  const bool roomy = budgets_.used() + (budgets_.quota() / 8) <= budgets_.level();
  if (phase_ != Phase::kIdle || (!roomy && env_.now < capped_at_ + kReviseMs)) return;
  for (const SessionRef& ref : std::exchange(capped_, {})) {
    if (Session* const session = sessions_.Find(ref)) LiftCap(*session);
  }
}

void QuotaEnforcer::LiftCap(Session& session) {
  session.notes().cap = UINT64_MAX;
  session.notes().uncut = 0;
  if (session.portions() != nullptr && std::exchange(session.portions()->any_cap, false)) {
    for (auto& [seat, portion] : session.portions()->all())
      portion.cap = UINT64_MAX;
  }
  quota_.Review(session);
}

}  // namespace skein::shard::queues
