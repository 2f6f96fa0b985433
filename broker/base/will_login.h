// What a delayed will remembers of the login that gave it.
//
// Purpose: the will outlives its connection, and may outlive the process. Whoever has the session
// then can still tell whether the credential has been revoked. It holds only hashes. Thread: a
// value.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace skein {

struct WillLogin {
  std::string listener;
  // See auth::Authenticator::StoredProofOf(). It holds only at that node, because each node's
  // password file may have its own salts.
  uint64_t proof = 0;
  uint32_t node = 0;
  uint64_t anchor = 0;                        // see net::TlsContext::AnchorOf(); 0: none
  std::vector<uint64_t> revocation_ids = {};  // see CertificateIdentity
};

}  // namespace skein
