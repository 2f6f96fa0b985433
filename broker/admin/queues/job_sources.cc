#include "broker/admin/queues/job_sources.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "broker/admin/queues/queue_survey.h"
#include "broker/admin/stored/session_source.h"
#include "broker/session/job_labels.h"
#include "broker/session/queue_ids.h"

namespace skein::admin {
namespace {

// Retried jobs first, and then by age.
std::string PlaceInMemory(const shard::inspect::WorkerJob& job, bool runs) {
  const bool retried = !runs && session::IsRetried(*job.message);
  return absl::StrFormat("%d%012x%s%c%016x", !retried, job.message->received_at(), job.worker, '\0',
                         job.number);
}

// The sources of one list of one queue. Each method is a MessageSource.
class OwnJobSources {
 public:
  OwnJobSources(const ApiOptions& api, const ops::JobListOperation::Parameters& asked, JobList list)
      : api_(api),
        name_(asked.name),
        list_(list),
        queue_(api, SessionOfQueue(name_, list), asked.id) {}

  // Comes before any read.
  absl::Status Survey() {
    if (list_ != JobList::kWaiting) return absl::OkStatus();
    ASSIGN_OR_RETURN(
        report_,
        ReportOnQueues(api_, {.name = name_, .workers = SIZE_MAX, .preferred = kMostRows}));
    std::erase_if(report_.workers, [](const auto& worker) { return worker.stored == 0; });
    std::ranges::sort(report_.workers, {}, IdOfWorker);
    for (const shard::inspect::WorkerJob& job : report_.preferred)
      preferred_.insert(job.id);
    return absl::OkStatus();
  }

  absl::StatusOr<MessageBatch> Read(JobSource source, const std::string& after, size_t most) {
    if (source == kJobsInQueue && list_ != JobList::kRunning) return ReadQueue(after, most);
    if (source == kJobsInMemory && list_ != JobList::kDead) return ReadMemory(after, most);
    if (source == kJobsOnWorkerDisks) return ReadWorkerDisk(after, most);
    return MessageBatch();
  }

  bool has_read_queue() const { return queue_.is_here(); }

 private:
  static const std::string& IdOfWorker(const shard::inspect::WorkerRow& worker) {
    return worker.client.client_id;
  }

  // An ordered queue also stores the jobs that its workers run.
  absl::StatusOr<MessageBatch> ReadQueue(const std::string& after, size_t most) {
    ASSIGN_OR_RETURN(MessageBatch batch, queue_.ReadIfHere(after, most));
    std::erase_if(batch.entries, [this](const StoredEntry& job) {
      return !job.message || job.stored.packet_id != 0 || preferred_.contains(job.id);
    });
    return batch;
  }

  absl::StatusOr<MessageBatch> ReadMemory(const std::string& after, size_t most) const {
    const auto place = [after, running = list_ == JobList::kRunning](const auto& job, bool runs) {
      const std::string own = runs == running ? PlaceInMemory(job, runs) : "";
      return own > after ? own : "";
    };
    ASSIGN_OR_RETURN(auto found,
                     ReportOnQueues(api_, {.name = name_, .jobs = most, .place = place}));
    for (shard::inspect::WorkerJob job : report_.preferred) {
      job.place = place(job, /*runs=*/false);
      if (!job.place.empty()) found.in_memory.push_back(std::move(job));
    }
    std::ranges::sort(found.in_memory, {}, &shard::inspect::WorkerJob::place);
    found.in_memory.resize(std::min(found.in_memory.size(), most));
    MessageBatch batch;
    for (const shard::inspect::WorkerJob& job : found.in_memory)
      batch.entries.push_back({job.place, job.message, job.id, {}, job.worker, {.qos = job.qos}});
    if (batch.entries.size() == most) batch.next = batch.entries.back().place;
    return batch;
  }

