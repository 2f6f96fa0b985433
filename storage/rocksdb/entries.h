// The broker's own entries in the state family.
//
// Purpose: writes, reads and checks entries. A partition's entries follow from its frames alone
// ("blind" state in partition_states.h). The node's own entries are in no frame, and are written
// together with the log. Thread: any; it uses the database and its arguments only. Errors: a
// failing read and a damaged entry end the process, with advice.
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

// Returns false, and does nothing, if the record is about a session and not an entry.
bool ApplyEntryRecord(Database* database, session::PartitionId partition, const v1::Record& record,
                      rocksdb::WriteBatch* batch);

// Decodes a key of the kind StateKind::kEntry and its value. Returns nullopt if either is damaged.
std::optional<session::StoredEntry> DecodeEntry(std::string_view key, std::string_view value);

// Reads as of `snapshot`, or the current state if it is null. The caller has to honour
// request.after.
session::EntryPage ReadEntryPage(Database* database, const rocksdb::Snapshot* snapshot,
                                 const session::EntryRead& request);

// Answers a read whose session number is 0, from the current state.
void ReadScheduledPage(Database* database, const session::QueueRead& request,
                       session::QueuePage* page);

}  // namespace skein::storage
