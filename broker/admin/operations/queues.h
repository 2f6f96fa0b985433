// The operations about declared work queues and their jobs. Thread: values.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/stored.h"
#include "broker/base/declared_queue.h"
#include "broker/base/limits.h"

namespace skein::ops {

// By jobs::HoldUp::Cause.
inline constexpr auto kHoldUpCauses =
    std::to_array<std::string_view>({"retry", "unfinished", "window_full", "no_worker"});

inline constexpr char kAboutMissingWorkers[] =
    "Nodes that did not answer. Their workers are missing.";

struct OfQueue {
  SKEIN_REQUEST(OfQueue);
  SKEIN_FIELD(std::string, name);
};

struct QueueSettings {
  SKEIN_OBJECT(QueueSettings);
  SKEIN_FIELD(std::string, from, "", {.holds = Holds::kTopic});
  SKEIN_FIELD(uint32_t, max_messages, "0: limits.max_queued_messages.");
  SKEIN_FIELD(uint64_t, max_bytes, "0: limits.max_queued_bytes.");
  SKEIN_FIELD(std::string, queue_drop, "", {.one_of = kQueueDropWords});
  SKEIN_FIELD(std::string, when_full, "", {.one_of = kWhenFullWords});
  SKEIN_FIELD(bool, queue_qos0);
  SKEIN_FIELD(bool, upgrade_qos0);
  SKEIN_FIELD(Nullable<uint32_t>, max_deliveries, "null: unlimited.");
  SKEIN_FIELD(uint32_t, ack_deadline_seconds, "0: none.");
  SKEIN_FIELD(uint32_t, window, "0: the default.");
  SKEIN_FIELD(std::optional<std::string>, order, "Absent: the node's strategy decides.",
              {.one_of = kQueueOrderWords});
};

struct QueueWorker {
  SKEIN_OBJECT(QueueWorker);
  SKEIN_FIELD(std::string, client_id, "", {.holds = Holds::kClientId});
  SKEIN_FIELD(Nullable<std::string>, node);
  SKEIN_FIELD(bool, connected);
  SKEIN_FIELD(bool, subscribed, "false: it has unsubscribed, and still has jobs.");
  SKEIN_FIELD(Nullable<std::string>, username);
  SKEIN_FIELD(Nullable<std::string>, address);
  SKEIN_FIELD(uint64_t, running);
  SKEIN_FIELD(uint64_t, assigned);
};

struct HoldUp {
  SKEIN_OBJECT(HoldUp);
  SKEIN_FIELD(std::string, cause, "", {.one_of = kHoldUpCauses});
  SKEIN_FIELD(Nullable<std::string>, worker);
  SKEIN_FIELD(Nullable<std::string>, topic,
              "Of the oldest job that is the cause. null: the job was sent before the queue last "
              "moved.",
              {.holds = Holds::kTopic});
  SKEIN_FIELD(Nullable<uint32_t>, delivery);
  SKEIN_FIELD(Time, since);
  SKEIN_FIELD(uint32_t, lanes, "How many of the queue's 1,024 lanes wait for this reason.");
};

struct WorkQueue {
  SKEIN_OBJECT(WorkQueue);
  SKEIN_FIELD(std::string, name, "", {.holds = Holds::kGroup});
  SKEIN_FIELD(
      Nullable<std::string>, owner,
      "The node that stores the queue. While it is null, so are the counts of stored jobs.");
  SKEIN_FIELD(Nullable<std::string>, worker_filter, "What workers subscribe to.",
              {.holds = Holds::kTopic});
  SKEIN_FIELD(Nullable<std::string>, tenant_worker_filter,
              "The same for the clients of the queue's tenant.");
  SKEIN_FIELD(Nullable<uint64_t>, waiting, "Jobs that wait in the queue.");
  SKEIN_FIELD(Nullable<uint64_t>, waiting_bytes);
  SKEIN_FIELD(Nullable<Time>, waiting_since, "About when the oldest of them came.");
  SKEIN_FIELD(Nullable<uint64_t>, assigned,
              "Jobs that wait in workers' own queues. For a worker with other subscriptions, this "
              "is an upper bound.");
  SKEIN_FIELD(Nullable<uint64_t>, running, "Jobs that connected workers have not acknowledged.");
  SKEIN_FIELD(Nullable<uint64_t>, dead_letters);
  SKEIN_FIELD(Nullable<uint64_t>, dropped,
              "Jobs that the queue has dropped at a bound, plus qos0_dropped_total.");
  SKEIN_FIELD(Nullable<uint64_t>, workers, "Connected members with QoS 1 or 2.");
  SKEIN_FIELD(Nullable<uint64_t>, done_total,
              "Acknowledged jobs. Each node counts from its start.");
  SKEIN_FIELD(Nullable<uint64_t>, retried_total,
              "Failed deliveries after which the job was tried again.");
  SKEIN_FIELD(Nullable<uint64_t>, dead_total, "Jobs that became dead letters.");
  SKEIN_FIELD(Nullable<uint64_t>, qos0_dropped_total,
              "QoS 0 jobs that no worker could take at once. A queue with queue_qos0 keeps them "
              "instead.");
  SKEIN_FIELD(Nullable<bool>, paused,
              "The queue collects jobs, but hands none out. null if it is not declared.");
  SKEIN_FIELD(Nullable<bool>, ordered, "The queue keeps the order of each key's jobs.");
  SKEIN_FIELD(Nullable<QueueSettings>, settings,
              "null: the queue is no longer declared, and its workers are not counted.");
  SKEIN_FIELD(std::optional<std::vector<QueueWorker>>, worker_list,
              "At most 1,000 workers. The list of all queues leaves it out.");
  SKEIN_FIELD(std::optional<std::vector<HoldUp>>, hold_ups,
              "What has kept jobs of an ordered queue waiting for over a second, the longest "
              "first. The list of all queues leaves it out.");
  SKEIN_FIELD(std::optional<Texts>, silent_nodes, kAboutMissingWorkers);
};

// What one node knows. Its other fields are null.
struct QueuesOfNode {
  SKEIN_OBJECT(QueuesOfNode);
  SKEIN_FIELD(std::vector<WorkQueue>, queues);
  SKEIN_FIELD(std::vector<QueueWorker>, worker_list);
  SKEIN_FIELD(std::vector<HoldUp>, hold_ups);
};

struct WorkQueues {
  SKEIN_OBJECT(WorkQueues);
  SKEIN_FIELD(std::vector<WorkQueue>, queues);
  SKEIN_FIELD(Texts, silent_nodes, kAboutMissingWorkers);
};

struct ListQueues : Operation {
  SKEIN_OPERATION(ListQueues, .method = "GET", .path = "/api/v1/queues", .tag = "queues",
                  .summary = "The declared work queues");
  using Nodes = PartsOfOwners<QueuesOfNode>;
  using Answer = WorkQueues;
};

struct GetQueue : Operation {
  SKEIN_OPERATION(GetQueue, .method = "GET", .path = "/api/v1/queues/{name}", .tag = "queues",
                  .summary = "One queue, with its workers", .statuses = {{404}});
  using Parameters = OfQueue;
  using Nodes = PartsOfOwners<QueuesOfNode>;
  using Answer = WorkQueue;
};

// --- jobs ---

struct Job : StoredMessage {
  SKEIN_OBJECT(Job);
  SKEIN_FIELD(Nullable<std::string>, id,
              "DELETE /api/v1/clients/{client_id}/queue removes the job from $queue/NAME or "
              "$queue/NAME/dead. null: a worker has the job.");
  SKEIN_FIELD(Nullable<std::string>, worker,
              "The client that runs the job, or to which it is assigned.");
  SKEIN_INHERIT(StoredMessage);
  SKEIN_FIELD(uint8_t, qos);
  SKEIN_FIELD(uint32_t, delivery, "The number of its next, current or last delivery.");
  SKEIN_FIELD(Nullable<std::string>, reason, "Why it is a dead letter.");
  SKEIN_FIELD(Nullable<Time>, received_at, "For a dead letter: when it became one.");
};

struct Jobs : MessagePage {
  SKEIN_OBJECT(Jobs);
  SKEIN_FIELD(std::vector<Job>, messages);
  SKEIN_FIELD(uint64_t, total, kAboutTotal);
  SKEIN_FIELD(Texts, silent_nodes, kAboutMissingWorkers);
  SKEIN_INHERIT(MessagePage);
};

// The next jobs in one of a node's sources, see job_pages.h.
struct JobRun {
  SKEIN_OBJECT(JobRun);
  SKEIN_FIELD(Texts, places, "Of so many rows of `messages`, behind those of the earlier runs.");
  SKEIN_FIELD(Nullable<std::string>, next, "The run covers all places up to this. null: all.");
};

struct JobsOfNode {
  SKEIN_OBJECT(JobsOfNode);
  SKEIN_FIELD(std::vector<Job>, messages);
  SKEIN_FIELD(std::vector<JobRun>, runs, "One for each source.");
  SKEIN_FIELD(std::optional<bool>, unknown_publishers);
  SKEIN_FIELD(std::optional<bool>, has_queue, "The run of the queue is from its session.");
};

struct JobListOperation : Operation {
  struct Parameters : OfQueue, QueueQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD_OR(size_t, limit, kUsualMessages, "Rows of a page.",
                   {.least = 1, .most = kMostQueuedRows});
    SKEIN_INHERIT(OfQueue, QueueQuery);
  };
  using Nodes = PartsOfOwners<JobsOfNode>;
  using Answer = Jobs;
};

