// What a simulated world consists of, by its flags and its seed. Thread: values.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "tests/sim/machines.h"
#include "tests/sim/work_queue.h"

namespace skein::sim {

inline constexpr ShardId kWorldShards = 2;  // of each node

// How a broken protocol would behave: each takes away one thing that a promise rests on. Kept to
// show that the books find it.
enum class Mutation : uint8_t {
  kNone,
  kAnswersBeforeDisk,   // acknowledged before it is durable
  kSubackWithoutWait,   // peers say that they know a route, and do not
  kLosesForwards,       // a message for a peer is lost now and then
  kAnswersForPeers,     // ... and the publisher is told that it arrived
  kDoublesForwards,     // a message is forwarded twice
  kReordersForwards,    // two messages for a peer change places
  kLosesDurableRoutes,  // peers are not told of an offline session's filter
  kForgetsUnserved,     // what a partition that moves did not take is not sent again
  kAnswersForCopies,    // a frame for a copy is lost, and the owner is told that it arrived
  kCopiesWithoutState,  // a copy is made without what the log began with
  kLosesRetained,       // peers do not hear of a retained message
  kForgetsRemovals,     // peers do not hear that a retained message was removed
  kGhostRoutes,         // routes are never withdrawn
  kForgetsClaims,       // the owner of a client id does not hear who has it
  kReleasesEarly,       // ... takes a connection for ended that its edge still serves
  kWillByBoth,          // the edge publishes a will, too
  kTwoOwners,           // a node does not hear that a partition has moved
  kSkipsMissedFrames,   // a copy that catches up is taken in without the frames that it has missed
  kWillDoneEarly,       // a will is recorded as done before its subscribers have it
  kTakenIsDelivered,    // the next owner takes a QoS 2 message that was only taken for delivered
  kRetainedOnOneDisk,   // a retained message is acknowledged before other nodes have stored it
  kReceiptsInMemory,    // a receipt is not stored with the end of its message
  kRepeatsCommands,     // a command that is forwarded again is not recognized
  kForgetsTenant,       // a relayed login arrives without its tenant
  // These two run with a route stream and without faults.
  kIgnoresMarkers,  // mail does not wait for the routes before it
  kAnyShardFirst,   // a publish for another shard leaves before the routes of its turn
  // This one runs with Statuses.
  kLosesCorrections,  // a subscriber that has missed a retained value gets no correction
  // These three run without faults.
  kGrantsBeforeWill,  // the next connection is served while its client's will is under way
  kReordersJobs,      // the jobs of an ordered queue reach their worker in reverse order
  kSkipsStreamEntry,  // a page of a stream lacks a message, and the reader is not told
};
inline constexpr int kMutations = static_cast<int>(Mutation::kSkipsStreamEntry);
const char* NameOf(Mutation mutation);

struct WorldOptions {
  uint64_t seed = 1;
  shard::NodeNumber nodes = 0;  // 0: 2, 3 or 5, by the seed
  int steps = 600;
  int clients = 6;
  bool faults = true;
  uint64_t calm = 25;     // steps from one attempt at a fault to the next, on average
  bool presence = false;  // its events are published, and judged
  bool receipts = false;  // Commands are sent, and judged
  bool leavers = false;   // clients publish many QoS 2 jobs, and often leave their shared group
  bool tenants = false;   // Tenancy runs beside the other clients
  bool streams = false;   // History runs beside them, and nodes restart with wrong clocks
  // Routes and mail overtake each other between nodes; without faults, Requests are judged. Else
  // routes are mail, and each pair of shards has its own pace.
  bool route_stream = false;
  bool payloads = false;  // copies have to fetch large payloads before they store a frame
  bool changes = false;   // Redefinitions runs, and tenants come and go
  bool rule = false;      // RuleRun runs
  bool schedule = false;  // ScheduleRun runs, unless `streams` is set
  Mutation mutation = Mutation::kNone;
  bool trace = false;  // tell what happens on stdout
};

// A flag of WorldOptions that a seed can draw.
struct Feature {
  std::string_view name;
  bool WorldOptions::*flag = nullptr;
  uint64_t percent = 0;    // of the seeds have it
  bool uses_quota = true;  // so it leaves no room for Backlog
};
inline constexpr std::array<Feature, 10> kFeatures = {{
    {"presence", &WorldOptions::presence, 30, false},
    {"leavers", &WorldOptions::leavers, 25, false},
    {"route-stream", &WorldOptions::route_stream, 50, false},
    {"payloads", &WorldOptions::payloads, 25, false},
    {"receipts", &WorldOptions::receipts, 30},
    {"tenants", &WorldOptions::tenants, 30},
    {"streams", &WorldOptions::streams, 30},
    {"changes", &WorldOptions::changes, 70},
    {"rule", &WorldOptions::rule, 30},
    {"schedule", &WorldOptions::schedule, 40},
}};

// Switches each feature on or off, by the seed.
WorldOptions WithDrawnFeatures(WorldOptions options);
// The names of those that are on, with commas between them, or "none".
std::string FeaturesOf(const WorldOptions& world);
WorldOptions WithWhatItsMutationNeeds(WorldOptions options);
bool HasBacklog(const WorldOptions& world);
bool HasStatuses(const WorldOptions& world);
bool HasWorkQueue(const WorldOptions& world);
WorkQueue::Kind WorkQueueOf(const WorldOptions& world);
bool HasOrderedJobs(const WorldOptions& world);
Machines::Options MachinesOf(const WorldOptions& world);

}  // namespace skein::sim
