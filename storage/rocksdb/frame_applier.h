// What each record of a frame does to the state of its partition.
//
// Purpose: changes rows in memory and appends blind writes to a batch; partition_states.h explains
// both. Owner: PartitionStates. Thread: under the owner's lock. Errors: a failing read aborts.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "skein/storage/v1/record.pb.h"
#include "storage/rocksdb/body_uses.h"
#include "storage/rocksdb/payload_uses.h"
#include "storage/rocksdb/session_rows.h"
#include "storage/rocksdb/sweeper.h"

namespace skein::storage {

class FrameApplier {
 public:
  FrameApplier(Database* database, SessionRows* rows, BodyUses* bodies, PayloadUses* payload_uses,
               Sweeper* sweeper)
      : database_(database),
        rows_(rows),
        bodies_(bodies),
        payload_uses_(payload_uses),
        sweeper_(sweeper) {}

  // sequence: the frame's place in the partition's log.
  void Apply(session::PartitionId partition, uint64_t sequence, const v1::Frame& frame,
             rocksdb::WriteBatch* batch);

 private:
  void ApplyRecord(session::PartitionId partition, uint64_t sequence, const v1::Record& record,
                   rocksdb::WriteBatch* batch);
  void ApplyToSession(CachedRow* cached, uint64_t sequence, const v1::Record& record,
                      rocksdb::WriteBatch* batch);
  void ApplyEnqueued(CachedRow* cached, uint64_t sequence, const v1::Enqueued& enqueued,
                     rocksdb::WriteBatch* batch);
  void ApplyCompleted(CachedRow* cached, uint64_t sequence, const v1::Completed& completed);
  void ApplyErased(CachedRow* cached, const v1::Erased& erased, rocksdb::WriteBatch* batch);
  void ApplySubscribed(CachedRow* cached, const v1::Subscribed& subscribed,
                       rocksdb::WriteBatch* batch);
  void KeepBodies(session::PartitionId partition, uint64_t sequence, const v1::Frame& frame,
                  rocksdb::WriteBatch* batch);

  Database* const database_;
  SessionRows* const rows_;
  BodyUses* const bodies_;
  PayloadUses* const payload_uses_;
  Sweeper* const sweeper_;
  const v1::Frame* frame_ = nullptr;  // the current one
  std::vector<uint64_t> uses_;        // how often each body of the current frame was used
  std::string scratch_;               // a buffer for values
};

}  // namespace skein::storage
