// The sessions that TLS 1.2 clients without tickets resume by their id.
//
// Purpose: one cache for all shards. OpenSSL's own would end with each reload, has no bound in
// bytes, and forgets a client that has lost its connection. Owner: shared by the TLS contexts of
// one listener over reloads. Thread: any. Limits: beyond `max_bytes` the oldest sessions are
// forgotten, and their clients make a full handshake. For .cc files of this folder only.
#pragma once

#include <openssl/ssl.h>

#include <cstddef>
#include <deque>
#include <memory>
#include <string_view>
#include <unordered_map>

#include "absl/base/thread_annotations.h"
#include "broker/base/deleter.h"
#include "broker/base/mutex.h"

namespace skein::net {

using TlsSessionPtr = std::unique_ptr<SSL_SESSION, Deleter<SSL_SESSION, SSL_SESSION_free>>;

class TlsSessionCache {
 public:
  explicit TlsSessionCache(size_t max_bytes) : max_bytes_(max_bytes) {}

  // Makes the context use this cache, which must outlive it.
  void Serve(SSL_CTX* ctx);

 private:
  struct Entry {
    TlsSessionPtr session;
    size_t bytes;
  };

  static int OnNew(SSL* ssl, SSL_SESSION* session);
  static SSL_SESSION* OnLookup(SSL* ssl, const unsigned char* id, int size, int* add_reference);
  void Add(Entry entry);
  // Returns a copy, or null. OpenSSL checks its age.
  TlsSessionPtr Find(std::string_view id);

  const size_t max_bytes_;
  Mutex mutex_;
  std::deque<Entry> entries_ ABSL_GUARDED_BY(mutex_);  // the oldest first
  std::unordered_map<std::string_view, const SSL_SESSION*> by_id_ ABSL_GUARDED_BY(mutex_);
  size_t bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace skein::net
