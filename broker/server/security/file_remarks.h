// Warnings and notes about files that their readers cannot give: secrets and rules.
//
// Thread: any. A file that cannot be read gets no remarks; the component that uses the file reports
// the error.
#pragma once

#include <string>
#include <vector>

#include "broker/access/auth/access_rules.h"
#include "broker/base/typed_text.h"
#include "broker/server/config/node_rules.h"

namespace skein::security {

Remarks RemarksOnFiles(const config::Config& config);

// Its users can connect with any client id.
bool LeavesClientIdOpen(const config::Authenticator& authenticator);
// Rules that do not do what they seem to, given the rest of the configuration.
void WarnOfRules(const config::Config& config, const std::string& file,
                 const auth::AccessRules& rules, std::vector<std::string>* warnings);
// Notes where the configuration grants less than it may seem to: to built-in users without rules,
// to tokens with an audience, and to the workers of its queues.
void NoteAbsentRights(const config::Config& config, const config::RuleFiles& files,
                      Remarks* remarks);

}  // namespace skein::security
