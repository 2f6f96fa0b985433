#include "broker/groups/job_range.h"

#include <algorithm>
#include <utility>

#include "broker/queues/queue_trimmer.h"
#include "broker/queues/stored_queues.h"

namespace skein::shard::groups {

uint64_t JobRange::BeginPage(const session::Session& member) {
  asked_last = last;
  from = std::max(from, member.stored.cursor.next());
  return from;
}

std::vector<session::StoredDelivery> JobRange::TakeJobs(session::Session* member,
                                                        std::string_view group,
                                                        session::QueuePage* page, bool with_sent) {
  session::StoredQueue& stored = member->stored;
  bool at_head = from <= std::max(stored.cursor.next(), stored.oldest);
  from = std::max(page->next, page->end ? asked_last + 1 : 0);
  std::vector<session::StoredDelivery> taken;
  for (session::StoredDelivery& entry : page->entries) {
    const bool waits = entry.packet_id == 0;
    if (stored.messages == 0 || entry.sequence < stored.cursor.next() ||
        (waits && entry.sequence < stored.oldest))
      continue;
    if (waits && at_head) queues::StoredQueues::SkipTo(member, entry.sequence);
    // The filter of a declared queue, and so the name of its group, may have changed.
    if (member->of_queue() && entry.share.text() != group) entry.share = routing::ShareRef(group);
    const bool moves =
        entry.share.text() == group && (waits || (with_sent && entry.qos != Qos::kExactlyOnce));
    if (waits && moves && !at_head && !in_run) {
      if (stored.holes >= queues::QueueTrimmer::kMostHoles) {
        from = entry.sequence;
        last = entry.sequence - 1;
        break;
      }
      ++stored.holes;
    }
    if (waits) in_run = moves;
    at_head &= moves || !waits;
    if (moves) taken.push_back(std::move(entry));
  }
  return taken;
}

}  // namespace skein::shard::groups
