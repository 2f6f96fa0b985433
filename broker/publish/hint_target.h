// For whom the messages of a hint queue are, and the client id that says so in the store.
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

#include "broker/topology/mail.h"
#include "broker/topology/partition_set.h"

namespace skein::shard::publish {

// Stands for a shared group in a list of those that have a message.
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
  // No client can have such an id.
  static bool IsClientId(std::string_view client_id);
  // Nothing: it is not the client id of a queue in a cluster with so many partitions.
  static std::optional<HintTarget> Parse(std::string_view client_id, size_t partitions);
};

}  // namespace skein::shard::publish
