#include "storage/rocksdb/kept_note.h"

#include <string>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "absl/strings/str_cat.h"
#include "skein/storage/v1/state.pb.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"

namespace skein::storage {
namespace {

Key KeptKey(session::PartitionId partition) {
  return Key().AddU8('K').AddU16(static_cast<uint16_t>(partition));
}

}  // namespace

void WriteKept(Database* database, session::PartitionId partition, const replication::Kept& kept,
               rocksdb::WriteBatch* batch) {
  v1::Kept note;
  note.set_epoch(kept.epoch);
  note.set_life(kept.life);
  note.set_owner(kept.owner);
  note.set_in_doubt(kept.in_doubt);
  for (const replication::Copy& copy : kept.waits_for) {
    v1::CopyName& name = *note.add_waits_for();
    name.set_node(copy.node);
    name.set_store(copy.store);
  }
  batch->Put(database->family(Family::kDefault), AsSlice(KeptKey(partition)),
             note.SerializeAsString());
}

absl::StatusOr<replication::Kept> ReadKept(Database* database, session::PartitionId partition) {
  std::string value;
  const rocksdb::Status status =
      database->db()->Get(rocksdb::ReadOptions(), database->family(Family::kDefault),
                          AsSlice(KeptKey(partition)), &value);
  if (status.IsNotFound()) return absl::NotFoundError("it has one copy");
  v1::Kept note;
  if (!status.ok() || !note.ParseFromString(value)) {
    return absl::DataLossError(absl::StrCat(
        "what is kept of partition ", partition,
        " cannot be read: ", status.ok() ? std::string("it is damaged") : status.ToString()));
  }
  replication::Kept kept{note.epoch(), note.life(), note.owner(), note.in_doubt(), {}};
  for (const v1::CopyName& name : note.waits_for())
    kept.waits_for.push_back({static_cast<replication::NodeNumber>(name.node()), name.store()});
  return kept;
}

absl::Status ForgetAllKept(Database* database) {
  rocksdb::WriteBatch batch;
  for (session::PartitionId partition = 0; partition < database->partitions(); ++partition)
    batch.Delete(database->family(Family::kDefault), AsSlice(KeptKey(partition)));
  rocksdb::WriteOptions options;
  options.sync = true;
  const rocksdb::Status status = database->db()->Write(options, &batch);
  return status.ok() ? absl::OkStatus() : absl::UnavailableError(status.ToString());
}

}  // namespace skein::storage
