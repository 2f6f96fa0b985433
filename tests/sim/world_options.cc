#include "tests/sim/world_options.h"

#include <algorithm>
#include <random>

#include "tests/sim/backlog.h"
#include "tests/sim/commands.h"
#include "tests/sim/history.h"
#include "tests/sim/redefinitions.h"
#include "tests/sim/tenancy.h"

namespace skein::sim {
namespace {

shard::OrderBug OrderBugOf(Mutation mutation) {
  if (mutation == Mutation::kIgnoresMarkers) return shard::OrderBug::kIgnoresMarkers;
  return mutation == Mutation::kAnyShardFirst ? shard::OrderBug::kAnyShardFirst
                                              : shard::OrderBug::kNone;
}

}  // namespace

WorldOptions WithDrawnFeatures(WorldOptions options) {
  std::mt19937_64 random(~options.seed);  // the world's own generator has the seed itself
  const bool leaves_room = options.seed % 17 < 2;
  for (const Feature& feature : kFeatures)
    options.*feature.flag =
        random() % 100 < feature.percent && !(leaves_room && feature.uses_quota);
  return options;
}

std::string FeaturesOf(const WorldOptions& world) {
  std::string names;
  for (const Feature& feature : kFeatures) {
    if (world.*feature.flag) names.append(names.empty() ? "" : ",").append(feature.name);
  }
  return names.empty() ? "none" : names;
}

WorldOptions WithWhatItsMutationNeeds(WorldOptions options) {
  constexpr std::array<shard::NodeNumber, 4> kCounts = {3, 2, 3, 5};
  if (options.nodes == 0)
    options.nodes = options.mutation == Mutation::kNone ? kCounts[options.seed / 10 % 4] : 3;
  if (options.mutation == Mutation::kGhostRoutes || options.mutation >= Mutation::kGrantsBeforeWill)
    options.faults = false;
  options.streams |= options.mutation == Mutation::kSkipsStreamEntry;
  options.receipts |= options.mutation == Mutation::kReceiptsInMemory ||
                      options.mutation == Mutation::kRepeatsCommands;
  options.tenants |= options.mutation == Mutation::kForgetsTenant;
  if (OrderBugOf(options.mutation) == shard::OrderBug::kNone) return options;
  options.route_stream = true;
  options.faults = false;
  return options;
}

bool HasBacklog(const WorldOptions& world) {
  const auto takes_room = [&](const Feature& each) { return world.*each.flag && each.uses_quota; };
  return world.seed % 17 < 4 && world.mutation == Mutation::kNone &&
         std::ranges::none_of(kFeatures, takes_room);
}

// The judges of retained values assume true clocks.
bool HasStatuses(const WorldOptions& world) {
  if (world.mutation == Mutation::kLosesCorrections) return true;
  return world.seed % 41 < 20 && world.mutation == Mutation::kNone && !world.streams;
}

bool HasWorkQueue(const WorldOptions& world) {
  if (world.mutation == Mutation::kReordersJobs) return true;
  return world.seed % 23 < 9 && world.mutation == Mutation::kNone;
}

WorkQueue::Kind WorkQueueOf(const WorldOptions& world) {
  if (world.mutation == Mutation::kReordersJobs) return WorkQueue::Kind::kDeclared;
  if (!HasWorkQueue(world) || world.seed % 23 % 2 != 0) return WorkQueue::Kind::kUndeclared;
  const uint64_t one_in = HasOrderedJobs(world) ? 2 : 4;
  return world.seed % 31 % one_in == 0 ? WorkQueue::Kind::kDeclared : WorkQueue::Kind::kFailing;
}

bool HasOrderedJobs(const WorldOptions& world) {
  if (world.mutation == Mutation::kReordersJobs) return true;
  return HasWorkQueue(world) && (world.seed % 23 < 3 || world.seed % 23 == 4);
}

Machines::Options MachinesOf(const WorldOptions& world) {
  const uint64_t seed = world.seed;
  shard::NodeOptions options;
  options.presence = world.presence;
  if (world.receipts) Commands::Configure(&options);
  if (world.tenants) Tenancy::Configure(&options);
  if (world.streams) History::Configure(seed, &options);
  if (world.changes) Redefinitions::Configure(seed, &options);
  options.route_stream = world.route_stream;
  options.payloads = world.payloads;
  options.order_bug = OrderBugOf(world.mutation);
  options.nodes = world.nodes;
  options.shards = kWorldShards;
  options.limits.hold_ms = 2'000;
  if (seed / 7 % 2 == 1) options.limits.ack_wait_ms = 3 * Machines::kTickMs;
  options.defer_acks_ms = static_cast<TimeMs>(seed / 3 % 4) * Machines::kTickMs;
  options.keep_connections = seed % 11 > 2;
  if (seed % 19 < 12) options.table_slice = 1 + seed % 19 % 4;
  if (seed % 29 < 3) options.unsynced = 1;
  options.drain_rate = seed % 13 > 6 ? 4 : 0;
  options.move_wait_ms = seed % 17 > 4 ? 5'000 : 0;
  options.hold_wills_ms = seed % 37 < 12 ? 1'500 : 0;
  if (HasBacklog(world)) options.limits.max_total_queued_bytes = Backlog::kQuota;
  if (const WorkQueue::Kind kind = WorkQueueOf(world); kind != WorkQueue::Kind::kUndeclared)
    options.queues.push_back(WorkQueue::Declaration(kind, seed));
  if (HasOrderedJobs(world))
    options.shares.groups[WorkQueue::kName] = shard::ShareStrategy::kHashTopic;
  if (seed % 4 == 1) options.limits.max_catch_up_bytes = 4'000;  // tails are given up
  // Long enough for faults to come between; what a node has missed meanwhile is mended in the end.
  options.digest_interval_ms = world.mutation == Mutation::kGhostRoutes ? 0 : 10'000;
  cluster::CopyPolicy policy;
  policy.copies = seed % 5 == 3 ? 3 : 2;
  policy.min_copies = seed % 10 == 3 ? 2 : 1;
  if (seed % 3 == 0) policy.replace_after_ms = 2'000;  // copies move to other nodes
  return {options, policy, Flaw::kNone, world.trace};
}

}  // namespace skein::sim
