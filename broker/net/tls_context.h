// What a TLS listener needs to know, ready for use.
//
// Purpose: certificates with their keys, client authorities, revocation list and rules of one
// listener, loaded as a whole: TLS 1.3, and TLS 1.2 with ECDHE and an AEAD unless `ciphers` names
// others; no renegotiation, no compression. Owner: shared by the listener and its connections; a
// reload makes a new one, and connections keep theirs. Thread: immutable after Load(), any thread.
//
// Several certificates are chosen by SNI and key type (tls_certificates.h).
// Clients resume by ticket (tls_tickets.h) or by session id (tls_sessions.h). Both are valid as
// long as what decides about clients (authorities, revocation list, whether a certificate is
// required, pre-shared keys) stays the same, also over reloads: so a reload of a certificate keeps
// sessions resumable, and a revoked client cannot resume. With pre-shared keys no ticket is issued.
// Revocation lists must be signed by authorities of client_ca_file.
// The client's own certificate needs a list of its authority; those above it are asked about if
// there is one. A list that is overdue refuses all whom it is about.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/base/pem_texts.h"
#include "broker/base/preshared_keys.h"
#include "broker/net/tls_record_size.h"

struct ssl_st;

namespace skein::net {

class ServerCertificates;

struct TlsCertificate {
  std::string cert_file;          // PEM: the certificate, then those that lead to its authority
  std::string key_file;           // PEM
  std::string key_password_file;  // empty: the key is not encrypted
};

struct TlsOptions {
  enum class ClientCertificates : uint8_t { kNone, kOptional, kRequired };

  std::vector<TlsCertificate> certificates;  // at least one, unless there are keys
  // Null: none. The caller keeps them alive while the context is in force. The context does not,
  // because connections keep old contexts, and each would hold the keys of a whole fleet.
  PresharedKeysPtr preshared_keys;
  std::string psk_hint;
  ClientCertificates client_certificates = ClientCertificates::kNone;
  std::string client_ca_file;  // PEM; needed unless kNone
  std::string crl_file;        // PEM; empty: nothing is revoked
  bool only_tls13 = false;
  std::string ciphers;       // of TLS 1.2, OpenSSL's notation; empty: ECDHE with an AEAD
  std::string ciphersuites;  // of TLS 1.3; empty: OpenSSL's
  bool resumption = true;
  size_t session_cache_bytes = size_t{32} << 20;
  uint16_t record_bytes = TlsRecordSize::kLargest;  // see TlsRecordSize
  std::string alpn = "mqtt";  // chosen when the client offers it; "http/1.1" for WebSocket
};

class TlsContext {
 public:
  // INVALID_ARGUMENT names the file and what is wrong with it. previous: the context that this one
  // replaces, or null.
  static absl::StatusOr<std::shared_ptr<const TlsContext>> Load(const TlsOptions& options,
                                                                const TlsContext* previous);
  // The same with the certificates of this one, whose files are not read.
  absl::StatusOr<std::shared_ptr<const TlsContext>> ReloadClientChecks(
      const TlsOptions& options) const;
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;

  // A new server side, owned by the caller. Null: no memory. If its app data is a
  // TlsRecordSize, that learns the limits in the client's hello.
  ssl_st* NewConnection() const;
  uint16_t record_bytes() const;
  // Null: none.
  PresharedKeysPtr preshared_keys() const;

  // A client that has finished its handshake with `then` would be refused now: a revocation list
  // names its certificate or one that it was shown with, its authority has left client_ca_file, or
  // it has shown none and one is required. That a certificate has expired since does not count.
  // A pre-shared key is revoked if it was removed or changed.
  bool Revokes(ssl_st* connection, const TlsContext& then) const;
  // Returns a hash of what has vouched for the client: its pre-shared key, or the key of its root
  // authority. Returns 0 if the client has shown neither a key nor a certificate.
  uint64_t AnchorOf(ssl_st* connection) const;
  // Those that vouch for a client now.
  const std::vector<uint64_t>& anchors() const;
  // Revokes() for a connection that has ended. revocation_ids: see CertificateIdentity.
  bool Revokes(uint64_t anchor, std::span<const uint64_t> revocation_ids) const;

  // Of each kind of file, the first that expires; of revocation lists their next update.
  const TlsExpiry& expiry() const;
  // What loads, but is weak or cannot work.
  const std::vector<std::string>& warnings() const;

 private:
  struct Impl;
  TlsContext();
  static absl::StatusOr<std::shared_ptr<const TlsContext>> Make(
      const TlsOptions& options, std::shared_ptr<const ServerCertificates> certificates,
      const TlsContext* previous);

  std::unique_ptr<Impl> impl_;
};

}  // namespace skein::net
