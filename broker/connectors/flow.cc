#include "broker/connectors/flow.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace skein::connectors {

using mqtt::PacketType;
using mqtt::ReasonCode;

namespace {

bool BlamesTheMessage(ReasonCode reason) {
  return reason == ReasonCode::kTopicNameInvalid || reason == ReasonCode::kPacketTooLarge ||
         reason == ReasonCode::kPayloadFormatInvalid;
}

bool MayConcernOneMessage(ReasonCode reason) {
  return BlamesTheMessage(reason) || reason == ReasonCode::kNotAuthorized ||
         reason == ReasonCode::kImplementationSpecificError;
}

bool BlamesTheRate(ReasonCode reason) {
  return reason == ReasonCode::kQuotaExceeded || reason == ReasonCode::kMessageRateTooHigh;
}

}  // namespace

void Flow::OnPublish(Delivery delivery) {
  const PacketId id = delivery.packet_id;
  if (id == 0 && bytes_ >= kMaxHeldQos0Bytes) return OnExcess(std::move(delivery));
  // Some brokers repeat on a living connection what is not answered soon.
  if (id != 0 && (open_[id] || releases_.contains(id))) return;
  if (delivery.message->retain()) excess_.erase(std::string(delivery.message->topic()));
  Add(std::move(delivery));
}

// A retained message takes the place of an older one of its topic that waits.
void Flow::OnExcess(Delivery delivery) {
  if (!delivery.message->retain()) return local_.tally().Add(Outcome::kDropped);
  const std::string topic(delivery.message->topic());
  const auto older = excess_.find(topic);
  const bool replaces = older != excess_.end() && older->second >= sent_ &&
                        At(older->second).state == State::kWaiting;
  const size_t freed = replaces ? At(older->second).delivery.message->cost() : 0;
  if (bytes_ - freed >= kMaxHeldRetainedBytes) return local_.tally().Add(Outcome::kDropped);
  if (!replaces) {
    excess_[topic] = answered_ + entries_.size();
    return Add(std::move(delivery));
  }
  local_.tally().Add(Outcome::kDropped);
  bytes_ += delivery.message->cost() - freed;
  absl::StatusOr<mqtt::MessagePtr> mapped = routes_.Map(delivery);
  At(older->second) = {std::move(delivery), std::move(mapped)};
}

void Flow::Add(Delivery delivery) {
  open_[delivery.packet_id] = true;
  bytes_ += delivery.message->cost();
  absl::StatusOr<mqtt::MessagePtr> mapped = routes_.Map(delivery);
  entries_.push_back({std::move(delivery), std::move(mapped)});
}

void Flow::OnPubrel(PacketId id) {
  Release& release = releases_[id];
  if (release != Release::kAwaited) return;
  release = Release::kDue;
  ++received_pubrels_;
  pubrels_.push_back(id);
}

void Flow::SendReleases() {
  while (awaited_pubcomps_ < pubrels_.size()) {
    const PacketId id = pubrels_[awaited_pubcomps_++];
    releases_[id] = Release::kSent;
    if (destination_.terms().maximum_qos == Qos::kExactlyOnce) {
      destination_.Acknowledge(PacketType::kPubrel, id);
    } else {
      OnAnswer({PacketType::kPubcomp, id});
    }
  }
}

bool Flow::Send(TimeMs now, bool publishing) {
  now_ = now;
  SendReleases();
  if (publishing && !held_.empty()) RetryHeld(now);
  if (silent_refusals_.RetryIsDue(now) && unanswered_.empty() && !AnyDue()) {
    silent_refusals_.Retry(now);
    sent_ = answered_;
  }
  const uint64_t first = sent_;
  while (publishing && sent_ < (held_.empty() ? answered_ + entries_.size() : try_before_)) {
    const size_t window = probing_ ? 1 : std::min(window_, destination_.terms().receive_maximum);
    if (unanswered_.size() + releases_.size() >= window || !pacer_.MaySend(now)) return false;
    if (destination_.output().size() >= Client::kFullOutput) return sent_ != first;
    if (const uint64_t ordinal = sent_++; IsDue(At(ordinal))) SendEntry(ordinal, now);
  }
  return false;
}

bool Flow::IsDue(const Entry& entry) const {
  return entry.state == State::kWaiting &&
         (!silent_refusals_.IsSetAside(entry.delivery.message->topic()) ||
          entry.delivery.packet_id == smaller_);
}

bool Flow::AnyDue() const {
  return std::ranges::any_of(entries_, std::bind_front(&Flow::IsDue, this));
}

