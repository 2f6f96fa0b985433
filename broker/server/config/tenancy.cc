#include "broker/server/config/tenancy.h"

#include <algorithm>
#include <string_view>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/access/tenants/names.h"
#include "broker/base/absl_view.h"
#include "broker/base/typed_text.h"
#include "broker/connectors/topic_pattern.h"
#include "broker/routing/topic.h"
#include "broker/session/connector_ids.h"
#include "broker/session/streams.h"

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

struct NamedDefinition {
  const char* kind;            // also its label in the metrics
  std::string_view id_prefix;  // of its sessions; empty: it has none
  std::string name;
  std::vector<std::string> texts;  // all that can spell a topic or a client id
};

std::vector<NamedDefinition> DefinitionsWithTopics(const Config& config) {
  std::vector<NamedDefinition> all;
  for (const DeclaredQueue& queue : config.queues)
    all.push_back({"queue", session::kQueueIdPrefix, queue.name, {queue.from}});
  for (const DeclaredStream& stream : config.streams)
    all.push_back({"stream", session::kStreamIdPrefix, stream.name, stream.from});
  for (const connectors::Spec& spec : config.connectors) {
    std::vector<std::string> texts = {spec.topic, spec.select, spec.sql};
    texts.insert(texts.end(), spec.from.begin(), spec.from.end());
    texts.insert(texts.end(), spec.publish_to.begin(), spec.publish_to.end());
    for (const std::string& line : spec.topics) {
      if (const auto pattern = connectors::TopicPattern::Parse(line))
        texts.insert(texts.end(), {pattern->local.filter, pattern->remote.filter});
    }
    all.push_back({"connector", session::kConnectorIdPrefix, spec.name, std::move(texts)});
  }
  for (const PayloadCheck& check : config.checks) {
    all.push_back({"check", {}, check.name, check.topics});
    all.back().texts.push_back(check.require);
  }
  for (const PayloadFormat& format : config.formats)
    all.push_back({"format", {}, format.name, format.topics});
  return all;
}

bool IsPathCharacter(char c) {
  return absl::ascii_isalnum(c) || c == '.' || c == '_' || c == '-' || c == '/';
}

// Tells whether a name that a text spells out is a tenant in question. certain: it stands where
// only a tenant's name can stand.
using TenantTest = std::function<bool(std::string_view name, bool certain)>;

// A tenant's name may have levels.
bool BeginsWithTenant(std::string_view text, bool certain, const TenantTest& test) {
  text = {text.begin(), std::ranges::find_if_not(text, IsPathCharacter)};
  for (size_t end = 1; end <= std::min(text.size(), tenants::kMaxNameBytes); ++end) {
    if ((end == text.size() || text[end] == '/') && test(text.substr(0, end), certain)) return true;
  }
  return false;
}

// Returns what follows the levels of `root`, or wildcards in their place; else an empty text.
std::string_view BelowRoot(std::string_view filter, std::string_view root) {
  while (!root.empty()) {
    const std::string_view level = TakeField(&filter, '/');
    if (level != TakeField(&root, '/') && level != "+") return {};
  }
  return filter;
}

// Takes a filter, a template or SQL. A client id is percent-encoded in the topic of an event.
bool SpellsTenant(std::string_view written, const std::string& root, const TenantTest& test) {
  const std::string text = absl::StrReplaceAll(AsAbsl(written), {{"%2F", "/"}});
  for (const std::string& mark : {root + "/", std::string(tenants::kIdPrefix)}) {
    if (mark == "/") continue;
    for (size_t at = text.find(mark); at != text.npos; at = text.find(mark, at + 1)) {
      const bool begins = at == 0 || text[at - 1] == '/' || !IsPathCharacter(text[at - 1]);
      if (begins && BeginsWithTenant(std::string_view(text).substr(at + mark.size()), true, test))
        return true;
    }
  }
  const std::string_view filter =
      connectors::IsFilter(text) ? routing::ParseFilter(text).topic_filter : text;
  return BeginsWithTenant(BelowRoot(filter, root), /*certain=*/false, test);
}

std::vector<NamedDefinition> DefinitionsNaming(const Config& config, const TenantTest& test) {
  std::vector<NamedDefinition> all = DefinitionsWithTopics(config);
  std::erase_if(all, [&](const NamedDefinition& each) {
    return std::ranges::none_of(each.texts, [&](const std::string& text) {
      return SpellsTenant(text, config.tenants_root, test);
    });
  });
  return all;
}

