#include "broker/shard/commit_delay.h"

#include <algorithm>
#include <utility>

#include "broker/base/check.h"

namespace skein::shard {

using session::Lsn;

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

void CommitDelay::OnSent(Lsn lsn, bool prompt, size_t payload_bytes) {
  if (wait_micros_ == 0) return;
  if (marks_.empty()) first_ = lsn;
  SKEIN_CHECK(lsn >= first_ + marks_.size());
  if (lsn > first_ + marks_.size()) marks_.resize(lsn - first_);
  const size_t weight = std::min<size_t>(1 + payload_bytes / kBytesAMessage, UINT8_MAX);
  marks_.push_back({static_cast<uint8_t>(weight), prompt});
  in_flight_ += marks_.back().weight;
}

bool CommitDelay::OnAcknowledged(Lsn lsn, int64_t now_micros) {
  if (!batches_.empty() && batches_.front().ends_at <= now_micros) Expire(now_micros);
  if (lsn < first_ || lsn - first_ >= marks_.size()) return false;
  const Mark mark = std::exchange(marks_[lsn - first_], {});
  in_flight_ -= mark.weight;
  return mark.weight > 0;
}

void CommitDelay::Expire(int64_t now_micros) {
  for (; !batches_.empty() && batches_.front().ends_at <= now_micros; batches_.pop_front())
    expired_ = batches_.front().last;
  if (expired_ < first_) return;
  const size_t over = std::min<uint64_t>(expired_ - first_ + 1, marks_.size());
  for (size_t i = 0; i < over; ++i)
    in_flight_ -= marks_[i].weight;
  marks_.erase(marks_.begin(), marks_.begin() + static_cast<ptrdiff_t>(over));
  first_ += over;
  if (marks_.empty()) next_at_ = kNever;
}

int64_t CommitDelay::NextWait(int64_t now_micros) {
  const int64_t needed =
      std::min(wait_micros_ + in_flight_ * kWaitMicrosAMessage, kLongestWait * wait_micros_);
  const int64_t left = last_wait_ - (now_micros - last_wait_at_) / kShrinkDivisor;
  if (left > needed) return left;
  last_wait_at_ = now_micros;
  return last_wait_ = needed;
}

Lsn CommitDelay::Close(Lsn last, int64_t now_micros) {
  if (last > (batches_.empty() ? expired_ : batches_.back().last))
    batches_.push_back({last, now_micros + NextWait(now_micros)});
  Expire(now_micros);
  next_at_ = kNever;
  if (in_flight_ == 0) marks_.clear();
  const Lsn end = first_ + marks_.size();
  awaited_ = std::max(awaited_, first_);
  while (awaited_ < end && !marks_[awaited_ - first_].awaited)
    ++awaited_;
  if (awaited_ >= end) return last;
  const auto held = std::partition_point(
      batches_.begin(), batches_.end(), [this](const Batch& each) { return each.last < awaited_; });
  SKEIN_CHECK(held != batches_.end());
  next_at_ = (held->ends_at + 999) / 1'000;
  return held == batches_.begin() ? expired_ : std::prev(held)->last;
}

void CommitDelay::Disable() {
  *this = CommitDelay(0);
}

}  // namespace skein::shard
