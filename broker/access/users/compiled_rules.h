// The rules of users and roles, compiled.
//
// Purpose: each role and each user's own rules are compiled once, and a user's rules are a chain of
// them. So memory grows with what is stored, not with users times rules. Owner: Directory. Thread:
// any. Limits: the last kRemembered roles are kept, other compiled rules only while a client uses
// them. Errors: a role that is missing or damaged denies everything.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/access/auth/rules_file.h"
#include "broker/access/catalog/table.h"
#include "broker/access/users/user.h"
#include "broker/base/mutex.h"
#include "broker/base/recent_map.h"

namespace skein::users {

class CompiledRules {
 public:
  static constexpr size_t kRemembered = 10'000;

  CompiledRules();

  // Returns the user's own rules, then those of its roles in `table`, then a denial of the rest.
  // Returns null if the user has neither rules nor roles. Equal rules share one object while it is
  // in use.
  auth::RulesPtr Of(const User& user, const catalog::Table& table);
  // Frees a role that has changed.
  void Forget(const std::string& role);

 private:
  using WeakRules = std::weak_ptr<const auth::AccessRules>;
  struct CompiledRole {
    uint64_t digest = 0;  // of the stored bytes
    auth::RulesPtr rules;
  };

  auth::RulesPtr OfRole(const std::string& name, const catalog::Table& table);
  auth::RulesPtr OwnOf(const User& user);
  auth::RulesPtr ChainOf(const std::vector<auth::RulesPtr>& parts);

  const auth::RulesPtr final_denial_;
  Mutex mutex_;
  RecentMap<std::string, CompiledRole> roles_ ABSL_GUARDED_BY(mutex_){kRemembered};
  // By name and digest.
  RecentMap<std::string, WeakRules> own_ ABSL_GUARDED_BY(mutex_){kRemembered};
  // A chain keeps its parts alive, so their addresses can serve as its key.
  RecentMap<std::vector<const void*>, WeakRules> chains_ ABSL_GUARDED_BY(mutex_){kRemembered};
};

}  // namespace skein::users
