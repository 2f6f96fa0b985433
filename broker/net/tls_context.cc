#include "broker/net/tls_context.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/status.h"
#include "broker/net/clock.h"
#include "broker/net/tls_anchors.h"
#include "broker/net/tls_certificates.h"
#include "broker/net/tls_files.h"
#include "broker/net/tls_psk.h"
#include "broker/net/tls_sessions.h"
#include "broker/net/tls_tickets.h"

namespace skein::net {
namespace {

constexpr char kAeadCiphers[] = "ECDHE+AESGCM:ECDHE+CHACHA20";
// These go first, because a client with a key often offers the ciphers for certificates, too.
constexpr char kPskCiphers[] = "kECDHEPSK+CHACHA20:kPSK+AESGCM:kPSK+CHACHA20:kPSK+AESCCM:";
// TLS 1.3 chooses the suite first, and then uses a pre-shared key only if that suite has SHA-256.
constexpr char kPskSuites[] =
    "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_CCM_SHA256:"
    "TLS_AES_128_CCM_8_SHA256:TLS_AES_256_GCM_SHA384";
// Whatever a list says: no cipher without encryption, or with an anonymous server.
constexpr char kNeverCiphers[] = ":!aNULL:!eNULL:!SRP";
constexpr char kGroups[] = "X25519:P-256:P-384:P-521:X448";
// wolfSSL before 2024 offers X25519, but cannot use it with ECDHE-PSK.
constexpr char kPskGroups[] = "P-256:X25519:P-384:P-521:X448";
constexpr unsigned int kRecordSizeLimit = 28;  // the number of this extension

using CtxPtr = std::unique_ptr<SSL_CTX, Deleter<SSL_CTX, SSL_CTX_free>>;

// Empty: all are an AEAD, with forward secrecy or a pre-shared key.
std::string WarnOfOldCiphers(const SSL_CTX* ctx) {
  const STACK_OF(SSL_CIPHER)* const enabled = SSL_CTX_get_ciphers(ctx);
  const char* first = nullptr;
  int count = 0;
  for (int i = 0; i < sk_SSL_CIPHER_num(enabled); ++i) {
    const SSL_CIPHER* const cipher = sk_SSL_CIPHER_value(enabled, i);
    if (SSL_CIPHER_is_aead(cipher) == 1 && SSL_CIPHER_get_kx_nid(cipher) != NID_kx_rsa) continue;
    if (count++ == 0) first = SSL_CIPHER_get_name(cipher);
  }
  if (count == 0) return {};
  return absl::StrCat("ciphers: allows old ciphers without AEAD or forward secrecy (", first,
                      count > 1 ? absl::StrCat(" and ", count - 1, " more") : "",
                      "); keep them on a listener for the devices that need them");
}

void LowerTo(int64_t time, std::optional<int64_t>* first) {
  *first = std::min(first->value_or(time), time);
}

bool Includes(const std::vector<X509Ptr>& all, const std::vector<X509Ptr>& some) {
  return std::all_of(some.begin(), some.end(), [&](const X509Ptr& one) {
    return std::any_of(all.begin(), all.end(),
                       [&](const X509Ptr& each) { return X509_cmp(each.get(), one.get()) == 0; });
  });
}

// A chain can end there.
bool IsTrustAnchor(const X509Ptr& authority) {
  return X509_check_trust(authority.get(), X509_TRUST_SSL_CLIENT, 0) == X509_TRUST_TRUSTED;
}

bool IsSignedByOneOf(const std::vector<X509Ptr>& authorities, X509_CRL* crl) {
  for (const X509Ptr& authority : authorities) {
    if (X509_NAME_cmp(X509_get_subject_name(authority.get()), X509_CRL_get_issuer(crl)) != 0)
      continue;
    if (X509_CRL_verify(crl, X509_get0_pubkey(authority.get())) == 1) return true;
  }
  ERR_clear_error();
  return false;
}

// The client's own certificate needs a list; authorities above it are asked about if there is one.
int AllowUnlistedAuthority(int ok, X509_STORE_CTX* chain) {
  if (ok == 1 || X509_STORE_CTX_get_error(chain) != X509_V_ERR_UNABLE_TO_GET_CRL ||
      X509_STORE_CTX_get_error_depth(chain) == 0)
    return ok;
  X509_STORE_CTX_set_error(chain, X509_V_OK);
  return 1;
}

int ChooseAlpn(SSL*, const unsigned char** out, unsigned char* out_size, const unsigned char* in,
               unsigned int in_size, void* wanted) {
  const auto& name = *static_cast<const std::string*>(wanted);
  for (unsigned int at = 0; at < in_size; at += in[at] + 1u) {
    if (at + 1u + in[at] > in_size) break;
    if (name != std::string_view(reinterpret_cast<const char*>(in) + at + 1, in[at])) continue;
    *out = in + at + 1;
    *out_size = in[at];
    return SSL_TLSEXT_ERR_OK;
  }
  return SSL_TLSEXT_ERR_NOACK;
}

// Reads max_fragment_length (RFC 6066 4), and record_size_limit (RFC 8449), which OpenSSL ignores.
int ReadRecordLimits(SSL* ssl, int*, void*) {
  constexpr size_t kLowestLimit = 64;
  auto* const records = static_cast<TlsRecordSize*>(SSL_get_app_data(ssl));
  const unsigned char* value = nullptr;
  const auto has = [&](unsigned int type, size_t bytes) {
    size_t size = 0;
    return records != nullptr && SSL_client_hello_get0_ext(ssl, type, &value, &size) == 1 &&
           size == bytes;
  };
  if (has(TLSEXT_TYPE_max_fragment_length, 1) && value[0] <= TLSEXT_max_fragment_length_4096)
    records->OnAnnounced(size_t{256} << value[0]);
  // TLS 1.3 counts one byte for the record's type.
  if (has(kRecordSizeLimit, 2))
    records->OnAnnounced(std::max(size_t{value[0]} << 8 | value[1], kLowestLimit) - 1);
  return SSL_CLIENT_HELLO_SUCCESS;
}

void WatchRecordLimits(SSL_CTX* ctx) {
  // OpenSSL shows the callback only extensions that are registered.
  const SSL_custom_ext_add_cb_ex never_send = [](auto...) { return 0; };
  SSL_CTX_add_custom_ext(ctx, kRecordSizeLimit, SSL_EXT_CLIENT_HELLO, never_send, nullptr, nullptr,
                         nullptr, nullptr);
  SSL_CTX_set_client_hello_cb(ctx, ReadRecordLimits, nullptr);
}

}  // namespace

struct TlsContext::Impl {
  std::shared_ptr<const ServerCertificates> certificates;
  const CtxPtr owned{SSL_CTX_new(TLS_method())};
  SSL_CTX* const ctx = owned.get();
  std::string alpn;
  std::array<unsigned char, SHA256_DIGEST_LENGTH> policy{};  // what decides about clients
  std::shared_ptr<TicketKeys> ticket_keys;
  std::shared_ptr<TlsSessionCache> sessions;
  std::weak_ptr<const PresharedKeys> preshared_keys;
  uint16_t record_bytes = 0;
  std::vector<CrlPtr> revoked;
  std::vector<uint64_t> revoked_ids;  // ascending
  std::vector<X509Ptr> trusted;
  std::vector<uint64_t> anchors;  // of `trusted` and the pre-shared keys, ascending
  bool requires_certificate = false;
  std::vector<std::string> warnings;
  TlsExpiry expiry;

