// Makes one page of the jobs that the nodes have found.
//
// Purpose: a queue's jobs are in three sources, each with its own order of places. A cursor has a
// place for each source. Each node gives a run of each source, and the page takes a beginning of
// each, the oldest jobs first. So no job is skipped, whatever the nodes' clocks say. Thread: pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/queues.h"

namespace skein::admin {

enum class JobList : uint8_t { kWaiting, kRunning, kDead };

enum JobSource : uint8_t {
  kJobsInQueue,        // or its dead letters, by sequence
  kJobsInMemory,       // of the workers, and those that leave the queue first; by age
  kJobsOnWorkerDisks,  // by worker and sequence
  kJobSources,
};

// For each source, the place behind which the list goes on. Nothing: the source has ended.
using JobCursor = std::array<std::optional<std::string>, kJobSources>;

// An empty text is the list's beginning.
absl::StatusOr<JobCursor> ReadJobCursor(const std::string& text);

// parts: the nodes' answers for `cursor`. Sets `messages` and the fields of a MessagePage.
ops::Jobs MergeJobs(const std::vector<ops::JobsOfNode>& parts, const JobCursor& cursor,
                    JobList list, size_t limit, uint64_t total);

}  // namespace skein::admin
