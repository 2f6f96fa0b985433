// What was decided about the same credentials a moment ago.
//
// Purpose: spares a back end, a signature or a hash the same question. Keys are keyed hashes, so
// that no password is kept. Thread: any. Limits: the last max_entries, 0 for none, within
// most_bytes. Times are those of a steady clock: whether the credentials still hold is for others
// to say.
#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "broker/access/auth/authenticator.h"
#include "broker/base/cache_bytes.h"
#include "broker/base/mutex.h"
#include "broker/base/recent_map.h"

namespace skein::auth {

class AnswerCache {
 public:
  explicit AnswerCache(size_t max_entries, uint64_t most_bytes = kUnlimitedCache);

  void SetMostBytes(uint64_t bytes);

  // Names the credentials. Empty: there were no random numbers at the start, and nothing is kept.
  std::string KeyOf(std::initializer_list<std::string_view> parts) const;

  std::optional<Decision> Find(const std::string& key, TimeMs now);
  void Keep(const std::string& key, const Decision& decision, TimeMs until);
  // It was kept, however long ago.
  bool Knows(const std::string& key);

 private:
  struct Entry {
    Decision decision;
    TimeMs until = 0;
  };

  const size_t max_entries_;
  std::string secret_;
  Mutex mutex_;
  RecentMap<std::string, Entry> entries_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::auth
