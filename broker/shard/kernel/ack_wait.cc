#include "broker/shard/kernel/ack_wait.h"

#include <algorithm>
#include <utility>

namespace skein::shard {
namespace {

// Answers queue up behind each other, however near the subscriber is. So each message in flight
// makes the wait longer, up to this multiple.
constexpr int64_t kWaitMicrosAMessage = 120;
constexpr int64_t kLongestWait = 16;
// This much payload lengthens the wait as one more message does.
constexpr size_t kBytesAMessage = 4'096;
// Load comes in waves, and the first messages of a wave queue up like the last of the previous one.
// So a wait shrinks by no more than this fraction of the time that passes.
constexpr int64_t kShrinkDivisor = 16;

}  // namespace

AckWait::Ticket AckWait::Time(size_t payload_bytes, int64_t now_micros) {
  const auto weight = static_cast<uint32_t>(1 + (payload_bytes / kBytesAMessage));
  sent_.emplace_back(now_micros, busy_micros_, weight);
  in_flight_ += weight;
  const int64_t needed =
      std::min(least_micros_ + (in_flight_ * kWaitMicrosAMessage), kLongestWait * least_micros_);
  const int64_t passed = now_micros - std::exchange(shrunk_at_, now_micros);
  wait_micros_ = std::max(needed, wait_micros_ - (passed / kShrinkDivisor));
  return end() - 1;
}

void AckWait::Hold(Held&& held) {
  Sent& sent = sent_.back();
  sent.previous = std::exchange(chain_ends_[held.key.number % kChains], end() - 1);
  held_bytes_ += held.delivery.cost;
  sent.held.emplace(std::move(held));
}

AckWait::Acknowledged AckWait::OnPuback(Ticket ticket, int64_t now_micros) {
  if (ticket < first_) return {};
  Sent& sent = sent_[ticket - first_];
  Acknowledged result{.prompt = now_micros < EndOf(sent)};
  in_flight_ -= std::exchange(sent.weight, 0);
  if (!sent.held) return result;
  result.spared = sent.held->publication;
  Release(&sent);
  return result;
}

// Answers queue up while the shard works, and longer on a slow machine. So that time counts half.
int64_t AckWait::EndOf(const Sent& sent) const {
  if (sent.weight == 0) return 0;
  const int64_t excused = (busy_micros_ - sent.busy_before) / 2;
  return sent.sent_at + std::min(wait_micros_ + excused, kLongestWait * least_micros_);
}

void AckWait::Release(Sent* sent) {
  if (!sent->held) return;
  held_bytes_ -= sent->held->delivery.cost;
  sent->held.reset();
}

void AckWait::TakeUpTo(Ticket last, std::vector<Held>* due) {
  const auto before = static_cast<ptrdiff_t>(due->size());
  for (Ticket ticket = last; ticket >= first_;) {
    Sent& sent = sent_[ticket - first_];
    ticket = std::exchange(sent.previous, 0);
    if (sent.held) due->push_back(std::move(*sent.held));
    Release(&sent);
  }
  std::reverse(due->begin() + before, due->end());
}

void AckWait::TakeExpired(int64_t now_micros, std::vector<Held>* due) {
  for (; !sent_.empty() && EndOf(sent_.front()) <= now_micros; ++first_) {
    in_flight_ -= sent_.front().weight;
    if (sent_.front().held) TakeUpTo(first_, due);
    sent_.pop_front();
  }
}

void AckWait::TakeAllOf(const session::SessionKey& key, std::vector<Held>* due) {
  TakeUpTo(std::exchange(chain_ends_[key.number % kChains], 0), due);
}

void AckWait::TakeAll(std::vector<Held>* due) {
  for (Ticket ticket = first_; held_bytes_ > 0; ++ticket)
    TakeUpTo(ticket, due);
}

}  // namespace skein::shard
