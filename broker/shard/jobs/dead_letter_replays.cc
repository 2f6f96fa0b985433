#include "broker/shard/jobs/dead_letter_replays.h"

#include <algorithm>

#include "broker/session/job_labels.h"

namespace skein::shard::groups {

using session::Session;

uint64_t DeadLetterReplays::Begin(const Session& letters, uint64_t most) {
  Replay& replay = replays_[letters.token()];
  replay.letters = {letters.slot(), letters.token()};
  replay.left =
      std::min(replay.left + std::min(most, letters.stored.messages), letters.stored.messages);
  replay.last = letters.last_sequence();
  alarm_.SetNow();
  return replay.left;
}

Session* DeadLetterReplays::QueueOf(const Replay& replay) {
  const Session* const letters = sessions_.Find(replay.letters);
  if (letters == nullptr || replay.left == 0 || !cluster_.Serves(letters->key)) return nullptr;
  return sessions_.Find(session::QueueIdOf(letters->client_id()));
}

bool DeadLetterReplays::HasRoom(const Session& queue) const {
  const session::QueueBounds bounds = queue.Bounds(env_.limits);
  return queue.stored.messages < bounds.messages && queue.held_bytes() < bounds.bytes;
}

void DeadLetterReplays::Run() {
  std::erase_if(replays_, [this](const auto& each) { return QueueOf(each.second) == nullptr; });
  for (auto& each : replays_) {
    Replay* const replay = &each.second;
    alarm_.SetAt(env_.now + kPollMs);
    if (replay->cursor.reading() || !HasRoom(*QueueOf(*replay))) continue;
    const Session& letters = *sessions_.Find(replay->letters);
    replay->cursor.Seek(queues::FirstStored(letters));
    journal_.queues().Read(letters, letters.stored.last_lsn, &replay->cursor, &pages_,
                           [this, replay](const CursorPage* page) { OnPage(replay, *page); });
  }
}

void DeadLetterReplays::OnPage(Replay* replay, const CursorPage& page) {
  alarm_.SetNow();
  Session* const queue = QueueOf(*replay);
  if (queue == nullptr || page.stale) return;
  Session* const letters = sessions_.Find(replay->letters);
  const routing::SharedGroup& group = subscriptions_.GroupAt(queue->subscriptions.begin()->first);
  quota_.Review(*letters);
  for (const session::StoredDelivery& letter : page.entries) {
    if (letter.sequence > replay->last) replay->left = 0;
    if (replay->left == 0 || !HasRoom(*queue)) return;
    if (!queues::StillWaits(*letters, letter)) continue;
    const mqtt::MessagePtr job = session::RenewedWithLabels(*letter.message, {}, env_.now);
    publish::Publication publication{job, nullptr, nullptr, &group.name};
    deliverer_.Requeue(&publication, *queue);
    owners_.OnGiven(group.text(), *queue, Backlog::State::kHolding);
    queues::StoredQueues::SkipTo(letters, letter.sequence);
    stored_.Remove(letters, letter);
    --replay->left;
  }
  if (page.end && page.entries.empty()) replay->left = 0;
}

}  // namespace skein::shard::groups
