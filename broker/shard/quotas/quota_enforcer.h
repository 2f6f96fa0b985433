// Keeps the node's queues within their quota, and free of expired messages.
//
// Purpose: finds the queues in which messages have expired, soon if room is short, else every
// kSweepEveryMs. When the node holds more than QueueBudgets::level(), it takes part in a round
// (NodeQueues): expired messages go first. Then the largest queues of the heaviest users get a cap,
// which acts like a queue bound. A queue that drops is cut down to its cap. A queue that refuses
// stays as it is, so the less room is left, the smaller queues get a cap too
// (QueueBudgets::FullFrom). A portion of a shared queue counts as a queue of its tenant. Sent
// messages cannot be cut. If they are most of a user's bytes and the node is far over its quota,
// the dropping sessions with the most sent bytes are evicted. No queue is capped while streams can
// give way. The same rounds serve UserScale. Thread: confined to the shard. Limits: kSlice sessions
// a turn; a round cuts a sixteenth of a queue at most, and sizes within a sixteenth count as equal.
//
// A second instance keeps the connectors' quota. There each queue counts as a user, and no session
// is evicted. It sweeps only before its rounds.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/jobs/ended_sessions.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/queues/queue_trimmer.h"
#include "broker/shard/quotas/user_scale.h"

namespace skein::shard::queues {

class QuotaEnforcer final : public Module,
                            private Uses<Env, ClusterMap, SessionTable, SubscriptionTable, Quota> {
 public:
  static constexpr size_t kSlice = 2'000;
  static constexpr TimeMs kSweepEveryMs = 20'000;
  // After this delay a round without effect is repeated, and caps are lifted if there is room.
  static constexpr TimeMs kReviseMs = 5'000;

  QuotaEnforcer(Uses uses, QueueBudgets* budgets, QueueTrimmer* trimmer, jobs::EndedSessions* ended,
                DropReport* report, clients::Lifecycle* lifecycle, UserScale* scale,
                std::function<bool()> is_loading)
      : Uses(uses),
        budgets_(*budgets),
        trimmer_(*trimmer),
        ended_(*ended),
        report_(*report),
        lifecycle_(*lifecycle),
        scale_(*scale),
        is_loading_(std::move(is_loading)),
        next_sweep_(env_.now + kSweepEveryMs) {}

  bool OnTurn() override {
    const bool quiet = phase_ == Phase::kIdle && env_.now < look_at_ && !budgets_.untold() &&
                       signal_ == budgets_.node().signal();
    return !quiet && RunSome(is_loading_());
  }
  TimeMs NextWake() const override { return next_at_; }

 private:
  enum class Phase : uint8_t {
    kIdle,
    kFindExpired,  // looks at each session
    kSweep,        // waits for the trimmer
    kWeigh,        // looks at each session
    kAwaitResult,  // waits for the other shards
    kCut,
  };
  struct Queue {
    SessionRef session;
    uint64_t ended = 0;  // see EndedSessions::Charged; 0: the queue has a session
    UserKey user = 0;
    uint64_t bytes = 0;
    uint64_t weight = 0;
    uint64_t sent = 0;  // of `bytes`
    bool can_be_cut = false;
    bool refuses = false;
    session::SeatNumber portion = 0;  // 0: it is none

    // How many queues share one of its payloads, on average.
    uint64_t holders() const {
      return std::max<uint64_t>(bytes / std::max<uint64_t>(weight, 1), 1);
    }
  };

  bool of_clients() const { return !budgets_.of_connectors(); }
  UserKey UserOf(const session::Session& session) const {
    return KeyOfUser(of_clients() ? session.holder() : std::string_view(session.client_id()));
  }

  bool RunSome(bool loading);
  // Runs one step of the phase. Returns true if the next step need not wait.
  bool Step();
  bool Begin();
  bool IsRoomShort() const;
  TimeMs SweepAt() const;
  TimeMs RoundAt() const;
  // The pause after a pass over all sessions.
  TimeMs Rest() const;
  // Calls visit(session) for the next kSlice sessions. Returns true after the last session.
  template <class Visit>
  bool VisitSlice(Visit visit);

  void BeginFindExpired(bool thorough);
  void SweepIfDue(session::Session& session);
  bool Refuses(const session::Session& session) const;
  void Weigh(session::Session& session);
  // Adds the portions, and takes them out of *queue.
  void WeighPortions(const session::Session& session, Queue* queue);
  void Add(const Queue& queue);
  void Report();
  void Choose(const Holdings& node);
  // Gives a queue a cap at about its size, or takes its cap away.
  void SetFull(const Queue& queue, bool full);
  void LiftCapsOfLesserUsers(const Holdings& node);
  void EvictSome(const Holdings& node, uint64_t most);
  bool CutSome();
  // Returns an estimate of the bytes that the cut frees.
  uint64_t Cut(const Queue& queue, uint64_t excess);
  void Cap(session::Session& session, session::SeatNumber portion, uint64_t bytes);
  void LiftCaps();
  void LiftCap(session::Session& session);

  QueueBudgets& budgets_;
  QueueTrimmer& trimmer_;
  jobs::EndedSessions& ended_;
  DropReport& report_;
  clients::Lifecycle& lifecycle_;
  UserScale& scale_;
  // No round begins while sessions are being loaded, because the largest may be among them.
  const std::function<bool()> is_loading_;
  Phase phase_ = Phase::kIdle;
  size_t slot_ = 0;
  uint64_t signal_ = 0;
  TimeMs look_at_ = 0;
  TimeMs next_at_ = kNever;

  bool thorough_ = false;
  TimeMs next_sweep_;  // while there is room
  TimeMs next_urgent_sweep_ = 0;

  uint64_t swept_round_ = 0;
  uint64_t reported_round_ = 0;
  TimeMs round_ended_ = 0;
  uint64_t used_after_round_ = 0;  // 0: the next round need not wait for the queues to grow
  Holdings holdings_;              // of all users of this shard
  std::vector<Queue> queues_;      // all queues; after Choose() the ones to cut, largest last
  int64_t beyond_quota_ = 0;       // where cutting stops; a partition may raise the quota meanwhile
  bool cut_ = false;               // this round has cut a queue or evicted a session
  std::vector<SessionRef> capped_;
  TimeMs capped_at_ = 0;
};

}  // namespace skein::shard::queues
