// What a shard has of the declared queues: their jobs, workers and dead letters.
//
// Purpose: one count for the metrics and the admin API. A job is waiting in its queue, assigned (it
// waits in a worker's own queue), running (sent and not acknowledged), or dead. Thread: counted on
// the shard's, read on the asker's when the question is answered. Errors: a job that is moving
// between two sessions may be missed. If a worker has other subscriptions, its assigned jobs on
// disk are an upper bound.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/shard/inspect/client_scan.h"
#include "broker/shard/jobs/lanes.h"
#include "broker/shard/kernel/job_counts.h"

namespace skein::shard::groups {
class BacklogOwners;
}  // namespace skein::shard::groups

namespace skein::shard::jobs {
class OrderedQueues;
class OrderedWorkers;
}  // namespace skein::shard::jobs

namespace skein::shard::inspect {

// The parts of a shard that know of jobs.
struct JobKeepers {
  const groups::BacklogOwners& owners;
  const jobs::OrderedQueues& queues;
  const jobs::OrderedWorkers& workers;
};

struct WorkQueueFigures {
  std::optional<DeclaredQueue> settings;  // nothing: this node does not declare it
  std::optional<ClientRow> session;       // nothing: the queue is stored elsewhere
  uint64_t dead_letters = 0;
  uint64_t workers = 0;  // the connected ones
  uint64_t assigned = 0;
  uint64_t running = 0;
  JobOutcomes outcomes = {};
  bool ordered = false;
};

struct WorkerRow {
  ClientRow client;
  bool subscribed = false;
  uint64_t running = 0;
  uint64_t assigned = 0;
  uint64_t stored = 0;        // of the assigned jobs, those that are not in memory
  uint64_t first_stored = 0;  // no message with this sequence or a later one is in memory
};

struct WorkerJob {
  std::string worker;
  mqtt::MessagePtr message;
  Qos qos = Qos::kAtLeastOnce;
  std::string id = {};     // of a job in the queue; see receipts::MessageId()
  uint64_t number = 0;     // tells it from the other jobs of its session
  std::string place = {};  // see WorkQueueQuery
};

struct WorkQueueQuery {
  std::string name;  // of the queue whose workers and jobs are listed
  size_t workers = 0;
  size_t jobs = 0;
  // Returns the text by which a worker's job is sorted, or an empty one to leave the job out. It
  // runs on the shards' threads. Null: no jobs of workers are listed.
  std::function<std::string(const WorkerJob& job, bool runs)> place = {};
  size_t preferred = 0;
};

struct WorkQueueReport {
  std::map<std::string, WorkQueueFigures> queues;  // by name
  // Each shard adds as many rows as the query asks for, at most.
  std::vector<WorkerRow> workers;
  std::vector<WorkerJob> in_memory;    // running or assigned; the first ones by their places
  std::vector<WorkerJob> preferred;    // they have returned to the queue's end, but leave it first
  std::vector<jobs::HoldUp> hold_ups;  // of an ordered queue; the longest first

  void Merge(const WorkQueueReport& other);
};

class WorkQueueScan {
 public:
  static constexpr size_t kSlice = 4'000;     // sessions and messages
  static constexpr TimeMs kHoldUpMs = 1'000;  // shorter waits are not listed

  WorkQueueScan() = default;
  explicit WorkQueueScan(WorkQueueQuery query) : query_(std::move(query)) {}

  // Returns true when it has seen all sessions.
  bool Step(const ShardState& state, const JobKeepers& keepers);
  // For a caller that walks the sessions itself. Count() returns how many messages it has visited.
  void Begin(const ShardState& state);
  size_t Count(const session::Session& session, const ShardState& state, const JobKeepers& keepers);
  const WorkQueueReport& report() const { return report_; }

 private:
  using Shares = std::map<const DeclaredQueue*, WorkerRow>;

  void AddLanes(const jobs::Lanes& lanes, const ShardState& state);
  void CountUnsent(const session::Session& worker, const ShardState& state,
                   const jobs::OrderedWorkers& ordered, Shares* shares);
  size_t CountInMemory(const session::Session& worker, const ShardState& state, Shares* shares);

  WorkQueueQuery query_;
  SessionSlot next_ = 0;
  WorkQueueReport report_;
};

}  // namespace skein::shard::inspect