// The word stands in `${tenant}`, or names a column. LoginQuery checks the columns of each row.
bool MayTellTenants(const std::string& query) {
  const auto ends_word = [](char c) { return !absl::ascii_isalnum(c) && c != '_'; };
  const std::string sql = absl::StrCat(" ", absl::AsciiStrToLower(query), " ");
  constexpr std::string_view kWord = "tenant";
  for (size_t at = sql.find(kWord); at != sql.npos; at = sql.find(kWord, at + 1)) {
    if (ends_word(sql[at - 1]) && ends_word(sql[at + kWord.size()])) return true;
  }
  return false;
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
      return MayTellTenants(each.query)
                 ? nullptr
                 : "test ${tenant} in the query, or return the column tenant";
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

// Returns two tenants on whose listeners the same logins are tried; else none.
std::vector<std::string> TenantsSharing(const Config& config, const Authenticator& each) {
  std::vector<const Listener*> earlier;
  for (const Listener& listener : config.listeners) {
    if (listener.tenant.empty() || std::ranges::count(listener.authentication, each.name) == 0)
      continue;
    for (const Listener* const other : earlier) {
      if (ShareLogins(each, *other, listener)) return {other->tenant, listener.tenant};
    }
    earlier.push_back(&listener);
  }
  return {};
}

void CheckIfShared(const Config& config, const Authenticator& each, Problems* problems) {
  const char* const remedy = HowToNameTenants(each);
  const std::vector<std::string> tenants = TenantsSharing(config, each);
  if (remedy == nullptr || tenants.empty()) return;
  (each.type == AuthenticatorType::kPostgres ? problems->errors : problems->warnings)
      .push_back(absl::StrCat("authentication '", each.name,
                              "': it names no tenant, so a login of the tenant '", tenants[0],
                              "' also works on the listener of '", tenants[1], "'; ", remedy));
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
  const auto review = [&](const char* kind, const char* verb, const auto& each) {
    if (roots.empty() || each.topics.empty() || std::ranges::any_of(each.topics, reaches_tenants))
      return;
    warnings.push_back(absl::StrCat(kind, " '", each.name,
                                    "': its topics lack the tenants' prefix, so it ", verb,
                                    " no tenant's messages; for those, add '", roots.front(),
                                    has_root ? "/+/" : "/", each.topics.front(), "'"));
  };
  for (const PayloadCheck& check : config.checks)
    review("check", "checks", check);
  for (const PayloadFormat& format : config.formats)
    review("format", "decodes", format);
  return warnings;
}

}  // namespace

std::vector<std::string> WarningsForFirstTenant(const Config& config) {
  return ConfiguresTenants(config) ? std::vector<std::string>() : WarningsOfChecks(config);
}

bool ServesSeveralTenants(const Config& config, const Authenticator& each) {
  return !TenantsSharing(config, each).empty();
}

void CheckTenancy(const Config& config, Problems* problems) {
  if (!ConfiguresTenants(config)) return;
  for (std::string& warning : WarningsOfChecks(config))
    problems->warnings.push_back(std::move(warning));
  for (const Authenticator& each : config.authentication)
    CheckIfShared(config, each, problems);
  const auto of_customer = [](const AdminToken& token) { return !token.tenant.empty(); };
  if (config.metrics == MetricsAccess::kOpen &&
      std::ranges::any_of(config.admin_tokens, of_customer)) {
    problems->warnings.emplace_back(
        "admin.tokens: a customer that reaches the admin port can read all tenants' names and "
        "traffic in /metrics, without a token; set admin.metrics: token, or make the token with "
        "`skeinmqctl tenants add-token`");
  }
}

std::set<std::pair<std::string, std::string>> LabelsOfTenants(
    const Config& config, const std::function<bool(std::string_view)>& is_tenant) {
  std::set<std::pair<std::string, std::string>> labels;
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
  const auto test = [&](std::string_view name, bool certain) { return certain || is_tenant(name); };
  for (const NamedDefinition& each : DefinitionsNaming(config, test)) {
    labels.emplace(each.kind, each.name);
    if (each.id_prefix.empty()) continue;
    const std::string client_id = std::string(each.id_prefix) + each.name;
    labels.insert({{"client_id", client_id}, {"client_id", session::DeadLettersIdOf(client_id)}});
  }
  for (const TopicMetric& each : config.topic_metrics) {
    if (SpellsTenant(each.filter, config.tenants_root, test)) labels.emplace("filter", each.filter);
  }
  return labels;
}

std::vector<std::string> WarningsOfRemains(const Config& config, std::string_view tenant) {
  std::vector<std::string> warnings;
  const auto warn = [&](const char* kind, const std::string& name) {
    warnings.push_back(absl::StrCat("the ", kind, " '", name, "' names the tenant '",
                                    AsAbsl(tenant),
                                    "', and has outlived its deletion; it serves any new tenant of "
                                    "that name, so remove it if it was the former customer's"));
  };
  const auto test = [tenant](std::string_view name, bool /*certain*/) { return name == tenant; };
  for (const NamedDefinition& each : DefinitionsNaming(config, test))
    warn(each.kind, each.name);
  for (const AdminToken& token : config.admin_tokens) {
    if (token.tenant == tenant) warn("token", token.name);
  }
  return warnings;
}

}  // namespace skein::config
