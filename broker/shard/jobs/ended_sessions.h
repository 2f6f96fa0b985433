// Messages of shared groups whose member has gone.
//
// Purpose: what a session that ends had not acknowledged of its shared groups is given to other
// members, wherever they are: what waited, and of QoS 1 also what was sent. A QoS 2 message that
// was sent is not, for the client may have it [MQTT-4.8.2-5]. So is what a transient session has
// waiting when it unsubscribes [MQTT-3.10.4-3], and what JobTaker takes.
// Stored messages stay in their queue, which has no session, until others have them: its records
// end (session::Ended) after that, also when the process was ended meanwhile. So a crash loses
// none; it may give one of QoS 1 twice, and those of QoS 2 have a deduplication id.
// Thread: confined to the shard. Limits: kPages pages of stored queues are in memory. A stored
// queue counts in the budget of its session's user, and gives way as that session would (Cut()).
// What has no stored queue counts as that user's memory; beyond Limits::max_session_memory of it,
// what no member takes for kPatienceMs is dropped, as is what finds no member
// (DropReason::kSessionEnded).
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/session/queue_charge.h"
#include "broker/shard/groups/alarm.h"
#include "broker/shard/groups/queue_successor.h"
#include "broker/shard/jobs/group_offers.h"
#include "broker/shard/jobs/job_records.h"
#include "broker/shard/jobs/transit_queue.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/dispatcher.h"
#include "broker/shard/queues/drop_report.h"
#include "broker/shard/queues/stored_queues.h"
#include "broker/shard/receipts/receipts.h"

