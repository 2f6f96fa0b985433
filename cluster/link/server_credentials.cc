// The TLS of the cluster's port, with the certificate that is in force at each handshake.
#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#include <grpcpp/security/server_credentials.h>
#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

#include <type_traits>
#include <utility>

#include "cluster/link/grpc_parts.h"

namespace skein::cluster {
namespace {

// In older releases of gRPC the base class is abstract. In newer ones it wraps the C credentials,
// which AddPortToServer() below does not need.
template <class Base, bool = std::is_abstract_v<Base>>
struct EmptyCredentials : Base {};
template <class Base>
struct EmptyCredentials<Base, false> : Base {
  EmptyCredentials() : Base(nullptr) {}
};

// gRPC's C++ API takes certificates that are fixed, or files that it reads by itself without
// reporting mistakes. Its C API asks a callback before each handshake.
class RenewedServerCredentials final : public EmptyCredentials<grpc::ServerCredentials> {
 public:
  explicit RenewedServerCredentials(Credentials credentials)
      : credentials_(std::move(credentials)) {}

  void SetAuthMetadataProcessor(
      const std::shared_ptr<grpc::AuthMetadataProcessor>& /*processor*/) override {}

 private:
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    grpc_server_credentials* const made = grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(
            GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY, &Fetch, this));
    const int port = grpc_server_add_http2_port(server, address.c_str(), made);
    grpc_server_credentials_release(made);
    return port;
  }

  // gRPC calls it on one thread at a time.
  static grpc_ssl_certificate_config_reload_status Fetch(
      void* context, grpc_ssl_server_certificate_config** config) {
    auto& self = *static_cast<RenewedServerCredentials*>(context);
    const std::shared_ptr<const Credentials::Set> set = self.credentials_.current();
    if (std::exchange(self.given_, set) == set) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const grpc_ssl_pem_key_cert_pair pair{set->pem.key.c_str(), set->pem.cert.c_str()};
    *config = grpc_ssl_server_certificate_config_create(set->pem.ca.c_str(), &pair, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  const Credentials credentials_;
  std::shared_ptr<const Credentials::Set> given_;
};

}  // namespace

std::shared_ptr<grpc::ServerCredentials> ServerCredentialsOf(const Credentials& credentials) {
  if (!credentials.has_certificate()) return grpc::InsecureServerCredentials();
  return std::make_shared<RenewedServerCredentials>(credentials);
}

}  // namespace skein::cluster
