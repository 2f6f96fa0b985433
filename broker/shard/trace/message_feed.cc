#include "broker/shard/trace/message_feed.h"

#include <algorithm>
#include <utility>

namespace skein::trace {
namespace {

size_t FedBytes(const FedMessage& message) {
  return message.topic.size() + message.watched.EstimateBytes();
}

}  // namespace

void MessageFeed::OnPublished(const mqtt::Message& message, TimeMs now, mqtt::Origin publisher,
                              std::string_view /*filter*/) {
  if (!marks_.empty()) return Count(message);
  FedMessage fed{std::string(message.topic()),
                 WatchedMessage::Of(message, now, publisher, kPayloadBytes, kPropertyBytes)};
  const MutexLock lock(mutex_);
  // The nodes' pages are merged by time, and each shard reads the clock for itself.
  if (!messages_.empty()) fed.watched.time = std::max(now, messages_.back().watched.time);
  ++last_;
  bytes_ += FedBytes(messages_.emplace_back(std::move(fed)));
  for (; bytes_ > kMaxBytes; messages_.pop_front())
    bytes_ -= FedBytes(messages_.front());
}

// Only the broker's own messages count, so that no client can make the table grow.
void MessageFeed::Count(const mqtt::Message& message) {
  const std::string_view payload = message.payload();
  const auto is_there = [payload](const auto& mark) { return payload.find(mark) != payload.npos; };
  if (!message.from_broker() || !std::ranges::all_of(marks_, is_there)) return;
  const MutexLock lock(mutex_);
  ++counts_[std::string(message.topic().substr(message.topic().rfind('/') + 1))];
}

FeedPage MessageFeed::Read(std::optional<uint64_t> after) const {
  const MutexLock lock(mutex_);
  if (!after) return {.last = last_, .counts = counts_};
  FeedPage page{.interrupted = *after < start_ || *after > last_};
  const uint64_t seen = page.interrupted ? start_ : *after;
  const uint64_t evicted = last_ - messages_.size();
  page.last = std::max(seen, evicted);
  page.lost = page.last - seen;
  for (size_t bytes = 0; page.last < last_ && bytes < kPageBytes; ++page.last)
    bytes += FedBytes(page.messages.emplace_back(messages_[page.last - evicted]));
  return page;
}

MessageFeeds::Lease MessageFeeds::Renew(const std::string& filter, TimeMs now,
                                        const FeedMarks& marks) {
  const MutexLock lock(mutex_);
  std::erase_if(by_filter_, [now](const auto& each) { return each.second.ends_at <= now; });
  if (!by_filter_.contains({filter, marks}) && by_filter_.size() >= kMaxFeeds) {
    const auto idle = [now](const auto& each) { return now - each.second.read_at >= kIdleMs; };
    if (std::erase_if(by_filter_, idle) == 0) return {};
  }
  Leased& leased = by_filter_[{filter, marks}];
  if (leased.feed == nullptr) leased.feed = std::make_shared<MessageFeed>(now, marks);
  leased.read_at = now;
  const bool due = leased.ends_at - now < kLeaseMs / 2;
  if (due) leased.ends_at = now + kLeaseMs;
  return {leased.feed, due};
}

void MessageFeeds::AddTargets(TimeMs now, Targets* targets) const {
  const MutexLock lock(mutex_);
  for (const auto& [key, leased] : by_filter_) {
    if (leased.ends_at <= now) continue;
    Target& target = targets->emplace_back();
    target.filter = key.first;
    target.ends_at = leased.ends_at;
    target.watch = leased.feed;
  }
}

}  // namespace skein::trace
