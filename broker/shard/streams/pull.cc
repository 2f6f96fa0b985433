#include "broker/shard/streams/pull.h"

namespace skein::shard::streams {

Moment MomentOf(const StreamPage::Entry& entry) {
  const mqtt::Identity identity = entry.message->identity();
  return {identity.known() ? identity.time : entry.time, identity.serial};
}

Moment Pull::next() const {
  if (const StreamPage::Entry* const entry = head()) return MomentOf(*entry);
  const bool hopeless =
      state_ == State::kAsking && (request_.to == ShardAddress() || request_.refused);
  return at_end_ || hopeless ? kEndOfTime : reached_;
}

void Pull::Hold(StreamPage page) {
  state_ = State::kHolding;
  request_.refused = false;
  at_end_ = page.next.next >= page.end;
  page_ = std::move(page);
}

void Pull::Stall() {
  reached_ = next();
  at_end_ = false;
  Reopen();
  state_ = State::kStalled;
}

void Pull::Reopen() {
  state_ = State::kAsking;
  page_ = {};
  given_ = 0;
}

std::optional<size_t> NextInTime(std::span<const Pull> pulls) {
  const auto rank = [](const Pull& pull) { return std::pair(pull.next(), pull.head() == nullptr); };
  const auto first = std::ranges::min_element(pulls, {}, rank);
  if (first->head() == nullptr) return std::nullopt;
  return static_cast<size_t>(first - pulls.begin());
}

}  // namespace skein::shard::streams
