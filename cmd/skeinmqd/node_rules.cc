#include "cmd/skeinmqd/node_rules.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>

namespace skein::config {
namespace {

absl::StatusOr<auth::RulesPtr> RulesThatAllowEverything() {
  auto rules = std::make_shared<auth::AccessRules>(true);
  auth::Rule all;
  all.allow = true;
  all.source = "no rules on this listener";
  if (const absl::Status added = rules->Add(all); !added.ok()) return added;
  return auth::RulesPtr(std::move(rules));
}

}  // namespace

absl::StatusOr<auth::RulesPtr> LoadNodeRules(const Config& config, Remarks* remarks) {
  const bool open = config.authentication.empty() || config.allow_without_rules;
  const bool by_listener =
      std::any_of(config.listeners.begin(), config.listeners.end(),
                  [](const Listener& listener) { return !listener.authorization_file.empty(); });
  if (!by_listener && !config.authorization_file.empty())
    return auth::LoadRules(config.authorization_file, remarks);
  if (!by_listener && open) return auth::RulesPtr();

  auto node = std::make_shared<auth::AccessRules>(false);
  if (!by_listener) return auth::RulesPtr(std::move(node));
  std::map<std::string, auth::RulesPtr> loaded;
  for (const Listener& listener : config.listeners) {
    const std::string& file = listener.authorization_file.empty() ? config.authorization_file
                                                                  : listener.authorization_file;
    if (file.empty() && !open) continue;
    auth::RulesPtr& rules = loaded[file];
    if (rules == nullptr) {
      auto read = file.empty() ? RulesThatAllowEverything() : auth::LoadRules(file, remarks);
      if (!read.ok()) return read.status();
      rules = std::move(*read);
    }
    node->SetRulesOf(listener.name, rules);
  }
  return auth::RulesPtr(std::move(node));
}

}  // namespace skein::config
