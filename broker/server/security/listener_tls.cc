#include "broker/server/security/listener_tls.h"

#include <utility>

namespace skein::security {

net::TlsOptions TlsOptionsOf(const config::Listener& listener, PresharedKeysPtr keys) {
  net::TlsOptions options;
  for (size_t i = 0; i < listener.cert_files.size(); ++i) {
    options.certificates.push_back(
        {listener.cert_files[i], listener.key_files[i], listener.key_password_file});
  }
  options.client_certificates =
      static_cast<net::TlsOptions::ClientCertificates>(listener.client_certificates);
  options.client_ca_file = listener.client_ca_file;
  options.crl_file = listener.crl_file;
  options.only_tls13 = listener.only_tls13;
  options.ciphers = listener.ciphers;
  options.ciphersuites = listener.ciphersuites;
  options.resumption = listener.session_resumption;
  options.alpn = listener.websocket() || listener.http() ? "http/1.1" : "mqtt";
  options.preshared_keys = std::move(keys);
  options.psk_hint = listener.psk_hint;
  options.record_bytes = listener.tls_record_bytes;
  return options;
}

}  // namespace skein::security
