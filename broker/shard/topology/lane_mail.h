// What the shard of an ordered queue and the shards of its workers tell each other (docs/adr/0069).
//
// Purpose: the mail between jobs::OrderedQueues and jobs::OrderedWorkers. Thread: values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/mqtt/message.h"
#include "broker/shard/topology/partition_set.h"

namespace skein::shard {

// A slice of a queue's keys.
using Lane = uint16_t;
inline constexpr Lane kLanes = 1'024;
inline constexpr Lane kAnyLane = kLanes;  // of a job whose key is no longer known

// Names a lent job, and the worker that it was lent to.
struct LentJob {
  uint64_t worker = 0;    // its session's token
  uint64_t sequence = 0;  // in the queue
  uint64_t id = 0;        // tells it from another job with that sequence; see DedupIdOfEntry()
  Lane lane = 0;
};

// Lends jobs. The first offer of an epoch has none, and asks for a full report. A later one without
// jobs asks again which partitions the shard serves.
struct LaneOffer {
  struct Job {
    LentJob name;
    bool first = false;  // no other job of its lane is out
    mqtt::MessagePtr message;
  };
  std::string queue;
  uint64_t epoch = 0;     // 0: the sender no longer serves the queue
  uint64_t received = 0;  // so many results of this epoch have arrived
  std::vector<Job> jobs = {};
};

// Says what has changed at the sender's workers. The results apply first.
struct LaneReport {
  // The values go over the wire.
  enum class Outcome : uint8_t {
    kReturned,
    kUnfit,     // returned, because this worker cannot or may not receive it
    kMoved,     // the worker's session has stored the QoS 2 job
    kReleased,  // it follows kMoved when that job has ended
    kDone,
    kRejected,
    kExhausted,  // its last delivery has failed
  };
  struct Result {
    LentJob name;
    Outcome outcome = Outcome::kReturned;
    uint32_t delivery = 0;       // of a returned job: the next one; of a dead letter: its last
    std::string dead_for = {};   // empty: it becomes no dead letter
    std::string client_id = {};  // for its receipt; empty where there are none
  };
  struct Worker {
    uint64_t token = 0;
    std::string client_id;
    uint32_t window = 0;     // 0: it takes no jobs
    std::vector<Lane> held;  // of the jobs that it runs, and that were not lent in this epoch
    bool gone = false;

    bool operator==(const Worker&) const = default;
  };
  std::string queue;
  uint64_t epoch = 0;
  bool restart = false;      // the sender cannot go on in this epoch
  PartitionSet served = {};  // when asked: the partitions whose workers the reports cover
  std::vector<Result> results = {};
  std::vector<Worker> workers = {};
};

}  // namespace skein::shard
