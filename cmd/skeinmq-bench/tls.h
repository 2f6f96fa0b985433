// TLS for the generator's connections: full handshakes, no resumption. One thread.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/statusor.h"

struct ssl_ctx_st;
struct ssl_st;

namespace skein::bench {

struct FreeTls {
  void operator()(ssl_ctx_st* context) const;
  void operator()(ssl_st* stream) const;
};
using TlsContext = std::unique_ptr<ssl_ctx_st, FreeTls>;
using TlsStream = std::unique_ptr<ssl_st, FreeTls>;

// Trusts servers whose certificate an authority in that file has signed, whatever their name.
absl::StatusOr<TlsContext> MakeTlsContext(const std::string& ca_file, const std::string& groups);
// On a connected socket; the first read or write begins the handshake.
TlsStream MakeTlsStream(ssl_ctx_st* context, int fd);

// As read() and send(). errno is EAGAIN when the handshake or the socket has to be waited for, and
// EPROTO when TLS has failed: see TlsError().
ssize_t TlsRead(ssl_st* stream, char* buffer, size_t size);
ssize_t TlsWrite(ssl_st* stream, const char* bytes, size_t size);
// The last call waits for room in the socket, not for the peer.
bool TlsWantsRoom(const ssl_st* stream);
std::string TlsError();

}  // namespace skein::bench
