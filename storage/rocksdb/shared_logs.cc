#include "storage/rocksdb/shared_logs.h"

#include <utility>

#include <google/protobuf/arena.h>
#include <rocksdb/write_batch.h>

#include "broker/base/check.h"
#include "skein/storage/v1/record.pb.h"
#include "storage/rocksdb/checkpointer.h"

namespace skein::storage {

SharedLogs::SharedLogs(uint32_t partitions)
    : complete_(partitions),
      installing_(partitions),
      keeps_frames_(partitions),
      waiting_(partitions),
      found_(partitions) {
  for (std::atomic<uint64_t>& complete : complete_)
    complete.store(kAllComplete);
}

void SharedLogs::SetFound(replication::FoundLog found, session::PartitionId partition) {
  waiting_[partition].assign(found.tail.begin(), found.tail.end());
  if (!found.tail.empty()) SetComplete(partition, found.end.complete);
  found_[partition] = std::move(found);
}

replication::FoundLog SharedLogs::TakeFound(session::PartitionId partition) {
  return std::exchange(found_[partition], {});
}

PartitionStates::Position SharedLogs::end(session::PartitionId partition) const {
  const replication::FoundLog& found = found_[partition];
  if (found.tail.empty()) return {found.end.complete, found.end.complete_chain};
  return {found.tail.back().sequence, found.tail.back().chain};
}

void SharedLogs::Cut(session::PartitionId partition, uint64_t from) {
  std::deque<replication::LogFrame>& frames = waiting_[partition];
  while (!frames.empty() && frames.back().sequence >= from)
    frames.pop_back();
}

void SharedLogs::Apply(PartitionStates* states, Checkpointer* checkpointer,
                       rocksdb::WriteBatch* batch) {
  google::protobuf::Arena arena;
  for (session::PartitionId partition = 0; partition < waiting_.size(); ++partition) {
    std::deque<replication::LogFrame>& frames = waiting_[partition];
    if (frames.empty() || installing(partition)) continue;
    const uint64_t complete = this->complete(partition);
    for (; !frames.empty() && frames.front().sequence <= complete; frames.pop_front()) {
      const replication::LogFrame& next = frames.front();
      auto* const frame = google::protobuf::Arena::CreateMessage<v1::Frame>(&arena);
      const std::string_view records = ReopenFrame(*next.bytes).serialized;
      SKEIN_CHECK(frame->ParseFromArray(records.data(), static_cast<int>(records.size())));
      states->Apply(partition, {next.sequence, next.chain}, *frame, batch);
      checkpointer->Applied(partition, next.sequence, next.bytes->size());
    }
  }
}

}  // namespace skein::storage
