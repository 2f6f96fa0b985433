// Which job of an ordered queue may go to which worker.
//
// Purpose: the rules of docs/adr/0069. A key belongs to one lane. A lane lends its jobs in the
// order of their sequences, and changes its worker only when none of them is out. Lanes are dealt
// by a hash of the workers' client ids, so each owner of the queue deals them alike. A lane with a
// full buffer stays behind in the store, and is read again when it has run empty. Thread: pure.
// Limits: kMostBytes of waiting jobs beside one page, and kMostLentBytes for each worker.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "broker/session/store.h"
#include "broker/shard/topology/lane_mail.h"
#include "broker/shard/topology/shard_address.h"

namespace skein::shard::jobs {

// Why the jobs of some lanes wait, for operators.
struct HoldUp {
  enum class Cause : uint8_t {
    kRetry,       // a retried job runs
    kUnfinished,  // a worker that gets no more of these lanes has not finished its jobs
    kWindowFull,
    kNoWorker,  // no connected worker can or may receive the job
  };
  Cause cause = Cause::kWindowFull;
  std::string worker;
  mqtt::MessagePtr job;  // the oldest one that is to blame; null: it is not known
  TimeMs since = 0;
  uint32_t lanes = 0;
};

class Lanes {
 public:
  static constexpr uint64_t kMostBytes = uint64_t{16} << 20;
  static constexpr uint64_t kMostLentBytes = uint64_t{16} << 20;
  // The lanes share buffers for so many jobs. New pages are read ahead up to an eighth of that.
  static constexpr size_t kBufferedJobs = 16'384;

  struct WorkerId {
    ShardAddress shard;
    uint64_t token = 0;
    auto operator<=>(const WorkerId&) const = default;
  };
  struct Job {
    session::StoredDelivery entry;
    Lane lane = 0;
    // A client may process another QoS earlier, so a lane has jobs of one QoS out at a time.
    Qos qos = Qos::kAtLeastOnce;
    bool stored = true;  // false: it is still out, but has left the queue
    std::optional<WorkerId> lent_to = {};
    TimeMs lent_at = 0;
    uint64_t lent_as = 0;  // LentJob::id
  };

  // --- workers. Call Deal() after a series of changes.
  void SetWorker(ShardAddress shard, const LaneReport::Worker& report, TimeMs now);
  void Deal();
  bool HasWorkerOn(NodeNumber node) const;
  // Lanes that all workers have declined are offered to them again.
  void RetryDeclined();

  // --- reading
  // Returns where the next page should begin. last: no job behind the frontier comes later.
  std::optional<uint64_t> NextRead(uint64_t last);
  // `jobs` are all that wait in [from, next), in order.
  void OnPage(uint64_t from, uint64_t next, std::vector<Job> jobs);
  // Drops the buffers that were not used for longest. Call it after lending.
  void Shrink();
  // No page has reached this sequence yet.
  uint64_t frontier() const { return frontier_; }
  // Returns the lowest sequence that a later page may have to show.
  uint64_t FirstUnread() const;
  // Returns about when the oldest waiting job before the frontier came, or kNever.
  TimeMs WaitingSince() const;

  // --- jobs, by sequence. Callers may change Job::entry and Job::stored.
  std::map<uint64_t, Job>& jobs() { return jobs_; }
  const std::map<uint64_t, Job>& jobs() const { return jobs_; }
  Job* Find(uint64_t sequence);
  // Visits each job that may go to a worker now. The visitor calls Lend() or Remove() for it.
  void ForEachLendable(absl::FunctionRef<void(Job*, WorkerId)> visit);
  // Returns true if no other job of its lane is out.
  bool Lend(Job* job, TimeMs now);
  // declined: the lane goes to another worker.
  void Return(Job* job, bool declined);
  // The job is over, whether it was lent or not.
  void Remove(Job* job);
  // The queue begins anew with the jobs that are out. `renumber` gives them ascending sequences.
  void KeepOnlyLent(absl::FunctionRef<void(Job*)> renumber);

  // Returns one entry for each worker and cause.
  std::vector<HoldUp> HoldUps() const;
  void CheckInvariants() const;

 private:
  using Positions = absl::btree_set<std::pair<uint64_t, Lane>>;

  struct Worker {
    WorkerId id;
    LaneReport::Worker report;
    uint32_t hash = 0;  // of its client id
    TimeMs holds_since = 0;
    uint32_t out = 0;
    uint64_t out_bytes = 0;
    // Its lanes that are free to lend: those with a job at hand, and those that need a page.
    Positions ready;
    Positions starving;

    bool has_room() const { return out < report.window && out_bytes < kMostLentBytes; }
  };
  struct State {
    absl::btree_set<uint64_t> waiting;
    uint64_t unread = 0;  // its jobs from here on are in the store only; 0: from the frontier on
    TimeMs unread_since = 0;
    uint64_t used = 0;  // see uses_
    bool takes_page = true;

    Worker* worker = nullptr;  // the one that it is dealt to
    std::vector<WorkerId> declined;
    uint64_t declined_job = 0;  // the one that they have declined
    uint32_t holds = 0;         // see LaneReport::Worker::held

    uint32_t out = 0;
    Worker* holder = nullptr;  // of the jobs that are out
    Qos qos = Qos::kAtLeastOnce;
    bool stopped = false;  // a job has returned or is retried, so the others have to end first

    Positions* listed_in = nullptr;
    uint64_t listed_at = 0;
  };

  State& StateOf(Lane lane);
  void Hold(const std::vector<Lane>& lanes, int by);
  void ChooseWorker(Lane lane, State* state);
  // Lists the lane with its worker if it is free to lend. Call it after each change.
  void Review(Lane lane, State* state);
  void Buffer(Job* job, State* state);
  void Unbuffer(const Job& job, State* state);
  void EndLoan(Job* job, State* state);
  std::optional<HoldUp> HoldUpOf(Lane lane, const State& state, const Job* oldest_out,
                                 const std::map<WorkerId, const Job*>& oldest_of) const;

  std::map<WorkerId, Worker> workers_;
  std::map<Lane, State> lanes_;  // those that have had a job or a hold
  std::map<uint64_t, Job> jobs_;
  uint64_t frontier_ = 1;
  size_t waiting_ = 0;
  uint64_t waiting_bytes_ = 0;
  uint32_t holds_of_all_ = 0;  // of kAnyLane
  bool dealt_ = true;
  bool shrunk_ = false;  // since the last loan, so reading ahead would be in vain
  uint64_t uses_ = 0;    // counts the times that a lane has buffered or lent a job
  uint64_t reads_ = 0;   // the positions that need a page take turns
};

}  // namespace skein::shard::jobs
