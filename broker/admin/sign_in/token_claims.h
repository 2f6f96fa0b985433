// The claims of an operator's token.
//
// Purpose: finds a claim by its configured name, and quotes claims in refusals. Thread: pure.
// Limits: a quotation is cut off after kMaxQuotedClaimBytes.
#pragma once

#include <cstddef>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

namespace skein::admin {

inline constexpr size_t kMaxQuotedClaimBytes = 2'000;

class TokenClaims {
 public:
  // A text that is no JSON object has no claims.
  explicit TokenClaims(std::string_view json);

  // In all of these, a name that is no claim itself may be a path, such as realm_access.roles. The
  // parts of a path may have dots of their own, as the name of a client does.
  bool Contains(const std::string& name) const;
  // True if the claim is that text, or a list with it.
  bool Has(const std::string& name, const std::string& text) const;
  // Empty if the claim is missing or no text.
  std::string Text(const std::string& name) const;
  // `aud ["a","b"]`, or `no aud`.
  std::string Quote(const std::string& name) const;

  // The paths of all claims, with commas between them.
  std::string Names() const;

 private:
  std::shared_ptr<const nlohmann::json> claims_;  // an object
};

}  // namespace skein::admin
