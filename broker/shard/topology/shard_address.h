// A shard of a cluster, as all of its nodes number it.
//
// Purpose: names where a message, a route or an answer goes. Without a cluster the node is 0.
// Thread: a value.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/base/types.h"
#include "broker/shard/replication/partition_row.h"

namespace skein::shard {

inline constexpr ShardId kMaxShardsANode = 64;
inline constexpr NodeNumber kMaxNodes = 512;

class ShardAddress {
 public:
  constexpr ShardAddress() = default;  // none
  constexpr ShardAddress(NodeNumber node, ShardId shard)
      : index_(static_cast<uint16_t>(node * kMaxShardsANode + shard)) {}
  static constexpr ShardAddress At(size_t index) {
    return {static_cast<NodeNumber>(index / kMaxShardsANode),
            static_cast<ShardId>(index % kMaxShardsANode)};
  }

  constexpr NodeNumber node() const { return index_ / kMaxShardsANode; }
  constexpr ShardId shard() const { return index_ % kMaxShardsANode; }
  // For tables by address: less than kMaxNodes * kMaxShardsANode.
  constexpr uint16_t index() const { return index_; }
  constexpr explicit operator bool() const { return index_ != kNone; }
  constexpr auto operator<=>(const ShardAddress&) const = default;
  template <typename H>
  friend H AbslHashValue(H hash, const ShardAddress& address) {
    return H::combine(std::move(hash), address.index_);
  }

 private:
  static constexpr uint16_t kNone = UINT16_MAX;
  uint16_t index_ = kNone;
};

}  // namespace skein::shard
