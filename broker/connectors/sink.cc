#include "broker/connectors/sink.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "broker/base/check.h"

namespace skein::connectors {

Sink::Sink(const Spec& spec, LocalSessions* local, std::vector<std::unique_ptr<Channel>> channels,
           size_t batch)
    : spec_(spec),
      local_(*local),
      batch_(batch),
      lanes_(channels.size()),
      refusals_(spec.max_refusals),
      refused_topics_(Sink::Subscriptions(), spec.window) {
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
  const std::string_view topic = delivery.message->topic();
  Lane& lane = lanes_[std::hash<std::string_view>()(topic) % lanes_.size()];
  const auto suspect = lane.suspects.find(topic);
  (suspect == lane.suspects.end() ? lane.waiting : suspect->second.waiting)
      .push_back(std::move(delivery));
}

bool Sink::Run(TimeMs now, bool sending) {
  for (Lane& lane : lanes_) {
    if (lane.under_way.empty()) continue;
    if (auto results = lane.channel->TakeResults()) OnResults(&lane, *std::move(results), now);
  }
  if (!sending || now < paused_until_) return false;
  for (Lane& lane : lanes_) {
    if (lane.under_way.empty() && lane.backoff.Over(now)) Send(&lane, now);
  }
  return false;
}

// --- sending ---

void Sink::Send(Lane* lane, TimeMs now) {
  if (lane->waiting.empty()) lane->trouble = {};
  if (!std::exchange(lane->probing, false) || lane->waiting.empty()) SendProbe(lane, now);
  if (!lane->probing) Begin(lane, &lane->waiting, lane->batch, now);
}

void Sink::SendProbe(Lane* lane, TimeMs now) {
  Suspects& suspects = lane->suspects;
  auto next = suspects.upper_bound(lane->probed);
  for (size_t left = suspects.size(); left > 0 && !lane->probing; --left) {
    if (next == suspects.end()) next = suspects.begin();
    const auto suspect = next++;
    if (!suspect->second.trouble.ok() && !lane->suspects_backoff.Over(now)) continue;
    lane->probed = suspect->first;
    Begin(lane, &suspect->second.waiting, 1, now);
    lane->probing = !lane->under_way.empty();
    if (!lane->probing) suspects.erase(suspect);
  }
}

void Sink::Begin(Lane* lane, std::deque<Delivery>* from, size_t most, TimeMs now) {
  Batch& batch = lane->under_way;
  for (size_t bytes = 0; !from->empty() && batch.size() < most; from->pop_front()) {
    Delivery& next = from->front();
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
  if (!batch.empty()) lane->channel->Begin(batch);
}

// --- what the target answers ---

void Sink::OnResults(Lane* lane, std::vector<Result> results, TimeMs now) {
  const Batch batch = std::exchange(lane->under_way, {});
  for (const Result& result : results) {
    if (result.retry_after_ms > 0)
      paused_until_ = std::max(paused_until_, now + result.retry_after_ms);
  }
  if (batch.size() == 1 &&
      (results[0].verdict == Verdict::kRefused || (results[0].ambiguous && lane->probing)))
    return OnMessageFailed(lane, batch[0], std::move(results[0]), now);
  if (lane->probing) PutBack(lane, lane->probed);
  Batch again;
  Result worst;
  const bool some_taken = std::any_of(results.begin(), results.end(), std::mem_fn(&Result::ok));
  for (size_t i = 0; i < batch.size(); ++i) {
    Result& result = results[i];
    if (result.ok()) {
      refused_topics_.OnAccepted(batch[i].message->topic());
      local_.tally().Add(Outcome::kSent);
      local_.tally().AddRows(result.rows);
      Finish(batch[i]);
    } else if (result.verdict == Verdict::kInvalid) {
      Bury(batch[i], result.why);
    } else {
      again.emplace_back(batch[i]).singled_out |= some_taken && result.verdict == Verdict::kRefused;
      if (result.verdict > worst.verdict) worst = std::move(result);
    }
  }
  if (some_taken) OnTargetWorks();
  local_.tally().Add(Outcome::kRetried, again.size());
  lane->waiting.insert(lane->waiting.begin(), again.begin(), again.end());
  if (worst.verdict >= Verdict::kLater) return OnBatchFailed(lane, again, std::move(worst), now);
  if (lane->probing) lane->suspects_backoff.Reset();
  lane->skipping = false;
  lane->batch = again.empty() ? std::min(batch_, 2 * lane->batch) : (again.size() + 1) / 2;
  lane->ambiguous_failures = 0;
  lane->backoff.Reset();
  lane->trouble = {};
}

void Sink::OnBatchFailed(Lane* lane, const Batch& again, Result why, TimeMs now) {
  lane->batch = again.size();
  lane->ambiguous_failures = why.ambiguous ? lane->ambiguous_failures + 1 : 0;
  lane->backoff.Fail(now);
  lane->trouble = std::move(why);
  if (lane->skipping) return SkipBatch(lane);
  if (lane->ambiguous_failures < kAmbiguousTries) return;
  lane->ambiguous_failures = 0;
  lane->batch = 1;
  for (const Delivery& delivery : again)
    SetAside(lane, delivery.message->topic());
}

// The message was alone in its batch. It becomes a dead letter, or is held with its topic.
void Sink::OnMessageFailed(Lane* lane, Delivery delivery, Result why, TimeMs now) {
  refused_topics_.OnRefused(delivery.message->topic());
  const auto found = SetAside(lane, delivery.message->topic());
  Suspect& suspect = found->second;
  Delivery& first = suspect.waiting.emplace_front(std::move(delivery));
  first.singled_out |= suspect.outlasted > 0;
  if (std::exchange(lane->skipping, false)) return BuryFirst(lane, found, kSkipped);
  bool crowds = false;
  if (why.ambiguous) {
    suspect.failures += first.singled_out ? 1 : 0;
    // An overloaded server fails on many topics, so only this one's messages count.
    crowds = suspect.failures >= kAmbiguousTries &&
             refused_topics_.CrowdOutOthers(suspect.waiting.size());
    suspect.trouble = why;
  } else {
    lane->backoff.Reset();
    lane->trouble = {};
    suspect.trouble = refusals_.Judge(first, why);
    if (suspect.trouble.verdict == Verdict::kRefused) return BuryFirst(lane, found, why.why);
    crowds = SuspectsCrowdOutOthers();
  }
  if (crowds && spec_.max_refusals > 0) return BuryFirst(lane, found, why.why);
  local_.tally().Add(Outcome::kRetried);
  lane->suspects_backoff.Fail(now);
}

// What the target goes on refusing is the fault of those messages.
void Sink::OnTargetWorks() {
  refusals_.Reset();
  if (spec_.max_refusals == 0) return;
  for (Lane& lane : lanes_) {
    for (auto& [topic, suspect] : lane.suspects) {
      suspect.outlasted = suspect.waiting.size() + (lane.Probes(topic) ? 1 : 0);
      if (!suspect.trouble.ambiguous) suspect.trouble = {};
    }
  }
}

// --- topics that are set aside ---

bool Sink::SuspectsCrowdOutOthers() const {
  size_t waiting = 0;
  for (const Lane& lane : lanes_) {
    for (const auto& [topic, suspect] : lane.suspects)
      waiting += suspect.waiting.size();
  }
  return refused_topics_.CrowdOutOthers(waiting);
}

Sink::Suspects::iterator Sink::SetAside(Lane* lane, std::string_view topic) {
  const auto [suspect, added] = lane->suspects.try_emplace(std::string(topic));
  if (!added) return suspect;
  const auto of_topic = [topic](const Delivery& each) { return each.message->topic() == topic; };
  std::copy_if(lane->waiting.begin(), lane->waiting.end(),
               std::back_inserter(suspect->second.waiting), of_topic);
  std::erase_if(lane->waiting, of_topic);
  return suspect;
}

void Sink::PutBack(Lane* lane, std::string_view topic) {
  const auto suspect = lane->suspects.find(topic);
  SKEIN_CHECK(suspect != lane->suspects.end());
  const std::deque<Delivery>& waiting = suspect->second.waiting;
  lane->waiting.insert(lane->waiting.begin(), waiting.begin(), waiting.end());
  lane->suspects.erase(suspect);
}

void Sink::BuryFirst(Lane* lane, Suspects::iterator suspect, std::string_view why) {
  std::deque<Delivery>& waiting = suspect->second.waiting;
  Bury(waiting.front(), why);
  waiting.pop_front();
  suspect->second.trouble = {};
  suspect->second.failures = 0;
  if (suspect->second.outlasted > 0) --suspect->second.outlasted;
  if (waiting.empty()) lane->suspects.erase(suspect);
  lane->suspects_backoff.Reset();
}

void Sink::Bury(const Delivery& delivery, std::string_view why) {
  local_.dead_letters().Add(delivery, why, [this, delivery] { Finish(delivery); });
}

void Sink::Finish(const Delivery& delivery) {
  bytes_ -= delivery.message->cost();
  if (delivery.packet_id != 0)
    local_.queue().Acknowledge(mqtt::PacketType::kPuback, delivery.packet_id);
}

// --- for operators ---

// Of each lane that is stuck, the batch: a server that fails on it does not say which message it
// is. Of each topic that is held, the first message.
bool Sink::Skip() {
  bool skipped = false;
  for (Lane& lane : lanes_) {
    const bool busy = !lane.under_way.empty();
    for (auto next = lane.suspects.begin(); next != lane.suspects.end();) {
      const auto suspect = next++;
      if (suspect->second.trouble.ok()) continue;
      skipped = true;
      if (lane.Probes(suspect->first)) {
        lane.skipping = true;
      } else {
        BuryFirst(&lane, suspect, kSkipped);
      }
    }
    if (lane.trouble.ok() || (busy && lane.probing)) continue;
    lane.skipping = skipped = true;
    if (!busy) SkipBatch(&lane);
  }
  if (!skipped) return false;
  refusals_.Reset();
  paused_until_ = 0;
  return true;
}

void Sink::SkipBatch(Lane* lane) {
  for (size_t i = 0; i < lane->batch && !lane->waiting.empty(); ++i, lane->waiting.pop_front())
    Bury(lane->waiting.front(), kSkipped);
  lane->skipping = false;
  lane->backoff.Reset();
}

uint64_t Sink::CountHeldQos0() const {
  uint64_t count = 0;
  const auto add = [&count](const auto& messages) {
    count += static_cast<uint64_t>(std::ranges::count(messages, 0, &Delivery::packet_id));
  };
  for (const Lane& lane : lanes_) {
    add(lane.waiting);
    add(lane.under_way);
    for (const auto& [topic, suspect] : lane.suspects)
      add(suspect.waiting);
  }
  return count;
}

Worker::Standing Sink::Look(TimeMs now) const {
  Standing standing;
  const auto note = [&standing](const auto& messages, const Result& trouble) {
    if (trouble.verdict > standing.trouble.verdict) standing.trouble = trouble;
    if (!messages.empty())
      standing.oldest = std::min(standing.oldest, messages.front().message->received_at());
  };
  for (const Lane& lane : lanes_) {
    for (const auto& [topic, suspect] : lane.suspects)
      note(suspect.waiting, suspect.trouble);
    const bool busy = !lane.under_way.empty();
    if (!busy && lane.waiting.empty() && lane.suspects.empty()) continue;
    Result trouble = lane.trouble.ok() && busy ? lane.channel->Trouble() : lane.trouble;
    if (trouble.ok() && busy && now - lane.sent_at > kSlowMs)
      trouble = {Verdict::kLater, "the target does not answer"};
    note(lane.under_way, trouble);
    note(lane.waiting, {});
    standing.busy |= busy;
  }
  return standing;
}

}  // namespace skein::connectors