  absl::Status Build(const TlsOptions& options);
  absl::Status SetRules(const TlsOptions& options);
  absl::Status TrustClients(const TlsOptions& options, std::string* digest);
};

absl::Status TlsContext::Impl::SetRules(const TlsOptions& options) {
  SSL_CTX_set_min_proto_version(ctx, options.only_tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
  SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                               SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA |
                               SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_SINGLE_ECDH_USE);
  const bool psk = options.preshared_keys != nullptr;
  const bool tickets = options.resumption && !psk;
  if (!tickets) SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(ctx, tickets ? 1 : 0);
  SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                            SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_read_ahead(ctx, 1);
  const std::string ciphers = options.ciphers.empty()
                                  ? absl::StrCat(psk ? kPskCiphers : "", kAeadCiphers)
                                  : options.ciphers;
  if (SSL_CTX_set_cipher_list(ctx, (ciphers + kNeverCiphers + (psk ? "" : ":!PSK")).c_str()) != 1)
    return RefuseTlsFile("ciphers",
                         absl::StrCat("'", ciphers, "': ", LastTlsError(),
                                      "; openssl ciphers ALL lists those that this system has"));
  if (psk) SSL_CTX_set_ciphersuites(ctx, kPskSuites);
  if (!options.ciphersuites.empty() &&
      SSL_CTX_set_ciphersuites(ctx, options.ciphersuites.c_str()) != 1) {
    return RefuseTlsFile("ciphersuites",
                         absl::StrCat("'", options.ciphersuites, "': ", LastTlsError()));
  }
  if (std::string old = WarnOfOldCiphers(ctx); !old.empty() && !options.only_tls13)
    warnings.push_back(std::move(old));
  SSL_CTX_set_dh_auto(ctx, 1);
  SSL_CTX_set1_groups_list(ctx, psk ? kPskGroups : kGroups);
  SSL_CTX_set_alpn_select_cb(ctx, ChooseAlpn, &alpn);
  WatchRecordLimits(ctx);
  return absl::OkStatus();
}

absl::Status TlsContext::Impl::TrustClients(const TlsOptions& options, std::string* digest) {
  using Clients = TlsOptions::ClientCertificates;
  if (options.client_certificates == Clients::kNone) return absl::OkStatus();
  ASSIGN_OR_RETURN(trusted, ReadCertificates(options.client_ca_file, digest));
  requires_certificate = options.client_certificates == Clients::kRequired;
  expiry.authorities = NextExpiry(trusted);
  if (std::none_of(trusted.begin(), trusted.end(), IsTrustAnchor)) {
    warnings.push_back(options.client_ca_file +
                       ": has no root certificate, so no client certificate can be verified; add "
                       "the root that signed these authorities");
  }
  X509_STORE* const store = SSL_CTX_get_cert_store(ctx);
  for (const X509Ptr& authority : trusted) {
    X509_STORE_add_cert(store, authority.get());
    SSL_CTX_add_client_CA(ctx, authority.get());
  }
  int mode = SSL_VERIFY_PEER;
  if (requires_certificate) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  SSL_CTX_set_verify(ctx, mode, AllowUnlistedAuthority);
  if (options.crl_file.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(revoked, ReadRevocationLists(options.crl_file, digest));
  revoked_ids = RevocationIdsIn(revoked);
  for (size_t i = 0; i < revoked.size(); ++i) {
    if (!IsSignedByOneOf(trusted, revoked[i].get())) {
      return RefuseTlsFile(options.crl_file,
                           absl::StrCat("list ", i + 1, " is not signed by an authority of ",
                                        options.client_ca_file));
    }
    X509_STORE_add_crl(store, revoked[i].get());
    if (const ASN1_TIME* const due = X509_CRL_get0_nextUpdate(revoked[i].get()))
      LowerTo(SecondsOf(due), &expiry.revocation_lists);
  }
  X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
  return absl::OkStatus();
}

absl::Status TlsContext::Impl::Build(const TlsOptions& options) {
  if (ctx == nullptr) return absl::ResourceExhaustedError(LastTlsError());
  alpn = options.alpn;
  record_bytes = options.record_bytes;
  preshared_keys = options.preshared_keys;
  RETURN_IF_ERROR(SetRules(options));
  RETURN_IF_ERROR(certificates->Serve(ctx));
  std::string digest = absl::StrCat(static_cast<int>(options.client_certificates), ":");
  RETURN_IF_ERROR(TrustClients(options, &digest));
  if (options.preshared_keys != nullptr) {
    RETURN_IF_ERROR(ServePresharedKeys(options.psk_hint, ctx));
    // Resumption looks up no key, so a session must not outlast a change of the keys.
    for (const auto& [identity, key] : *options.preshared_keys) {
      absl::StrAppend(&digest, identity, ":", key.size(), ":", key);
      anchors.push_back(AnchorOfKey(identity, key));
    }
  }
  for (const X509Ptr& authority : trusted)
    anchors.push_back(AnchorOfAuthority(authority.get()));
  std::ranges::sort(anchors);
  EVP_Digest(digest.data(), digest.size(), policy.data(), nullptr, EVP_sha256(), nullptr);
  SSL_CTX_set_session_id_context(ctx, policy.data(), policy.size());
  return absl::OkStatus();
}

TlsContext::TlsContext() : impl_(std::make_unique<Impl>()) {}

TlsContext::~TlsContext() = default;

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContext::Load(const TlsOptions& options,
                                                                   const TlsContext* previous) {
  if (options.certificates.empty() && options.preshared_keys == nullptr)
    return absl::InvalidArgumentError("no certificate is given");
  ASSIGN_OR_RETURN(auto certificates, ServerCertificates::Load(options.certificates));
  return Make(options, std::move(certificates), previous);
}

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContext::ReloadClientChecks(
    const TlsOptions& options) const {
  return Make(options, impl_->certificates, this);
}

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContext::Make(
    const TlsOptions& options, std::shared_ptr<const ServerCertificates> certificates,
    const TlsContext* previous) {
  std::shared_ptr<TlsContext> made(new TlsContext());
  Impl& impl = *made->impl_;
  impl.certificates = std::move(certificates);
  RETURN_IF_ERROR(impl.Build(options));
  impl.expiry.certificate = impl.certificates->FirstExpiry();
  if (previous != nullptr && previous->impl_->policy == impl.policy) {
    impl.ticket_keys = previous->impl_->ticket_keys;
  } else {
    const auto clock = std::make_shared<const Clock>();
    impl.ticket_keys = std::make_shared<TicketKeys>([clock] { return clock->Now(); });
  }
  impl.ticket_keys->Serve(impl.ctx);
  // Connections keep old contexts alive, so all share one cache. OpenSSL resumes no session of
  // another policy, which is its session id context.
  impl.sessions = previous != nullptr
                      ? previous->impl_->sessions
                      : std::make_shared<TlsSessionCache>(options.session_cache_bytes);
  if (options.resumption) impl.sessions->Serve(impl.ctx);
  return std::shared_ptr<const TlsContext>(std::move(made));
}

const std::vector<std::string>& TlsContext::warnings() const {
  return impl_->warnings;
}

const TlsExpiry& TlsContext::expiry() const {
  return impl_->expiry;
}

uint16_t TlsContext::record_bytes() const {
  return impl_->record_bytes;
}

PresharedKeysPtr TlsContext::preshared_keys() const {
  return impl_->preshared_keys.lock();
}

bool TlsContext::Revokes(ssl_st* connection, const TlsContext& then) const {
  const auto listed = [this](X509* certificate) {
    return std::any_of(impl_->revoked.begin(), impl_->revoked.end(), [&](const CrlPtr& list) {
      X509_REVOKED* entry = nullptr;
      return X509_NAME_cmp(X509_CRL_get_issuer(list.get()), X509_get_issuer_name(certificate)) ==
                 0 &&
             X509_CRL_get0_by_cert(list.get(), &entry, certificate) == 1;
    });
  };
  const bool by_key = !ProvenPskIdentity(connection).empty();
  if (by_key && !HasKeyOf(connection, preshared_keys().get())) return true;
  X509* const own = SSL_get0_peer_certificate(connection);
  if (own == nullptr) return impl_->requires_certificate && !by_key;
  if (listed(own)) return true;
  STACK_OF(X509)* const chain = SSL_get_peer_cert_chain(connection);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    if (listed(sk_X509_value(chain, i))) return true;
  }
  // Verifying each client again is slow, and needed only when an authority has gone.
  const std::vector<X509Ptr>& trusted = impl_->trusted;
  if (trusted.empty() || &then == this || Includes(trusted, then.impl_->trusted)) return false;
  return !WhyUntrusted(trusted, own, chain, X509_PURPOSE_SSL_CLIENT).empty();
}

uint64_t TlsContext::AnchorOf(ssl_st* connection) const {
  const std::string_view identity = ProvenPskIdentity(connection);
  if (!identity.empty()) return AnchorOfKey(identity, ProvenPresharedKey(connection));
  X509* const own = SSL_get0_peer_certificate(connection);
  const X509* const root =
      own == nullptr ? nullptr : FindRoot(impl_->trusted, own, SSL_get_peer_cert_chain(connection));
  return root == nullptr ? 0 : AnchorOfAuthority(root);
}

const std::vector<uint64_t>& TlsContext::anchors() const {
  return impl_->anchors;
}

bool TlsContext::Revokes(uint64_t anchor, std::span<const uint64_t> revocation_ids) const {
  const auto listed = [this](uint64_t id) {
    return std::ranges::binary_search(impl_->revoked_ids, id);
  };
  if (std::ranges::any_of(revocation_ids, listed)) return true;
  if (anchor == 0 || (!IsAnchorOfKey(anchor) && impl_->trusted.empty())) return false;
  return !std::ranges::binary_search(impl_->anchors, anchor);
}

ssl_st* TlsContext::NewConnection() const {
  return SSL_new(impl_->ctx);
}

}  // namespace skein::net
