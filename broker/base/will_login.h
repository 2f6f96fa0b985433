// What a will remembers of the login that gave it.
//
// Purpose: the will outlives its connection, and may outlive the process. Whoever has the will then
// can still tell whether the credential has been revoked (docs/adr/0077). It never changes, and
// holds no password or key. Thread: a value.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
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
  // The node's access rules alone have allowed the will, so any node can judge it again.
  bool by_node_rules = false;
};

// Null: the login has nothing that could be revoked, or an older release has granted it.
using WillLoginPtr = std::shared_ptr<const WillLogin>;

}  // namespace skein
