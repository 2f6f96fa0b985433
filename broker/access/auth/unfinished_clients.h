// The clients that have waited for answers about topics, and have not got them all.
//
// Purpose: the next connection of such a client inherits the answers that have arrived, so each
// attempt gets further than the last. Owner and thread: confined to a shard; no I/O and no clock.
// Limits: two generations, each of kGenerationMs and about kGenerationBytes. A client that is
// forgotten is asked about again.
#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "broker/access/auth/principal.h"
#include "broker/base/types.h"

namespace skein::auth {

class UnfinishedClients {
 public:
  static constexpr TimeMs kGenerationMs = 300'000;
  static constexpr size_t kGenerationBytes = size_t{8} << 20;

  // Replaces the entry with that client id. Returns the replaced one if it is of an earlier
  // connection with the same user, credential, address and listener; otherwise null.
  // most_bytes: of both generations.
  PrincipalPtr Add(PrincipalPtr client, TimeMs now, uint64_t most_bytes = 2 * kGenerationBytes);
  // Does nothing if the entry is of another connection.
  void Remove(const Principal& client);
  void RemoveIf(const std::function<bool(const Principal&)>& matches);

 private:
  struct Entry {
    PrincipalPtr client;
    size_t bytes = 0;
  };
  using Entries = absl::flat_hash_map<std::string, Entry>;  // by client id

  PrincipalPtr Extract(const std::string& client_id);

  Entries newer_;
  Entries older_;
  size_t newer_bytes_ = 0;
  TimeMs newer_since_ = 0;
};

}  // namespace skein::auth
