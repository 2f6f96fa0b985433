#include "broker/connectors/sink.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace skein::connectors {

Sink::Sink(const Spec& spec, LocalSessions* local, std::vector<std::unique_ptr<Channel>> channels,
           size_t batch)
    : spec_(spec),
      local_(*local),
      batch_(batch),
      lanes_(channels.size()),
      refusals_(spec.max_refusals) {
  for (size_t i = 0; i < lanes_.size(); ++i) {
    lanes_[i].channel = std::move(channels[i]);
    lanes_[i].batch = batch;
  }
}

// All at once, for each may take a second.
Sink::~Sink() {
  for (Lane& lane : lanes_)
    lane.channel->Cancel();
}

std::vector<mqtt::SubscribeEntry> Sink::Subscriptions() const {
  std::vector<mqtt::SubscribeEntry> entries;
  for (const std::string& filter : spec_.from)
    entries.push_back(
        {.filter = filter, .qos = spec_.qos, .retain_as_published = true, .retain_handling = 2});
  return entries;
}

void Sink::OnDelivery(Delivery delivery) {
  if (delivery.packet_id == 0 && bytes_ >= kMaxHeldQos0Bytes)
    return local_.tally().Add(Outcome::kDropped);
  bytes_ += delivery.message->cost();
  Lane& lane = lanes_[std::hash<std::string_view>()(delivery.message->topic()) % lanes_.size()];
  lane.waiting.push_back(std::move(delivery));
}

bool Sink::Run(TimeMs now, bool sending) {
  for (Lane& lane : lanes_) {
    if (!lane.under_way.empty()) {
      if (auto results = lane.channel->TakeResults()) OnResults(&lane, *std::move(results), now);
    }
    if (sending && lane.under_way.empty() && lane.backoff.Over(now)) Send(&lane, now);
  }
  return false;
}

void Sink::Send(Lane* lane, TimeMs now) {
  Batch& batch = lane->under_way;
  for (size_t bytes = 0; !lane->waiting.empty() && batch.size() < lane->batch;
       lane->waiting.pop_front()) {
    Delivery& next = lane->waiting.front();
    if (next.message->expired(now)) {
      local_.tally().Add(Outcome::kExpired);
      Finish(next);
      continue;
    }
    bytes += next.message->cost();
    if (bytes > kBatchBytes && !batch.empty()) break;
    batch.push_back(std::move(next));
  }
  lane->sent_at = now;
  if (batch.empty()) {
    lane->trouble = {};
  } else {
    lane->channel->Begin(batch);
  }
}

void Sink::OnResults(Lane* lane, std::vector<Result> results, TimeMs now) {
  const Batch batch = std::exchange(lane->under_way, {});
  Batch again;
  Result worst;
  const bool some_taken = std::any_of(results.begin(), results.end(), std::mem_fn(&Result::ok));
  for (size_t i = 0; i < batch.size(); ++i) {
    Result& result = results[i];
    const bool alone = result.verdict == Verdict::kRefused && batch.size() == 1;
    if (alone) result = refusals_.Judge(batch[i], result);
    if (result.ok()) {
      refusals_.Reset();
      local_.tally().Add(Outcome::kSent);
      local_.tally().AddRows(result.rows);
      Finish(batch[i]);
    } else if (result.verdict == Verdict::kInvalid ||
               (alone && result.verdict == Verdict::kRefused)) {
      Bury(batch[i], result.why);
    } else {
      again.emplace_back(batch[i]).singled_out |= some_taken && result.verdict == Verdict::kRefused;
      if (result.verdict > worst.verdict) worst = std::move(result);
    }
  }
  local_.tally().Add(Outcome::kRetried, again.size());
  lane->waiting.insert(lane->waiting.begin(), again.begin(), again.end());
  if (worst.verdict >= Verdict::kLater) {
    lane->batch = again.size();
    lane->backoff.Fail(now, worst.retry_after_ms);
    lane->trouble = std::move(worst);
    if (lane->skipping) SkipBatch(lane);
    return;
  }
  lane->skipping = false;
  lane->batch = again.empty() ? std::min(batch_, 2 * lane->batch) : (again.size() + 1) / 2;
  lane->backoff.Reset();
  lane->trouble = {};
}

void Sink::Bury(const Delivery& delivery, std::string_view why) {
  local_.dead_letters().Add(delivery, why, [this, delivery] { Finish(delivery); });
}

void Sink::Finish(const Delivery& delivery) {
  bytes_ -= delivery.message->cost();
  if (delivery.packet_id != 0)
    local_.queue().Acknowledge(mqtt::PacketType::kPuback, delivery.packet_id);
}

// Of each lane that is stuck, the batch: a server that fails on it does not say which message it
// is.
bool Sink::Skip() {
  bool skipped = false;
  for (Lane& lane : lanes_) {
    if (lane.trouble.ok()) continue;
    lane.skipping = skipped = true;
    if (lane.under_way.empty()) SkipBatch(&lane);
  }
  return skipped;
}

void Sink::SkipBatch(Lane* lane) {
  for (size_t i = 0; i < lane->batch && !lane->waiting.empty(); ++i, lane->waiting.pop_front())
    Bury(lane->waiting.front(), kSkipped);
  lane->skipping = false;
  lane->backoff.Reset();
  refusals_.Reset();
}

Worker::Standing Sink::Look(TimeMs now) const {
  Standing standing;
  for (const Lane& lane : lanes_) {
    const bool busy = !lane.under_way.empty();
    if (!busy && lane.waiting.empty()) continue;
    Result trouble = lane.trouble.ok() && busy ? lane.channel->Trouble() : lane.trouble;
    if (trouble.ok() && busy && now - lane.sent_at > kSlowMs)
      trouble = {Verdict::kLater, "the target does not answer"};
    if (trouble.verdict > standing.trouble.verdict) standing.trouble = std::move(trouble);
    standing.busy |= busy;
    standing.oldest =
        std::min(standing.oldest,
                 (busy ? lane.under_way.front() : lane.waiting.front()).message->received_at());
  }
  return standing;
}

}  // namespace skein::connectors
