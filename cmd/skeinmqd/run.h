// The whole of skeinmqd, but for main().
#pragma once

#include <functional>
#include <memory>

#include "broker/session/store.h"

namespace rocksdb {
class FileSystem;
}

namespace skein {

// What a program can put below and above the store. skeinmqd itself sets neither.
struct StoreLayers {
  using StorePtr = std::unique_ptr<session::SessionStore>;

  std::shared_ptr<rocksdb::FileSystem> file_system;  // null: the operating system's
  // Returns what a shard uses in place of its store.
  std::function<StorePtr(StorePtr)> wrap = std::identity();
};

// Reads the command line and runs the broker until SIGTERM or SIGINT. Returns the exit code.
int RunSkeinmqd(int argc, char** argv, const StoreLayers& layers = {});

}  // namespace skein
