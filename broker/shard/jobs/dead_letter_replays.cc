#include "broker/shard/jobs/dead_letter_replays.h"

#include <algorithm>

#include "broker/session/job_labels.h"

namespace skein::shard::jobs {

using session::Session;

uint64_t DeadLetterReplays::Begin(const Session& letters, uint64_t most) {
  uint64_t& left = BeginWalk(letters, /*only=*/0).left;
  left = std::min(left + std::min(most, letters.stored.messages), letters.stored.messages);
  return left;
}

void DeadLetterReplays::BeginOne(const Session& letters, uint64_t sequence) {
  BeginWalk(letters, sequence).left = 1;
}

// Later letters stay, or a job that fails again would circle.
DeadLetterReplays::Replay& DeadLetterReplays::BeginWalk(const Session& letters, uint64_t only) {
  Replay& replay = replays_[{letters.token(), only}];
  if (replay.walk.over()) replay.left = 0;
  replay.walk.Reset(letters, std::max(only, queues::FirstStored(letters)),
                    only != 0 ? only : letters.last_sequence());
  replay.walk.visit = [this, only, &replay](Session* from, const session::StoredDelivery& letter) {
    return Move(from, letter, /*oldest=*/only == 0, &replay.left);
  };
  alarm_.SetNow();
  return replay;
}

Session* DeadLetterReplays::QueueOf(const Session& letters) {
  return sessions_.Find(session::QueueIdOf(letters.client_id()));
}

bool DeadLetterReplays::HasRoom(const Session& queue) const {
  const session::QueueBounds bounds = queue.Bounds(env_.limits);
  return queue.stored.messages < bounds.messages && queue.held_bytes() < bounds.bytes;
}

void DeadLetterReplays::Run() {
  std::erase_if(replays_, [](const auto& each) { return each.second.walk.over(); });
  for (auto& [key, replay] : replays_) {
    alarm_.SetAt(env_.now + groups::kPollMs);
    const Session* const letters = sessions_.Find(replay.walk.session);
    const Session* const queue = letters == nullptr ? nullptr : QueueOf(*letters);
    const bool waits = queue != nullptr && cluster_.Serves(queue->key) && !HasRoom(*queue);
    if (!waits) walker_.Resume(&replay.walk);
  }
}

DeadLetterReplays::Step DeadLetterReplays::Move(Session* letters,
                                                const session::StoredDelivery& letter, bool oldest,
                                                uint64_t* left) {
  Session* const queue = QueueOf(*letters);
  if (queue == nullptr || queue->subscriptions.empty() || *left == 0) return Step::kFinish;
  if (!queues::StillWaits(*letters, letter)) return Step::kNext;
  if (!HasRoom(*queue)) return Step::kPause;
  const routing::SharedGroup& group = subscriptions_.GroupAt(queue->subscriptions.begin()->first);
  const mqtt::MessagePtr job = session::RenewedWithLabels(*letter.message, {}, env_.now);
  publish::Publication publication{job, nullptr, nullptr, &group.name};
  deliverer_.Requeue(&publication, *queue);
  owners_.OnGiven(group.text(), *queue, groups::Backlog::State::kHolding);
  if (oldest) queues::StoredQueues::SkipTo(letters, letter.sequence);
  if (letter.sequence > queues::FirstStored(*letters)) ++letters->stored.holes;
  stored_.Remove(letters, letter);
  alarm_.SetNow();
  return --*left == 0 ? Step::kFinish : Step::kNext;
}

}  // namespace skein::shard::jobs
