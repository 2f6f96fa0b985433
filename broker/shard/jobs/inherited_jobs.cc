#include "broker/shard/jobs/inherited_jobs.h"

#include <algorithm>
#include <string_view>

#include "broker/shard/groups/queue_names.h"
#include "broker/shard/topology/lane_mail.h"

namespace skein::shard::jobs {

using session::Session;

namespace {

// Lower packet ids belong to the queue's lanes (docs/internals/formats.md).
constexpr session::InboundTaken kInheritanceMark{kLanes + 1, 1};

bool HasInheritanceMark(const Session& queue) {
  return queue.inbound_if_any() != nullptr &&
         std::ranges::count(queue.inbound_if_any()->taken(), kInheritanceMark.packet_id,
                            &session::InboundTaken::packet_id) > 0;
}

}  // namespace

void AddInheritedJob(Journal* journal, Session* queue, uint64_t cost) {
  queue->notes().inherited_bytes += cost;
  if (queue->notes().inherited_messages++ > 0) return;
  queue->inbound().Restore(kInheritanceMark);
  journal->Record(*queue, kInheritanceMark, nullptr);
}

void CountFinishedJob(Journal* journal, Session* queue, uint64_t cost) {
  session::QueueNotes& notes = queue->notes();
  notes.inherited_bytes -= std::min(notes.inherited_bytes, cost);
  if (notes.inherited_messages > 0 && --notes.inherited_messages == 0)
    ForgetInheritedJobs(journal, queue);
}

void ForgetInheritedJobs(Journal* journal, Session* queue) {
  queue->notes().inherited_messages = 0;
  queue->notes().inherited_bytes = 0;
  if (queue->inbound().Forget(kInheritanceMark.packet_id))
    journal->Record(*queue, session::InboundReleased{kInheritanceMark.packet_id}, nullptr);
}

void RestoreInheritedJobs(const Env& env, SessionTable* sessions) {
  for (const DeclaredQueue& declared : env.options.queues) {
    Session* const queue = sessions->Find(groups::ClientIdOf(declared));
    if (queue == nullptr || !HasInheritanceMark(*queue) || queue->notes().inherited_messages > 0)
      continue;
    queue->notes().inherited_messages = queue->stored.messages;
    queue->notes().inherited_bytes = queue->stored.bytes;
  }
}

void WarnOfExcess(const Env& env, const Session& queue, uint64_t* logged) {
  const session::QueueNotes* const notes = queue.notes_if_any();
  if (notes == nullptr || notes->inherited_messages <= *logged) return;
  const DeclaredQueue& declared = *groups::FindDeclared(env.options, queue.client_id());
  const auto check = [&](std::string_view key, uint64_t bound, uint64_t held) {
    if (bound == 0 || held <= bound) return;
    *logged = notes->inherited_messages;
    env.Log(LogLevel::kWarn, "queue.above_bound",
            {{"queue", declared.name},
             {"key", key},
             {"value", bound},
             {"needed", held},
             {"text",
              "the queue has kept all jobs of its workers' backlogs; its bounds now apply to the "
              "whole queue, so raise this value"}});
  };
  check("max_messages", declared.max_messages, queue.stored.messages);
  check("max_bytes", declared.max_bytes, queue.stored.bytes);
}

}  // namespace skein::shard::jobs