// Newer messages follow a fresh refusal only. Else the first one after the destination's rules were
// corrected would make dead letters of all that are held.
void Flow::RetryHeld(TimeMs now) {
  const uint64_t end = answered_ + entries_.size();
  const TimeMs pause = end > try_before_ ? kRetryHeldMs : kRetryHeldIdleMs;
  if (sent_ < try_before_ || !unanswered_.empty() || now - retried_held_at_ < pause) return;
  retried_held_at_ = now;
  try_before_ = end;
  probing_ = true;
  local_.tally().Add(Outcome::kRetried);
  SendEntry(held_.extract(held_.begin()).value(), now);
}

void Flow::SendEntry(uint64_t ordinal, TimeMs now) {
  Entry& entry = At(ordinal);
  if (!entry.mapped.ok()) return Bury(ordinal, std::string(entry.mapped.status().message()));
  if (!*entry.mapped || (*entry.mapped)->expired(now)) {
    local_.tally().Add(*entry.mapped ? Outcome::kExpired : Outcome::kFiltered);
    return Finish(ordinal);
  }
  const mqtt::Message& message = **entry.mapped;
  const Client::Terms& terms = destination_.terms();
  const PacketId id = entry.delivery.packet_id;
  const Qos qos = std::min(message.qos(), terms.maximum_qos);
  mqtt::PublishShape shape{destination_.version(), entry.delivery.dup && qos != Qos::kAtMostOnce,
                           qos, message.retain() && passes_retain_ && terms.retain_available, id};
  if (message.has_expiry()) shape.expiry_left = message.expiry_left(now);
  if (inbound_) {
    if (const auto objection = local_.Objection(message)) return Bury(ordinal, *objection);
    if (shape.retain) local_.replay_guard().Remember(entry.delivery, message);
  } else if (MeasurePublish(message, shape).total > terms.maximum_packet_size) {
    return Bury(ordinal, "larger than the remote broker's Maximum Packet Size");
  } else if (silent_refusals_.IsBlocked(entry.delivery, now)) {
    return Bury(ordinal, "not sent: the remote broker keeps refusing this topic without an answer");
  }
  // A source that has lost its session uses ids again that the destination would take for
  // repetitions. PUBREL frees such an id, and is harmless for any other [MQTT-4.3.3-11].
  if (qos == Qos::kExactlyOnce && !shape.dup && !clean_[id]) {
    clean_[id] = true;
    destination_.Acknowledge(PacketType::kPubrel, id);
  }
  destination_.Forward(message, shape);
  ++forwarded_;
  pacer_.OnSent();
  if (qos == Qos::kAtMostOnce && shape.retain) retained_qos0_ping_ = destination_.next_ping();
  if (qos == Qos::kAtMostOnce) return Pass(ordinal);
  entry.state = State::kSent;
  entry.delivery.dup = true;
  unanswered_[id] = ordinal;
}

void Flow::OnAnswer(const mqtt::Ack& ack) {
  const PacketId id = ack.packet_id;
  if (ack.type == PacketType::kPubcomp) {
    const auto release = releases_.find(id);
    if (release == releases_.end() || release->second != Release::kSent) return;
    releases_.erase(release);
    pubrels_.erase(std::find(pubrels_.begin(), pubrels_.end(), id));
    --awaited_pubcomps_;
    ++pubcomps_;
    return source_.Acknowledge(PacketType::kPubcomp, id);
  }
  const auto sent = unanswered_.extract(id);
  if (!sent) return;
  // A new connection begins with the oldest message again.
  if (silent_refusals_.any_set_aside())
    destination_.Fail({Verdict::kLater, "one topic ends the connection or gets no answer"});
  const mqtt::Message& message = *At(sent.mapped()).delivery.message;
  silent_refusals_.OnAnswered(message);
  if (mqtt::IsError(ack.reason)) return OnRefused(sent.mapped(), ack.reason);
  // The id counts against the destination's Receive Maximum until PUBCOMP.
  if (ack.type == PacketType::kPubrec && source_.connected())
    releases_.try_emplace(id, Release::kAwaited);
  probing_ = false;
  ++decided_;
  newest_taken_ = std::max(newest_taken_, sent.mapped());
  largest_taken_ = std::max(largest_taken_, message.payload().size());
  refusals_.Reset();
  refused_topics_.OnAccepted(message.topic());
  refused_tenants_.OnAccepted(message.topic());
  ResolveHeld(sent.mapped());
  Pass(sent.mapped());
}

