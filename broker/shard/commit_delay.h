// Holds a shard's records back while a subscriber's PUBACK can still spare their write.
//
// Purpose: a QoS 1 message that its subscriber has acknowledged need not be stored. A subscriber
// that answered its last message within the wait is expected to do so again, so the turn's records,
// and all later ones, are committed when those answers are in or the wait is over. The publisher's
// PUBACK waits for them as it would for the disk (docs/adr/0037). Owner and thread: Journal,
// confined to the shard. Limits: Limits::ack_wait_ms; two bytes for each record within the wait.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "broker/base/types.h"
#include "broker/session/store.h"

namespace skein::shard {

class CommitDelay {
 public:
  // A wait of 0 holds no record back.
  explicit CommitDelay(uint32_t wait_ms) : wait_micros_(int64_t{wait_ms} * 1'000) {}

  // The message of this Enqueued record goes to a subscriber now. prompt: see OnAcknowledged().
  void OnSent(session::Lsn lsn, bool prompt, size_t payload_bytes = 0);
  // The record's PUBACK has come. Returns true if within the wait: the subscriber is then prompt.
  bool OnAcknowledged(session::Lsn lsn, int64_t now_micros);

  // Close() would return `last` and do nothing else.
  bool idle() const { return marks_.empty(); }
  // Ends a batch with the record `last`. Returns the end of the last batch that may be committed,
  // which the store may have already.
  session::Lsn Close(session::Lsn last, int64_t now_micros);
  // When the wait ends for the first batch that is held.
  TimeMs next_at() const { return next_at_; }

  // From now on nothing is held.
  void Disable();

 private:
  struct Mark {
    uint8_t weight = 0;  // how many messages the record counts as; 0: none is in flight
    bool awaited = false;
  };
  struct Batch {
    session::Lsn last = {};
    int64_t ends_at = 0;  // the end of the batch's wait, in microseconds
  };

  void Expire(int64_t now_micros);
  // Returns the wait, in microseconds, for a batch that ends now.
  int64_t NextWait(int64_t now_micros);

  int64_t wait_micros_;
  std::deque<Batch> batches_;  // whose wait is not over, committed or not
  session::Lsn expired_ = {};  // the last record of the last expired batch
  std::vector<Mark> marks_;    // of the records from `first_` on
  session::Lsn first_ = {};
  session::Lsn awaited_ = {};  // no earlier record is awaited
  int64_t in_flight_ = 0;      // the sum of the weights
  int64_t last_wait_ = 0;
  int64_t last_wait_at_ = 0;
  TimeMs next_at_ = kNever;
};

}  // namespace skein::shard
