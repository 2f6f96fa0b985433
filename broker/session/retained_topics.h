// The topics of which a queue may hold a retained message.
//
// Purpose: a retained QoS 0 message must not overtake an older one of its topic, and most of a
// queue is not in memory. The answer errs towards "may". Thread: confined to the session's shard.
// Limits: kMaxTopics hashes; beyond them every topic may be there.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

#include "absl/container/flat_hash_set.h"

namespace skein::session {

// Never 0.
inline uint32_t TopicHash(std::string_view topic) {
  return static_cast<uint32_t>(std::hash<std::string_view>()(topic)) | 1U;
}

class RetainedTopics {
 public:
  static constexpr size_t kMaxTopics = 16'384;

  bool MayHave(std::string_view topic) const { return all_ || hashes_.contains(TopicHash(topic)); }

  void Add(uint32_t topic_hash) {
    if (!all_) hashes_.insert(topic_hash);
    if (hashes_.size() > kMaxTopics) AddAll();
  }
  void AddAll() {
    Clear();
    all_ = true;
  }
  void Clear() {
    hashes_ = absl::flat_hash_set<uint32_t>();
    all_ = false;
  }

 private:
  absl::flat_hash_set<uint32_t> hashes_;
  bool all_ = false;
};

}  // namespace skein::session
