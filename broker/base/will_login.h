// What a will remembers of the login that gave it.
//
// Purpose: the will outlives its connection, and may outlive the process. Whoever has the will then
// can still tell whether the credential has been revoked (docs/adr/0077). It never changes, and
// holds no password or key. Thread: a value.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace skein {

// What has let a client in, as the node that has its socket has seen it.
struct Credential {
  bool operator==(const Credential&) const = default;

  uint64_t authenticator = 0;  // see auth::ProofOfAuthenticator(); 0: none
  uint64_t proof = 0;          // see auth::Grant
  // Of a database's login, see auth::LoginWatch::Login. Empty: no other node can repeat the login.
  std::string question = {};
  uint64_t fingerprint = 0;
};

struct WillLogin {
  bool operator==(const WillLogin&) const = default;

  std::string listener = {};
  Credential credential = {};
  uint64_t anchor = 0;                        // see net::TlsContext::AnchorOf(); 0: none
  std::vector<uint64_t> revocation_ids = {};  // see CertificateIdentity
  // The auth::Actions of the will that the login's own rules have left to the node's. Any node can
  // judge them again.
  uint8_t node_actions = 0;
  bool asks_about_topics = false;  // a web server's answer may have replaced the rules' default
  std::string address = {};        // of the client, if asks_about_topics
};

// In the data directory, see auth::CredentialHistory.
inline constexpr std::string_view kCredentialHistoryFile = "credential-history";

// Null: the login has nothing that could be revoked, or an older release has granted it.
using WillLoginPtr = std::shared_ptr<const WillLogin>;

}  // namespace skein
