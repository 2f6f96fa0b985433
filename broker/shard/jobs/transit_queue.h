// Jobs that have left their session, and that no other member has confirmed yet.
//
// Purpose: the state of one such queue; EndedSessions advances it. Thread: confined to the shard.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/session/queue_charge.h"
#include "broker/shard/jobs/group_offers.h"

namespace skein::shard::jobs {

// Why jobs leave a session that lives on.
struct Errand {
  std::vector<Demand> demands = {};        // they get the next offer
  std::shared_ptr<OrderedMove> move = {};  // null: they are no part of one
  std::function<void()> done = {};         // the queue has ended, or left with its partition
};

struct TransitJob {
  mqtt::MessagePtr message;
  routing::ShareRef group;
  uint32_t cost = 0;
  uint64_t sequence = 0;  // in the stored queue
  bool sent = false;
  bool offered = false;  // in the round at hand
};

struct TransitQueue {
  static constexpr TimeMs kMostRestMs = 128;
  static constexpr TimeMs kPatienceMs = 2'000;

  enum class State : uint8_t {
    kScheduled,   // on the agenda, for the time `due`
    kAwaitsRoom,  // for a page
    kReading,
    kOffering,
  };
  // Why and how far it gives way at a quota.
  struct Cut {
    uint64_t keep_bytes = UINT64_MAX;  // less while it is being cut
    LimitHit by = LimitHit::kMaxTotalQueuedBytes;
    uint64_t messages = 0;
    TimeMs next_warning = 0;
    bool declared = false;  // it has met a job of a declared queue
    bool refuses = false;   // that queue refuses
  };

  State state = State::kScheduled;
  TimeMs due = 0;
  Errand errand;

  // Whose jobs they were.
  std::string client_id;
  std::string user_name;
  bool of_transient = false;
  bool purged = false;           // its jobs are read only for their receipts
  bool loss_is_problem = false;  // of its ended session, see queues::Fate::is_problem
  DropReason unwanted = DropReason::kSessionEnded;  // of a message that no member takes
  std::optional<session::QueueCharge> charge;       // of a stored one, but for a connector's
  Cut cut;

  // Where they are.
  session::SessionKey key;  // number 0: in memory only
  bool in_place = false;    // `key` is their declared queue, where they were the oldest jobs
  session::QueueCursor cursor;
  session::Lsn after = {};
  bool read_all = false;
  TimeMs page_since = kNever;       // kNever: it is not one of the EndedSessions::kPages
  std::deque<TransitJob> items;     // a page
  std::deque<TransitJob> unstored;  // behind it, of one that cannot be read

  // Their offers.
  std::optional<GroupOffers::Outcome> outcome;
  std::string requested;  // the group of Errand::demands; empty: that of the first job
  size_t offer_size = SIZE_MAX;
  TimeMs offered_at = 0;  // 0: no offer is open
  TimeMs stalled_since = kNever;
  TimeMs doubt_since = kNever;  // see GroupOffers::Terms

  std::string_view holder() const { return tenants::HolderOf(client_id, user_name); }
  bool stored() const { return key.number != 0; }
  bool IsIn(session::PartitionId partition) const { return stored() && key.partition == partition; }
  bool being_cut() const { return cut.keep_bytes != UINT64_MAX; }
  bool IsStalled(TimeMs now) const { return stalled_since <= now - kPatienceMs; }
  // Returns how many jobs of the group are in memory.
  size_t Count(std::string_view group) const;

  // What the next owner of its partition would load, and the way back.
  session::SessionImage ToImage(TimeMs now) const;
  void Restore(const session::SessionImage& image, TimeMs now);

  void Charge(const session::Enqueued& record, bool shares_payload);
  void Charge(const session::Session& ended);
  // Returns true if it is over Cut::keep_bytes, and no declared queue protects it.
  bool MustShrink() const;
  // Returns true if the cut takes the page's first job.
  bool CutsFirstJob(const CommonOptions& options);

  // Fills the page from `unstored`.
  void Refill();
  // Returns the first job of the requested group. If there is none, the request is forgotten.
  const TransitJob* FindRequested();
  // Moves the demands that the page can meet into the errand.
  void TakeDemands(const std::string& group, std::vector<Demand>* demands);
  GroupOffers::Terms BeginOffer(TimeMs now);
  // Takes the outcome, and returns the fate of each offered job.
  std::vector<GroupOffers::Fate> EndOffer(TimeMs now);
  // Returns when to try again after a declined offer.
  TimeMs RestUntil(TimeMs now);
  // Gives the page up. It is read again when the records up to `last` are durable.
  void DropPage(session::Lsn last);
  void CheckState(bool on_agenda, bool awaits_room) const;
};

}  // namespace skein::shard::jobs
