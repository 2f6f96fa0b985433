// Access rules that come with credentials, as JSON.
//
// Purpose: the `acl` of a token or of a back end's answer, in the two forms that EMQX knows:
//   {"pub": ["a/#"], "sub": ["b/${clientid}/#"], "all": ["c"]}
//   [{"permission": "allow", "action": "publish", "topic": "a/#"}, ...]
// emqx_rule.h describes the second. What the rules do not name is denied. For .cc files only.
// Thread: pure. Limits: kMaxClaimRules. Errors: INVALID_ARGUMENT for what is not understood; then
// nobody should be let in.
//
// The node that owns a relayed client's session reads the same JSON again, and may run an older
// release. So a form that release e8d8298 refuses must stay refused until a cluster version says
// that all nodes read it.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "absl/status/statusor.h"
#include "broker/access/auth/rules_file.h"

namespace skein::auth {

inline constexpr size_t kMaxClaimRules = 1'000;

absl::StatusOr<RulesPtr> RulesOfClaim(const nlohmann::json& acl);
// The same from AccessRules::claim(), as another node sends it. An older release may have
// accepted a list with a denial that cannot match. Such a list gives no rights.
absl::StatusOr<RulesPtr> RulesOfClaimText(std::string_view text);

}  // namespace skein::auth
