#include "broker/connectors/retained_sync.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::connectors {
namespace {

// The local retained messages have to be copied.
constexpr const char* kCopyNote = "copy";
// The bridge has carried retained messages with QoS 0. Those wait in memory only, so a restart or a
// move to another node may have lost some.
constexpr const char* kQos0Note = "retained-qos0";
// Such a message has not reached the remote broker. With MQTT 3.1.1 a fetch would bring the older
// value back, because the bridge cannot recognise the values that it has sent.
constexpr const char* kUnsentNote = "retained-unsent";

}  // namespace

void RetainedSync::Start() {
  if (std::exchange(started_, true)) return;
  if (local_.notes().contains(kQos0Note)) OnRemoteMayLack();
  if (local_.notes().contains(kUnsentNote)) OnChangeMayBeLost();
}

void RetainedSync::OnOutgoing(const Delivery& delivery) {
  if (!copies_ || delivery.packet_id != 0 || !delivery.message->retain()) return;
  local_.SetNote(kQos0Note, true);
  if (!v5_ && !remote_.connected()) local_.SetNote(kUnsentNote, true);
}

void RetainedSync::OnIncoming(const mqtt::Message& message, TimeMs now) {
  if (message.qos() != Qos::kAtMostOnce && AwaitsRemoteQueue(now)) active_at_ = now;
  if (step_ == Step::kInStep || step_ == Step::kCatchingUp || !message.retain()) return;
  ++fetched_;
  fetched_at_ = now;
  if (step_ == Step::kFetching) active_at_ = now;
  ping_ = 0;
}

void RetainedSync::OnRemoteMayLack() {
  if (!copies_) return;
  local_.SetNote(kCopyNote, true);
  copied_one_way_ = false;
}

void RetainedSync::OnChangeMayBeLost() {
  OnRemoteMayLack();
  copies_first_ = copies_ && !v5_;
  local_.SetNote(kUnsentNote, copies_first_);
}

bool RetainedSync::CopyAll() {
  if (!enabled_) return false;
  OnRemoteMayLack();
  routes_.ForgetRetained();
  told_short_ = false;
  return true;
}

// Each connection subscribes to every filter: a session that is present may be a new one, whose
// first CONNACK was lost. With MQTT 3.1.1 a SUBSCRIBE always brings the retained messages, so the
// whole request waits for the backlog. It cannot wait if the remote session lacks the filter: the
// answers to the backlog would be missed.
void RetainedSync::Subscribe(const std::set<std::string_view>& known, const Flow& out, TimeMs now) {
  const bool present = remote_.terms().session_present;
  std::vector<std::string_view> changed;
  if (!v5_) changed = out.WaitingRetained();
  two_way_.clear();
  postponed_.clear();
  for (mqtt::SubscribeEntry entry : routes_.Subscriptions(/*inbound=*/true)) {
    const bool is_known = known.contains(entry.filter);
    const bool syncs = routes_.FetchesAfterBacklog(entry.filter) && (is_known || !changed.empty());
    const bool kept = is_known && present && !subscriptions_.MayLack(entry.filter);
    const bool postpones = syncs && (v5_ || kept);
    if (syncs) two_way_.push_back(entry);
    if (postpones) {
      entry.retain_handling = 2;
      postponed_.push_back(entry);
    }
    if (v5_ || !postpones) subscriptions_.Subscribe(entry, now);
  }
  routes_.ExpectRetained(/*postponed=*/false);
  if (postponed_.size() < two_way_.size()) routes_.ExpectRetained(/*postponed=*/true);
  if (present) changed.clear();  // the messages that the session has queued have to pass
  routes_.SetOutdated(changed);
  if (!two_way_.empty()) routes_.crossed().OnConnected();
  Begin(two_way_.empty() ? Step::kFetching : Step::kSendingBacklog, now);
  fetched_ = 0;
  fetched_twice_ = false;
  if (local_.notes().contains(kCopyNote) && !std::exchange(copied_one_way_, true))
    CopyLocal(/*both=*/false);
}

void RetainedSync::Run(const Flow& out, const Flow& in, TimeMs now) {
  if (step_ == Step::kSendingBacklog && BacklogIsOver(out, in, now)) {
    EndBacklog(now);
  } else if (step_ == Step::kFetching && FetchIsOver(in, now)) {
    EndFetch(now);
  }
  // A newer local value may still be waiting to go out.
  if (step_ == Step::kCatchingUp && out.oldest() > now - kQuietMs) RestoreCrossed();
}

