// Sends this shard's workers the jobs that ordered queues lend them, and reports the results.
//
// Purpose: the workers' side of docs/adr/0069. A lent job of QoS 1 is in no store here: it returns
// to its queue when the connection ends. A job of QoS 2 moves into the worker's session. Each loan
// gets one final result. Running jobs of earlier epochs or releases are reported as holds on their
// lanes. Thread: confined to the shard. Limits: the workers' windows.
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/groups/job_copies.h"
#include "broker/shard/kernel/access.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::jobs {

class OrderedWorkers final : public Module,
                             private Uses<Env, ClusterMap, Journal, Postbox, ConnectionTable,
                                          SessionTable, SubscriptionTable> {
 public:
  using InFlight = session::Outbound::InFlight;
  using Outcome = LaneReport::Outcome;

  // The store forgets a QoS 2 job's key at PUBREC, but its worker may run it only after PUBREL. So
  // such a job of a loaded session holds all lanes, for this long at most.
  static constexpr TimeMs kAnyLaneMs = 5'000;

  OrderedWorkers(Uses uses, const clients::Access* access, publish::Sender* sender,
                 publish::Deliverer* deliverer, groups::BacklogOwners* owners,
                 const groups::Workers* workers, const groups::JobCopies* copies,
                 groups::Alarm* alarm)
      : Uses(uses),
        access_(*access),
        sender_(*sender),
        deliverer_(*deliverer),
        owners_(*owners),
        readiness_(*workers),
        copies_(*copies),
        alarm_(*alarm) {}

  // A session with Session::awaits_room may have room now.
  void OnRoom(const session::Session& session);
  // The client has ended the handshake of a message, which may have been a job.
  void OnAnswer(const session::Session& session, PacketId id, bool rejected) {
    if (!workers_.empty()) OnEnded(session, id, rejected ? Outcome::kRejected : Outcome::kDone);
  }
  // The job becomes a dead letter. Returns true if its queue stores the letter.
  bool OnDeadLetter(const session::Session& session, const InFlight& sent, Outcome outcome,
                    std::string_view reason);
  // Returns the lane of a running job of an ordered queue.
  std::optional<Lane> LaneOf(const session::Session& session, PacketId id);
  // Visits the lent jobs that wait for room in the session's window, with their queues' names.
  void ForEachUnsent(
      const session::Session& session,
      absl::FunctionRef<void(const std::string&, const LaneOffer::Job&)> visit) const;
  // Takes the lent jobs out of the window. Call it before the session goes offline.
  void OnConnectionEnd(session::Session* session);

  void Run();
  void OnMail(ShardAddress from, LaneOffer offer);
  bool OnDurable(session::Lsn durable) override {
    if (!unsent_.empty() && unsent_.front().after <= durable) alarm_.SetNow();
    return false;
  }
  void OnPeerDown(NodeNumber peer) override;
  void OnRedefined(const Definitions& before) override;
  void OnPartitionLeft(session::PartitionId partition) override;
  void TakePages();

 private:
  struct Queue {
    std::string name;
    ShardAddress owner;  // empty: there is no epoch
    uint64_t epoch = 0;
    bool reported = false;         // in this epoch
    bool owes_partitions = false;  // see LaneReport::served
    size_t workers = 0;
    size_t unscanned = 0;  // a report with partitions waits for these workers
    // Kept until the owner has them, because the next owner would run their jobs again.
    std::deque<LaneReport::Result> results;
    uint64_t confirmed = 0;                   // so many results of this epoch came before these
    size_t sent = 0;                          // of `results`
    session::Lsn moved_at = {};               // reports wait until the QoS 2 jobs are durable
    std::vector<LaneReport::Worker> changes;  // for the next report
  };
  struct Running {
    enum class Kind : uint8_t {
      kLent,    // only its queue has stored it
      kMoved,   // the session has stored it, and the queue awaits its end
      kStored,  // the session has stored it, and no queue knows it
    };
    Kind kind = Kind::kLent;
    LentJob name;
    TimeMs holds_until = 0;  // 0: it was lent in this epoch, so the queue knows its lane
  };
  struct Worker {
    Queue* queue = nullptr;
    SessionRef session;
    LaneReport::Worker told;  // in the last report of this epoch
    std::deque<LaneOffer::Job> inbox;
    std::bitset<kLanes> unbroken;  // no job of the lane has returned since its first one
    std::map<PacketId, Running> running;
    bool due = false;
    // `running` may lack jobs that the session has stored, or have some that have ended.
    bool needs_scan = true;
    bool scanned = false;
    uint32_t scanned_sent = 0;  // StoredQueue::sent of an offline session, at its last scan
    session::QueueCursor cursor;
  };
  // The jobs that a session has stored and sent, by packet id. Null: it is released.
  using Sent = std::map<PacketId, mqtt::MessagePtr>;

  void BeginEpoch(Queue* queue, ShardAddress owner, uint64_t epoch);
  Worker* Find(const Queue& queue, uint64_t token);
  std::pair<Worker*, Running*> FindRunning(const session::Session& session, PacketId id);
  void AddWorkers(Queue* queue);
  void AddIfWorker(Queue* queue, const session::Session& session);
  void Schedule(Worker* worker);

  // Returns false if nothing is left to know of the worker.
  bool Review(Worker* worker);
  // Returns null unless the session is a worker of the queue, and can be sent jobs.
  const routing::Subscriber* MemberOf(const Queue& queue, const session::Session& session) const;
  void SendInbox(Worker* worker, session::Session* session, const routing::Subscriber* member);
  // Returns false if the job has to wait.
  bool Send(Worker* worker, session::Session* session, const routing::Subscriber& member,
            const routing::ShareRef& group, const LaneOffer::Job& job);
  void Scan(Worker* worker, const session::Session& session);
  struct StoredScan {
    Worker* worker;
    uint32_t sent;  // StoredQueue::sent at that time
  };
  void OnPage(const StoredScan& scan, const CursorPage& page);
  void OnScan(Worker* worker, const Sent& sent);

  void OnEnded(const session::Session& session, PacketId id, Outcome outcome);
  void Return(Worker* worker, const LentJob& name, const mqtt::Message& job, Outcome outcome);
  void End(Worker* worker, const Running& job, LaneReport::Result result);
  void Report(Queue* queue);

  const clients::Access& access_;
  publish::Sender& sender_;
  publish::Deliverer& deliverer_;
  groups::BacklogOwners& owners_;
  const groups::Workers& readiness_;
  const groups::JobCopies& copies_;
  groups::Alarm& alarm_;
  std::map<std::string, Queue, std::less<>> queues_;  // by name
  std::multimap<uint64_t, Worker> workers_;           // by the session's token
  std::vector<Worker*> due_;
  std::set<std::string> to_report_;
  struct Unsent {
    session::Lsn after;
    ShardAddress to;
    LaneReport report;
  };
  std::deque<Unsent> unsent_;
  PageReads<StoredScan> pages_{&journal_.queues(), {.bytes = UINT64_MAX, .free_reads = 8}};
  TimeMs poll_at_ = kNever;
};

}  // namespace skein::shard::jobs
