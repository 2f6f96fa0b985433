// Encrypts cursors that name nodes, before a tenant gets them.
//
// Purpose: the tenant can neither read nor forge them. The key is random and lives as long as the
// object, so only one node opens a cursor, and only until it restarts. Owner: TenantGateway.
// Thread: any; immutable.
#pragma once

#include <array>
#include <optional>
#include <string>

namespace skein::admin {

class CursorSeal {
 public:
  CursorSeal();

  // The length of the result is the same for most clusters. Nothing: OpenSSL has failed.
  std::optional<std::string> Seal(const std::string& tenant, std::string cursor) const;
  // Nothing: this object has not sealed it for this tenant.
  std::optional<std::string> Open(const std::string& tenant, const std::string& sealed) const;

 private:
  static constexpr size_t kKeyBytes = 32;

  // AES-GCM, in place. `bytes` has the nonce, the tag, and then the text.
  bool Crypt(bool seals, const std::string& tenant, std::string* bytes) const;

  std::array<unsigned char, kKeyBytes> key_ = {};
  bool has_key_;
};

}  // namespace skein::admin
