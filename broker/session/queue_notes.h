// What is known of a queue that has met a bound, or has messages that expire or are retained.
//
// Purpose: few sessions need this, so a session makes it at its first use. But for replays and
// readers, it begins anew when the session is loaded. Thread: confined to the session's shard.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/base/stats.h"
#include "broker/base/types.h"
#include "broker/session/retained_topics.h"
#include "broker/session/store.h"
#include "broker/session/tenant_portions.h"

namespace skein::session {

// When the messages of a part of a queue expire. Bounds only: some may have left since.
struct QueueExpiry {
  TimeMs earliest = kNever;
  TimeMs latest = 0;
  // No message expires longer than this before one that is ahead of it.
  TimeMs disorder = 0;
  uint64_t from = UINT64_MAX;  // no message with a lower sequence expires

  // A message, or a part of the queue, behind all that are known.
  void Append(TimeMs at, uint64_t sequence) { Append({at, at, 0, sequence}); }
  void Append(const QueueExpiry& behind) {
    if (behind.earliest == kNever) return;
    disorder = std::max({disorder, behind.disorder, latest - behind.earliest});
    earliest = std::min(earliest, behind.earliest);
    latest = std::max(latest, behind.latest);
    from = std::min(from, behind.from);
  }
};

// A stored subscription that stands for the group which its declared queue has now.
struct FormerFilter {
  std::string filter;
  std::string group;
};

struct QueueNotes {
  QueueExpiry expiry;
  TimeMs next_sweep = 0;  // expired messages are not looked for before then
  uint64_t expired = 0;   // in a connector's queue

  RetainedTopics retained;
  std::vector<StreamReader> readers;
  // Of a stream: the times of receipt since its last mark.
  TimeMs lowest = kNever;
  TimeMs highest = 0;
  std::vector<ReplayMark> replays;  // that go on when the client is back
  SessionKey job_copies;            // of a transient session, see groups::JobCopies
  bool dead_letters_full = false;   // of a declared queue that refuses
  std::vector<FormerFilter> former_filters;
  // An ordered queue has taken these over from its workers' own queues. Until it has finished as
  // many, they raise the bounds at which it drops jobs.
  uint64_t inherited_messages = 0;
  uint64_t inherited_bytes = 0;

  // The queue gives way at the node's quota: it may hold so many bytes.
  uint64_t cap = UINT64_MAX;
  uint64_t tenant_cap = UINT64_MAX;  // the same at its tenant's quota
  std::unique_ptr<TenantPortions> portions;
  // The bytes that the last cut of the offline queue had to leave, because they were in flight.
  uint64_t uncut = 0;
  TimeMs nearly_full_since = kNever;

  // Messages that a bound has cost the session; when it lost the last one, and to which bound.
  uint64_t dropped = 0;
  TimeMs dropped_at = 0;
  LimitHit dropped_by = LimitHit::kMaxQueuedMessages;
  TimeMs next_warning = 0;
};

}  // namespace skein::session
