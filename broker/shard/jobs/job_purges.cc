#include "broker/shard/jobs/job_purges.h"

#include <vector>

namespace skein::shard::groups {

using queues::Fate;
using session::Session;

namespace {

// As when the queue's own session is deleted.
constexpr DropReason kPurged = DropReason::kSessionEnded;

}  // namespace

void JobPurges::Begin(const std::string& group) {
  const routing::SharedGroup* const found = subscriptions_.FindShared(group);
  if (found == nullptr) return;
  for (const routing::Subscriber& member : routing::Subscribers(found->members)) {
    Session& worker = sessions_[member.session];
    if (worker.of_queue() || !cluster_.Serves(worker.key)) continue;
    if (session::Outbound* const outbound = worker.outbound_if_any()) {
      for (const session::Delivery& job : outbound->TakeWaiting(group))
        stored_.EndLoaded(&worker, job, Fate::Dropped(kPurged));
    }
    Purge& purge = purges_[{group, worker.token()}];
    purge.worker = {worker.slot(), worker.token()};
    purge.last = worker.last_sequence();
    purge.cursor.Cancel();  // a page for an earlier purge would end too soon
    purge.cursor.Seek(worker.stored.cursor.next());
    quota_.Review(worker);
    deliverer_.Pump(worker);
  }
  alarm_.SetNow();
}

Session* JobPurges::WorkerOf(const Purge& purge) {
  Session* const worker = sessions_.Find(purge.worker);
  const bool goes_on = worker != nullptr && worker->recorded() && cluster_.Serves(worker->key) &&
                       worker->has_queued() && purge.cursor.next() <= purge.last;
  return goes_on ? worker : nullptr;
}

void JobPurges::Run() {
  std::erase_if(purges_, [this](const auto& each) { return WorkerOf(each.second) == nullptr; });
  for (auto& each : purges_) {
    alarm_.SetAt(env_.now + kPollMs);
    if (pages_.free_reads == 0) return;
    if (each.second.cursor.reading()) continue;
    journal_.queues().Read(
        *WorkerOf(each.second), journal_.last(), &each.second.cursor, &pages_,
        [this, &each](const CursorPage* page) { OnPage(each.first.first, &each.second, *page); });
  }
}

void JobPurges::OnPage(std::string_view group, Purge* purge, const CursorPage& page) {
  alarm_.SetNow();
  Session* const worker = sessions_.Find(purge->worker);
  if (worker == nullptr || !cluster_.Serves(worker->key) || page.stale) return;
  for (const session::StoredDelivery& job : page.entries) {
    if (job.sequence <= purge->last && job.share.text() == group) End(worker, job);
  }
  if (page.end) purge->cursor.Seek(purge->last + 1);
  quota_.Review(*worker);
  deliverer_.Pump(*worker);  // the jobs may have held up its other messages
}

// A QoS 1 job that was sent to a worker that is offline now would go to another worker.
void JobPurges::End(Session* worker, const session::StoredDelivery& job) {
  if (job.packet_id == 0) {
    stored_.EndIfWaiting(worker, job, Fate::Dropped(kPurged));
  } else if (!worker->connected() && job.qos != Qos::kExactlyOnce) {
    stored_.EndSent(worker, job, Fate::Dropped(kPurged, /*sent=*/true));
  }
}

}  // namespace skein::shard::groups
