// The recipients of a hint queue's messages, and the client id that encodes them in the store.
//
// Purpose: a queue is for one partition, for one shared group there, or for several partitions
// whose routes were unknown when its messages were published (docs/internals/formats.md). Thread:
// pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/partition_set.h"

namespace skein::shard::publish {

// Identifies a shared group in the list of groups that already have a message.
using GroupHash = uint64_t;
GroupHash HashOfGroup(std::string_view group);

struct HintTarget {
  session::PartitionId partition = kNoPartition;  // kNoPartition: the queue is unrouted
  std::string group{};                            // empty: all sessions that match
  // Of an unrouted queue: the partitions that still need its messages, and the groups that do not.
  PartitionSet unrouted{};
  std::vector<GroupHash> served_groups{};

  bool is_unrouted() const { return partition == kNoPartition; }
  // The partitions whose later messages have to wait behind the queue.
  PartitionSet Ordered() const;

  std::string ClientId() const;
  // Returns true for the id of a hint queue. No client can have such an id.
  static bool IsClientId(std::string_view client_id);
  // Returns nullopt if the id does not name a hint queue in a cluster with so many partitions.
  static std::optional<HintTarget> Parse(std::string_view client_id, size_t partitions);
};

}  // namespace skein::shard::publish
