// The broker's own entries in the state family.
//
// Purpose: writes, reads and checks them. They are blind state (partition_states.h); those of the
// node are in no frame, and are written with the log. Thread: any; it uses the database and its
// arguments only. Errors: a failing read and a damaged entry end the process, with advice.
#pragma once

#include <optional>
#include <string_view>

#include "broker/session/store.h"

namespace rocksdb {
class Snapshot;
class WriteBatch;
}  // namespace rocksdb
namespace skein::storage::v1 {
class Record;
}

namespace skein::storage {

class Database;

// False: the record is of a session.
bool ApplyEntryRecord(Database* database, session::PartitionId partition, const v1::Record& record,
                      rocksdb::WriteBatch* batch);

// From a key of the kind StateKind::kEntry and its value. None: one of them is damaged.
std::optional<session::StoredEntry> DecodeEntry(std::string_view key, std::string_view value);

// As of the snapshot; null: as of now. request.after is the caller's business.
session::EntryPage ReadEntryPage(Database* database, const rocksdb::Snapshot* snapshot,
                                 const session::EntryRead& request);

}  // namespace skein::storage
