#include "broker/access/users/compiled_rules.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/hash.h"

namespace skein::users {
namespace {

void AddFinalDenial(std::string source, auth::AccessRules* out) {
  auth::Rule rest;
  rest.source = std::move(source);
  out->Add(rest).IgnoreError();  // a rule without conditions is always valid
}

auth::RulesPtr DenialOfAll(std::string source) {
  auto denial = std::make_shared<auth::AccessRules>(false);
  AddFinalDenial(std::move(source), denial.get());
  return denial;
}

// A rule that is left out might have been a denial, so everything that no earlier rule decides is
// denied.
auth::RulesPtr CompileNumbered(std::vector<auth::Rule> rules, const std::string& owner) {
  auto compiled = std::make_shared<auth::AccessRules>(false);
  for (size_t i = 0; i < rules.size(); ++i) {
    rules[i].source = absl::StrCat(owner, ", rule ", i + 1);
    if (compiled->Add(rules[i]).ok()) continue;
    AddFinalDenial(rules[i].source + " is damaged", compiled.get());
    break;
  }
  return compiled;
}

uint64_t DigestOfBytes(std::string_view bytes) {
  return StableHash(bytes) | 1;
}

}  // namespace

CompiledRules::CompiledRules() : final_denial_(DenialOfAll("no rule of the user or its roles")) {}

auth::RulesPtr CompiledRules::Of(const User& user, const catalog::Table& table) {
  if (user.rules.empty() && user.roles.empty()) return nullptr;
  std::vector<auth::RulesPtr> parts;
  parts.reserve(user.roles.size() + 2);
  if (!user.rules.empty()) parts.push_back(OwnOf(user));
  for (const std::string& role : user.roles)
    parts.push_back(OfRole(role, table));
  parts.push_back(final_denial_);
  return ChainOf(parts);
}

void CompiledRules::Forget(const std::string& role) {
  const MutexLock lock(mutex_);
  roles_.Erase(role);
}

auth::RulesPtr CompiledRules::OfRole(const std::string& name, const catalog::Table& table) {
  const std::optional<catalog::Entry> entry = table.Find(EntryKind::kRole, name);
  const uint64_t digest = entry ? DigestOfBytes(entry->value) : 0;
  {
    const MutexLock lock(mutex_);
    const CompiledRole& known = roles_.Touch(name);
    if (known.rules != nullptr && known.digest == digest) return known.rules;
  }
  std::optional<Role> role = entry ? DecodeRole(name, entry->value) : std::nullopt;
  auth::RulesPtr rules = role ? CompileNumbered(std::move(role->rules), "role " + name)
                              : DenialOfAll("role " + name + " is missing");
  const MutexLock lock(mutex_);
  roles_.Touch(name) = {digest, rules};
  return rules;
}

auth::RulesPtr CompiledRules::OwnOf(const User& user) {
  const std::string key =
      absl::StrCat(user.name, "\n", DigestOfBytes(Encode(Role{{}, user.rules})));
  {
    const MutexLock lock(mutex_);
    if (auth::RulesPtr known = own_.Touch(key).lock()) return known;
  }
  auth::RulesPtr rules = CompileNumbered(user.rules, "user " + user.name);
  const MutexLock lock(mutex_);
  own_.Touch(key) = rules;
  return rules;
}

auth::RulesPtr CompiledRules::ChainOf(const std::vector<auth::RulesPtr>& parts) {
  std::vector<const void*> key;
  key.reserve(parts.size());
  for (const auth::RulesPtr& part : parts)
    key.push_back(part.get());
  const MutexLock lock(mutex_);
  WeakRules& known = chains_.Touch(key);
  if (auth::RulesPtr chain = known.lock()) return chain;
  auto chain = std::make_shared<auth::AccessRules>(false);
  for (const auth::RulesPtr& part : parts)
    chain->Append(part);
  known = chain;
  return chain;
}

}  // namespace skein::users
