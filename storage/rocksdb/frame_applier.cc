#include "storage/rocksdb/frame_applier.h"

#include <algorithm>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "storage/rocksdb/database.h"
#include "storage/rocksdb/entries.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/topic_index.h"

namespace skein::storage {
namespace {

void ApplyConnected(const v1::Connected& connected, SessionRow* row) {
  row->client_id = connected.client_id();
  row->user_name = connected.user_name();
  row->account = connected.account();
  row->of_stream = connected.of_stream();
  row->expiry_seconds = connected.expiry_seconds();
  row->version = static_cast<uint8_t>(connected.version());
  row->disconnected_at = kNever;
  connected.last_seen().SerializeToString(&row->last_seen);
  row->will_due = kNever;
  row->will.clear();
  if (connected.has_will()) connected.will().SerializeToString(&row->will);
}

void ApplyDisconnected(const v1::Disconnected& disconnected, SessionRow* row) {
  row->disconnected_at = disconnected.at_ms();
  disconnected.last_seen().SerializeToString(&row->last_seen);
  row->expiry_seconds = disconnected.expiry_seconds();
  row->will_due = disconnected.has_will_due_ms() ? disconnected.will_due_ms() : kNever;
  if (row->will_due == kNever) row->will.clear();
}

// The index in the frame `sequence`, if the body is one of its `count`.
bool IndexInFrame(uint64_t body, uint64_t sequence, size_t count, size_t* index) {
  *index = static_cast<size_t>(body - BodyNumber(sequence, 0));
  return body >= BodyNumber(sequence, 0) && *index < count;
}

}  // namespace

void FrameApplier::Apply(session::PartitionId partition, uint64_t sequence, const v1::Frame& frame,
                         rocksdb::WriteBatch* batch) {
  uses_.assign(static_cast<size_t>(frame.bodies_size()), 0);
  frame_ = &frame;
  for (const v1::Record& record : frame.records())
    ApplyRecord(partition, sequence, record, batch);
  KeepBodies(partition, sequence, frame, batch);
}

// Puts the bodies that a queue took.
void FrameApplier::KeepBodies(session::PartitionId partition, uint64_t sequence,
                              const v1::Frame& frame, rocksdb::WriteBatch* batch) {
  for (const v1::Body& body : frame.bodies()) {
    size_t index = 0;
    if (!IndexInFrame(body.number(), sequence, uses_.size(), &index) || uses_[index] == 0) {
      continue;
    }
    bodies_->Add(partition, body.number(), std::exchange(uses_[index], 0), /*is_new=*/true);
    body.message().SerializeToString(&scratch_);
    batch->Put(database_->family(Family::kBodies), AsSlice(BodyKey(partition, body.number())),
               scratch_);
  }
}

void FrameApplier::ApplyRecord(session::PartitionId partition, uint64_t sequence,
                               const v1::Record& record, rocksdb::WriteBatch* batch) {
  if (record.session() == 0 && ApplyEntryRecord(database_, partition, record, batch)) return;
  CachedRow* cached = rows_->Load({partition, record.session()});
  if (cached->life == RowLife::kAbsent && record.has_connected()) rows_->Create(cached);
  if (cached->life != RowLife::kLive) return;
  rows_->Touch(cached);
  ApplyToSession(cached, sequence, record, batch);
  if (cached->row.may_share_bodies && !cached->row.garbage.empty()) sweeper_->Add(cached->key);
}

void FrameApplier::ApplyToSession(CachedRow* cached, uint64_t sequence, const v1::Record& record,
                                  rocksdb::WriteBatch* batch) {
  SessionRow& row = cached->row;
  switch (record.record_case()) {
    case v1::Record::kConnected:
      ApplyConnected(record.connected(), &row);
      break;
    case v1::Record::kDisconnected:
      ApplyDisconnected(record.disconnected(), &row);
      break;
    case v1::Record::kWillDone:
      row.will.clear();
      row.will_due = kNever;
      break;
    case v1::Record::kEnded:
      row.End();
      payload_uses_->Release(cached->key, row.queue, 0, UINT64_MAX);
      cached->life = RowLife::kEnded;
      sweeper_->Add(cached->key);
      break;
    case v1::Record::kSubscribed:
      ApplySubscribed(cached, record.subscribed(), batch);
      break;
    case v1::Record::kUnsubscribed:
      batch->Delete(database_->family(Family::kState),
                    SubscriptionKey(cached->key, record.unsubscribed().filter()));
      break;
    case v1::Record::kEnqueued:
      ApplyEnqueued(cached, sequence, record.enqueued(), batch);
      break;
    case v1::Record::kSent:
      row.Send(record.sent().sequence(), static_cast<PacketId>(record.sent().packet_id()),
               record.sent().delivery());
      break;
    case v1::Record::kReleased:
      row.Release(record.released().sequence());
      break;
    case v1::Record::kCompleted:
      ApplyCompleted(cached, sequence, record.completed());
      break;
    case v1::Record::kDroppedOldest:
      row.DropOldest(record.dropped_oldest().below(), record.dropped_oldest().cost());
      payload_uses_->Release(cached->key, row.queue, 0, record.dropped_oldest().below());
      break;
    case v1::Record::kErased:
      ApplyErased(cached, record.erased(), batch);
      break;
    case v1::Record::kNextPacketId:
      row.next_packet_id = static_cast<PacketId>(record.next_packet_id().packet_id());
      break;
    case v1::Record::kInboundTaken:
      row.TakeInbound({static_cast<PacketId>(record.inbound_taken().packet_id()),
                       record.inbound_taken().once()});
      break;
    case v1::Record::kInboundReleased:
      row.ReleaseInbound(static_cast<PacketId>(record.inbound_released().packet_id()));
      break;
    case v1::Record::kPutEntry:  // these two are of no session
    case v1::Record::kEraseEntry:
    case v1::Record::RECORD_NOT_SET:  // of a later version that may be skipped
      break;
  }
}

void FrameApplier::ApplyEnqueued(CachedRow* cached, uint64_t sequence, const v1::Enqueued& enqueued,
                                 rocksdb::WriteBatch* batch) {
  if (!cached->row.Enqueue(enqueued.sequence(), static_cast<PacketId>(enqueued.packet_id()),
                           enqueued.cost(), enqueued.body())) {
    return;
  }
  const v1::Message* message = &enqueued.message();
  if (enqueued.body() != 0) {
    size_t index = 0;
    if (IndexInFrame(enqueued.body(), sequence, uses_.size(), &index)) {
      ++uses_[index];
      message = &frame_->bodies(static_cast<int>(index)).message();
    } else {
      bodies_->Add(cached->key.partition, enqueued.body(), 1, /*is_new=*/false);
    }
  }
  if (cached->row.of_stream)
    AddToIndex(database_, cached->key, message->topic(), enqueued.sequence(), batch);
  if (enqueued.has_payload())
    payload_uses_->Add(cached->key, enqueued.sequence(), enqueued.payload(), batch);
  enqueued.SerializeToString(&scratch_);
  batch->Put(database_->family(Family::kQueue), AsSlice(QueueKey(cached->key, enqueued.sequence())),
             scratch_);
}

void FrameApplier::ApplyCompleted(CachedRow* cached, uint64_t sequence,
                                  const v1::Completed& completed) {
  uint64_t body = 0;
  cached->row.Complete(completed.sequence(), completed.cost(), &body);
  payload_uses_->Release(cached->key, cached->row.queue, completed.sequence(),
                         completed.sequence());
  size_t index = 0;
  if (body == 0) return;
  if (IndexInFrame(body, sequence, uses_.size(), &index)) {
    --uses_[index];
  } else {
    bodies_->Release(cached->key.partition, body);
  }
}

// The entry stays, because a row that lists each gap of a stream would grow without a bound.
void FrameApplier::ApplyErased(CachedRow* cached, const v1::Erased& erased,
                               rocksdb::WriteBatch* batch) {
  SessionRow& row = cached->row;
  const uint64_t sequence = erased.sequence();
  if (!row.queue.Queued(sequence)) return;
  row.queued_bytes -= std::min(row.queued_bytes, erased.cost());
  if (erased.body() != 0) bodies_->Release(cached->key.partition, erased.body());
  payload_uses_->Release(cached->key, QueueOutline(), sequence, sequence);
  RemoveFromIndex(database_, cached->key, erased.topic(), sequence, batch);
  v1::Enqueued blank;
  blank.set_sequence(sequence);
  blank.set_erased(true);
  batch->Put(database_->family(Family::kQueue), AsSlice(QueueKey(cached->key, sequence)),
             blank.SerializeAsString());
}

void FrameApplier::ApplySubscribed(CachedRow* cached, const v1::Subscribed& subscribed,
                                   rocksdb::WriteBatch* batch) {
  // The filter is in the key.
  v1::Subscribed options = subscribed;
  options.clear_filter();
  options.SerializeToString(&scratch_);
  batch->Put(database_->family(Family::kState), SubscriptionKey(cached->key, subscribed.filter()),
             scratch_);
}

}  // namespace skein::storage
