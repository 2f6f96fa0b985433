// The credentials that this node has, or has had.
//
// Purpose: a will may name a credential that this node lacks. That is a revocation only if the node
// has had it. Otherwise the credential has not arrived yet, or is another node's (docs/adr/0077).
// Owner: Security. Thread: Knows() on any; the rest on one. Limits: 16 bytes for each present
// credential, and for the latest kMostFormer others.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "broker/base/mutex.h"

namespace skein::auth {

class CredentialHistory {
 public:
  using Key = uint64_t;
  static constexpr size_t kMostFormer = 1'000'000;

  // Of a user's entry in a file, or of a listener's authenticator or TLS anchor.
  static Key KeyOf(std::string_view user_or_listener, uint64_t proof);

  explicit CredentialHistory(size_t most_former = kMostFormer) : most_former_(most_former) {}

  // All other credentials become former ones.
  void SetPresent(std::vector<Key> keys);
  bool Knows(Key key) const;
  // The first call adds what the file has. Then it writes the file, if that lacks something.
  absl::Status KeepIn(const std::string& file);

 private:
  absl::Status Read(const std::string& file);
  // former: the latest first. It may overlap with `present`.
  void Set(std::vector<Key> present, const std::vector<Key>& former);

  const size_t most_former_;
  std::vector<Key> keys_;  // the present ones, ascending; then the former ones, the latest first
  size_t present_ = 0;
  Guarded<std::shared_ptr<const std::vector<Key>>> sorted_{std::make_shared<std::vector<Key>>()};
  bool read_ = false;
  bool written_ = false;
};

}  // namespace skein::auth
