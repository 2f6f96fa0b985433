// The certificates of a TLS listener, and which of them a client is shown.
//
// Purpose: of those whose names cover the client's SNI, the first of each key type is offered, and
// OpenSSL takes one that the client can verify: RSA beside ECDSA. Without a match it is the first
// certificate, and those of other key types that have its names. Owner: TlsContext; a reload may
// hand it on. Thread: immutable after Load(), any thread. For .cc files of this folder only.
#pragma once

#include <openssl/ssl.h>

#include <memory>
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

  // Connections of `ctx`, which this outlives, are shown these. Fails for a certificate that is too
  // weak for its security level.
  absl::Status Serve(SSL_CTX* ctx) const;

  std::vector<CertificateInfo> Describe() const;

 private:
  struct Entry {
    std::string file;
    X509Ptr leaf;
    KeyPtr key;
    std::vector<X509Ptr> chain;
    bool is_default = false;
  };

  static absl::StatusOr<Entry> Read(const TlsCertificate& files);
  // The client has named a host that one of them covers.
  bool CoversRequest(const SSL* ssl) const;
  static bool Covers(const Entry& entry, const SSL* ssl);
  static int OnServerName(SSL* ssl, int* alert, void* self);
  static int Choose(SSL* ssl, void* self);

  std::vector<Entry> entries_;
};

}  // namespace skein::net
