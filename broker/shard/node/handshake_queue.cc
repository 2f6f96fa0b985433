#include "broker/shard/node/handshake_queue.h"

#include <algorithm>

namespace skein::shard {

void HandshakeQueue::Add(uint64_t id, uint16_t listener) {
  if (listener >= lanes_.size()) lanes_.resize(size_t{listener} + 1);
  lanes_[listener].ids.push_back(id);
  ++waiting_;
}

void HandshakeQueue::ContinueNext() {
  do {
    next_lane_ = (next_lane_ + 1) % lanes_.size();
  } while (lanes_[next_lane_].ids.empty());
  Lane& lane = lanes_[next_lane_];
  io_.ContinueHandshake(lane.ids.front());
  lane.ids.pop_front();
  lane.postponed -= std::min<size_t>(lane.postponed, 1);
  --waiting_;
}

void HandshakeQueue::RunSlice(int64_t last_turn_micros) {
  const int64_t began = clock_.NowMicros();
  const int64_t slice = std::max(kLeastSliceMicros, last_turn_micros - last_slice_micros_);
  last_slice_micros_ = 0;
  while (!empty() && last_slice_micros_ < slice) {
    ContinueNext();
    last_slice_micros_ = clock_.NowMicros() - began;
  }
  for (Lane& lane : lanes_) {
    for (; lane.postponed < lane.ids.size(); ++lane.postponed)
      io_.PostponeHandshake(lane.ids[lane.postponed]);
  }
}

}  // namespace skein::shard
