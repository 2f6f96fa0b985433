// The certificates of a TLS listener, and which of them a client is shown.
//
// Purpose: among the certificates that cover the client's SNI, the first of each key type (RSA,
// ECDSA) is offered. OpenSSL picks one that the client can verify. If none covers the SNI, the
// first certificate is offered, along with certificates of other key types that have the same
// names. Owner: TlsContext; a reload may pass this object to the next context. Thread: immutable
// after Load(), any thread. For .cc files of this folder only.
#pragma once

#include <openssl/ssl.h>

#include <memory>
#include <optional>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/net/tls_context.h"
#include "broker/net/tls_files.h"

namespace skein::net {

class ServerCertificates {
 public:
  // INVALID_ARGUMENT names the file and what is wrong with it.
  static absl::StatusOr<std::shared_ptr<const ServerCertificates>> Load(
      const std::vector<TlsCertificate>& files);

  // Makes `ctx` present these certificates; this object must outlive `ctx`. Fails if a certificate
  // is too weak for the security level of `ctx`.
  absl::Status Serve(SSL_CTX* ctx) const;

  // Of all certificates and their chains, in seconds since 1970. Nothing: there are none.
  std::optional<int64_t> FirstExpiry() const;

 private:
  struct Entry {
    std::string file;
    X509Ptr leaf;
    KeyPtr key;
    std::vector<X509Ptr> chain;
    bool is_default = false;
  };

  static absl::StatusOr<Entry> Read(const TlsCertificate& files);
  // True if one of the certificates covers the client's SNI.
  bool CoversRequest(const SSL* ssl) const;
  static bool Covers(const Entry& entry, const SSL* ssl);
  static int OnServerName(SSL* ssl, int* alert, void* self);
  static int Choose(SSL* ssl, void* self);

  std::vector<Entry> entries_;
};

}  // namespace skein::net
