// Keeps the jobs of a stored group on disk while a transient member has them.
//
// Purpose: such a member gets a queue without a session, in any partition that its shard serves.
// Each job is written there, and Journal::RecordFinished() removes it. After a crash the queue
// looks like that of an ended session, so EndedSessions gives its jobs to the group. Before a
// hand-over the copies move to another partition. Thread: confined to the shard. Limits: those of
// the member's queue in memory. A shard that serves no partition borrows one (Borrower).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "broker/shard/groups/borrower.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::groups {

class JobCopies final : public Module,
                        private Uses<Env, ClusterMap, Partitions, Journal, SessionTable> {
 public:
  // Tells a member to connect to another node. gently: it may finish its running jobs first.
  using SendAway = std::function<void(const session::Session& member, bool gently)>;

  JobCopies(Uses uses, Borrower* borrower, SendAway send_away)
      : Uses(uses), borrower_(*borrower), send_away_(std::move(send_away)) {}

  // Returns the key of the member's copies; its number is 0 if there are none.
  static session::SessionKey KeyOf(const session::Session& member) {
    const session::QueueNotes* const notes = member.notes_if_any();
    return notes == nullptr ? session::SessionKey() : notes->job_copies;
  }

  // Returns the partition that would get the member's next copy, if any can.
  std::optional<session::PartitionId> HomeOf(const session::Session& member) const;
  // If the shard has no partition for a new member, this also begins to borrow one.
  bool CanKeep(const session::Session& member) const;
  bool borrowing() const { return borrower_.asking(); }
  // Returns true if the partition can be written, and is not about to be handed over.
  bool TakesMembers(session::PartitionId partition) const;
  // Creates a stored queue that has no session, under the names of the member whose jobs it gets.
  session::SessionKey CreateQueue(session::PartitionId partition, const session::Session& member);
  // Needs CanKeep(). Gives the delivery its sequence; `gate`, if any, waits for the record.
  void Keep(session::Session* member, session::Delivery* delivery, Gate* gate);
  // No other member may get a QoS 2 job that was sent [MQTT-4.8.2-5]. Its copy is removed, or
  // marked as sent if the job awaits a receipt.
  void OnSent(session::Session* member, session::Outbound::InFlight* job, bool awaits_receipt);
  // The member ends, and its jobs have been written elsewhere in this commit.
  void Discard(session::Session* member);

  bool DelaysHandover(session::PartitionId partition) override;
  void OnPartitionLeft(session::PartitionId partition) override;
  bool OnDurable(session::Lsn durable) override {
    if (durable >= moved_at_) EndMoved();
    return false;
  }

 private:
  // For so long after a hand-over has asked, its partition gets no further member.
  static constexpr TimeMs kAvoidMs = 1'000;

  struct Home {
    std::map<uint64_t, SessionRef> members;  // by token
    std::vector<session::SessionKey> moved;  // they end when their new copies are durable
    TimeMs avoided_until = 0;
  };

  bool IsWritable(session::PartitionId partition) const;
  std::optional<session::PartitionId> PickHome(const session::Session& member) const;
  void Open(session::Session* member, session::PartitionId partition);
  void Move(session::Session* member, Home* from);
  void EndMoved();

  Borrower& borrower_;
  const SendAway send_away_;
  PerPartition<Home> homes_{partitions_};
  session::Lsn moved_at_ = session::kMaxLsn;  // the last move's record; kMaxLsn: it is durable
};

}  // namespace skein::shard::groups