// An old value from the remote broker's queue must not be mistaken for a fetched value.
bool RetainedSync::AwaitsRemoteQueue(TimeMs now) const {
  return step_ == Step::kSendingBacklog && (copies_first_ || routes_.crossed().any_sent()) &&
         now - step_began_ < kLongestFetchMs;
}

void RetainedSync::RestoreCrossed() {
  step_ = Step::kInStep;
  for (const mqtt::MessagePtr& message : routes_.crossed().TakeReplaced(fetched_all_))
    local_.Publish({.message = message}, message, [] {});
}

void RetainedSync::Begin(Step step, TimeMs now) {
  step_ = step;
  step_began_ = active_at_ = now;
  ping_ = 0;
}

bool RetainedSync::BacklogIsOver(const Flow& out, const Flow& in, TimeMs now) {
  if (out.oldest() <= step_began_ || !local_.settled() ||
      (in.oldest() != kNever && AwaitsRemoteQueue(now)))
    active_at_ = now;
  // Some brokers retain a QoS 2 message only at its PUBREL. A slow disk makes the queue pause.
  const bool expects_more = out.in_handshakes() || local_.MayHaveBacklog(step_began_);
  return now - active_at_ >= (expects_more ? kLongestFetchMs : kQuietMs);
}

void RetainedSync::EndBacklog(TimeMs now) {
  if (!std::exchange(copies_first_, false)) return Fetch(postponed_, now);
  CopyLocal(/*both=*/true);
  local_.SetNote(kCopyNote, false);  // until Finish(), kUnsentNote asks for a copy after a restart
  Begin(Step::kSendingBacklog, now);
}

void RetainedSync::Fetch(const std::vector<mqtt::SubscribeEntry>& entries, TimeMs now) {
  Begin(Step::kFetching, now);
  if (entries.empty()) return;
  routes_.ExpectRetained(/*postponed=*/true);
  routes_.crossed().OnFetching();
  for (mqtt::SubscribeEntry entry : entries) {
    entry.retain_handling = 0;
    subscriptions_.Subscribe(entry, now);
  }
}

// The PINGREQ follows the last acknowledgement, so its PINGRESP arrives after all messages that the
// acknowledgement has released at the remote broker.
bool RetainedSync::FetchIsOver(const Flow& in, TimeMs now) {
  if (now - step_began_ >= kLongestFetchMs) return true;
  if (!subscriptions_.settled() || in.oldest() <= fetched_at_) active_at_ = now;
  if (now - active_at_ < kQuietMs) return false;
  if (ping_ == 0) ping_ = remote_.Ping();
  return remote_.Answered(ping_);
}

// If fetched values have crossed outgoing ones, a second fetch shows what the remote broker has
// kept.
void RetainedSync::EndFetch(TimeMs now) {
  const bool held_back = routes_.SetOutdated({});
  const bool crossed = held_back || routes_.crossed().NeedsFetch();
  if (!crossed || std::exchange(fetched_twice_, true)) return Finish(now);
  if (fetched_ < kMayBeShortFrom) fetched_ = 0;
  Fetch(two_way_, now);
}

void RetainedSync::Finish(TimeMs now) {
  copies_first_ = false;
  local_.SetNote(kUnsentNote, false);
  step_ = Step::kCatchingUp;
  fetched_all_ = fetched_ < kMayBeShortFrom && now - step_began_ < kLongestFetchMs;
  if (local_.notes().contains(kCopyNote)) {
    CopyLocal(/*both=*/true);
    local_.SetNote(kCopyNote, false);
  }
  if (fetched_ < kMayBeShortFrom || std::exchange(told_short_, true)) return;
  notices_.push_back(
      {Notice::Kind::kCopyMayBeShort,
       absl::StrCat(fetched_,
                    " retained messages came from the remote broker. If it has more, raise its "
                    "queue limit (mosquitto: max_queued_messages) and run `skeinmqctl connectors "
                    "copy`")});
}

void RetainedSync::CopyLocal(bool both) {
  for (const mqtt::SubscribeEntry& entry : routes_.LocalCopies(both))
    local_.SubscribeAgain(entry);
}

}  // namespace skein::connectors
