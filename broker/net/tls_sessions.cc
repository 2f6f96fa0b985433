#include "broker/net/tls_sessions.h"

#include <algorithm>
#include <utility>

#include "broker/net/clock.h"

namespace skein::net {
namespace {

// Estimates of OpenSSL's memory. A parsed certificate takes several times its encoded size.
constexpr size_t kTlsSessionBytes = 1'280;
constexpr size_t kParsedCertificateBytes = 4'096;
constexpr size_t kBytesPerEncodedByte = 4;

size_t MemoryOfCertificate(const X509* certificate) {
  if (certificate == nullptr) return 0;
  const auto encoded = static_cast<size_t>(std::max(i2d_X509(certificate, nullptr), 0));
  return kParsedCertificateBytes + kBytesPerEncodedByte * encoded;
}

size_t MemoryOfSession(const SSL* ssl) {
  size_t bytes = kTlsSessionBytes + MemoryOfCertificate(SSL_get0_peer_certificate(ssl));
  const STACK_OF(X509)* const chain = SSL_get_peer_cert_chain(ssl);
  for (int i = 0; i < sk_X509_num(chain); ++i)
    bytes += MemoryOfCertificate(sk_X509_value(chain, i));
  return bytes;
}

std::string_view IdOfSession(const SSL_SESSION* session) {
  unsigned int size = 0;
  const unsigned char* const id = SSL_SESSION_get_id(session, &size);
  return {reinterpret_cast<const char*>(id), size};
}

bool SessionHasExpired(const SSL_SESSION* session) {
  return Clock::Wall() / 1'000 - SSL_SESSION_get_time(session) > SSL_SESSION_get_timeout(session);
}

int SessionCacheIndex() {
  static const int index = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
  return index;
}

// Returns null for TLS 1.3, which would take the id of a TLS 1.2 session as a ticket.
TlsSessionCache* SessionCacheOf(const SSL* ssl) {
  if (SSL_version(ssl) != TLS1_2_VERSION) return nullptr;
  return static_cast<TlsSessionCache*>(
      SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), SessionCacheIndex()));
}

}  // namespace

void TlsSessionCache::Serve(SSL_CTX* ctx) {
  SSL_CTX_set_ex_data(ctx, SessionCacheIndex(), this);
  SSL_CTX_set_session_cache_mode(
      ctx, SSL_SESS_CACHE_SERVER | SSL_SESS_CACHE_NO_INTERNAL | SSL_SESS_CACHE_NO_AUTO_CLEAR);
  SSL_CTX_sess_set_new_cb(ctx, OnNew);
  SSL_CTX_sess_set_get_cb(ctx, OnLookup);
}

// Connections get and give copies, because OpenSSL invalidates the session of a lost connection.
// An encoded session would be smaller, but lacks the chain that TlsContext::Revokes() looks at.
int TlsSessionCache::OnNew(SSL* ssl, SSL_SESSION* session) {
  if (TlsSessionCache* const cache = SessionCacheOf(ssl))
    cache->Add({TlsSessionPtr(SSL_SESSION_dup(session)), MemoryOfSession(ssl)});
  return 0;  // no reference to `session` is kept
}

SSL_SESSION* TlsSessionCache::OnLookup(SSL* ssl, const unsigned char* id, int size,
                                       int* add_reference) {
  *add_reference = 0;
  TlsSessionCache* const cache = SessionCacheOf(ssl);
  if (cache == nullptr) return nullptr;
  return cache->Find({reinterpret_cast<const char*>(id), static_cast<size_t>(size)}).release();
}

void TlsSessionCache::Add(Entry entry) {
  if (entry.session == nullptr) return;
  const MutexLock lock(mutex_);
  if (!by_id_.emplace(IdOfSession(entry.session.get()), entry.session.get()).second) return;
  bytes_ += entry.bytes;
  entries_.push_back(std::move(entry));
  while (!entries_.empty()) {
    const Entry& oldest = entries_.front();
    if (bytes_ <= max_bytes_ && !SessionHasExpired(oldest.session.get())) break;
    by_id_.erase(IdOfSession(oldest.session.get()));
    bytes_ -= oldest.bytes;
    entries_.pop_front();
  }
}

TlsSessionPtr TlsSessionCache::Find(std::string_view id) {
  const MutexLock lock(mutex_);
  const auto found = by_id_.find(id);
  return TlsSessionPtr(found == by_id_.end() ? nullptr : SSL_SESSION_dup(found->second));
}

}  // namespace skein::net
