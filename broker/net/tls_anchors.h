// Hashes of what vouches for a TLS client: a pre-shared key, or a root authority.
//
// Purpose: see TlsContext::AnchorOf(). The hashes are stored, so they never change
// (docs/internals/formats.md). Thread: any. For .cc files of this folder only.
#pragma once

#include <openssl/x509.h>

#include <cstdint>
#include <span>
#include <string_view>

#include "broker/net/tls_files.h"

namespace skein::net {

// Neither returns 0.
uint64_t AnchorOfKey(std::string_view identity, std::string_view key);
uint64_t AnchorOfAuthority(const X509* authority);
inline bool IsAnchorOfKey(uint64_t anchor) {
  return (anchor & 1) != 0;
}

// Returns the highest of the `trusted` certificates above a client's own and its chain, which may
// be null. Returns null if none has issued them.
const X509* FindRoot(std::span<const X509Ptr> trusted, X509* own, STACK_OF(X509) * chain);

}  // namespace skein::net
