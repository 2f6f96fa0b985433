#include "broker/shard/publish/taken_messages.h"

namespace skein::shard::publish {

void TakenMessages::ReleaseUpTo(session::Lsn durable) {
  while (!taken_.empty() && taken_.front().lsn <= durable) {
    const Taken taken = std::move(taken_.front());
    taken_.pop_front();
    const auto others = counts_.find(taken.message->publisher());
    if (--others->second == 0) counts_.erase(others);
    Release(taken);
  }
}

void TakenMessages::Release(const Taken& taken) {
  if (taken.refused) return;
  Gate gate;
  Dispatcher::Options options;
  options.dedup = taken.dedup;
  options.number = taken.number;
  options.will_partition = taken.will_partition;
  const bool waits = taken.number != kNoPublication;
  const Dispatcher::Outcome outcome =
      dispatcher_.Publish(taken.message, waits ? &gate : nullptr, options);
  if (!outcome.matched && !outcome.refused && !taken.message->retain())
    env_.stats.Drop(DropReason::kNoSubscriber);
  if (!waits) return;
  if (gate.refused) {
    tracker_.Find(taken.number)->half_delivered |= IsHalfDelivered(taken.dedup);
    RefuseAllOf(taken.message->publisher());
  }
  tracker_.Find(taken.number)->unwanted =
      taken.v5 && !dispatcher_.IsWanted(outcome, *taken.message, taken.http);
  tracker_.Answer(tracker_.Asked(taken.number), gate.lsn,
                  gate.refused || (taken.v5 && outcome.retained_full));
}

// Their replies become refusals now, not when their turn comes: IsBehindRefusal() looks at those.
void TakenMessages::RefuseAllOf(uint64_t publisher) {
  for (Taken& later : taken_) {
    if (later.number == kNoPublication || later.message->publisher() != publisher) continue;
    if (!std::exchange(later.refused, true)) tracker_.Answered(later.number, /*refused=*/true);
  }
}

}  // namespace skein::shard::publish
