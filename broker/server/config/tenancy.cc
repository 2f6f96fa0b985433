#include "broker/server/config/tenancy.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/base/typed_text.h"
#include "broker/session/connector_ids.h"

namespace skein::config {
namespace {

bool ConfiguresTenants(const Config& config) {
  const auto has_tenant = [](const auto& each) { return !each.tenant.empty(); };
  const auto reads_tenant = [](const Authenticator& each) {
    return each.read_tenant || !each.tenant_claim.empty();
  };
  return !config.tenant_list.empty() || std::ranges::any_of(config.listeners, has_tenant) ||
         std::ranges::any_of(config.admin_tokens, has_tenant) ||
         std::ranges::any_of(config.authentication, reads_tenant);
}

// The levels that tenants' topics begin with: the root, or else the names of the tenants.
std::vector<std::string> RootsOfTenants(const Config& config) {
  if (!config.tenants_root.empty()) return {config.tenants_root};
  std::vector<std::string> roots;
  for (const Listener& listener : config.listeners) {
    if (!listener.tenant.empty()) roots.push_back(listener.tenant);
  }
  return roots;
}

// Returns true if the filter can match topics below `root`. "+/telemetry" cannot below "tenants",
// because a tenant's topic also has the level with its name: `more_levels`.
bool ReachesBelow(std::string_view filter, std::string_view root, size_t more_levels) {
  while (!root.empty()) {
    const std::string_view level = TakeField(&filter, '/');
    if (level == "#") return true;
    if (const std::string_view wanted = TakeField(&root, '/'); level != "+" && level != wanted)
      return false;
  }
  return filter.ends_with('#') ||
         std::cmp_greater_equal(std::ranges::count(filter, '/') + (filter.empty() ? 0 : 1),
                                more_levels);
}

// Returns true if the filter or topic spells the name of a tenant out.
bool NamesOneTenant(const Config& config, const std::string& filter) {
  return std::ranges::any_of(RootsOfTenants(config), [&](const std::string& root) {
    if (!filter.starts_with(root + "/")) return false;
    return config.tenants_root.empty() ||
           filter.find_first_of("+#$", root.size()) != root.size() + 1;
  });
}

// Returns what makes the authenticator tell tenants apart, or null if it does so already.
const char* HowToNameTenants(const Authenticator& each) {
  if (each.uses_builtin_users()) return nullptr;
  switch (each.type) {
    case AuthenticatorType::kJwt:
      return each.tenant_claim.empty() ? "set tenant_claim" : nullptr;
    case AuthenticatorType::kHttp:
      return each.read_tenant ? nullptr : "set read_tenant, unless the server tests the listener";
    case AuthenticatorType::kPostgres:
      return absl::StrContains(absl::AsciiStrToLower(each.query), "tenant")
                 ? nullptr
                 : "test ${tenant} in the query";
    default:
      return "give each listener its own";
  }
}

// Each listener verifies certificates by its own authorities, and has its own pre-shared keys.
bool ShareLogins(const Authenticator& each, const Listener& a, const Listener& b) {
  return a.tenant != b.tenant &&
         (each.type != AuthenticatorType::kPsk || a.psk_file == b.psk_file) &&
         (each.type != AuthenticatorType::kCertificate || a.client_ca_file == b.client_ca_file);
}

void WarnIfShared(const Config& config, const Authenticator& each, Problems* problems) {
  const char* const remedy = HowToNameTenants(each);
  if (remedy == nullptr) return;
  std::vector<const Listener*> earlier;
  for (const Listener& listener : config.listeners) {
    if (listener.tenant.empty() || std::ranges::count(listener.authentication, each.name) == 0)
      continue;
    for (const Listener* const other : earlier) {
      if (!ShareLogins(each, *other, listener)) continue;
      problems->warnings.push_back(absl::StrCat(
          "authentication '", each.name, "': it names no tenant, so a login of the tenant '",
          other->tenant, "' also works on the listener of '", listener.tenant, "'; ", remedy));
      return;
    }
    earlier.push_back(&listener);
  }
}

std::vector<std::string> WarningsOfChecks(const Config& config) {
  const std::vector<std::string> roots = RootsOfTenants(config);
  const bool has_root = !config.tenants_root.empty();
  const auto reaches_tenants = [&](const std::string& filter) {
    return std::ranges::any_of(roots, [&](const std::string& root) {
      return ReachesBelow(filter, root, has_root ? 2 : 1);
    });
  };
  std::vector<std::string> warnings;
  for (const PayloadCheck& check : config.checks) {
    if (roots.empty() || check.topics.empty() || std::ranges::any_of(check.topics, reaches_tenants))
      continue;
    warnings.push_back(absl::StrCat(
        "check '", check.name, "': its topics lack the tenants' prefix, so it checks no tenant's ",
        "messages; for those, add '", roots.front(), has_root ? "/+/" : "/", check.topics.front(),
        "'"));
  }
  return warnings;
}

}  // namespace

std::vector<std::string> WarningsForFirstTenant(const Config& config) {
  return ConfiguresTenants(config) ? std::vector<std::string>() : WarningsOfChecks(config);
}

void WarnAboutTenancy(const Config& config, Problems* problems) {
  if (!ConfiguresTenants(config)) return;
  for (std::string& warning : WarningsOfChecks(config))
    problems->warnings.push_back(std::move(warning));
  for (const Authenticator& each : config.authentication)
    WarnIfShared(config, each, problems);
  const auto of_customer = [](const AdminToken& token) { return !token.tenant.empty(); };
  if (config.metrics == MetricsAccess::kOpen &&
      std::ranges::any_of(config.admin_tokens, of_customer)) {
    problems->warnings.emplace_back(
        "admin.tokens: a customer that reaches the admin port can read all tenants' names and "
        "traffic in /metrics, without a token; set admin.metrics: token, or make the token with "
        "`skeinmqctl tenants add-token`");
  }
}

std::set<std::pair<std::string, std::string>> LabelsOfTenants(const Config& config) {
  std::set<std::pair<std::string, std::string>> labels;
  const auto any_of_tenant = [&config](const std::vector<std::string>& filters) {
    return std::ranges::any_of(filters,
                               [&](const auto& each) { return NamesOneTenant(config, each); });
  };
  const auto add_with_sessions = [&labels](const char* label, std::string_view id_prefix,
                                           const std::string& name) {
    const std::string client_id = std::string(id_prefix) + name;
    labels.insert({{label, name},
                   {"client_id", client_id},
                   {"client_id", session::DeadLettersIdOf(client_id)}});
  };
  for (const Listener& listener : config.listeners) {
    if (listener.tenant.empty()) continue;
    labels.emplace("listener", listener.name);
    for (const std::string& name : listener.authentication)
      labels.emplace("authenticator", name);
  }
  for (const Listener& listener : config.listeners) {
    for (const std::string& name : listener.authentication) {
      if (listener.tenant.empty()) labels.erase({"authenticator", name});
    }
  }
  for (const DeclaredQueue& queue : config.queues) {
    if (NamesOneTenant(config, queue.from))
      add_with_sessions("queue", session::kQueueIdPrefix, queue.name);
  }
  for (const connectors::Spec& spec : config.connectors) {
    if (any_of_tenant(spec.from) || any_of_tenant(spec.publish_to) || any_of_tenant(spec.topics))
      add_with_sessions("connector", session::kConnectorIdPrefix, spec.name);
  }
  for (const PayloadCheck& check : config.checks) {
    if (any_of_tenant(check.topics)) labels.emplace("check", check.name);
  }
  return labels;
}

}  // namespace skein::config
