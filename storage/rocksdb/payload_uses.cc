#include "storage/rocksdb/payload_uses.h"

#include <rocksdb/write_batch.h>

#include "skein/storage/v1/record.pb.h"
#include "storage/log/message_codec.h"
#include "storage/rocksdb/parse_proto.h"
#include "storage/rocksdb/prefix_scan.h"

namespace skein::storage {

std::optional<PayloadId> ParsePayloadUse(std::string_view value) {
  v1::PayloadId id;
  return ParseProto(value, &id) ? DecodePayloadId(id) : std::nullopt;
}

absl::Status PayloadUses::Load(session::PartitionId partition) {
  PrefixScan each(&database_, Family::kState, StateKey(partition, StateKind::kPayloadUse).view());
  for (; each.valid(); each.Next()) {
    const std::optional<PayloadUse> use = ParsePayloadUseKey(each.key());
    const std::optional<PayloadId> id = ParsePayloadUse(each.value());
    if (!use || !id) return absl::DataLossError("the use of a large payload is damaged");
    uses_[partition].insert_or_assign(*use, store_.Hold(*id));
  }
  if (each.status().ok()) return absl::OkStatus();
  return absl::DataLossError("reading the uses of large payloads: " + each.status().ToString());
}

void PayloadUses::Forget(session::PartitionId partition) {
  uses_[partition].clear();
  std::erase_if(released_, [partition](const auto& each) { return each.first == partition; });
}

void PayloadUses::Add(const session::SessionKey& key, uint64_t sequence,
                      const v1::PayloadId& payload, rocksdb::WriteBatch* batch) {
  const std::optional<PayloadId> id = DecodePayloadId(payload);
  database_.CheckRow(id.has_value(), "the name of a large payload");
  if (!id) return;
  uses_[key.partition].insert_or_assign(PayloadUse{key.number, sequence}, store_.Hold(*id));
  batch->Put(database_.family(Family::kState), AsSlice(PayloadUseKey(key, sequence)),
             payload.SerializeAsString());
}

void PayloadUses::ReleaseSome(const session::SessionKey& key, const QueueOutline& queue,
                              uint64_t first, uint64_t last) {
  auto& uses = uses_[key.partition];
  const PayloadUse end{key.number, last};
  for (auto use = uses.lower_bound({key.number, first}); use != uses.end() && use->first <= end;) {
    if (queue.Queued(use->first.sequence)) {
      ++use;
      continue;
    }
    released_.emplace_back(key.partition, use->first);
    store_.Release(key.partition, std::move(use->second));
    use = uses.erase(use);
  }
}

void PayloadUses::Write(rocksdb::WriteBatch* batch) {
  for (const auto& [partition, use] : released_) {
    batch->Delete(database_.family(Family::kState),
                  AsSlice(PayloadUseKey({partition, use.session}, use.sequence)));
  }
  released_.clear();
}

}  // namespace skein::storage
