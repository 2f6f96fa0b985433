#include "broker/shard/ack_wait.h"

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
  sent_.emplace_back(now_micros, weight);
  in_flight_ += weight;
  const int64_t needed =
      std::min(least_micros_ + (in_flight_ * kWaitMicrosAMessage), kLongestWait * least_micros_);
  const int64_t passed = now_micros - std::exchange(shrunk_at_, now_micros);
  wait_micros_ = std::max(needed, wait_micros_ - (passed / kShrinkDivisor));
  return first_ + sent_.size() - 1;
}

void AckWait::Hold(Held&& held, int64_t until_micros) {
  Sent& sent = sent_.back();
  sent.held_until = until_micros;
  sent.previous = std::exchange(chain_ends_[held.key.number % kChains], first_ + sent_.size() - 1);
  held_bytes_ += held.delivery.cost;
  sent.held.emplace(std::move(held));
}

AckWait::Acknowledged AckWait::OnPuback(Ticket ticket, int64_t now_micros) {
  if (ticket < first_) return {};
  Sent& sent = sent_[ticket - first_];
  in_flight_ -= std::exchange(sent.weight, 0);
  Acknowledged result{.prompt = now_micros < sent.sent_at + wait_micros_};
  if (!sent.held) return result;
  result.spared = sent.held->publication;
  held_bytes_ -= sent.held->delivery.cost;
  sent.held.reset();
  return result;
}

int64_t AckWait::EndOf(const Sent& sent) const {
  return sent.weight == 0 ? 0 : std::max(sent.sent_at + wait_micros_, sent.held_until);
}

void AckWait::Take(Sent* sent, std::vector<Held>* due) {
  if (!sent->held) return;
  held_bytes_ -= sent->held->delivery.cost;
  due->push_back(*std::exchange(sent->held, std::nullopt));
}

void AckWait::TakeExpired(int64_t now_micros, std::vector<Held>* due) {
  for (; !sent_.empty() && EndOf(sent_.front()) <= now_micros; sent_.pop_front(), ++first_) {
    in_flight_ -= sent_.front().weight;
    Take(&sent_.front(), due);
  }
}

void AckWait::TakeAllOf(const session::SessionKey& key, std::vector<Held>* due) {
  const auto before = static_cast<ptrdiff_t>(due->size());
  for (Ticket ticket = std::exchange(chain_ends_[key.number % kChains], 0); ticket >= first_;
       ticket = sent_[ticket - first_].previous)
    Take(&sent_[ticket - first_], due);
  std::reverse(due->begin() + before, due->end());
}

void AckWait::TakeAll(std::vector<Held>* due) {
  for (size_t i = 0; held_bytes_ > 0; ++i)
    Take(&sent_[i], due);
}

}  // namespace skein::shard
