// Access rules that come with credentials, as JSON.
//
// Purpose: the `acl` of a token, of a web server's answer or of a database's row, in the two forms
// that EMQX knows:
//   {"pub": ["a/#"], "sub": ["b/${clientid}/#"], "all": ["c"]}
//   [{"permission": "allow", "action": "publish", "topic": "a/#"}, ...]
// emqx_rule.h describes the second. What the rules do not name is denied. A grant that cannot be
// used is left out, and named in Claim::flaws. For .cc files only. Thread: pure. Limits:
// kMaxClaimRules, kMaxClaimFlaws. Errors: INVALID_ARGUMENT, with the rule and the cause, if
// anything but a grant cannot be used; then nobody should be let in.
//
// The node that owns a relayed client's session reads the JSON again.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "absl/status/statusor.h"
#include "broker/access/auth/rules_file.h"

namespace skein::auth {

inline constexpr size_t kMaxClaimRules = 1'000;
inline constexpr size_t kMaxClaimFlaws = 10;  // are named; one more entry counts the rest

absl::StatusOr<RulesPtr> RulesOfClaim(const nlohmann::json& acl);
// The same from Claim::text, as another node sends it. An older release may have accepted a list
// with a denial that cannot match. Such a list gives no rights.
absl::StatusOr<RulesPtr> RulesOfClaimText(std::string_view text);

// Replaces ${cert_common_name} in the rules of a claim, if the name is a plain topic level. Until
// then a grant with that placeholder is left out, and a denial takes its level as a wildcard.
RulesPtr WithCommonName(RulesPtr rules, const std::string& common_name);

}  // namespace skein::auth