inline constexpr HttpStatus kQueueNotServed = {
    409, "Only the dead letters of the queue are left, or it has no such dead letter."};

struct ListWaitingJobs : JobListOperation {
  SKEIN_OPERATION(ListWaitingJobs, .method = "GET", .path = "/api/v1/queues/{name}/waiting",
                  .tag = "queues", .summary = "Its waiting and assigned jobs, the oldest first",
                  .statuses = {{404}, kQueueNotServed});
};

struct ListRunningJobs : JobListOperation {
  SKEIN_OPERATION(ListRunningJobs, .method = "GET", .path = "/api/v1/queues/{name}/running",
                  .tag = "queues", .summary = "Its running jobs, the oldest first",
                  .statuses = {{404}});
};

struct ListDeadJobs : JobListOperation {
  SKEIN_OPERATION(ListDeadJobs, .method = "GET", .path = "/api/v1/queues/{name}/dead",
                  .tag = "queues", .summary = "Its dead letters, the oldest first",
                  .statuses = {{404}, kQueueNotServed});
};

struct PurgedJobs {
  SKEIN_OBJECT(PurgedJobs);
  SKEIN_FIELD(uint64_t, purged, "As counted just before.");
  SKEIN_FIELD(Texts, silent_nodes, "The workers of these nodes keep their assigned jobs.");
};

