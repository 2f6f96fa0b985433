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

}  // namespace

void RetainedSync::Start() {
  if (!std::exchange(started_, true) && local_.notes().contains(kQos0Note)) OnRemoteMayLack();
}

void RetainedSync::OnOutgoing(const Delivery& delivery) {
  if (copies_ && delivery.packet_id == 0 && delivery.message->retain())
    local_.SetNote(kQos0Note, true);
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

bool RetainedSync::CopyAll() {
  if (!enabled_) return false;
  OnRemoteMayLack();
  routes_.ForgetRetained();
  told_short_ = false;
  return true;
}

void RetainedSync::OnSubscribed(std::vector<mqtt::SubscribeEntry> postponed, TimeMs now) {
  postponed_ = std::move(postponed);
  step_ = postponed_.empty() ? Step::kFetching : Step::kSendingBacklog;
  if (step_ == Step::kSendingBacklog) routes_.crossed().OnConnected();
  step_began_ = active_at_ = now;
  ping_ = fetched_ = 0;
  if (local_.notes().contains(kCopyNote) && !std::exchange(copied_one_way_, true))
    CopyLocal(/*both=*/false);
}

void RetainedSync::Run(const Flow& out, const Flow& in, TimeMs now) {
  if (step_ == Step::kSendingBacklog) {
    if (out.oldest() <= step_began_ || (in.oldest() != kNever && AwaitsRemoteQueue(now)))
      active_at_ = now;
    if (now - active_at_ >= kQuietMs) BeginFetching(now);
  } else if (step_ == Step::kFetching && FetchIsOver(in, now)) {
    Finish(now);
  }
  // A newer local value may still be waiting to go out.
  if (step_ == Step::kCatchingUp && out.oldest() > now - kQuietMs) RestoreCrossed();
}

// An old value from the remote broker's queue must not be mistaken for a fetched value.
bool RetainedSync::AwaitsRemoteQueue(TimeMs now) const {
  return step_ == Step::kSendingBacklog && routes_.crossed().any_sent() &&
         now - step_began_ < kLongestFetchMs;
}

void RetainedSync::RestoreCrossed() {
  step_ = Step::kInStep;
  for (const mqtt::MessagePtr& message : routes_.crossed().TakeReplaced(fetched_all_))
    local_.Publish({.message = message}, message, [] {});
}

void RetainedSync::BeginFetching(TimeMs now) {
  step_ = Step::kFetching;
  step_began_ = active_at_ = now;
  ping_ = 0;
  routes_.ExpectRetained(/*postponed=*/true);
  routes_.crossed().OnFetching();
  for (mqtt::SubscribeEntry entry : postponed_) {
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

void RetainedSync::Finish(TimeMs now) {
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