  // A place is a worker's client id, a zero byte, and a place in its queue.
  absl::StatusOr<MessageBatch> ReadWorkerDisk(const std::string& after, size_t most) const {
    const std::string after_worker = after.substr(0, after.find('\0'));
    const auto worker = std::ranges::lower_bound(report_.workers, after_worker, {}, IdOfWorker);
    if (worker == report_.workers.end()) return MessageBatch();
    const std::string prefix = IdOfWorker(*worker) + '\0';
    const std::string from = std::max(PlaceInQueue(worker->first_stored - 1),
                                      after.starts_with(prefix) ? after.substr(prefix.size()) : "");
    ASSIGN_OR_RETURN(MessageBatch batch,
                     SessionSource(api_, IdOfWorker(*worker)).ReadIfHere(from, most));
    const std::optional<DeclaredQueue>& settings = report_.queues.at(name_).settings;
    std::erase_if(batch.entries, [&](const StoredEntry& job) {
      const bool runs = worker->client.connected && job.stored.packet_id != 0;
      return !job.message || runs || !settings || !settings->HasGroup(job.stored.share.text());
    });
    for (StoredEntry& job : batch.entries) {
      job.place.insert(0, prefix);
      job.id.clear();
      job.worker = IdOfWorker(*worker);
    }
    if (batch.next) {
      batch.next->insert(0, prefix);
    } else if (worker + 1 != report_.workers.end()) {
      batch.next = IdOfWorker(worker[1]);
    }
    return batch;
  }

  const ApiOptions& api_;
  const std::string name_;
  const JobList list_;
  SessionSource queue_;
  shard::inspect::WorkQueueReport report_;  // with the workers that have jobs on disk
  std::set<std::string> preferred_;         // ids
};

ops::Job JobRowOf(const StoredEntry& entry, const MessageWalk& walk) {
  const session::JobLabels labels = session::LabelsOf(*entry.message);
  ops::Job job;
  walk.Fill(*entry.message, &job);
  job.id = ops::OrNull(entry.id);
  job.worker = ops::OrNull(entry.worker);
  job.qos = static_cast<uint8_t>(entry.stored.qos);
  job.delivery = std::max(labels.delivery, 1U);
  job.reason = ops::OrNull(labels.dead_for);
  job.received_at = ops::TimeOrNull(entry.message->received_at());
  return job;
}

}  // namespace

std::string SessionOfQueue(const std::string& name, JobList list) {
  const std::string id = std::string(session::kQueueIdPrefix) + name;
  return list == JobList::kDead ? session::DeadLettersIdOf(id) : id;
}

Result<ops::JobsOfNode> FindOwnJobs(const ApiOptions& api,
                                    const ops::JobListOperation::Parameters& asked, JobList list) {
  ASSIGN_OR_RETURN(const MessageWalk walk, MessageWalk::Of(api, asked, asked.limit));
  ASSIGN_OR_RETURN(const JobCursor cursor, ReadJobCursor(asked.cursor));
  OwnJobSources sources(api, asked, list);
  RETURN_IF_ERROR(sources.Survey());
  ops::JobsOfNode part;
  part.runs.resize(kJobSources);
  for (const JobSource source : {kJobsInQueue, kJobsInMemory, kJobsOnWorkerDisks}) {
    if (!cursor[source]) continue;
    const auto read = [&](const std::string& after, size_t most) {
      return sources.Read(source, after, most);
    };
    ASSIGN_OR_RETURN(const MessageBatch page, walk.ReadPage(*cursor[source], read));
    ops::JobRun& run = part.runs[source];
    for (const StoredEntry& entry : page.entries) {
      part.messages.push_back(JobRowOf(entry, walk));
      run.places.push_back(entry.place);
    }
    if (page.next) run.next = *page.next;
    if (page.unknown_publishers) part.unknown_publishers = true;
  }
  if (sources.has_read_queue()) part.has_queue = true;
  return part;
}

}  // namespace skein::admin
