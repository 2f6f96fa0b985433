// How many network connections of a node each user has.
//
// Purpose: a connection's user is known only after its login. So at a bound of connections, while
// some user is heavy, a new connection is accepted into the reserve, and is refused at its login if
// its user is heavy (docs/adr/0022). A connection is named by its descriptor, which stays the same
// while it moves between shards or is relayed. Owner: Listeners. Thread: any. Limits: an entry for
// each connection that has logged in or is in the reserve.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "broker/base/mutex.h"
#include "broker/base/user_ledger.h"

namespace skein::shard {

class ConnectedUsers {
 public:
  // The bounds that a new connection exceeds.
  struct Excess {
    bool of_node = false;
    bool of_listener = false;
  };

  // Returns false if no user is heavy; the connection is then refused as usual.
  bool AdmitToReserve(int fd, uint16_t listener, Excess excess);
  // Counts the connection for its user, once. Returns false if the connection is in the reserve and
  // the user is heavy.
  bool LogIn(int fd, uint16_t listener, std::string_view user_name);
  // Call before the descriptor is closed.
  void Forget(int fd, uint16_t listener);

 private:
  Mutex mutex_;
  absl::flat_hash_map<int, Excess> in_reserve_ ABSL_GUARDED_BY(mutex_);  // until the login
  absl::flat_hash_map<int, UserKey> logged_in_ ABSL_GUARDED_BY(mutex_);
  UserLedger of_node_ ABSL_GUARDED_BY(mutex_);
  std::map<uint16_t, UserLedger> of_listeners_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::shard
