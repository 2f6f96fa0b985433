#include "broker/shard/topology/connected_users.h"

namespace skein::shard {

// The number of descriptors is a bound, too, and is not known as a count of connections. So users
// are compared with all connections that have logged in.
bool ConnectedUsers::AdmitToReserve(int fd, uint16_t listener, Excess excess) {
  const MutexLock lock(mutex_);
  UserLedger& of_listener = of_listeners_[listener];
  if (excess.of_node && !of_node_.HasHeavyUser(of_node_.total())) return false;
  if (excess.of_listener && !of_listener.HasHeavyUser(of_listener.total())) return false;
  in_reserve_[fd] = excess;
  return true;
}

bool ConnectedUsers::LogIn(int fd, uint16_t listener, std::string_view user_name) {
  const UserKey user = KeyOfUser(user_name);
  const MutexLock lock(mutex_);
  UserLedger& of_listener = of_listeners_[listener];
  if (const auto reserved = in_reserve_.extract(fd)) {
    const Excess excess = reserved.mapped();
    if (excess.of_node && !of_node_.Spares(user, of_node_.total())) return false;
    if (excess.of_listener && !of_listener.Spares(user, of_listener.total())) return false;
  }
  if (!logged_in_.emplace(fd, user).second) return true;
  of_node_.Add(user, 1);
  of_listener.Add(user, 1);
  return true;
}

void ConnectedUsers::Forget(int fd, uint16_t listener) {
  const MutexLock lock(mutex_);
  in_reserve_.erase(fd);
  const auto user = logged_in_.extract(fd);
  if (!user) return;
  of_node_.Subtract(user.mapped(), 1);
  of_listeners_[listener].Subtract(user.mapped(), 1);
}

}  // namespace skein::shard
