// Wills on their way.
//
// Purpose: publishes a session's will and sees to it that it goes out once: a crash after it has
// gone to some and before all have it sends it again, under the same deduplication id. So a will
// that others still have to answer for is kept in the store as a session that is over, until they
// have. Where partitions have copies, it leaves only when all of them know that it is due: an owner
// that was replaced publishes none, and the next owner finds those that were under way. Thread:
// confined to the shard. Limits: one a session.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/forwarding/dispatcher.h"
#include "broker/shard/access.h"
#include "broker/shard/state.h"

namespace skein::shard {

class Wills {
 public:
  Wills(ShardState* state, Access* access, Dispatcher* dispatcher, AckTracker* tracker,
        RetainedFeed* feed)
      : state_(*state),
        access_(*access),
        dispatcher_(*dispatcher),
        tracker_(*tracker),
        feed_(*feed) {}

  // The session's will is due, if it has one; it has none afterwards.
  void Publish(session::Session* session);

  // True, and counted: the topic of a will is beyond a bound.
  bool IsBeyondBound(std::string_view topic);

  // What the store holds may be such a will. True: it is, and no session.
  bool Restore(const session::SessionImage& image);
  // The other shards and nodes are there: what was on its way goes again.
  void Begin() { begun_ = true; }
  // Sends those that had to wait for their partition, or until all subscribers were known.
  void Run() {
    if (!parked_.empty()) SendParked();
  }
  // The partition has left: its new owner finds them in the store.
  void Forget(session::PartitionId partition);
  // A will of the partition waits for answers; another owner would send it again.
  bool IsSending(session::PartitionId partition) const { return sending_.contains(partition); }
  // Sends those that have waited for the copies.
  void OnDurable() {
    if (!waiting_.empty()) SendDurable();
  }

 private:
  struct Due {
    session::SessionKey key;  // under which it is kept, if it has to be
    std::string client_id;
    session::WillRecord will;
    TimeMs since = 0;
    uint64_t publisher = 0;  // the session's token
    uint32_t client_hash = 0;
    session::Lsn kept_at = 0;
    bool late = false;  // its client may have been back since
  };

  // Returns what has to be answered before the will is safe.
  Gate Send(const Due& due);
  void Keep(Due* due);
  // A kept will leaves the store when the gate is open.
  void EndBehind(const Gate& gate, const session::SessionKey& key);
  void SendDurable();
  void SendParked();
  bool MaySend(session::PartitionId partition) const {
    return begun_ && state_.cluster.IsServedHere(partition) &&
           (state_.ports.logs == nullptr || state_.cluster.MayPromise(state_.now));
  }

  ShardState& state_;
  Access& access_;
  Dispatcher& dispatcher_;
  AckTracker& tracker_;
  RetainedFeed& feed_;
  bool begun_ = false;
  std::deque<Due> waiting_;                                  // for Due::kept_at
  std::map<session::PartitionId, std::vector<Due>> parked_;  // until MaySend()
  std::multiset<session::PartitionId> sending_;
};

}  // namespace skein::shard
