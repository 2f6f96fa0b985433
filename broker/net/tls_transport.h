// TLS on one connection: of a client as its server, and between nodes.
//
// Purpose: see transport.h; the handshake is driven by Read() and Flush(), about half a millisecond
// of the shard's time. Limits: one record (16 KiB) of input and of output while they are under way;
// nothing is held when the connection is idle but OpenSSL's own state. One call of Write() takes up
// to 16 KiB, cuts them into records (tls_record_size.h), and writes these with one system call.
// What the descriptor refuses stays inside until Flush() or the next Write() got rid of it: what
// was taken is never wanted again, and what comes next may be anything. Handshake messages are not
// cut, because many small stacks cannot join them again.
#pragma once

#include <memory>
#include <string>

#include "broker/net/tls_context.h"
#include "broker/net/transport.h"

namespace skein::net {

// below: what lies under TLS (a PROXY header); null: the descriptor itself. Null: no memory.
std::unique_ptr<Transport> MakeTlsTransport(std::shared_ptr<const TlsContext> context,
                                            std::unique_ptr<Transport> below, int fd);

// To another node, whose certificate must have `name` among its DNS names. context: wants
// certificates of clients. dialed: this side opened the connection, and begins. Null: no memory.
std::unique_ptr<Transport> MakePeerTransport(std::shared_ptr<const TlsContext> context, int fd,
                                             const std::string& name, bool dialed);

// PEM files. ca_file: empty: what the system trusts. cert_file, key_file: both or none.
struct TlsClientOptions {
  std::string ca_file;
  std::string cert_file;
  std::string key_file;
  std::string alpn;  // empty: none; at most 255 bytes
};

// To a server whose certificate must be for `host`, a name or an address. The files are read now;
// INVALID_ARGUMENT names one that cannot be used.
absl::StatusOr<std::unique_ptr<Transport>> MakeClientTransport(const TlsClientOptions& options,
                                                               int fd, const std::string& host);

}  // namespace skein::net
