#include "broker/connectors/sink.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/base/check.h"
#include "broker/connectors/decoded_payloads.h"

namespace skein::connectors {
namespace {

void PopFirst(Suspect* suspect) {
  suspect->waiting.pop_front();
  suspect->trouble = {};
  if (!suspect->failures.empty()) suspect->failures.erase(suspect->failures.begin());
  if (suspect->failures.empty()) suspect->deferral = Suspect::Deferral::kNone;
}

}  // namespace

Sink::Sink(const Spec& spec, LocalSessions* local, std::vector<std::unique_ptr<Channel>> channels,
           size_t batch)
    : spec_(spec),
      local_(*local),
      batch_(batch),
      reads_json_(ReadsJson(spec)),
      lanes_(channels.size()),
      blame_(spec, Sink::Subscriptions(), &local->tenants()) {
  if (!spec.select.empty()) selection_ = std::make_unique<Selection>(spec, local);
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
  return SubscriptionsOf(spec_);
}

void Sink::OnDelivery(Delivery delivery) {
  if (selection_) return selection_->Add(std::move(delivery));
  if (delivery.packet_id == 0 && bytes_ >= kMaxHeldQos0Bytes)
    return local_.tally().Add(Outcome::kDropped);
  Enqueue(std::move(delivery));
}

void Sink::Enqueue(Delivery delivery) {
  bytes_ += delivery.message->cost();
  const std::string_view topic = delivery.message->topic();
  Lane& lane = lanes_[std::hash<std::string_view>()(topic) % lanes_.size()];
  if (const auto watched = lane.watched.find(topic); watched != lane.watched.end())
    lane.suspects.try_emplace(std::move(lane.watched.extract(watched).value()));
  const auto suspect = lane.suspects.find(topic);
  if (suspect == lane.suspects.end()) return lane.waiting.push_back(std::move(delivery));
  blame_.Doubt(&suspect->second.waiting.emplace_back(std::move(delivery)));
}

bool Sink::Run(TimeMs now, bool sending) {
  sending_ = sending;
  for (Lane& lane : lanes_) {
    if (lane.under_way.empty()) continue;
    if (auto results = lane.channel->TakeResults()) OnResults(&lane, *std::move(results), now);
  }
  if (!sending || now < paused_until_) return false;
  for (Delivery& row : selection_ ? selection_->TakeRows(now) : Batch())
    Enqueue(std::move(row));
  for (Lane& lane : lanes_) {
    if (lane.under_way.empty() && lane.backoff.Over(now)) Send(&lane, now);
  }
  return selection_ && selection_->HasWork(now);
}

// --- sending ---

// Suspects and batches take turns. A turn lasts as long as the request before it took, so slow
// answers to one side do not starve the other.
void Sink::Send(Lane* lane, TimeMs now) {
  if (lane->waiting.empty()) lane->trouble = {};
  if (now >= lane->turn_ends_at) {
    lane->suspects_turn = !lane->probing;
    lane->turn_ends_at = now + lane->took_ms;
  }
  lane->probing = false;
  if (lane->suspects_turn || lane->waiting.empty()) ProbeNextSuspect(lane, now);
  if (!lane->probing) SendBatch(lane, now);
}

void Sink::SendBatch(Lane* lane, TimeMs now) {
  const size_t most_bytes = spec_.format == Format::kLines ? kLinesBatchBytes : kBatchBytes;
  Batch& batch = lane->under_way;
  std::deque<Delivery>& waiting = lane->waiting;
  for (size_t bytes = 0; !waiting.empty() && batch.size() < lane->batch; waiting.pop_front()) {
    Delivery& next = waiting.front();
    if (FinishIfExpired(next, now)) continue;
    bytes += next.message->cost();
    if (bytes > most_bytes && !batch.empty()) break;
    bytes += Decode(&next);
    next.singled_out = blame_.HasEvidence(next);
    batch.push_back(std::move(next));
  }
  if (!batch.empty()) Begin(lane, now);
}

void Sink::ProbeNextSuspect(Lane* lane, TimeMs now) {
  Suspects& suspects = lane->suspects;
  auto next = suspects.upper_bound(lane->probed);
  for (size_t left = suspects.size(); left > 0; --left) {
    if (next == suspects.end()) next = suspects.begin();
    const auto suspect = next++;
    if (!IsDue(*lane, suspect->second, now)) continue;
    const std::deque<Delivery>& waiting = suspect->second.waiting;
    while (!waiting.empty() && FinishIfExpired(waiting.front(), now))
      PopFirst(&suspect->second);
    if (!waiting.empty()) return Probe(lane, suspect, 0, now);
    suspects.erase(suspect);
  }
}

bool Sink::IsDue(const Lane& lane, const Suspect& suspect, TimeMs now) const {
  if (suspect.trouble.ok() || blame_.IsUrgent(suspect, now)) return true;
  const bool evidence = blame_.HasEvidence(suspect.waiting.front());
  return (evidence ? suspect.backoff : lane.suspects_backoff).Over(now);
}

void Sink::Probe(Lane* lane, Suspects::iterator suspect, size_t index, TimeMs now) {
  Delivery& delivery = suspect->second.waiting[index];
  delivery.singled_out = blame_.HasEvidence(delivery);
  lane->probing = true;
  lane->probed = suspect->first;
  lane->probed_index = index;
  lane->under_way = {delivery};
  Decode(&lane->under_way.front());
  Begin(lane, now);
}

void Sink::Begin(Lane* lane, TimeMs now) {
  lane->request = blame_.BeginRequest();
  lane->sent_at = now;
  lane->channel->Begin(lane->under_way);
}

size_t Sink::Decode(Delivery* delivery) {
  if (!reads_json_) return 0;
  const Delivery& original = delivery->source ? delivery->source->original : *delivery;
  delivery->decoded = DecodeRow(local_.formats(), *delivery->message, *original.message);
  return delivery->decoded ? delivery->decoded->cost : 0;
}

// Unknown fields are noted once a message, when the target has it.
void Sink::ForgetDecoded(Delivery* delivery, const Result& result) {
  const auto decoded = std::exchange(delivery->decoded, nullptr);
  if (decoded == nullptr || !result.ok()) return;
  if (delivery->source && std::exchange(delivery->source->noted, true)) return;
  local_.NoteUnknownFields(*delivery->message, decoded->unknown);
}

bool Sink::FinishIfExpired(const Delivery& delivery, TimeMs now) {
  if (!delivery.message->expired(now)) return false;
  local_.tally().Add(Outcome::kExpired);
  Finish(delivery);
  return true;
}

// --- what the target answers to a batch ---

void Sink::OnResults(Lane* lane, std::vector<Result> results, TimeMs now) {
  Batch batch = std::exchange(lane->under_way, {});
  lane->took_ms = now - lane->sent_at;
  for (size_t i = 0; reads_json_ && i < batch.size(); ++i)
    ForgetDecoded(&batch[i], results[i]);
  for (const Result& result : results) {
    // Only a database is asked before a message is found invalid.
    tried_ |= result.verdict != Verdict::kInvalid || spec_.type == Type::kPostgres;
    if (result.retry_after_ms > 0)
      paused_until_ = std::max(paused_until_, now + result.retry_after_ms);
  }
  if (lane->probing) {
    OnProbeResult(lane, results[0], now);
  } else {
    OnBatchResults(lane, std::move(batch), std::move(results), now);
  }
  lane->skipping = false;
}

bool Sink::Settle(const Lane& lane, const Delivery& delivery, const Result& result, TimeMs now) {
  if (result.verdict == Verdict::kInvalid) {
    Bury(delivery, result.why);
    return true;
  }
  if (!result.ok()) return false;
  if (!result.no_effect) blame_.OnTaken(delivery, lane.request, now);
  local_.tally().Add(Outcome::kSent);
  local_.tally().AddRows(result.rows);
  Finish(delivery);
  return true;
}

void Sink::OnBatchResults(Lane* lane, Batch batch, std::vector<Result> results, TimeMs now) {
  const bool some_taken = std::any_of(results.begin(), results.end(), [](const Result& result) {
    return result.ok() && !result.no_effect;
  });
  Batch again;
  Result worst;
  for (size_t i = 0; i < batch.size(); ++i) {
    Result& result = results[i];
    if (Settle(*lane, batch[i], result, now)) continue;
    Delivery& failed = batch[i];
    if (MayBeCausedByMessage(result)) blame_.Doubt(&failed);
    failed.singled_out |= some_taken && result.verdict == Verdict::kRefused;
    if (blame_.ConvictsNamed(failed, result, now)) {
      Bury(failed, result.why);
      continue;
    }
    again.push_back(std::move(failed));
    if (result.verdict > worst.verdict) worst = std::move(result);
  }
  lane->waiting.insert(lane->waiting.begin(), again.begin(), again.end());
  lane->taken += batch.size() - again.size();
  if (!again.empty())
    return OnBatchFailed(lane, again.size(), batch.size() == 1, std::move(worst), now);
  if (lane->batch == batch_) lane->whole_tries = 0;
  lane->batch = std::min(batch_, std::max(2 * lane->batch, std::exchange(lane->resumed_batch, 0)));
  lane->backoff.Reset();
  lane->trouble = {};
}

void Sink::OnBatchFailed(Lane* lane, size_t count, bool alone, Result error, TimeMs now) {
  const bool overloaded = error.verdict == Verdict::kLater;
  if (overloaded && error.ambiguous && lane->whole_tries < kWholeTries) ++lane->whole_tries;
  const bool repeats = !MayBeCausedByMessage(error) ||
                       (overloaded && (lane->whole_tries < kWholeTries || lane->skipping));
  if (alone && !repeats) {
    lane->trouble = {};
    overloaded&& blame_.TakesNothing(now) ? lane->backoff.Fail(now) : lane->backoff.Reset();
    const size_t distance = std::exchange(lane->taken, 0);
    lane->resumed_batch = overloaded ? 0 : distance;
    const std::string topic(lane->waiting.front().message->topic());
    return OnFirstFailed(lane, SetAside(lane, topic), error, now);
  }
  local_.tally().Add(Outcome::kRetried, count);
  if (repeats) {
    lane->batch = count;
    lane->backoff.Fail(now);
    lane->trouble = std::move(error);
    if (lane->skipping) SkipBatch(lane);
    return;
  }
  // After a time-out each halving would take as long again.
  lane->batch = lane->took_ms >= spec_.timeout_ms ? 1 : (count + 1) / 2;
  if (!overloaded) lane->trouble = {};
}

// --- what it answers to a suspect's message ---

void Sink::OnProbeResult(Lane* lane, const Result& result, TimeMs now) {
  const auto suspect = lane->suspects.find(lane->probed);
  SKEIN_CHECK(suspect != lane->suspects.end());
  if (lane->probed_index > 0) return OnOvertakeResult(lane, suspect, result, now);
  if (blame_.ConvictsNamed(suspect->second.waiting.front(), result, now)) {
    Bury(suspect->second.waiting.front(), result.why);
    PopFirst(&suspect->second);
    return PutBack(lane, suspect);
  }
  if (MayBeCausedByMessage(result)) return OnFirstFailed(lane, suspect, result, now);
  const bool recovered = result.ok() && !suspect->second.trouble.ok();
  Batch batch = {suspect->second.waiting.front()};
  PopFirst(&suspect->second);
  PutBack(lane, suspect);
  OnBatchResults(lane, std::move(batch), {result}, now);
  if (recovered) PutAllBack();
}

void Sink::OnFirstFailed(Lane* lane, Suspects::iterator suspect, const Result& error, TimeMs now) {
  if (lane->skipping) return BuryFirst(lane, suspect, kSkipped);
  if (blame_.Convicts(&suspect->second, error, CountSuspected(), now)) {
    if (suspect->second.waiting.size() == 1 && lane->watched.size() < kMaxWatchedTopics &&
        !blame_.TakesNothing(now))
      lane->watched.insert(suspect->first);
    return BuryFirst(lane, suspect, error.why);
  }
  local_.tally().Add(Outcome::kRetried);
  if (lane->suspects_backoff.Over(now)) lane->suspects_backoff.Fail(now);
  if (suspect->second.failures.empty()) suspect->second.failures.emplace_back();
  suspect->second.failures.front() = error.why;
  TryOvertake(lane, suspect, now);
}

// Only directly after a failure: a target that was repaired meanwhile would take any message.
void Sink::TryOvertake(Lane* lane, Suspects::iterator suspect, TimeMs now) {
  if (!sending_ || now < paused_until_) return;
  std::deque<Delivery>& waiting = suspect->second.waiting;
  const size_t index = suspect->second.failures.size();
  while (index < waiting.size() && FinishIfExpired(waiting[index], now))
    waiting.erase(waiting.begin() + static_cast<ptrdiff_t>(index));
  if (blame_.GrantOvertake(suspect->second, now)) Probe(lane, suspect, index, now);
}

// Messages that were overtaken become dead letters without another try, which would break order.
void Sink::OnOvertakeResult(Lane* lane, Suspects::iterator suspect, const Result& result,
                            TimeMs now) {
  Suspect& held = suspect->second;
  const auto sent = held.waiting.begin() + static_cast<ptrdiff_t>(lane->probed_index);
  if (Settle(*lane, *sent, result, now)) {
    held.waiting.erase(sent);
  } else {
    blame_.OnOvertakeFailed(&held, result, now);
  }
  if (result.ok() && !result.no_effect) {
    for (const std::string& why : std::exchange(held.failures, {}))
      BuryFirst(lane, suspect, why);
  } else if (lane->skipping) {
    BuryFirst(lane, suspect, kSkipped);
  } else if (result.verdict != Verdict::kLater) {
    TryOvertake(lane, suspect, now);
  }
}

// --- topics that are set aside ---

size_t Sink::CountSuspected() const {
  size_t waiting = 0;
  bool only_suspects = true;
  for (const Lane& lane : lanes_) {
    only_suspects &= lane.waiting.empty() && (lane.probing || lane.under_way.empty());
    for (const auto& [topic, suspect] : lane.suspects)
      waiting += suspect.waiting.size();
  }
  return only_suspects ? local_.WindowUse(waiting, bytes_) : waiting;
}

Sink::Suspects::iterator Sink::SetAside(Lane* lane, const std::string& topic) const {
  const auto suspect = lane->suspects.try_emplace(topic).first;
  const auto of_topic = [&topic](const Delivery& each) { return each.message->topic() == topic; };
  for (const Delivery& delivery : lane->waiting) {
    if (of_topic(delivery)) blame_.Doubt(&suspect->second.waiting.emplace_back(delivery));
  }
  std::erase_if(lane->waiting, of_topic);
  return suspect;
}

void Sink::PutBack(Lane* lane, Suspects::iterator suspect) {
  const std::deque<Delivery>& waiting = suspect->second.waiting;
  lane->waiting.insert(lane->waiting.begin(), waiting.begin(), waiting.end());
  lane->suspects.erase(suspect);
}

// The target has taken a message that had failed alone, so the errors were the target's.
void Sink::PutAllBack() {
  for (Lane& lane : lanes_) {
    for (auto next = lane.suspects.begin(); next != lane.suspects.end();) {
      if (const auto suspect = next++; !lane.Probes(suspect->first)) PutBack(&lane, suspect);
    }
    for (Delivery& delivery : lane.waiting) {
      delivery.doubted_since = 0;
      delivery.singled_out = false;
    }
    lane.suspects_backoff.Reset();
    if (!lane.trouble.ok()) continue;
    lane.batch = batch_;
    lane.backoff.Reset();
  }
}

void Sink::BuryFirst(Lane* lane, Suspects::iterator suspect, std::string_view why) {
  Bury(suspect->second.waiting.front(), why);
  PopFirst(&suspect->second);
  suspect->second.backoff.Reset();
  if (suspect->second.waiting.empty()) lane->suspects.erase(suspect);
  lane->suspects_backoff.Reset();
}

void Sink::Bury(const Delivery& delivery, std::string_view why) {
  if (selection_) {
    bytes_ -= delivery.message->cost();
    return selection_->Finish(delivery, why.empty() ? "refused" : why);
  }
  local_.dead_letters().Add(delivery, why, [this, delivery] { Finish(delivery); });
}

void Sink::Finish(const Delivery& delivery) {
  bytes_ -= delivery.message->cost();
  if (selection_) return selection_->Finish(delivery);
  if (delivery.packet_id != 0)
    local_.queue().Acknowledge(mqtt::PacketType::kPuback, delivery.packet_id);
}

// --- for operators ---

// Of each lane that is stuck, the batch: a server that fails on it does not say which message it
// is. Of each topic that is held, the first message; for the messages behind it, the order takes
// the place of evidence.
bool Sink::Skip() {
  bool skipped = false;
  for (Lane& lane : lanes_) {
    const bool busy = !lane.under_way.empty();
    for (auto next = lane.suspects.begin(); next != lane.suspects.end();) {
      const auto suspect = next++;
      if (suspect->second.trouble.ok()) continue;
      skipped = true;
      for (Delivery& delivery : suspect->second.waiting)
        delivery.singled_out |= suspect->second.trouble.ambiguous;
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
  blame_.OnSkipped();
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
  uint64_t count = selection_ ? selection_->CountWaitingQos0() : 0;
  const auto add = [&count](const auto& messages) {
    count += static_cast<uint64_t>(std::ranges::count(messages, 0, &Delivery::packet_id));
  };
  for (const Lane& lane : lanes_) {
    add(lane.waiting);
    if (!lane.probing) add(lane.under_way);
    for (const auto& [topic, suspect] : lane.suspects)
      add(suspect.waiting);
  }
  return count;
}

Worker::Standing Sink::Look(TimeMs now) const {
  Standing standing;
  if (selection_) standing.oldest = selection_->due_at();
  const auto note = [&standing](const auto& messages, const Result& trouble) {
    if (trouble.verdict > standing.trouble.verdict) standing.trouble = trouble;
    if (!messages.empty())
      standing.oldest = std::min(standing.oldest, messages.front().message->received_at());
  };
  for (const Lane& lane : lanes_) {
    for (const auto& [topic, suspect] : lane.suspects)
      note(suspect.waiting, blame_.Trouble(suspect, now));
    const bool busy = !lane.under_way.empty();
    if (!busy && lane.waiting.empty() && lane.suspects.empty()) continue;
    Result trouble = busy ? lane.channel->Trouble() : Result();
    if (trouble.ok()) trouble = lane.trouble;
    if (trouble.ok() && busy && now - lane.sent_at > kSlowMs)
      trouble = {Verdict::kLater, "the target does not answer"};
    note(lane.under_way, trouble);
    note(lane.waiting, {});
    standing.busy |= busy;
  }
  note(Batch(), blame_.Trouble(now));
  if (tried_) return standing;
  const std::optional<Greeting> greeting = lanes_.front().channel->greeting();
  standing.untried = !greeting;
  standing.starting = greeting && greeting->pending;
  if (greeting) note(Batch(), greeting->result);
  return standing;
}

}  // namespace skein::connectors
