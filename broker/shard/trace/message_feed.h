// The messages that are being published on one node, in order.
//
// Purpose: the data of `skeinmqctl subscribe` and `publish --wait`. A feed is no subscriber, so it
// never slows a publisher. Owner: MessageFeeds and the shards' tracers. Thread: any; one lock each.
// Limits: beyond kMaxBytes the oldest messages leave, and a reader learns how many it has missed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "broker/shard/trace/topic_watch.h"
#include "broker/shard/trace/tracer.h"

namespace skein::trace {

struct FedMessage {
  std::string topic;
  WatchedMessage watched;
};

struct FeedPage {
  std::vector<FedMessage> messages = {};        // oldest first
  uint64_t last = 0;                            // pass this as `after` to the next Read()
  uint64_t lost = 0;                            // between `after` and the first message
  bool interrupted = false;                     // `after` is from an earlier feed
  std::map<std::string, uint64_t> counts = {};  // of a feed with marks, since it began
};

// A feed with marks keeps no messages. It counts those whose payload contains each mark, by the
// last level of their topics. That is the outcome of a receipt.
using FeedMarks = std::vector<std::string>;

class MessageFeed final : public Watch {
 public:
  static constexpr size_t kPayloadBytes = 1u << 20;    // a longer payload is cut
  static constexpr size_t kPropertyBytes = 64u << 10;  // longer properties are left out
  static constexpr size_t kPageBytes = 512u << 10;     // and one message more
  static constexpr size_t kMaxBytes = 4u << 20;

  // Numbers begin above those of any earlier feed.
  explicit MessageFeed(TimeMs now, FeedMarks marks = {})
      : marks_(std::move(marks)), start_(static_cast<uint64_t>(now) << 16), last_(start_) {}

  void OnPublished(const mqtt::Message& message, TimeMs now, mqtt::Origin publisher,
                   std::string_view filter) override;
  // A new reader has no `after`, and gets only the place where it begins.
  FeedPage Read(std::optional<uint64_t> after) const;

 private:
  void Count(const mqtt::Message& message);

  const FeedMarks marks_;
  const uint64_t start_;
  mutable Mutex mutex_;
  std::deque<FedMessage> messages_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, uint64_t> counts_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_ ABSL_GUARDED_BY(mutex_);
};

// A feed begins when its filter is first asked for, and ends at most kLeaseMs after the last
// request. Readers of the same filter share one feed.
class MessageFeeds {
 public:
  static constexpr size_t kMaxFeeds = 16;
  static constexpr TimeMs kLeaseMs = 30'000;
  static constexpr TimeMs kIdleMs = 5'000;  // at kMaxFeeds, feeds unread for so long give way

  struct Lease {
    std::shared_ptr<const MessageFeed> feed;  // null: kMaxFeeds is reached
    bool changed = false;                     // the shards need new targets
  };
  Lease Renew(const std::string& filter, TimeMs now, const FeedMarks& marks = {});

  // Appends the feeds that run.
  void AddTargets(TimeMs now, Targets* targets) const;

 private:
  struct Leased {
    std::shared_ptr<MessageFeed> feed;
    TimeMs read_at = 0;
    TimeMs ends_at = 0;
  };

  mutable Mutex mutex_;
  std::map<std::pair<std::string, FeedMarks>, Leased> by_filter_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::trace
