// The records that a shard appends to its partitions' logs, and how far they are durable.
//
// Purpose: the parts' way to the store. Only the owner of a partition writes its log, so a record
// for a partition that has left is discarded here. Two kinds of record are deferred, at most until
// the session's next record: that of a subscriber's PUBACK (docs/adr/0003), and that of a message
// which has been sent (docs/adr/0003). Thread: confined to the shard. Limits: PacketReader stops
// reading at Limits::max_waiting_records and max_waiting_bytes, and half as much is deferred; a
// partition defers kMostPubacks PUBACKs, for ShardOptions::defer_acks_ms.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "broker/base/large_payload.h"
#include "broker/session/packet_ids.h"
#include "broker/session/session.h"
#include "broker/shard/kernel/ack_wait.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/kernel/loan_writes.h"
#include "broker/shard/kernel/module.h"
#include "broker/shard/kernel/page_reads.h"
#include "broker/shard/kernel/per_connection.h"
#include "broker/shard/kernel/queue_reader.h"
#include "broker/shard/kernel/session_table.h"
#include "broker/shard/kernel/uses.h"
#include "broker/shard/kernel/waiting_bytes.h"
#include "broker/shard/topology/cluster_map.h"
#include "broker/shard/topology/partition.h"

namespace skein::shard {

// The first key number of a shard that starts at this time.
constexpr uint64_t FirstKeyNumber(TimeMs start) {
  return static_cast<uint64_t>(start / 1'000) << 22;
}

inline session::Enqueued EnqueuedOf(const session::Delivery& d, PacketId packet_id) {
  return {d.sequence, d.message, d.ids.view(), d.qos, d.retain, packet_id, d.share, d.cost};
}

class Journal final : public Module, private Uses<Env, ClusterMap, Partitions, SessionTable> {
 public:
  static constexpr size_t kMostPubacks = 256;

  // See Enqueued::of_queue. A record that lacks its mark is copied and marked here.
  bool NeedsQueueMark(const routing::ShareRef& group) const {
    return env_.declared.Of(group) != nullptr;
  }

  explicit Journal(Uses uses);

  session::SessionStore& store() const { return store_; }
  bool disk_full() const { return store_.full(); }
  bool MayWrite(session::PartitionId partition) const { return partitions_[partition].MayWrite(); }

  // Appends a record if the session is durable; `gate` then waits for it. Returns its LSN, if any.
  session::Lsn Record(session::Session& session, const session::RecordBody& body, Gate* gate) {
    return session.recorded() ? RecordDurable(session, body, gate) : session::kNoLsn;
  }
  // A delivery's handshake is over, or it was dropped: the store need not keep it.
  void RecordFinished(session::Session& session, const session::Finished& finished) {
    if (finished.sequence != 0) AppendFinished(session, finished);
  }
  // The same for a PUBACK. If the node crashes while the record is deferred, the message repeats.
  void RecordPuback(const Connection& connection, session::Session& session,
                    const session::Finished& finished);
  // Records the session's next packet id if the store has another; `gate`, if any, waits for it.
  void RecordPacketId(session::Session& session, Gate* gate);
  // Call for each message that a durable session sends.
  void OnPacketIdUsed(session::Session& session, PacketId id) {
    if (static_cast<PacketId>(id - session.recorded_packet_id) >= session::kPacketIdsPerRecord)
        [[unlikely]]
      RecordPacketId(session, nullptr);
  }

  // --- a QoS 1 message that goes to a durable session's client without having been queued
  // Begins to time the PUBACK. Returns true if the subscriber is prompt, so that its PUBACK will
  // probably spare the write of the message.
  bool OnSent(const Connection& connection, const session::Session& session,
              session::Outbound::InFlight* sent);
  // If so, call this right after OnSent(), in the place of Record().
  void DeferSent(session::Session& session, const session::Outbound::InFlight& sent,
                 PublicationId publication);
  // A record of DeferSent() has been appended, or with kNoLsn is not needed any more.
  struct Settled {
    PublicationId publication;
    session::Lsn lsn;
  };
  std::vector<Settled> settled;  // emptied by AckTracker

  // Appends the session's deferred records. Returns last().
  session::Lsn AppendDeferred(const session::SessionKey& key);
  // Both return last().
  session::Lsn Append(const session::SessionKey& key, const session::RecordBody& body);
  session::Lsn AppendRetained(const mqtt::MessagePtr& message);
  // Notes a record that was appended through another port. Returns `lsn`.
  session::Lsn Appended(session::Lsn lsn) { return last_ = lsn; }

  // --- partitions of groups::Borrower. Append() takes the records of their job queues.
  bool IsBorrowed(session::PartitionId partition) const {
    return partitions_[partition].Is(Partition::kBorrowed);
  }
  void AppendBorrowed(session::PartitionId partition, LoanEntry entry);
  LoanWrites& loan_writes() { return loan_writes_; }

  session::Lsn last() const { return last_; }
  // The records up to this one are on every disk where they have to be.
  session::Lsn durable() const { return durable_; }
  void set_durable(session::Lsn lsn) { durable_ = lsn; }
  bool too_many_bytes() const { return waiting_bytes_.Exceeded(durable_); }
  QueueReader& queues() { return queues_; }
  // From now on no record is deferred.
  void BeginStop();

  bool OnTurn() override {
    if (ack_wait_.size() > 0 || env_.now >= pubacks_at_) AppendDue();
    return false;
  }
  TimeMs NextWake() const override { return std::min(pubacks_at_, ack_wait_.next_at()); }
  void OnPartitionLeaving(session::PartitionId /*partition*/) override { AppendAllDeferred(); }

  // The part of the message's cost that the store keeps once, however many queues have it.
  uint64_t SharedBytes(const mqtt::Message& message) const {
    if (!message.has_large_payload() || !store_.shares_payloads()) return 0;
    return message.large_payload()->bytes().size();
  }

  // --- the numbers in SessionKey. In a cluster none is used twice, not even by another owner.
  uint64_t NewKeyNumber() { return ++key_number_; }
  uint64_t key_number() const { return key_number_; }
  // Marks the numbers up to `number` as used.
  void SkipKeyNumbers(uint64_t number) { key_number_ = std::max(key_number_, number); }
  // Skips all numbers that an earlier process or owner may have used.
  void SkipEarlierKeyNumbers() { SkipKeyNumbers(FirstKeyNumber(env_.now)); }

 private:
  struct Puback {
    session::SessionKey key;
    session::Completed completed;
  };

  // Returns false if the store does not have the message, or has not written it yet and never will.
  bool NeedsRecord(session::Session& session, const session::Finished& finished) {
    if (!session.recorded()) return false;
    if (session.has_payloads()) session.RemovePayload(finished.sequence);
    return finished.lsn == session::kNoLsn || !store_.Cancel(finished.lsn);
  }
  void AppendFinished(session::Session& session, const session::Finished& finished);
  void DeferPuback(const session::Session& session, const session::Completed& completed);
  void AppendPubacks(session::PartitionId partition);
  void AppendAllPubacks();
  void AppendAllDeferred();
  void AppendDue();
  session::Lsn AppendIfBorrowed(const session::SessionKey& key, const session::RecordBody& body);
  // Appends and clears due_.
  void AppendHeld();
  void AppendToStore(const session::SessionKey& key, const session::RecordBody& body);
  session::Lsn RecordDurable(session::Session& session, const session::RecordBody& body,
                             Gate* gate);
  void CountAsStored(const AckWait::Held& held);
  void CountPayloads(const session::RecordBody& body, session::Session* session) const;

  session::SessionStore& store_;
  session::Lsn last_ = {};
  session::Lsn durable_ = {};
  uint64_t key_number_ = 0;
  WaitingBytes waiting_bytes_{env_.limits.max_waiting_bytes};
  QueueReader queues_{this, &store_, &env_.options.queues};
  TimeMs defer_ms_ = env_.options.defer_acks_ms;
  PerPartition<std::vector<Puback>> pubacks_{partitions_};
  TimeMs pubacks_at_ = kNever;
  bool defers_sent_ = env_.limits.ack_wait_ms > 0 && store_.waits_for_disk();
  AckWait ack_wait_{env_.limits.ack_wait_ms, &env_.busy_micros};
  std::vector<AckWait::Held> due_;
  PerConnection<uint8_t> promptness_;  // its recent PUBACKs within the wait, less the late ones
  LoanWrites loan_writes_;
};

}  // namespace skein::shard
