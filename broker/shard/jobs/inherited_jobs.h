// The jobs that an ordered queue takes over from its workers' own queues.
//
// Purpose: they raise the queue's bounds until it has finished as many, see QueueNotes. The store
// knows only that the queue has some. Thread: confined to the shard.
#pragma once

#include <cstdint>

#include "broker/shard/kernel/services.h"

namespace skein::shard::jobs {

void AddInheritedJob(Journal* journal, session::Session* queue, uint64_t cost);
// Any job of the queue has ended.
void CountFinishedJob(Journal* journal, session::Session* queue, uint64_t cost);
// The queue is no longer ordered, so its bounds apply again.
void ForgetInheritedJobs(Journal* journal, session::Session* queue);
// After a load. If a queue has inherited jobs, all its jobs count as such.
void RestoreInheritedJobs(const Env& env, SessionTable* sessions);
// Logs the bounds that the queue exceeds, if it has inherited more than `*logged` jobs.
void WarnOfExcess(const Env& env, const session::Session& queue, uint64_t* logged);

}  // namespace skein::shard::jobs
