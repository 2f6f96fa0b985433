// Which user is tied to a client id, or to the name in a certificate.
//
// Purpose: answers at each login, without a scan. A user that is tied to its own name is found in
// the table itself, so only other ties take memory here. Owner: Directory. Thread: OnUpdate() on
// the catalog's shard, the rest on any. Limits: a replaced table is scanned once.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "broker/access/catalog/catalog.h"
#include "broker/base/mutex.h"

namespace skein::users {

class Ties {
 public:
  // Reads a stored user's tie: TiedIdOf() or TiedCertificateOf().
  using Reader = std::string_view (*)(std::string_view value);

  explicit Ties(Reader tie_of) : tie_of_(tie_of) {}

  void OnUpdate(const catalog::Update& update);

  bool IsTied(const catalog::Table& table, std::string_view user_name, std::string_view tie) const;
  // Returns a user other than `user_name` that has this tie, or an empty string.
  // `table` is the catalog's table, possibly with one more batch applied. That batch must not give
  // one tie to two users.
  std::string OtherUser(const catalog::Table& table, std::string_view user_name,
                        std::string_view tie) const;

 private:
  // A client id has several users only if release 25255be has stored them.
  using UsersById = absl::flat_hash_map<std::string, absl::InlinedVector<std::string, 1>>;

  std::string_view IndexedTieOf(const std::optional<catalog::Entry>& entry) const;

  const Reader tie_of_;
  mutable Mutex mutex_;
  UsersById users_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::users
