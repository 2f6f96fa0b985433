#include "broker/shard/jobs/job_purges.h"

namespace skein::shard::jobs {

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
    if (worker.recorded() && worker.has_queued()) BeginWalk(group, worker);
    quota_.Review(worker);
    deliverer_.Pump(worker);
  }
  alarm_.SetNow();
}

void JobPurges::BeginWalk(const std::string& group, const Session& worker) {
  QueueWalk& walk = walks_[{group, worker.token()}];
  walk.Reset(worker, worker.stored.cursor.next(), worker.last_sequence());
  walk.visit = [this, group](Session* queue, const session::StoredDelivery& job) {
    if (job.share.text() == group) End(queue, job);
    return QueueWalk::Step::kNext;
  };
  walk.on_stop = [this, &walk] {
    if (walk.over()) alarm_.SetNow();  // another walk may wait for its read
  };
}

void JobPurges::Run() {
  std::erase_if(walks_, [](const auto& each) { return each.second.over(); });
  for (auto& [key, walk] : walks_) {
    alarm_.SetAt(env_.now + groups::kPollMs);
    walker_.Resume(&walk);
  }
}

// A QoS 1 job that was sent to a worker that is offline now would go to another worker.
void JobPurges::End(Session* worker, const session::StoredDelivery& job) {
  if (job.packet_id == 0) {
    stored_.EndIfWaiting(worker, job, Fate::Dropped(kPurged));
  } else if (!worker->connected() && job.qos != Qos::kExactlyOnce) {
    stored_.EndSent(worker, job, Fate::Dropped(kPurged, /*sent=*/true));
  }
}

}  // namespace skein::shard::jobs
