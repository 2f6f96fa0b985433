// Finds the retained values that a failed peer has given to this node, but not to its subscribers.
//
// Purpose: a publish travels in parts. One part has a node retain the value. Others take it to the
// subscribers' shards, and may wait for a partition. If the publisher's node fails in between, no
// comparison shows a difference. So each shard notes what has arrived, and holds the peer's recent
// writes against its notes (docs/adr/0058). Thread: confined to the shard. Limits: kMostNotes;
// beyond them the oldest writes are not reviewed, and the log says so.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/known_values.h"
#include "broker/shard/retained/outdated_topics.h"

namespace skein::shard::retained {

class UnfinishedPublishes : private Uses<Env, ClusterMap, SessionTable, SubscriptionTable> {
 public:
  static constexpr size_t kMostNotes = size_t{1} << 17;

  UnfinishedPublishes(Uses uses, OutdatedTopics* outdated, const KnownValues* known)
      : Uses(uses), outdated_(*outdated), known_(*known) {}

  // A part of a publish with the retain flag has arrived for these sessions.
  void OnArrived(const mqtt::Message& message, const DeliveryScope& scope);
  // A new subscription gets earlier values from its replay.
  void OnSubscribed(const session::Session& session, routing::SubscriptionHandle handle) {
    if (cluster_.clustered()) Add(KeyOf(session, handle), static_cast<uint64_t>(env_.now));
  }
  // Call once a second.
  void Beat();
  // down_at: when the link to each failed peer has ended.
  void Review(const std::map<NodeNumber, TimeMs>& down_at);

 private:
  // The last publish of a topic for some sessions, or the time at which a subscription began.
  struct Note {
    uint64_t key;
    uint64_t value;
    TimeMs at;
  };
  using LastNotes = absl::flat_hash_map<uint64_t, uint64_t>;

  // partition: kNoPartition for the transient sessions.
  static uint64_t KeyOf(std::string_view topic, session::PartitionId partition);
  static uint64_t KeyOf(const session::Session& session, routing::SubscriptionHandle handle);

  void Add(uint64_t key, uint64_t value);
  void ReviewWrite(const std::string& topic, const RecentWrites::Write& write,
                   const LastNotes& notes);
  // Returns true if the subscription should have got the publish itself.
  bool WasFor(const routing::Subscriber& subscriber, const RecentWrites::Write& write,
              const LastNotes& notes) const;

  OutdatedTopics& outdated_;
  const KnownValues& known_;
  std::deque<Note> notes_;  // the oldest first
  TimeMs forgotten_until_ = 0;
  routing::SubscriptionTable::Matches matches_;
};

}  // namespace skein::shard::retained
