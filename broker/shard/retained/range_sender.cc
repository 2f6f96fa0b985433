#include "broker/shard/retained/range_sender.h"

#include <utility>
#include <vector>

namespace skein::shard::retained {

bool RangeSender::IsPaused() const {
  return messages_ >= env_.options.table_slice || bytes_ >= kRetainedSliceBytes;
}

RetainedReader::Result RangeSender::Run() {
  if (IsPaused() || cluster_.IsSlow(to_.node())) return RetainedReader::Result::kPending;
  std::vector<mqtt::MessagePtr> found;
  const RetainedReader::Result result = reader_.Read(&found);
  for (mqtt::MessagePtr& message : found) {
    if (!unmatched_.empty() && unmatched_.erase(FingerprintOf(*message)) > 0) continue;
    ++messages_;
    bytes_ += message->cost();
    mail_.To(to_).emplace_back(RetainedChange{std::move(message), repair_});
  }
  if (result == RetainedReader::Result::kDone) {
    mail_.To(to_).emplace_back(RetainedAnswer{.wanted = {unmatched_.begin(), unmatched_.end()}});
  } else if (IsPaused()) {
    mail_.To(to_).emplace_back(RetainedAnswer{.paused = true});
  }
  return result;
}

}  // namespace skein::shard::retained