void Flow::OnRefused(uint64_t ordinal, ReasonCode reason) {
  const std::string why = "PUBLISH is refused: " + std::string(mqtt::ReasonCodeName(reason));
  // What this broker may take later it refuses by the end of the connection.
  if (!inbound_ && !MayConcernOneMessage(reason)) {
    if (BlamesTheRate(reason)) OnOverload();
    return destination_.Fail({Verdict::kLater, why});
  }
  Entry& entry = At(ordinal);
  Result result = refusals_.Judge(entry.delivery, {Verdict::kRefused, why});
  if (result.verdict != Verdict::kRefused && !holds_refused_)
    return destination_.Fail(std::move(result));
  ++decided_;
  refused_topics_.OnRefused(entry.delivery.message->topic());
  if (!inbound_) refused_tenants_.OnRefused(entry.delivery.message->topic());
  if (result.verdict == Verdict::kRefused) return Bury(ordinal, why);
  if (held_.empty()) try_before_ = answered_ + entries_.size();
  if (refusal_.ok()) retried_held_at_ = now_;
  probing_ = false;
  entry.state = State::kHeld;
  held_.insert(ordinal);
  held_for_ = why;
  refusal_ = std::move(result);
  const size_t waiting = local_.WindowUse(sent_ - answered_, bytes_);
  if (refused_topics_.CrowdOutOthers(waiting) ||
      (refused_topics_.FillWindow(waiting) &&
       refused_tenants_.evidence() != RefusedTenants::Evidence::kNone))
    BuryHeld(held_for_);
}

void Flow::OnOverload() {
  overloaded_ = true;
  pacer_.OnOverload(now_);
}

void Flow::ResolveHeld(uint64_t taken) {
  if (const auto later = held_.upper_bound(taken); later != held_.end() && unanswered_.empty()) {
    sent_ = std::min(sent_, *later);
    for (auto each = later; each != held_.end(); ++each)
      At(*each).state = State::kWaiting;
    held_.erase(later, held_.end());
  }
  BuryHeld(held_for_);
}

void Flow::BuryHeld(std::string_view why) {
  if (refusal_.ok()) return;
  refusal_ = {};
  for (const uint64_t ordinal : std::exchange(held_, {}))
    Bury(ordinal, why);
}

uint64_t Flow::AwaitedAnswer() const {
  if (unanswered_.empty()) return 0;
  uint64_t ordinal = answered_;
  while (entries_[ordinal - answered_].state != State::kSent)
    ++ordinal;
  return ordinal + 1;
}

// While an entry is unanswered here, the source may not have got its PUBREC yet.
uint64_t Flow::AwaitedPubrel() const {
  return answered_ == sent_ && releases_.size() > pubrels_.size() ? received_pubrels_ + 1 : 0;
}

uint64_t Flow::CountHeldQos0() const {
  return static_cast<uint64_t>(std::ranges::count_if(entries_, [](const Entry& entry) {
    return entry.delivery.packet_id == 0 && entry.state == State::kWaiting;
  }));
}

std::vector<std::string_view> Flow::WaitingRetained() const {
  std::vector<std::string_view> topics;
  for (const Entry& entry : entries_) {
    if (entry.state != State::kWaiting || !entry.mapped.ok() || !*entry.mapped) continue;
    if (passes_retain_ && (*entry.mapped)->retain()) topics.push_back((*entry.mapped)->topic());
  }
  return topics;
}

void Flow::Pass(uint64_t ordinal) {
  const Entry& entry = At(ordinal);
  routes_.OnPassed(entry.delivery, **entry.mapped);
  pacer_.OnAccepted(now_);
  local_.tally().Add(inbound_ ? Outcome::kReceived : Outcome::kSent);
  Finish(ordinal);
}

void Flow::Bury(uint64_t ordinal, std::string_view why) {
  At(ordinal).state = State::kBurying;
  At(ordinal).mapped = mqtt::MessagePtr();  // the destination does not get it
  clean_[At(ordinal).delivery.packet_id] = false;
  local_.dead_letters().Add(At(ordinal).delivery, why, [this, ordinal] { Finish(ordinal); });
}

void Flow::Finish(uint64_t ordinal) {
  At(ordinal).state = State::kDone;
  for (; !entries_.empty() && entries_.front().state == State::kDone;
       entries_.pop_front(), ++answered_) {
    const Delivery& delivery = entries_.front().delivery;
    const bool once = delivery.message->qos() == Qos::kExactlyOnce;
    bytes_ -= delivery.message->cost();
    open_[delivery.packet_id] = false;
    if (!excess_.empty() && delivery.message->retain()) {
      const auto excess = excess_.find(std::string(delivery.message->topic()));
      if (excess != excess_.end() && excess->second == answered_) excess_.erase(excess);
    }
    if (delivery.packet_id != 0)
      source_.Acknowledge(once ? PacketType::kPubrec : PacketType::kPuback, delivery.packet_id);
  }
  sent_ = std::max(sent_, answered_);
  if (entries_.empty()) refusal_ = {};  // the last held message may have expired
}

