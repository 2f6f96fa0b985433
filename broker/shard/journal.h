// The records that a shard appends to its partitions' logs, and how far they are durable.
//
// Purpose: the parts' way to the store. Only the owner of a partition writes its log, so a record
// for a partition that has left is discarded here. Thread: confined to the shard. Limits:
// PacketReader stops reading at Limits::max_waiting_records and max_waiting_bytes.
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/session/session.h"
#include "broker/shard/commit_delay.h"
#include "broker/shard/env.h"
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

class Journal : private Uses<Env, ClusterMap, Partitions> {
 public:
  explicit Journal(Uses uses);

  session::SessionStore& store() const { return store_; }
  bool disk_full() const { return store_.full(); }
  bool MayWrite(session::PartitionId partition) const { return partitions_[partition].MayWrite(); }

  // Appends a record if the session is durable; `gate` then waits for it. Returns its LSN, or 0.
  session::Lsn Record(session::Session& session, const session::RecordBody& body, Gate* gate) {
    return session.recorded() ? RecordDurable(session, body, gate) : 0;
  }
  // A delivery's handshake is over, or it was dropped: the store need not keep it.
  void RecordFinished(session::Session& session, const session::Finished& finished) {
    if (!session.recorded()) return;
    if (finished.lsn == 0 || !store_.Cancel(finished.lsn)) {
      RecordDurable(session, session::Completed{finished.sequence, finished.cost}, nullptr);
    } else if (session.has_payloads()) {
      session.RemovePayload(finished.sequence);
    }
  }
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
  const CommitDelay& commit_delay() const { return commit_delay_; }
  QueueReader& queues() { return queues_; }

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
  session::Lsn RecordDurable(session::Session& session, const session::RecordBody& body,
                             Gate* gate);
  void CountPayloads(const session::RecordBody& body, session::Session* session) const;

  session::SessionStore& store_;
  session::Lsn last_ = 0;
  session::Lsn durable_ = 0;
  uint64_t key_number_ = 0;
  WaitingBytes waiting_bytes_{env_.limits.max_waiting_bytes};
  CommitDelay commit_delay_{env_.limits.ack_wait_ms};
  QueueReader queues_{&store_};
};

}  // namespace skein::shard
