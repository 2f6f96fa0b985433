// Clients that are known by their pre-shared key.
//
// Purpose: the identity that the TLS handshake has proven becomes the user name. Thread: any;
// immutable. Errors: for a client without a key the next authenticator is asked.
#pragma once

#include <utility>
#include <vector>

#include "broker/access/auth/authenticator.h"
#include "broker/base/preshared_keys.h"

namespace skein::auth {

class PskAuthenticator final : public Authenticator {
 public:
  // keys: of the listeners that ask this authenticator; none is null.
  PskAuthenticator(std::vector<PresharedKeysPtr> keys, bool client_id_must_match)
      : keys_(std::move(keys)), client_id_must_match_(client_id_must_match) {}

  Decision Begin(const ConnectRequest& request, const Done& done,
                 std::unique_ptr<Exchange>* exchange) override;
  bool IsRemoved(std::string_view user_name, bool listed) override;

 private:
  const std::vector<PresharedKeysPtr> keys_;
  const bool client_id_must_match_;
};

}  // namespace skein::auth
