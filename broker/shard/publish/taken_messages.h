// Messages of durable sessions that may not leave their shard yet.
//
// Purpose: a QoS 2 message leaves a durable session when it is durable that it was taken: one that
// is not known after a restart has never left, and one that is keeps its deduplication id. The
// session's later messages wait behind it. Owner and thread: PublishHandler. Limits: kMost messages
// wait, then publishers are not read.
#pragma once

#include <cstdint>
#include <deque>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/publish/dispatcher.h"

namespace skein::shard::publish {

class TakenMessages : private Uses<Env, ClusterMap> {
 public:
  static constexpr size_t kMost = 16'384;

  struct Taken {
    session::Lsn lsn = {};
    mqtt::MessagePtr message;
    PublicationId number = kNoPublication;  // none at QoS 0
    DedupId dedup;
    session::PartitionId will_partition = kNoPartition;
    bool v5 = false;
    bool http = false;
    bool refused = false;  // one before it was, see Connection::refusing
  };

  TakenMessages(Uses uses, Dispatcher* dispatcher, AckTracker* tracker)
      : Uses(uses), dispatcher_(*dispatcher), tracker_(*tracker) {}

  bool empty() const { return taken_.empty(); }
  bool congested() const { return taken_.size() >= kMost; }
  // publisher: the token of a session.
  bool HasAnyOf(uint64_t publisher) const { return !empty() && counts_.contains(publisher); }

  void Add(Taken taken) {
    ++counts_[taken.message->publisher()];
    taken_.push_back(std::move(taken));
  }
  void ReleaseUpTo(session::Lsn durable);

  // The client repeats a message for which DoubtfulAcks may have closed its last connection.
  bool IsHalfDelivered(DedupId dedup) const {
    return dedup.repeated && !cluster_.MayPromise(env_.now);
  }

 private:
  void Release(const Taken& taken);
  void RefuseAllOf(uint64_t publisher);

  Dispatcher& dispatcher_;
  AckTracker& tracker_;
  std::deque<Taken> taken_;                         // by lsn
  absl::flat_hash_map<uint64_t, uint32_t> counts_;  // by publisher
};

}  // namespace skein::shard::publish
