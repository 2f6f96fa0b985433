// Who of a shared group is given a message.
//
// Purpose: the two choices of a strategy. The publisher's shard picks a destination of the group's
// route, a shard or a partition; the shard that this leads to picks one of its members. Connected
// members come before those that are not, and those before who cannot be reached. Hashes are
// rendezvous hashes, of the destinations by their weight, then of the members by their client id:
// publishers on all nodes agree, and a member that comes or goes moves few keys besides its own.
// With those, members that have the group's backlog come before all others, and a backlog begins
// with one member for all keys (docs/adr/0024).
// Thread: confined to its shard; pure but for the random numbers it is given. Limits: in turn and
// at random kMembersTried members are looked at, hashes look at all that the shard has. About the
// last kStickyEntries choices of `sticky` are remembered; what was forgotten is chosen by hash.
// Nothing is allocated per message.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "broker/base/declared_queue.h"
#include "broker/mqtt/message.h"
#include "broker/routing/route_table.h"
#include "broker/routing/subscription_table.h"
#include "broker/shard/topology/cluster_map.h"
#include "broker/shard/topology/share_strategy.h"

namespace skein::shard::groups {

// What can be done with a member now, better ones last.
enum class MemberState : uint8_t {
  kUnfit,    // it may not have the message, or is away and the message does not wait
  kFull,     // its queue refuses
  kAway,     // it would get it when it comes back
  kLagging,  // connected, but has had no room for a while
  kQueue,    // the group's declared queue
  kBusy,     // connected, but the message would have to wait
  kReady,
};

// A member as the picker sees it.
struct Member {
  MemberState state = MemberState::kUnfit;
  uint64_t hash = 0;       // of its client id
  uint8_t precedence = 0;  // with hashes, a fit member with a higher one wins in whatever state
};

// What a candidate is worth to a key. The same on every machine.
uint64_t Worth(uint64_t key, uint64_t candidate);
// Returns the lane of the job's key in an ordered queue.
Lane LaneOf(ShareStrategy strategy, const mqtt::Message& job);

class SharePicker {
 public:
  static constexpr size_t kMembersTried = 256;
  static constexpr size_t kStickyEntries = 16'384;

  // See Workers::IsDeserted().
  using IsDeserted = std::function<bool(const routing::RouteTable::SharedRoute&, TimeMs at)>;

  // cluster outlives it, and queues last until Redefine(). random: unpredictable enough to spread
  // a load.
  SharePicker(
      ShareStrategies strategies, const ClusterMap* cluster, std::function<uint64_t()> random,
      IsDeserted is_deserted = [](const auto&, TimeMs) { return false; },
      std::span<const DeclaredQueue> queues = {});

  void Redefine(const ShareStrategies& strategies, std::span<const DeclaredQueue> queues) {
    strategies_ = strategies;
    queues_ = queues;
  }

  // Returns where the group's ordered queue is, if the message has to enter one; else null.
  const routing::RouteTable::Share* FindOrderedQueue(const routing::RouteTable::SharedRoute& route,
                                                     const mqtt::Message& message) const;
  // Nothing: all shards with members are among `tried`. Weights as RouteChange has them.
  std::optional<routing::Destination> PickDestination(const routing::RouteTable::SharedRoute& route,
                                                      const mqtt::Message& message,
                                                      std::span<const ShardAddress> tried = {});
  // Call when all destinations have been tried. A shard may have passed the message on because a
  // member's partition was leaving, which this shard need not know yet. So each shard with durable
  // members is asked once more before the message is given up.
  std::optional<routing::Destination> PickAgain(const routing::RouteTable::SharedRoute& route,
                                                std::span<const ShardAddress> tried) const;

  // Null: no member is fit. `look` is asked about members of the group. ranked: some may have
  // a precedence.
  const routing::Subscriber* PickMember(routing::SharedGroup* group, const mqtt::Message& message,
                                        absl::FunctionRef<Member(const routing::Subscriber&)> look,
                                        bool ranked = false);

 private:
  using Share = routing::RouteTable::Share;
  static constexpr size_t kWays = 8;
  struct Choice {
    uint64_t key = 0;  // 0: none
    uint64_t chosen = 0;
  };

  // Lower ones are chosen first: who has the backlog, if the message is to get behind it; connected
  // members; the declared queue, lagging members, those that are offline, those that cannot be
  // reached, those whose queues refuse. With local_first: how far away.
  uint32_t TierOf(const Share& share, ShareStrategy strategy, bool behind_backlog,
                  bool stored_job) const;
  // Returns the part of the route that leads to connected members with QoS 0.
  routing::RouteTable::SharedRoute Qos0PartOf(const routing::RouteTable::SharedRoute& route) const;
  const routing::Subscriber* InTurn(routing::SharedGroup* group, size_t first,
                                    absl::FunctionRef<Member(const routing::Subscriber&)> look);
  const routing::Subscriber* ByHash(const routing::SharedGroup& group, uint64_t key,
                                    absl::FunctionRef<Member(const routing::Subscriber&)> look);
  // What was chosen last for a key of a group; until the next call.
  Choice& Remembered(uint64_t key);
  uint64_t Random();
  // Whose turn it is among the destinations of a group, for this shard's publishers.
  uint32_t& TurnOf(const routing::RouteTable::SharedRoute& route) {
    if (turns_.size() <= route.number) turns_.resize(route.number + size_t{1});
    return turns_[route.number];
  }

  ShareStrategies strategies_;
  const ClusterMap& cluster_;
  const std::function<uint64_t()> seed_;
  const IsDeserted is_deserted_;
  std::span<const DeclaredQueue> queues_;
  uint64_t random_ = 0;          // 0: not seeded yet
  std::vector<uint32_t> turns_;  // by SharedRoute::number
  // From the first use on: sets of kWays, by key, the newest of a set first.
  std::unique_ptr<Choice[]> sticky_;
};

}  // namespace skein::shard::groups
