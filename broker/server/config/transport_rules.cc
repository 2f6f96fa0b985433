#include "broker/server/config/transport_rules.h"

#include <string>

namespace skein::config {

void CheckTransport(const Listener& listener, Problems* problems) {
  const std::string at = "listener '" + listener.name + "': ";
  const auto refuse = [&](const std::string& what) { problems->errors.push_back(at + what); };
  const bool psk = !listener.psk_file.empty();
  const bool files = psk || !listener.cert_files.empty() || !listener.key_files.empty() ||
                     !listener.client_ca_file.empty() || !listener.crl_file.empty();
  const bool settings = listener.client_certificates != ClientCertificates::kNone ||
                        !listener.key_password_file.empty() || listener.only_tls13 ||
                        !listener.ciphers.empty() || !listener.ciphersuites.empty() ||
                        listener.tls_record_bytes != 0;
  if (!listener.tls() && (files || settings))
    refuse("certificates and TLS settings are for tls://, wss:// and https:// only");
  if (!listener.websocket() && !listener.http() && listener.origins != Listener().origins)
    problems->warnings.push_back(
        at + "origins has no effect: it is for ws://, wss://, http:// and https://");
  if (!psk && !listener.psk_hint.empty()) refuse("psk_hint needs psk_file");
  if (!listener.tls()) return;
  if (listener.cert_files.empty() &&
      (!psk || listener.client_certificates != ClientCertificates::kNone))
    refuse("cert_file and key_file are missing");
  if (listener.cert_files.size() != listener.key_files.size())
    refuse("cert_file and key_file must name as many files");
  if (listener.client_certificates != ClientCertificates::kNone && listener.client_ca_file.empty())
    refuse("client_certificates needs client_ca_file");
  if (listener.client_certificates == ClientCertificates::kNone && !listener.crl_file.empty())
    refuse("crl_file needs client certificates");
}

const char* WhyIneffective(const Authenticator& authenticator, const Listener& listener) {
  if (authenticator.type == AuthenticatorType::kCertificate &&
      listener.client_certificates == ClientCertificates::kNone)
    return "the listener asks for no client certificate";
  if (authenticator.type == AuthenticatorType::kPsk && listener.psk_file.empty())
    return "the listener has no psk_file";
  return nullptr;
}

}  // namespace skein::config