void Flow::ReleaseAll() {
  for (PacketId id = 1; id != 0; ++id)
    destination_.Acknowledge(PacketType::kPubrel, id);
  clean_.set();
}

void Flow::OnDestinationConnected() {
  overloaded_ = false;
  retained_qos0_ping_ = 0;
}

void Flow::OnDestinationLost(ReasonCode reason) {
  if (BlamesTheRate(reason)) OnOverload();
  smaller_.reset();
  moved_on_ = false;
  if (std::exchange(forwarded_, 0) == 1 && !unanswered_.empty())
    OnLostAlone(unanswered_.begin()->second, reason);
  std::set<std::string> retained_later;  // topics
  for (; sent_ > answered_; --sent_) {
    Entry& entry = At(sent_ - 1);
    // A destination that has discarded one message may have taken a newer one of its topic.
    if (entry.mapped.ok() && *entry.mapped && (*entry.mapped)->retain()) {
      const std::string topic((*entry.mapped)->topic());
      if (entry.state == State::kDone) retained_later.insert(topic);
      if (entry.state <= State::kSent && retained_later.contains(topic))
        entry.mapped = WithoutRetain(**entry.mapped);
    }
    // Its PUBREC waits behind one that goes again, and would keep that out of the window.
    releases_.erase(entry.delivery.packet_id);
    if (entry.state != State::kSent) continue;
    entry.state = State::kWaiting;
    local_.tally().Add(Outcome::kRetried);
  }
  for (; awaited_pubcomps_ > 0; --awaited_pubcomps_)
    releases_[pubrels_[awaited_pubcomps_ - 1]] = Release::kDue;
  unanswered_.clear();
  probing_ = true;
}

void Flow::OnLostAlone(uint64_t ordinal, ReasonCode reason) {
  if (BlamesTheMessage(reason)) return OnRefused(ordinal, reason);
  if (inbound_ || !holds_refused_ || !held_.empty() || BlamesTheRate(reason)) return;
  const Delivery& delivery = At(ordinal).delivery;
  refused_topics_.OnRefused(delivery.message->topic());
  if (silent_refusals_.OnLostAlone(delivery, {ordinal < newest_taken_, overloaded_, now_})) {
    ++decided_;
    Bury(ordinal,
         "the remote broker takes other messages, but ends the connection or stays silent");
  } else if (silent_refusals_.IsSetAside(delivery.message->topic())) {
    moved_on_ = silent_refusals_.few_set_aside();
    ChooseSmaller(ordinal);
    MakeRoom();
  }
}

// If the size is refused, all messages before the next smaller one fail too, so the order holds.
void Flow::ChooseSmaller(uint64_t lost) {
  const mqtt::Message& large = *At(lost).delivery.message;
  if (large.payload().size() <= largest_taken_) return;
  const auto found = std::ranges::find_if(entries_, [&](const Entry& entry) {
    const mqtt::Message& message = *entry.delivery.message;
    return entry.state == State::kWaiting && entry.delivery.packet_id != 0 &&
           message.topic() == large.topic() && message.payload().size() < large.payload().size();
  });
  if (found != entries_.end()) smaller_ = found->delivery.packet_id;
}

// While one device's messages fill the window, no evidence can arrive.
void Flow::MakeRoom() {
  if (AnyDue() || refused_topics_.OnlyTheseWereAccepted() ||
      !refused_topics_.CrowdOutOthers(local_.WindowUse(open_.count(), bytes_)))
    return;
  const uint64_t end = answered_ + silent_refusals_.GrantRoom(entries_.size());
  for (uint64_t ordinal = answered_; ordinal < end; ++ordinal) {
    if (At(ordinal).state >= State::kBurying) continue;
    ++decided_;
    Bury(ordinal, "the remote broker does not acknowledge this topic, which fills the window");
  }
}

void Flow::OnSourceLost() {
  for (; answered_ + entries_.size() > sent_; entries_.pop_back()) {
    const Delivery& delivery = entries_.back().delivery;
    bytes_ -= delivery.message->cost();
    open_[delivery.packet_id] = false;
    if (delivery.packet_id == 0) local_.tally().Add(Outcome::kDropped);
  }
  excess_.clear();
  SendReleases();
  absl::erase_if(releases_, [](const auto& each) { return each.second != Release::kSent; });
  clean_.reset();
}

bool Flow::Skip() {
  if (!held_.empty()) {
    refusals_.Reset();
    BuryHeld(kSkipped);
    return true;
  }
  if (entries_.empty() || entries_.front().state != State::kWaiting) return false;
  refusals_.Reset();
  silent_refusals_.OnSkipped();
  refusal_ = {};
  Bury(answered_, kSkipped);
  return true;
}

}  // namespace skein::connectors
