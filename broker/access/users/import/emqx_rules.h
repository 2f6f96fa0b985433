// The rules of EMQX's built-in authorization database.
//
// Purpose: reads the answers of GET /api/v5/authorization/sources/built_in_database/rules/users,
// /clients and /all, and gives each imported user its part. EMQX asks the rules of the client id,
// then those of the user name, then those for all; the rules for all become a role. Thread: pure.
// Errors: recorded in the Import. A denial for a client id that no imported user is tied to is an
// error.
#pragma once

#include <map>
#include <nlohmann/json_fwd.hpp>
#include <set>
#include <string>
#include <vector>

#include "broker/access/users/import/import.h"

namespace skein::users {

class EmqxRules {
 public:
  // Reads ImportSettings::emqx_rules.
  explicit EmqxRules(Import* import);

  void GiveTo(User* user);
  // Reports the rules that no user got. Call it after the last user.
  void ReportUnused();

 private:
  struct Own {
    std::string place;
    std::vector<auth::Rule> rules;
    bool used = false;
  };

  // The key in by_user_ or by_client_. An empty tenant stands for that of the whole import.
  std::string KeyOf(const std::string& tenant, const std::string& name) const;
  void ReadFile(const SourceFile& file);
  std::vector<auth::Rule> ReadRules(const std::string& place, const nlohmann::json& holder);
  void ReadRule(const std::string& place, const nlohmann::json& json,
                std::vector<auth::Rule>* rules);

  Import& import_;
  std::map<std::string, Own> by_user_;
  std::set<std::string> user_names_;  // of the imported users that have a tenant, without it
  std::map<std::string, Own> by_client_;
  std::map<std::string, std::vector<auth::Rule>> for_all_;  // by namespace
};

}  // namespace skein::users
