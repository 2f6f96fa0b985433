#include "broker/shard/groups/share_picker.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "broker/base/hash.h"
#include "broker/routing/group_weight.h"
#include "broker/shard/queues/qos0_upgrade.h"

namespace skein::shard::groups {
namespace {

uint64_t HashOf(std::string_view text) {
  return StableHash(text);
}

// Finalizer of splitmix64: every input bit reaches every output bit.
uint64_t Mix(uint64_t x) {
  x = (x ^ x >> 30) * 0xBF58476D1CE4E5B9u;
  x = (x ^ x >> 27) * 0x94D049BB133111EBu;
  return x ^ x >> 31;
}

// Worth() for candidates of different weight: each wins as often as its weight says, and a weight
// that changes moves only what it must (weighted rendezvous hashing).
double WeightedWorth(uint64_t key, uint64_t candidate, uint32_t weight) {
  const double unit = (static_cast<double>(Worth(key, candidate) >> 11) + 0.5) * 0x1p-53;
  return static_cast<double>(weight) / -std::log(unit);
}

// See SharePicker::TierOf(); the last two are added.
constexpr uint32_t kHolders = 0;
constexpr uint32_t kReceivers = 1;
constexpr uint32_t kConnected = 2;
constexpr uint32_t kUnreadyBacklog = 5;
constexpr uint32_t kDeclaredQueue = 6;
constexpr uint32_t kLaggingOnly = 9;
constexpr uint32_t kOffline = 12;
constexpr uint32_t kWatchingOnly = 64;
constexpr uint32_t kUnready = 16;
constexpr uint32_t kRefusing = 32;

uint32_t TierOfMembers(const routing::GroupWeight& weight, bool stored_job) {
  const bool connected = weight.connected > 0 && !(weight.watching && stored_job);
  if (weight.declared) return connected && !weight.lagging ? kConnected : kDeclaredQueue;
  if (routing::Refuses(weight.fullness)) return kConnected + kRefusing;
  if (connected) return weight.lagging ? kLaggingOnly : kConnected;
  return stored_job && !weight.stored ? kWatchingOnly : kOffline;
}

// Whether a connected member has room changes from one message to the next: hashes ignore it.
MemberState Steady(MemberState state) {
  return state == MemberState::kLagging ? MemberState::kBusy : std::min(state, MemberState::kBusy);
}

// Those that count in the tier; 1 if all are away or full.
uint32_t MembersOf(const routing::RouteTable::Share& share, uint32_t tier) {
  if (share.weight % 2 == 0) return share.weight % routing::GroupWeight::kHasFlags / 2;
  const routing::GroupWeight weight = routing::GroupWeight::Decode(share.weight);
  if (tier == kHolders) return weight.holders;
  return tier == kReceivers ? weight.receivers : std::max(weight.connected, 1U);
}

uint64_t KeyOf(ShareStrategy strategy, const mqtt::Message& message) {
  // Of a message that was on a disk the publisher is not known any more.
  if (strategy == ShareStrategy::kHashTopic || message.client_hash() == 0)
    return HashOf(message.topic());
  return Mix(message.client_hash());
}

}  // namespace

uint64_t Worth(uint64_t key, uint64_t candidate) {
  return Mix(key ^ Mix(candidate + 0x9E3779B97F4A7C15u));
}

Lane LaneOf(ShareStrategy strategy, const mqtt::Message& job) {
  return static_cast<Lane>(Mix(KeyOf(strategy, job)) % kLanes);
}

SharePicker::SharePicker(ShareStrategies strategies, const ClusterMap* cluster,
                         std::function<uint64_t()> random, IsDeserted is_deserted,
                         std::span<const DeclaredQueue> queues)
    : strategies_(std::move(strategies)),
      cluster_(*cluster),
      seed_(std::move(random)),
      is_deserted_(std::move(is_deserted)),
      queues_(queues) {}

uint32_t SharePicker::TierOf(const Share& share, ShareStrategy strategy, bool behind_backlog,
                             bool stored_job) const {
  const routing::Destination to = share.destination;
  uint32_t tier = kConnected;
  if (share.weight % 2 == 1) {
    const routing::GroupWeight weight = routing::GroupWeight::Decode(share.weight);
    if (behind_backlog && weight.has_backlog()) {
      if (cluster_.IsReady(to)) return weight.holders > 0 ? kHolders : kReceivers;
      return kUnreadyBacklog;
    }
    tier = TierOfMembers(weight, stored_job);
  }
  if (!cluster_.IsReady(to)) tier += kUnready;
  if (strategy != ShareStrategy::kLocalFirst) return tier;
  const ShardAddress shard = cluster_.ShardOf(to);
  if (shard == cluster_.self()) return tier;
  return tier + (shard && shard.node() == cluster_.self().node() ? 1 : 2);
}

routing::RouteTable::SharedRoute SharePicker::Qos0PartOf(
    const routing::RouteTable::SharedRoute& route) const {
  routing::RouteTable::SharedRoute part{route.text, {}, route.number};
  for (const Share& share : route.shares) {
    const routing::GroupWeight weight = routing::GroupWeight::Decode(share.weight);
    if (weight.has_only_qos0() && cluster_.IsReady(share.destination))
      part.shares.push_back({share.destination, routing::GroupWeight{weight.connected}.Encode()});
  }
  return part;
}

const routing::RouteTable::Share* SharePicker::FindOrderedQueue(
    const routing::RouteTable::SharedRoute& route, const mqtt::Message& message) const {
  if (queues_.empty() || !IsHash(strategies_.OfFilter(route.text))) return nullptr;
  const auto keeps = [&](const DeclaredQueue& queue) {
    return queue.HasGroup(route.text) && queue.Keeps(message.qos());
  };
  if (std::ranges::none_of(queues_, keeps)) return nullptr;
  for (const Share& share : route.shares) {
    if (routing::GroupWeight::Decode(share.weight).declared) return &share;
  }
  return nullptr;
}

std::optional<routing::Destination> SharePicker::PickDestination(
    const routing::RouteTable::SharedRoute& route, const mqtt::Message& message,
    std::span<const ShardAddress> tried) {
  const ShareStrategy strategy = strategies_.OfFilter(route.text);
  const auto is_out = [&](const Share& share) {
    // It is not known here yet that its node has come, or already that it has gone.
    if (!ClusterMap::IsPartition(share.destination) &&
        !cluster_.IsUp(ClusterMap::AddressOf(share.destination)))
      return true;
    if (tried.empty()) return false;
    // Members that are about to be somewhere else can have it there.
    if (ClusterMap::IsPartition(share.destination) &&
        !cluster_.IsServed(ClusterMap::PartitionOf(share.destination)))
      return false;
    const ShardAddress shard = cluster_.ShardOf(share.destination);
    return std::find(tried.begin(), tried.end(), shard) != tried.end();
  };
  const bool hash = IsHash(strategy);
  if (const Share* const queue = hash ? FindOrderedQueue(route, message) : nullptr)
    return is_out(*queue) ? std::nullopt : std::optional(queue->destination);
  const bool job = publish::IsJob(queues_, route.text, message);
  const routing::GroupTraits group =
      job ? routing::GroupTraits::Of(route.shares) : routing::GroupTraits();
  if (group.deserted() && is_deserted_(route, message.received_at())) [[unlikely]] {
    if (const auto to = PickDestination(Qos0PartOf(route), message, tried)) return to;
  }
  const auto tier_of = [&](const Share& share) {
    return TierOf(share, strategy, job && (hash || group.declared), group.stored);
  };
  uint32_t tier = UINT32_MAX;
  uint64_t members = 0;  // in that tier
  for (const Share& share : route.shares) {
    if (is_out(share)) continue;
    const uint32_t own = tier_of(share);
    if (own > tier) continue;
    if (own < tier) members = 0;
    tier = own;
    members += MembersOf(share, tier);
  }
  if (members == 0) return std::nullopt;
  const bool begins_backlog = hash && (tier == kOffline || tier == kDeclaredQueue);
  const bool sticky = strategy == ShareStrategy::kSticky && !begins_backlog;
  const uint64_t key = !hash ? 0 : begins_backlog ? HashOf(route.text) : KeyOf(strategy, message);
  Choice* const remembered = sticky ? &Remembered(key ^ HashOf(route.text)) : nullptr;
  uint64_t rest = hash                                 ? 0
                  : strategy == ShareStrategy::kRandom ? Random() % members
                                                       : TurnOf(route)++ % members;
  const Share* best = nullptr;
  double best_worth = -1;
  for (const Share& share : route.shares) {
    if (tier_of(share) != tier || is_out(share)) continue;
    if (remembered != nullptr && remembered->chosen == uint64_t{share.destination} + 1)
      return share.destination;
    if (hash) {
      const double worth = WeightedWorth(key, share.destination, MembersOf(share, tier));
      if (worth <= best_worth) continue;
      best = &share;
      best_worth = worth;
      continue;
    }
    best = &share;
    if (rest < MembersOf(share, tier)) break;
    rest -= MembersOf(share, tier);
  }
  if (remembered != nullptr && tier >= kConnected)
    remembered->chosen = uint64_t{best->destination} + 1;
  return best->destination;
}

std::optional<routing::Destination> SharePicker::PickAgain(
    const routing::RouteTable::SharedRoute& route, std::span<const ShardAddress> tried) const {
  for (const Share& share : route.shares) {
    const ShardAddress shard = cluster_.ShardOf(share.destination);
    if (ClusterMap::IsPartition(share.destination) && shard != cluster_.self() &&
        std::ranges::count(tried, shard) == 1)
      return share.destination;
  }
  return std::nullopt;
}

const routing::Subscriber* SharePicker::PickMember(
    routing::SharedGroup* group, const mqtt::Message& message,
    absl::FunctionRef<Member(const routing::Subscriber&)> look, bool ranked) {
  if (group->members.empty()) return nullptr;
  const ShareStrategy strategy = strategies_.Of(group->share_name());
  if (strategy == ShareStrategy::kRandom)
    return InTurn(group, Random() % group->members.size(), look);
  if (!IsHash(strategy)) return InTurn(group, group->next, look);
  const uint64_t key = KeyOf(strategy, message);
  if (strategy != ShareStrategy::kSticky) return ByHash(*group, key, look);
  // The shard's choice is remembered under another key.
  Choice& remembered = Remembered(~(key ^ HashOf(group->text())));
  const routing::Subscriber* const first = ranked ? ByHash(*group, key, look) : nullptr;
  const uint8_t precedence = first == nullptr ? 0 : look(*first).precedence;
  for (const routing::Subscriber& member : group->members) {
    if (member.session + uint64_t{1} != remembered.chosen) continue;
    const Member seen = look(member);
    if (seen.precedence == precedence &&
        (precedence > 0 || Steady(seen.state) == MemberState::kBusy))
      return &member;
    break;
  }
  if (ranked) return first;
  const routing::Subscriber* const chosen = ByHash(*group, key, look);
  remembered.chosen = chosen == nullptr ? 0 : chosen->session + uint64_t{1};
  return chosen;
}

const routing::Subscriber* SharePicker::InTurn(
    routing::SharedGroup* group, size_t first,
    absl::FunctionRef<Member(const routing::Subscriber&)> look) {
  const size_t count = group->members.size();
  const routing::Subscriber* best = nullptr;
  MemberState best_state = MemberState::kUnfit;
  for (size_t step = 0; step < std::min(count, kMembersTried); ++step) {
    const size_t index = (first + step) % count;
    const routing::Subscriber& member = group->members[index];
    const MemberState state = look(member).state;
    if (state == MemberState::kReady) {
      group->next = static_cast<uint32_t>((index + 1) % count);
      return &member;
    }
    if (state <= best_state) continue;
    best = &member;
    best_state = state;
  }
  group->next = static_cast<uint32_t>((first + 1) % count);
  return best;
}

const routing::Subscriber* SharePicker::ByHash(
    const routing::SharedGroup& group, uint64_t key,
    absl::FunctionRef<Member(const routing::Subscriber&)> look) {
  const routing::Subscriber* best = nullptr;
  std::pair<uint8_t, MemberState> best_rank(0, MemberState::kUnfit);
  uint64_t best_worth = 0;
  for (const routing::Subscriber& each : group.members) {
    const Member member = look(each);
    const std::pair rank(member.precedence,
                         member.precedence > 0 ? MemberState::kBusy : Steady(member.state));
    if (member.state == MemberState::kUnfit || rank < best_rank) continue;
    const bool begins_backlog = rank.second == MemberState::kAway;
    const uint64_t worth = Worth(begins_backlog ? 0 : key, member.hash);
    if (rank == best_rank && worth <= best_worth) continue;
    best = &each;
    best_rank = rank;
    best_worth = worth;
  }
  return best;
}

SharePicker::Choice& SharePicker::Remembered(uint64_t key) {
  if (sticky_ == nullptr) sticky_ = std::make_unique<Choice[]>(kStickyEntries);
  key |= 1;
  Choice* const set = &sticky_[Mix(key) % (kStickyEntries / kWays) * kWays];
  Choice* const found =
      std::find_if(set, set + kWays, [key](const Choice& each) { return each.key == key; });
  if (found != set + kWays) return *found;
  std::move_backward(set, set + kWays - 1, set + kWays);
  set[0] = {key, 0};
  return set[0];
}

uint64_t SharePicker::Random() {
  if (random_ == 0) random_ = seed_() | 1;
  // xorshift64: a load needs to be spread, not hidden.
  random_ ^= random_ << 13;
  random_ ^= random_ >> 7;
  random_ ^= random_ << 17;
  return random_;
}

}  // namespace skein::shard::groups
