#include "broker/net/tls_psk.h"

#include "broker/net/tls_files.h"
#include "broker/net/tls_sessions.h"

namespace skein::net {
namespace {

// TLS_AES_128_GCM_SHA256. It only names the keys' hash, whose default is SHA-256 (RFC 8446 4.2.11).
constexpr unsigned char kSuiteWithSha256[] = {0x13, 0x01};

int PresharedKeysIndex() {
  static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
  return index;
}

const PresharedKeys* PresharedKeysOf(const SSL* ssl) {
  return static_cast<const PresharedKeys*>(SSL_get_ex_data(ssl, PresharedKeysIndex()));
}

// Returns an empty text if the identity has no key.
std::string_view FindPresharedKey(const PresharedKeys* keys, std::string_view identity) {
  if (keys == nullptr) return {};
  const auto found = keys->find(identity);
  return found == keys->end() ? std::string_view() : found->second;
}

// OpenSSL also asks this about an identity that OnTls13Identity() does not know.
unsigned int OnTls12Identity(SSL* ssl, const char* identity, unsigned char* out,
                             unsigned int room) {
  if (SSL_version(ssl) != TLS1_2_VERSION || identity == nullptr) return 0;
  const std::string_view key = FindPresharedKey(PresharedKeysOf(ssl), identity);
  if (key.size() > room) return 0;
  return static_cast<unsigned int>(key.copy(reinterpret_cast<char*>(out), room));
}

// The handshake may still use another identity, or the certificate. So the identity travels in the
// session that holds its key, which becomes the connection's only if the client proves that key.
int OnTls13Identity(SSL* ssl, const unsigned char* identity, size_t size, SSL_SESSION** out) {
  *out = nullptr;
  const std::string_view key =
      FindPresharedKey(PresharedKeysOf(ssl), {reinterpret_cast<const char*>(identity), size});
  if (key.empty()) return 1;
  const auto* const bytes = reinterpret_cast<const unsigned char*>(key.data());
  const SSL_CIPHER* const suite = SSL_CIPHER_find(ssl, kSuiteWithSha256);
  TlsSessionPtr session(SSL_SESSION_new());
  if (session == nullptr || suite == nullptr ||
      SSL_SESSION_set1_master_key(session.get(), bytes, key.size()) != 1 ||
      SSL_SESSION_set_cipher(session.get(), suite) != 1 ||
      SSL_SESSION_set_protocol_version(session.get(), TLS1_3_VERSION) != 1 ||
      SSL_SESSION_set1_ticket_appdata(session.get(), identity, size) != 1)
    return 0;
  *out = session.release();
  return 1;
}

}  // namespace

absl::Status ServePresharedKeys(const std::string& hint, SSL_CTX* ctx) {
  if (!hint.empty() && SSL_CTX_use_psk_identity_hint(ctx, hint.c_str()) != 1)
    return RefuseTlsFile("psk_hint", LastTlsError());
  SSL_CTX_set_psk_server_callback(ctx, OnTls12Identity);
  SSL_CTX_set_psk_find_session_callback(ctx, OnTls13Identity);
  // For TLS 1.3 stacks without elliptic curves. A client that offers a key exchange gets one.
  SSL_CTX_set_options(ctx, SSL_OP_ALLOW_NO_DHE_KEX);
  return absl::OkStatus();
}

void SetPresharedKeys(const PresharedKeys* keys, SSL* ssl) {
  SSL_set_ex_data(ssl, PresharedKeysIndex(), const_cast<PresharedKeys*>(keys));
}

std::string_view ProvenPskIdentity(const SSL* ssl) {
  if (SSL_version(ssl) == TLS1_2_VERSION) {
    const char* const identity = SSL_get_psk_identity(ssl);
    return identity == nullptr ? std::string_view() : identity;
  }
  if (SSL_session_reused(ssl) != 1) return {};
  void* identity = nullptr;
  size_t size = 0;
  SSL_SESSION_get0_ticket_appdata(SSL_get_session(ssl), &identity, &size);
  return {static_cast<const char*>(identity), size};
}

std::string_view ProvenPresharedKey(const SSL* ssl) {
  return FindPresharedKey(PresharedKeysOf(ssl), ProvenPskIdentity(ssl));
}

PresharedKeysPtr KeepOnlyProvenKey(SSL* ssl) {
  const std::string_view identity = ProvenPskIdentity(ssl);
  auto own = std::make_shared<PresharedKeys>();
  if (!identity.empty()) own->emplace(identity, ProvenPresharedKey(ssl));
  SetPresharedKeys(own.get(), ssl);
  return own;
}

bool HasKeyOf(const SSL* ssl, const PresharedKeys* keys) {
  const std::string_view identity = ProvenPskIdentity(ssl);
  const std::string_view key = FindPresharedKey(keys, identity);
  return !key.empty() && key == ProvenPresharedKey(ssl);
}

}  // namespace skein::net
