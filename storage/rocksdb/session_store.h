// A shard's end of the store on disk.
//
// Purpose: the ports broker/session/store.h, broker/shard/replication/logs.h and payloads.h over
// the committer and the reader. Thread: confined to its shard. Life: made by Store, which outlives
// it. What was not committed when it goes is forgotten, as after a crash.
#pragma once

#include <memory>

#include "broker/base/types.h"
#include "broker/session/store.h"

namespace skein::storage {

class Committer;

std::unique_ptr<session::SessionStore> MakeRocksSessionStore(Committer* committer, ShardId shard);

}  // namespace skein::storage
