// The server side of TLS and OpenSSL's client, over a real socket pair.
#pragma once

#include <gtest/gtest.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <memory>
#include <string>
#include <utility>

#include "broker/net/tls_transport.h"
#include "tests/unit/net/tls_authority.h"

namespace skein::net::tls_fixture {

// OpenSSL's client, at the other end of a socket pair.
class Client {
 public:
  explicit Client(int version = 0) : ctx_(SSL_CTX_new(TLS_client_method()), SSL_CTX_free) {
    if (version != 0) {
      SSL_CTX_set_min_proto_version(ctx_.get(), version);
      SSL_CTX_set_max_proto_version(ctx_.get(), version);
    }
    SSL_CTX_set_session_cache_mode(ctx_.get(), SSL_SESS_CACHE_CLIENT);
    SSL_CTX_set_app_data(ctx_.get(), this);
    SSL_CTX_sess_set_new_cb(ctx_.get(), [](SSL* of, SSL_SESSION* made) {
      auto* const self = static_cast<Client*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(of)));
      SSL_SESSION_free(std::exchange(self->session, made));
      return 1;
    });
  }
  ~Client() {
    SSL_free(ssl);
    SSL_SESSION_free(session);
  }
  void Show(const TlsCertificate& files) {
    SSL_CTX_use_certificate_file(ctx_.get(), files.cert_file.c_str(), SSL_FILETYPE_PEM);
    SSL_CTX_use_PrivateKey_file(ctx_.get(), files.key_file.c_str(), SSL_FILETYPE_PEM);
  }
  SSL_CTX* ctx() { return ctx_.get(); }
  void Connect(int fd) {
    // A connection that ends without a word spoils its session.
    if (ssl != nullptr) SSL_set_shutdown(ssl, SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
    SSL_free(ssl);
    ssl = SSL_new(ctx_.get());
    SSL_set_fd(ssl, fd);
    if (!name.empty()) SSL_set_tlsext_host_name(ssl, name.c_str());
    if (session != nullptr) SSL_set_session(ssl, session);
    SSL_set_connect_state(ssl);
  }

  SSL* ssl = nullptr;
  SSL_SESSION* session = nullptr;
  std::string name;

 private:
  Owned<SSL_CTX> ctx_;
};

class TlsTest : public ::testing::Test {
 protected:
  std::shared_ptr<const TlsContext> Load(const TlsOptions& options,
                                         const TlsContext* previous = nullptr) {
    auto context = TlsContext::Load(options, previous);
    EXPECT_TRUE(context.ok()) << context.status().message();
    return context.ok() ? *context : nullptr;
  }
  std::string ErrorOf(const TlsOptions& options) {
    const auto context = TlsContext::Load(options, nullptr);
    return context.ok() ? "accepted" : std::string(context.status().message());
  }
  TlsOptions Server() {
    TlsOptions options;
    options.certificates = {authority_.Issue("server", "DNS:localhost")};
    return options;
  }
  TlsOptions Mutual(TlsOptions::ClientCertificates how) {
    TlsOptions options = Server();
    options.client_certificates = how;
    options.client_ca_file = authority_.CaFile();
    return options;
  }

  void Pair(int buffer = 0) {
    int fds[2];
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    if (buffer > 0) {
      for (const int fd : fds)
        setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer, sizeof buffer);
    }
    transport_.reset();
    client_fd_.Reset(fds[0]);
    server_fd_.Reset(fds[1]);
  }

  // Shakes hands and says one word each way. Empty: it worked; else what the server says.
  std::string Talk(const std::shared_ptr<const TlsContext>& context, Client* client) {
    Pair();
    client->Connect(client_fd_.get());
    transport_ = MakeTlsTransport(context, nullptr, server_fd_.get());
    std::string heard;
    bool said = false;
    bool answered = false;
    for (int i = 0; i < 100; ++i) {
      ERR_clear_error();
      if (SSL_do_handshake(client->ssl) == 1) {
        if (!said) said = SSL_write(client->ssl, "hello", 5) == 5;
        char buffer[100];
        if (SSL_read(client->ssl, buffer, sizeof buffer) == 5) return "";
      }
      char buffer[100];
      const IoResult got = transport_->Read(buffer, sizeof buffer);
      if (got.status == IoStatus::kError) return std::string(transport_->failure());
      if (got.status == IoStatus::kClosed) return "closed";
      if (got.status == IoStatus::kOk) heard.append(buffer, got.bytes);
      if (heard == "hello" && !answered) {
        const iovec part{heard.data(), 5};
        answered = transport_->Write(&part, 1).status == IoStatus::kOk;
      }
    }
    return "no end";
  }

  Authority authority_{"good"};
  Fd client_fd_, server_fd_;
  std::unique_ptr<Transport> transport_;
};

}  // namespace skein::net::tls_fixture
