// Handshakes with pre-shared keys, for TLS 1.2 (RFC 4279) and TLS 1.3 (RFC 8446 2.2).
//
// Purpose: gives OpenSSL the keys, and tells which identity a handshake has proven. Thread: any.
// For .cc files of this folder only.
#pragma once

#include <openssl/ssl.h>

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "broker/base/preshared_keys.h"

namespace skein::net {

// Makes the context accept the keys that each connection is given. hint: may be empty.
absl::Status ServePresharedKeys(const std::string& hint, SSL_CTX* ctx);
// The keys must outlive the connection, or the next call. Null: none.
void SetPresharedKeys(const PresharedKeys* keys, SSL* ssl);

// --- only after the handshake has finished

// Returns an empty text if the handshake used no key, even if the client has offered an identity.
// The text lives as long as the connection.
std::string_view ProvenPskIdentity(const SSL* ssl);

// The key of that identity. It lives as long as the connection's keys.
std::string_view ProvenPresharedKey(const SSL* ssl);

// Replaces the connection's keys by the one that it used. The caller keeps the result alive.
PresharedKeysPtr KeepOnlyProvenKey(SSL* ssl);

// True if `keys`, which may be null, have the connection's key under the same identity.
bool HasKeyOf(const SSL* ssl, const PresharedKeys* keys);

}  // namespace skein::net