struct PurgeQueue : Operation {
  SKEIN_OPERATION(PurgeQueue, .method = "DELETE", .path = "/api/v1/queues/{name}/waiting",
                  .role = Role::kAdmin, .tag = "queues",
                  .summary = "Purge the waiting and assigned jobs",
                  .description =
                      "Running jobs stay, and so do dead letters. Assigned jobs on disk are "
                      "deleted in the background.",
                  .statuses = {{404}, kQueueNotServed});
  using Parameters = OfQueue;
  using Nodes = PartsOfOwners<None>;  // each node purges its workers
  using Answer = PurgedJobs;
};

struct DeadJobCount {
  SKEIN_OBJECT(DeadJobCount);
  SKEIN_FIELD(uint64_t, dead_letters);
};

struct ReplayDeadJobs : Operation {
  SKEIN_OPERATION(ReplayDeadJobs, .method = "POST", .path = "/api/v1/queues/{name}/dead/replay",
                  .role = Role::kOperate, .tag = "queues",
                  .summary = "Move its dead letters, or one, to the end of the queue",
                  .description =
                      "The answer comes when the replay begins. It waits while the queue is full, "
                      "and ends if the queue moves to another node.",
                  .statuses = {{404}, kQueueNotServed});
  struct Parameters : OfQueue, LetterChoice {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::optional<uint32_t>, limit, "Only the oldest so many.", {.least = 1});
    SKEIN_INHERIT(OfQueue, LetterChoice);
  };
  using Nodes = PartsOf<DeadJobCount>;
  using Answer = DeadJobCount;
};

struct DeleteDeadJobs : Operation {
  SKEIN_OPERATION(DeleteDeadJobs, .method = "DELETE", .path = "/api/v1/queues/{name}/dead",
                  .role = Role::kAdmin, .tag = "queues", .summary = "Drop its dead letters, or one",
                  .statuses = {{404}, kQueueNotServed});
  struct Parameters : OfQueue, LetterChoice {
    SKEIN_REQUEST(Parameters);
    SKEIN_INHERIT(OfQueue, LetterChoice);
  };
  using Answer = DeadJobCount;
};

}  // namespace skein::ops
