#include "broker/server/config/reload_plan.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/server/config/keys.h"
#include "broker/server/config/record_lists.h"

namespace skein::config {
namespace {

// Finds the listener in the new configuration: by name, or else by address unless the port is 0.
// Returns null if the new configuration has no such listener.
const Listener* FindSuccessor(const Listener& listener, const Config& next) {
  for (const Listener& each : next.listeners) {
    if (each.name == listener.name) return &each;
  }
  for (const Listener& each : next.listeners) {
    if (each.address == listener.address && each.address.port != 0) return &each;
  }
  return nullptr;
}

// True if the same clients reach both listeners, and `b` needs credentials if `a` does.
bool ServesAlike(const Listener& a, const Listener& b) {
  return a.scheme == b.scheme && a.tenant == b.tenant && a.address.host == b.address.host &&
         (a.allow_anonymous || !b.allow_anonymous) && a.proxy_from.empty() == b.proxy_from.empty();
}

// False: the listener stays as it is.
bool PlanListener(const Config& next, Listener* listener, std::vector<std::string>* needs_restart) {
  const Listener* const successor = FindSuccessor(*listener, next);
  if (successor == nullptr) {
    needs_restart->push_back(absl::StrCat("listeners[", listener->name, "] (removed)"));
    return false;
  }
  const bool alike = ServesAlike(*listener, *successor);
  if (alike) listener->allow_anonymous = successor->allow_anonymous;
  for (const Field& field : kListeners.fields) {
    if (alike && field.reloads) {
      field.copy(field, successor, listener);
    } else if (field.get(field, listener) != field.get(field, successor)) {
      needs_restart->push_back(
          absl::StrCat("listeners[", listener->name, "].", std::string(field.name)));
    }
  }
  return alike;
}

// Listeners that stay as they are go on asking authenticators that the new configuration has lost.
void KeepAuthenticators(const Config& running, Config* planned) {
  for (const Authenticator& old : running.authentication) {
    const auto names_it = [&](const Listener& listener) {
      return std::ranges::count(listener.authentication, old.name) > 0;
    };
    const auto is_it = [&](const Authenticator& each) { return each.name == old.name; };
    if (std::any_of(planned->listeners.begin(), planned->listeners.end(), names_it) &&
        std::none_of(planned->authentication.begin(), planned->authentication.end(), is_it))
      planned->authentication.push_back(old);
  }
}

void PlanListeners(const Config& running, const Config& next, ReloadPlan* plan) {
  bool all_follow = true;
  for (Listener& listener : plan->config.listeners)
    all_follow &= PlanListener(next, &listener, &plan->needs_restart);
  for (const Listener& each : next.listeners) {
    const auto precedes = [&](const Listener& old) { return FindSuccessor(old, next) == &each; };
    if (std::none_of(running.listeners.begin(), running.listeners.end(), precedes))
      plan->needs_restart.push_back(absl::StrCat("listeners[", each.name, "] (added)"));
  }
  if (all_follow) return;
  KeepAuthenticators(running, &plan->config);
  // The old listeners keep their rules: running without rules may be meant for the new ones only.
  if (next.authorization_file.empty()) {
    plan->config.authorization_file = running.authorization_file;
    plan->config.acl_format = running.acl_format;
    plan->config.allow_without_rules = running.allow_without_rules && next.allow_without_rules;
  }
}

// Applies only removed or lowered roles of admin certificates. Added rights wait for a restart:
// they may be meant for the certificates of another authority.
void LowerClientRoles(const Config& next, Config* planned) {
  AdminRoles kept;
  for (const auto& [name, role] : planned->admin_client_roles) {
    const auto found = next.admin_client_roles.find(name);
    if (found != next.admin_client_roles.end()) kept[name] = std::min(role, found->second);
  }
  planned->admin_client_roles = std::move(kept);
}

}  // namespace

ReloadPlan PlanReload(const Config& running, const Origins& running_origins, const Config& next,
                      const Origins& next_origins) {
  ReloadPlan plan{running, running_origins, {}};
  plan.config.definitions_text = next.definitions_text;
  LowerClientRoles(next, &plan.config);
  for (const Key& key : Keys()) {
    const std::string name(key.name);
    if (key.reloads && key.records != nullptr) {
      key.records->copy(next, &plan.config);
    } else if (key.reloads) {
      key.copy(key, &next, &plan.config);
    } else if (name == "listeners") {
      continue;
    } else if (GetKey(key, plan.config) != GetKey(key, next)) {
      plan.needs_restart.push_back(name);
      continue;
    }
    plan.origins.erase(name);
    if (next_origins.contains(name)) plan.origins[name] = next_origins.at(name);
  }
  PlanListeners(running, next, &plan);
  if (plan.needs_restart.empty()) plan.origins = next_origins;
  for (bool Limits::*const derives :
       {&Limits::derives_retained_messages, &Limits::derives_retained_bytes,
        &Limits::derives_total_queued_bytes, &Limits::derives_connector_queued_bytes,
        &Limits::derives_total_connector_bytes, &Limits::derives_outbox_bytes})
    plan.config.limits.*derives = next.limits.*derives;
  return plan;
}

ReloadPlan PlanRevocations(const Config& running, const Origins& running_origins,
                           const ReloadPlan& whole) {
  ReloadPlan plan{running, running_origins, {}};
  const Config& next = whole.config;
  for (const Ban& ban : next.bans) {
    std::erase_if(plan.config.bans, [&](const Ban& old) {
      return old.client_id == ban.client_id && old.user_name == ban.user_name &&
             old.address == ban.address;
    });
    plan.config.bans.push_back(ban);
  }
  plan.config.admin_token_file = next.admin_token_file;
  plan.config.admin_tokens = next.admin_tokens;
  plan.config.admin_client_roles = next.admin_client_roles;
  std::erase_if(plan.config.oidc_roles,
                [&](const auto& each) { return !next.oidc_roles.contains(each.first); });
  for (auto& [value, role] : plan.config.oidc_roles)
    role = std::min(role, next.oidc_roles.at(value));
  for (size_t i = 0; i < next.listeners.size(); ++i)
    plan.config.listeners[i].allow_anonymous = next.listeners[i].allow_anonymous;
  for (const char* key : {"bans", "admin.token_file", "admin.tokens"}) {
    if (whole.origins.contains(key)) plan.origins[key] = whole.origins.at(key);
  }
  return plan;
}

}  // namespace skein::config
