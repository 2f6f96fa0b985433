#include "broker/admin/backend/work_queues.h"

#include <optional>

#include "broker/admin/backend/shards.h"
#include "broker/base/status.h"
#include "broker/session/queue_ids.h"

namespace skein::admin {

absl::StatusOr<inspect::WorkQueueReport> AdminWorkQueues::Report(
    const inspect::WorkQueueQuery& query) {
  const auto step = [](inspect::WorkQueueScan* scan, shard::Core* core) {
    return scan->Step(core->state(), core->job_keepers()) ? inspect::Question::Left::kNothing
                                                          : inspect::Question::Left::kMore;
  };
  ASSIGN_OR_RETURN(const auto scans,
                   AskShards<inspect::WorkQueueScan>(node_.broker(), query, step));
  inspect::WorkQueueReport all;
  for (const auto& scan : scans)
    all.Merge(scan->report());
  return all;
}

absl::StatusOr<uint64_t> AdminWorkQueues::Replay(const std::string& name, Letters letters) {
  struct Begun {
    bool moving = false;
    bool undeclared = false;
    uint64_t letters = 0;
  };
  const std::string id = std::string(session::kQueueIdPrefix) + name;
  const auto begin = [id, letters](shard::Core* core) -> std::optional<Begun> {
    const shard::ShardState& state = core->state();
    const session::Session* const queue = state.sessions.Find(id);
    if (queue == nullptr) return std::nullopt;
    if (!state.cluster.Serves(queue->key)) return Begun{.moving = true};
    if (queue->subscriptions.empty()) return Begun{.undeclared = true};
    const session::Session* const dead = state.sessions.Find(session::DeadLettersIdOf(id));
    if (dead == nullptr) return Begun{};
    shard::jobs::DeadLetterReplays& replays = core->dead_letter_replays();
    if (letters.only == 0) return Begun{.letters = replays.Begin(*dead, letters.most)};
    replays.BeginOne(*dead, letters.only);
    return Begun{.letters = 1};
  };
  const absl::Status missing = absl::NotFoundError("this node does not have the queue");
  ASSIGN_OR_RETURN(const Begun begun, FindOnShards<Begun>(node_.serving(), begin, missing));
  if (begun.moving) return absl::UnavailableError("the queue is moving to another node; try again");
  if (begun.undeclared) return absl::FailedPreconditionError("the queue is no longer declared");
  return begun.letters;
}

absl::Status AdminWorkQueues::Purge(const std::string& name) {
  const auto begin = [](const std::string* queue_name, shard::Core* core) {
    if (const auto* const queue = FindQueue(core->state().env.options.queues, *queue_name))
      core->job_purges().Begin(queue->Group());
    return inspect::Question::Left::kNothing;
  };
  return AskShards<std::string>(node_.serving(), name, begin).status();
}

}  // namespace skein::admin
