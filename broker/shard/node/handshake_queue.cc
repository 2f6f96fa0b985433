#include "broker/shard/node/handshake_queue.h"

#include <algorithm>

namespace skein::shard {

void HandshakeQueue::RunSlice(int64_t last_turn_micros) {
  const int64_t began = clock_.NowMicros();
  const int64_t slice = std::max(kLeastSliceMicros, last_turn_micros - last_slice_micros_);
  last_slice_micros_ = 0;
  while (!waiting_.empty() && last_slice_micros_ < slice) {
    io_.ContinueHandshake(waiting_.front());
    waiting_.pop_front();
    postponed_ -= std::min<size_t>(postponed_, 1);
    last_slice_micros_ = clock_.NowMicros() - began;
  }
  for (; postponed_ < waiting_.size(); ++postponed_)
    io_.PostponeHandshake(waiting_[postponed_]);
}

}  // namespace skein::shard
