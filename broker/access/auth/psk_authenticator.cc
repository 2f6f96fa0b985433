#include "broker/access/auth/psk_authenticator.h"

#include <algorithm>

namespace skein::auth {

Decision PskAuthenticator::Begin(const ConnectRequest& request, const Done&,
                                 std::unique_ptr<Exchange>*) {
  if (request.psk_identity.empty() || !request.method.empty()) return Decision::Ignore();
  Grant grant;
  grant.user_name = request.psk_identity;
  if (client_id_must_match_) {
    if (!request.client_id.empty() && request.client_id != grant.user_name) {
      return Decision::Deny(mqtt::ReasonCode::kClientIdentifierNotValid,
                            "the client id is not the identity of the pre-shared key");
    }
    grant.client_id = grant.user_name;
  }
  return Decision::Allow(std::move(grant));
}

bool PskAuthenticator::IsRemoved(std::string_view user_name, bool) {
  return std::ranges::none_of(keys_, [&](const auto& each) { return each->contains(user_name); });
}

}  // namespace skein::auth
