#include "cmd/skeinmq-bench/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <cerrno>

#include "absl/strings/str_cat.h"

namespace skein::bench {
namespace {

ssize_t AsSystemCall(SSL* stream, int result, size_t bytes) {
  switch (SSL_get_error(stream, result)) {
    case SSL_ERROR_NONE:
      return static_cast<ssize_t>(bytes);
    case SSL_ERROR_ZERO_RETURN:
      return 0;
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
      errno = EAGAIN;
      return -1;
    case SSL_ERROR_SYSCALL:
      return -1;
    default:
      errno = EPROTO;
      return -1;
  }
}

}  // namespace

void FreeTls::operator()(SSL_CTX* context) const {
  SSL_CTX_free(context);
}

void FreeTls::operator()(SSL* stream) const {
  SSL_free(stream);
}

absl::StatusOr<TlsContext> MakeTlsContext(const std::string& ca_file, const std::string& groups) {
  TlsContext context(SSL_CTX_new(TLS_client_method()));
  if (context == nullptr || SSL_CTX_load_verify_file(context.get(), ca_file.c_str()) != 1)
    return absl::InvalidArgumentError(absl::StrCat("--tls ", ca_file, ": ", TlsError()));
  // The groups are set explicitly, not left to the system: with OpenSSL 3.0, P-384 makes a
  // handshake several times as expensive.
  if (SSL_CTX_set1_groups_list(context.get(), groups.c_str()) != 1) {
    ERR_clear_error();
    return absl::InvalidArgumentError(
        absl::StrCat("--tls-groups ", groups, ": expected names such as X25519:P-256"));
  }
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_options(context.get(), SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_RELEASE_BUFFERS |
                                      SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  return context;
}

TlsStream MakeTlsStream(SSL_CTX* context, int fd) {
  TlsStream stream(SSL_new(context));
  SSL_set_fd(stream.get(), fd);
  SSL_set_connect_state(stream.get());
  return stream;
}

ssize_t TlsRead(SSL* stream, char* buffer, size_t size) {
  size_t bytes = 0;
  const int result = SSL_read_ex(stream, buffer, size, &bytes);
  return AsSystemCall(stream, result, bytes);
}

ssize_t TlsWrite(SSL* stream, const char* bytes, size_t size) {
  size_t written = 0;
  const int result = SSL_write_ex(stream, bytes, size, &written);
  if (SSL_get_error(stream, result) != SSL_ERROR_ZERO_RETURN)
    return AsSystemCall(stream, result, written);
  errno = EPIPE;
  return -1;
}

bool TlsWantsRoom(const SSL* stream) {
  return SSL_want_write(stream);
}

std::string TlsError() {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason == nullptr ? "TLS has failed" : reason;
}

}  // namespace skein::bench
