// Topic filters of other brokers' rules, translated into ours.
//
// Thread: pure.
#pragma once

#include <string>
#include <string_view>

#include "broker/access/auth/access_rules.h"

namespace skein::users {

// How the other broker writes the user name and the client id; empty: it has no placeholders.
struct Placeholders {
  std::string_view user;
  std::string_view client;
};

// Gives the rule its filter. If that has no exact translation, a denial gets a wider one, a grant
// gets none and has to be left out, and the result is a note for the operator.
std::string FitFilter(std::string_view filter, const Placeholders& placeholders, auth::Rule* rule);

}  // namespace skein::users
