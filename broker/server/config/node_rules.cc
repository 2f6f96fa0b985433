#include "broker/server/config/node_rules.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/access/users/import/read.h"
#include "broker/base/check.h"

namespace skein::config {
namespace {

auth::RulesPtr RulesOfOpenListener() {
  auto rules = std::make_shared<auth::AccessRules>(false);
  auth::Rule all;
  all.allow = true;
  all.source = auth::kOpenListener;
  all.skips_built_in_users = true;
  const absl::Status added = rules->Add(all);
  SKEIN_CHECK(added.ok());
  return rules;
}

// mosquitto keeps rules in an acl_file, or in the JSON of its dynamic security plugin.
absl::StatusOr<auth::RulesPtr> ParseAnyMosquittoRules(const std::string& file,
                                                      std::string_view bytes, Remarks* remarks) {
  const std::string text = DecodeText(file, std::string(bytes)).value_or("");
  const size_t first = text.find_first_not_of(" \t\n");
  if (first != text.npos && text[first] == '{' && text.find("\"roles\"") != text.npos)
    return users::AnonymousRulesOfDynsec({file, text});
  return auth::ParseMosquittoRules(file, bytes, remarks);
}

}  // namespace

NodeRules LoadNodeRules(const Config& config, const RuleFiles& previous, Remarks* remarks) {
  NodeRules loaded;
  const auth::RulesPtr nothing = std::make_shared<auth::AccessRules>(false);
  const auth::AclParser parse_acl =
      config.acl_format == AclFormat::kVerneMq ? &auth::ParseVerneMqRules : &ParseAnyMosquittoRules;
  const auto rules_of = [&](const std::string& file) {
    if (loaded.files.contains(file)) return loaded.files.at(file);
    const absl::StatusOr<auth::RulesPtr> read = auth::LoadRules(file, remarks, parse_acl);
    if (!read.ok()) loaded.mistakes.push_back(read.status());
    return loaded.files[file] =
               read.value_or(previous.contains(file) ? previous.at(file) : nothing);
  };
  const bool open = config.authentication.empty() || config.allow_without_rules;
  if (!config.authorization_file.empty()) {
    loaded.node = rules_of(config.authorization_file);
  } else if (!open) {
    loaded.node = nothing;
  }
  if (std::all_of(config.listeners.begin(), config.listeners.end(),
                  [](const Listener& listener) { return listener.authorization_file.empty(); }))
    return loaded;

  const auth::RulesPtr usual = loaded.node != nullptr ? loaded.node : RulesOfOpenListener();
  auto by_listener = std::make_shared<auth::AccessRules>(false);
  for (const Listener& listener : config.listeners) {
    const std::string& file = listener.authorization_file;
    by_listener->SetRulesOf(listener.name, file.empty() ? usual : rules_of(file));
  }
  loaded.node = std::move(by_listener);
  return loaded;
}

}  // namespace skein::config
