// The records that a shard appends to its partitions' logs, and how far they are durable.
//
// Purpose: the parts' way to the store. Only the owner of a partition writes its log, so a record
// for a partition that has left is discarded here. Nobody waits for the record of a subscriber's
// PUBACK, so that record is deferred until the partition's next write (docs/adr/0043). Thread:
// confined to the shard. Limits: PacketReader stops reading at Limits::max_waiting_records and
// max_waiting_bytes; a partition defers kMostDeferred records, for ShardOptions::defer_acks_ms.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "broker/session/session.h"
#include "broker/shard/commit_delay.h"
#include "broker/shard/env.h"
#include "broker/shard/module.h"
#include "broker/shard/partition.h"
#include "broker/shard/queue_reader.h"
#include "broker/shard/uses.h"
#include "broker/shard/waiting_bytes.h"
#include "broker/topology/cluster_map.h"

namespace skein::shard {

// The first key number of a shard that starts at this time.
constexpr uint64_t FirstKeyNumber(TimeMs start) {
  return static_cast<uint64_t>(start / 1'000) << 22;
}

class Journal final : public Module, private Uses<Env, ClusterMap, Partitions> {
 public:
  static constexpr size_t kMostDeferred = 256;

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
    if (NeedsRecord(session, finished))
      Append(session.key, session::Completed{finished.sequence, finished.cost});
  }
  // The same for a PUBACK. If the node crashes while the record is deferred, the message repeats.
  void RecordPuback(session::Session& session, const session::Finished& finished) {
    if (NeedsRecord(session, finished)) Defer(session, {finished.sequence, finished.cost});
  }
  // Appends the partition's deferred records. Returns last().
  session::Lsn AppendDeferred(session::PartitionId partition);
  // Both return last().
  session::Lsn Append(const session::SessionKey& key, const session::RecordBody& body);
  session::Lsn AppendRetained(const mqtt::MessagePtr& message);
  // Notes a record that was appended through another port. Returns `lsn`.
  session::Lsn Appended(session::Lsn lsn) { return last_ = lsn; }

  session::Lsn last() const { return last_; }
  // The records up to this one are on every disk where they have to be.
  session::Lsn durable() const { return durable_; }
  void set_durable(session::Lsn lsn) { durable_ = lsn; }
  bool too_many_bytes() const { return waiting_bytes_.Exceeded(durable_); }
  CommitDelay& commit_delay() { return commit_delay_; }
  QueueReader& queues() { return queues_; }
  // From now on no record is deferred or held back.
  void BeginStop();

  bool OnTurn() override {
    if (env_.now >= deferred_until_) AppendAllDeferred();
    return false;
  }
  TimeMs NextWake() const override { return std::min(deferred_until_, commit_delay_.next_at()); }
  void OnPartitionLeaving(session::PartitionId partition) override { AppendDeferred(partition); }

  // The part of the message's cost that the store keeps once, however many queues have it.
  uint64_t SharedBytes(const mqtt::Message& message) const {
    return message.has_large_payload() && store_.shares_payloads() ? message.payload().size() : 0;
  }

  // --- the numbers in SessionKey. In a cluster none is used twice, not even by another owner.
  uint64_t NewKeyNumber() { return ++key_number_; }
  uint64_t key_number() const { return key_number_; }
  // Marks the numbers up to `number` as used.
  void SkipKeyNumbers(uint64_t number) { key_number_ = std::max(key_number_, number); }
  // Skips all numbers that an earlier process or owner may have used.
  void SkipEarlierKeyNumbers() { SkipKeyNumbers(FirstKeyNumber(env_.now)); }

 private:
  struct Deferred {
    session::SessionKey key;
    session::Completed completed;
  };

  // Returns false if the store does not have the message, or has not written it yet and never will.
  bool NeedsRecord(session::Session& session, const session::Finished& finished) {
    if (!session.recorded()) return false;
    if (session.has_payloads()) session.RemovePayload(finished.sequence);
    return finished.lsn == session::kNoLsn || !store_.Cancel(finished.lsn);
  }
  void Defer(const session::Session& session, const session::Completed& completed);
  void AppendAllDeferred();
  session::Lsn RecordDurable(session::Session& session, const session::RecordBody& body,
                             Gate* gate);
  void CountPayloads(const session::RecordBody& body, session::Session* session) const;

  session::SessionStore& store_;
  session::Lsn last_ = {};
  session::Lsn durable_ = {};
  uint64_t key_number_ = 0;
  WaitingBytes waiting_bytes_{env_.limits.max_waiting_bytes};
  CommitDelay commit_delay_{env_.limits.ack_wait_ms};
  QueueReader queues_{this, &store_};
  TimeMs defer_ms_ = env_.options.defer_acks_ms;
  PerPartition<std::vector<Deferred>> deferred_{partitions_};
  TimeMs deferred_until_ = kNever;
};

}  // namespace skein::shard
