// Access rules from files.
//
// Purpose: reads our own form (YAML) and other brokers' ACLs. Thread: any, at start and reload.
// Limits: 16 MiB and 100,000 rules a file. Errors: INVALID_ARGUMENT with "file:line: what"; nothing
// of a file with an error is used. A file without rules allows nothing. `remarks` may be null.
//
// YAML:
//   default: deny                 # or allow: what no rule speaks of
//   rules:
//     - allow: [publish, subscribe]   # or deny; of publish, retain, will, subscribe, share, all
//       users: [ann, bob]         # all conditions that are given must hold; an* as below
//       clients: [dev-*]
//       from: [10.0.0.0/8]
//       anonymous: true           # clients without a user name; false: those with one
//       topics: ["devices/%c/#"]  # none: every topic
//       groups: [jobs]            # only shared subscriptions with these share names
//       literal: false            # true: topics are filters as text, '#' means '#'
//       wildcards_only: false     # true: denies only subscriptions whose filter has + or #
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/access/auth/access_rules.h"
#include "broker/base/typed_text.h"

namespace skein::auth {

using RulesPtr = std::shared_ptr<const AccessRules>;

// An entry that cannot match what it seems to (rule_text.h) is an error in a denial, and a warning
// in a grant.
absl::StatusOr<RulesPtr> ParseRules(const std::string& file, const std::string& yaml,
                                    Remarks* remarks = nullptr);

// The rules of a role or a built-in user: the same YAML, or only its list. They may name the action
// `receive`; `default: allow` is refused, since the next role has to be asked.
absl::StatusOr<std::vector<Rule>> ParseRuleList(const std::string& file, const std::string& yaml,
                                                Remarks* remarks = nullptr);

// By the number of the Action's bit. "all" stands for the first five.
inline constexpr std::string_view kActionWords[] = {"publish", "retain",  "will",   "subscribe",
                                                    "share",   "receive", "history"};

// `topic`, `user` and `pattern` as in mosquitto.conf(5): lines before the first `user` are for
// anonymous clients, those after it for that user, patterns for everybody. A client's `topic` lines
// go before patterns, and within each `deny` comes first. A subscription that is wider than what
// may be read is granted, and only that is delivered. What mosquitto loads is no error.
absl::StatusOr<RulesPtr> ParseMosquittoRules(const std::string& file, std::string_view bytes,
                                             Remarks* remarks = nullptr);

// VerneMQ's vmq.acl has mosquitto's syntax and another meaning. Lines before the first `user` hold
// for all clients, there are no denials, and one rule has to cover a subscription whole.
absl::StatusOr<RulesPtr> ParseVerneMqRules(const std::string& file, std::string_view bytes,
                                           Remarks* remarks = nullptr);

// For both: calls `read` with each line that is neither empty nor a comment, and its "FILE:LINE".
// `read` returns what is wrong with the line, or an empty string.
using AclLineReader = std::function<std::string(std::string_view line, const std::string& where)>;
absl::Status ReadAclLines(const std::string& file, std::string_view bytes,
                          const AclLineReader& read);

using AclParser = absl::StatusOr<RulesPtr> (*)(const std::string& file, std::string_view bytes,
                                               Remarks* remarks);

// By its name: .yaml and .yml are ours, everything else goes to `parse_acl`.
absl::StatusOr<RulesPtr> LoadRules(const std::string& file, Remarks* remarks = nullptr,
                                   AclParser parse_acl = &ParseMosquittoRules);

}  // namespace skein::auth
