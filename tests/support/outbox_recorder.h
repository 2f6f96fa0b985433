// Records which messages a node puts into its outbox, and for which partitions.
//
// Purpose: two exceptions of docs/guarantees.md apply only to such messages, and no client can
// tell them from others. tests/cluster/outbox_record.py reads the file for the checker:
//
//   session PARTITION CLIENT-ID      a durable client has connected
//   message PARTITION,... PAYLOAD    a message has entered an outbox; only the payload's start
//
// Client ids and payloads are hexadecimal. A line is written before the store gets its record, so
// a kill loses none. All shards and nodes can share one file. Thread: confined to the shard.
// Errors: aborts if the file cannot be written.
#pragma once

#include <memory>
#include <string>

#include "broker/session/store.h"

namespace skein::testing_support {

// Returns a store that passes every call on to `store`, and appends to the file at `path`.
std::unique_ptr<session::SessionStore> RecordOutbox(const std::string& path,
                                                    std::unique_ptr<session::SessionStore> store);

}  // namespace skein::testing_support
