// The service accounts of Kubernetes, as their tokens name them. Thread: pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace skein::auth {

// NAMESPACE/NAME, or NAMESPACE/* for all accounts of a namespace.
bool IsAccountPattern(std::string_view text);

// Returns true if the token claims to be a service account's. It verifies nothing.
bool ClaimsServiceAccount(std::string_view token);

// Returns the patterns that would list the account; none if the subject names no account.
// subject: a token's claim `sub`, such as system:serviceaccount:shop:orders.
std::vector<std::string> PatternsOfAccount(std::string_view subject);
bool IsListedAccount(const std::vector<std::string>& patterns, std::string_view subject);

}  // namespace skein::auth