namespace skein::shard::jobs {

class EndedSessions final : public Module,
                            private Uses<Env, ClusterMap, Journal, SessionTable, Quota> {
 public:
  static constexpr size_t kPages = 32;
  static constexpr uint32_t kPageMessages = Demand::kMostJobs;
  static constexpr uint64_t kPageBytes = uint64_t{1} << 20;
  static constexpr TimeMs kMostRestMs = TransitQueue::kMostRestMs;
  static constexpr TimeMs kPatienceMs = TransitQueue::kPatienceMs;

  EndedSessions(Uses uses, publish::Dispatcher* dispatcher, queues::StoredQueues* stored,
                queues::DeliveryEnds* ends, receipts::Receipts* receipts,
                groups::BacklogOwners* owners, GroupOffers* offers, queues::DropReport* report,
                groups::JobCopies* copies, groups::Alarm* alarm)
      : Uses(uses),
        dispatcher_(*dispatcher),
        stored_(*stored),
        ends_(*ends),
        receipts_(*receipts),
        owners_(*owners),
        offers_(*offers),
        report_(*report),
        copies_(*copies),
        alarm_(*alarm) {}

  // A session ends; its subscriptions are gone. Takes what others are to have out of its memory.
  // True: its store may have such messages, or messages that get a receipt; Ended is appended here,
  // not by the caller. is_problem: see queues::Fate.
  bool TakeOver(session::Session* session, bool is_problem);
  // A connected session has left a group.
  void OnUnsubscribed(session::Session* session, std::string_view filter);
  // Takes the jobs from the session's stored queue. They move to a queue of their own in one
  // commit, unless a declared queue can keep them in place until a worker has them.
  void Adopt(session::Session* session, const std::vector<session::StoredDelivery>& entries,
             Errand errand);
  // The same for messages that were taken out of the session's memory.
  void Adopt(session::Session* session, const std::vector<session::Delivery>& deliveries,
             Errand errand = {});
  // See Deliverer::ReturnToGroup. The message leaves the session's queue in the same commit.
  bool Return(const session::Session& session, const session::Delivery& delivery);
  // Starts the transit of a job's dead letter. The caller ends the job in the same commit.
  void Bury(const session::Session& holder, const mqtt::Message& job, Qos qos,
            const routing::ShareRef& group, const session::JobLabels& labels) {
    if (const auto letter = MakeDeadLetter(env_, job, qos, group, labels)) Return(holder, *letter);
  }

  bool RestoreQueue(const session::SessionImage& image) override;
  // The next owner would repeat an offer that has no answer yet.
  bool DelaysHandover(session::PartitionId partition) override;
  // A hand-over of the partition waits, so no further offer begins.
  bool IsHeld(session::PartitionId partition) const { return env_.now < held_until_[partition]; }
  // The partition has another owner, who goes on with what is stored.
  void OnPartitionLeft(session::PartitionId partition) override;
  // A borrowed partition is returned, and its lender goes on with what is stored.
  void LeaveToLender(session::PartitionId partition);
  void OnRecovered() override {
    begun_ = true;
    alarm_.SetNow();
  }
  void CheckEverything() const override;
  bool begun() const { return begun_; }

  // Gives what there is to give, and hears what became of it.
  void Run();
  // For the ids in BacklogOwners::Group::ended. Serve() removes the demands that it meets.
  bool IsPulled(uint64_t id, std::string_view group) const;
  void Serve(uint64_t id, const std::string& group, std::vector<Demand>* demands);
  // A transient session has left messages of the group that no other member has yet.
  bool HasJobsOfTransient(std::string_view group) const;

  // A stored queue, as the quota sees it.
  struct Charged {
    uint64_t id = 0;
    UserKey user = 0;
    uint64_t bytes = 0;
    uint64_t weight = 0;  // see Session::weight()
    bool refuses = false;
    bool declared = false;  // see TransitQueue::Cut
  };
  std::vector<Charged> charged() const;
  void WeighUnstored(Tally* memory) const;
  // The stored queue loses its oldest messages, down to so many bytes. False: it has ended.
  bool Cut(uint64_t id, uint64_t keep_bytes, LimitHit limit = LimitHit::kMaxTotalQueuedBytes);
  // Cuts that are not done yet.
  size_t cutting() const { return cutting_; }
  void TakePages() {
    while (auto read = page_reads_.Take())
      OnPage(read->purpose, &read->page);
  }

 private:
  using Item = TransitJob;
  using Queue = TransitQueue;
  using State = TransitQueue::State;

  Queue& Add(const session::SessionKey& key, uint64_t next, std::string_view client_id,
             std::string_view user_name);
  // An empty one in the store, beside the session's queue or its JobCopies; or in memory only.
  Queue& AddFor(const session::Session& session, bool stored);
  // A queue in a borrowed partition is stored, but keeps all of its jobs in memory, too.
  bool IsReadable(const Queue& queue) const {
    return queue.stored() && !journal_.IsBorrowed(queue.key.partition);
  }
  void Store(const session::Enqueued& record, Queue* queue);
  // To a queue that is in memory only.
  void Append(const session::Delivery& delivery, Queue* queue);
  // Drops the jobs that a declared queue offers.
  void Purge(const session::Session& declared);
  void ReadPage(uint64_t id, Queue* queue);
  void CutItems(Queue* queue);
  // The group has no member now, but the session that had its jobs lives on.
  bool AwaitsMember(const Queue& queue, const Item& item) const;
  bool GivesUp(const Queue& queue) const;
  void Schedule(uint64_t id, TimeMs at);
  void Advance(uint64_t id, Queue* queue);
  void Offer(uint64_t id, Queue* queue);
  // False: some of the offer was declined.
  bool Settle(Queue* queue);
  void Rest(uint64_t id, Queue* queue);
  // The queue's jobs of the group wait for a worker's request.
  bool IsPulled(const Queue& queue, std::string_view group) const;
  // Returns the first job of the next offer, or null if all jobs wait for a request.
  const Item* NextToOffer(uint64_t id, Queue* queue);
  void EndItem(Queue& queue, const Item& item, const queues::Fate& fate);
  bool GetsReceipt(const Queue& queue, const Item& item) const {
    return queue.stored() && !session::IsConnectorId(queue.client_id) &&
           receipts_.Covers(*item.message) && (item.sent || !IsDead(item));
  }
  bool IsDead(const Item& item) const {
    return IsDeadLetter(env_, item.group.text(), *item.message);
  }
  // A second copy of the job would do harm, so it travels with a deduplication id.
  bool NeedsId(const mqtt::Message& job) const {
    return job.qos() == Qos::kExactlyOnce || receipts_.Covers(job);
  }
  void AwaitRoom(uint64_t id, Queue* queue, bool first);
  // Records the end of a queue that has no job left, and erases it.
  void End(uint64_t id, const Queue& queue);
  void Drop(Queue& queue, const Item& item, DropReason reason);
  void FreePage(Queue* queue);
  void Erase(uint64_t id);
  void OnPage(uint64_t id, session::QueuePage* page);

  publish::Dispatcher& dispatcher_;
  queues::StoredQueues& stored_;
  queues::DeliveryEnds& ends_;
  receipts::Receipts& receipts_;
  groups::BacklogOwners& owners_;
  GroupOffers& offers_;
  queues::DropReport& report_;
  groups::JobCopies& copies_;
  groups::Alarm& alarm_;
  bool begun_ = false;
  absl::flat_hash_map<UserKey, uint64_t> unstored_bytes_;
  size_t cutting_ = 0;
  uint64_t last_id_ = 0;
  std::map<uint64_t, Queue> queues_;  // by id
  std::set<std::pair<TimeMs, uint64_t>> agenda_;
  std::deque<uint64_t> unread_;  // those that wait for a page's room
  size_t pages_ = 0;
  std::array<TimeMs, kMaxPartitions> held_until_{};
  PageReads<uint64_t> page_reads_{&journal_.queues(), {kPageMessages, kPageBytes}};
  // The queue that Return() adds to, until it has its first step: so messages keep their order.
  struct Returns {
    uint64_t queue = 0;
    uint64_t session = 0;  // its token
    uint64_t sequence = 0;
  };
  Returns returns_;
};

}  // namespace skein::shard::jobs
