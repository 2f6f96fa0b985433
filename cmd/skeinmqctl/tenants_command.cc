// skeinmqctl tenants: list, show, add, set, disable, enable and delete, and their tokens.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <ostream>
#include <thread>

#include "broker/access/auth/rule_text.h"
#include "broker/admin/operations/tenants.h"
#include "broker/server/config/values.h"
#include "cmd/skeinmqctl/lists.h"
#include "cmd/skeinmqctl/users_command.h"

namespace skein::ctl {
namespace {

constexpr std::chrono::seconds kDeletePatience(120);

struct TenantOptions {
  std::string name;
  std::array<std::optional<std::string>, tenants::kQuotas.size()> quotas;
  std::optional<std::string> note;
  std::string token_id;
  std::string prefix;
  RowLimit limit;
};

std::string FlagOfQuota(const tenants::QuotaField& quota) {
  std::string flag = std::string("--") + quota.name;
  std::ranges::replace(flag, '_', '-');
  return flag;
}

void PrintTenantWarnings(AskedNode& node, const std::optional<ops::Texts>& warnings) {
  for (const std::string& warning : warnings.value_or(ops::Texts()))
    node.Warn(warning);
}

int PatchTenant(AskedNode& node, const std::string& name, const ops::TenantFields& fields,
                const char* done) {
  const auto answer = node.Ask<ops::UpdateTenant>({{name}, fields});
  if (answer) PrintTenantWarnings(node, answer->warnings);
  if (!answer || AwaitAllNodes(node, answer->silent_nodes) != kExitOk) return node.code;
  return node.Print(answer->http.body, "tenant " + auth::Quoted(name) + done);
}

int AddTenant(AskedNode& node, const std::string& name, const ops::TenantFields& fields) {
  const std::string what = "tenant " + auth::Quoted(name);
  if (node.Peek<ops::GetTenant>({{name}}))
    return node.Fail("the " + what + " exists already", kExitRefused);
  const auto answer = node.Ask<ops::PutTenant>({{name}, fields, /*if_match=*/"0"});
  if (!answer) return node.code;
  return ReportChange(node, {answer->http, answer->silent_nodes, answer->warnings},
                      what + " added");
}

int SetTenant(AskedNode& node, const TenantOptions& tenant, bool create) {
  ops::TenantFields fields;
  if (tenant.note) fields.note.emplace(*tenant.note);
  for (size_t i = 0; i < tenant.quotas.size(); ++i) {
    if (!tenant.quotas[i]) continue;
    const tenants::QuotaField& quota = tenants::kQuotas[i];
    const Unit unit = quota.in_bytes() ? Unit::kBytes : Unit::kCount;
    const std::optional<uint64_t> value = ParseNumber(*tenant.quotas[i], unit);
    if (!value || *value > quota.most) {
      return node.Fail(
          FlagOfQuota(quota) + ": allowed: " + config::DescribeNumber(unit, {0, quota.most}),
          kExitUsage);
    }
    fields.*ops::kQuotaChangeFields[i] = *value;
  }
  if (create) return AddTenant(node, tenant.name, fields);
  const bool is_new = LacksTenant(node, tenant.name);
  const int code = PatchTenant(node, tenant.name, fields, " set");
  if (is_new && code == kExitOk)
    node.Note("tenant " + auth::Quoted(tenant.name) + " did not exist, and is added");
  return code;
}

int SwitchTenant(AskedNode& node, const std::string& name, bool disabled) {
  if (!node.Ask<ops::GetTenant>({{name}})) return node.code;  // PATCH would create it
  return PatchTenant(node, name, {.disabled = disabled}, disabled ? " disabled" : " enabled");
}

int TellTenantDeleted(AskedNode& node, const std::string& name) {
  if (node.Peek<ops::GetTenant>({{name}}))
    node.Note("its data is removed, but the configuration still names it");
  return node.Print(ops::Encode(ops::DeletedTenant{.deleted = true}),
                    "tenant " + auth::Quoted(name) + " deleted");
}

int DeleteTenant(AskedNode& node, const std::string& name) {
  const auto until = std::chrono::steady_clock::now() + kDeletePatience;
  std::string told;
  for (bool again = false; std::chrono::steady_clock::now() < until; again = true) {
    const auto answer = node.Try<ops::DeleteTenant>({{name}});
    if (!answer.ok()) return node.Fail(answer.status());
    const auto progress =
        ops::Decode<ops::DeletedTenant>(answer->body).value_or(ops::DeletedTenant());
    if (!progress.waits_for && answer->status != 503) {
      if (answer->status >= 300 && !(again && answer->status == 404)) return node.Refuse(*answer);
      PrintTenantWarnings(node, progress.warnings);
      return TellTenantDeleted(node, name);
    }
    const absl::StatusOr<ops::Error> error = ops::Decode<ops::Error>(answer->body);
    const std::string why = CellOf(error.ok() ? error->error : progress.waits_for);
    if (std::exchange(told, why) != why) node.err << "skeinmqctl: waiting: " << why << "\n";
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return node.Fail("the deletion is not finished; run this command again");
}

int ListTenants(AskedNode& node, const TenantOptions& options) {
  using Row = ops::Tenant;
  return ShowPages<ops::ListTenants>(node, {.prefix = options.prefix}, &ops::Tenants::tenants,
                                     options.limit,
                                     {{"TENANT", &Row::name},
                                      {"STATE", &Row::state},
                                      {"CONNECTIONS", &Row::connections},
                                      {"SESSIONS", &Row::sessions},
                                      {"QUEUED", &Row::queued_bytes},
                                      {"RETAINED", &Row::retained_bytes},
                                      {"DROPPED", &Row::messages_dropped},
                                      {"NOTE", &Row::note}});
}

int ShowTenant(AskedNode& node, const std::string& name) {
  return node.Show<ops::GetTenant>({{name}}, [&node](const ops::ShownTenant& tenant) {
    PrintFieldsOf(tenant, node.out);
    node.TellSilent(tenant.silent_nodes);
  });
}

// The token is all that goes to `out`, so that a script can take it.
int AddTenantToken(AskedNode& node, const TenantOptions& tenant) {
  const auto made = node.Ask<ops::CreateTenantToken>({{tenant.name}, {tenant.note.value_or("")}});
  if (!made) return node.code;
  node.Print(made->http.body, CellOf(made->token));
  node.Note("the token has the id " + made->id + ", and cannot be shown again");
  PrintTenantWarnings(node, made->warnings);
  return AwaitAllNodes(node, made->silent_nodes);
}

int ListTenantTokens(AskedNode& node, const std::string& name) {
  using Row = ops::TenantToken;
  return node.Show<ops::ListTenantTokens>({{name}}, [&node](const ops::TenantTokens& list) {
    PrintTable(list.tokens, {{"ID", &Row::id}, {"CREATED", &Row::created_at}, {"NOTE", &Row::note}},
               node.out);
  });
}

int RevokeTenantToken(AskedNode& node, const TenantOptions& tenant) {
  const auto answer = node.Ask<ops::DeleteTenantToken>({{{tenant.name}, tenant.token_id}});
  if (!answer || AwaitAllNodes(node, answer->silent_nodes) != kExitOk) return node.code;
  return node.Print(answer->http.body, "token " + tenant.token_id + " revoked");
}

}  // namespace

bool LacksTenant(const AskedNode& node, const std::string& name) {
  const auto answer = node.Try<ops::GetTenant>({{name}});
  return answer.ok() && answer->status == 404;
}

bool ProvideTenant(AskedNode& node, const std::string& name) {
  if (!LacksTenant(node, name)) return true;
  const auto answer = node.Ask<ops::UpdateTenant>({{name}});
  if (!answer) return false;
  PrintTenantWarnings(node, answer->warnings);
  node.Note("tenant " + auth::Quoted(name) + " created, without quotas");
  return true;
}

void AddTenantCommands(CLI::App* app, NodeCommands* commands) {
  CLI::App* const group =
      AddGroup(app, "tenants", "Customers with their own topics, client ids and users");
  const auto tenant = std::make_shared<TenantOptions>();
  CLI::App* const listing =
      commands->Add(group, "list", "Show tenants, and what they use on all nodes",
                    [tenant](AskedNode& node) { return ListTenants(node, *tenant); });
  AddOption(listing, "--prefix", "TEXT", &tenant->prefix, "Only names that begin with it");
  tenant->limit.AddTo(listing);
  const auto add = [&](const char* name, const char* help, const NodeCommands::Command& command) {
    CLI::App* const sub = commands->Add(group, name, help, command);
    sub->add_option("TENANT", tenant->name, "Its name")->required();
    return sub;
  };
  for (const bool create : {true, false}) {
    CLI::App* const set =
        add(create ? "add" : "set",
            create ? "Add a tenant" : "Add a tenant, or change what is given of it",
            [tenant, create](AskedNode& node) { return SetTenant(node, *tenant, create); });
    for (size_t i = 0; i < tenants::kQuotas.size(); ++i) {
      const tenants::QuotaField& quota = tenants::kQuotas[i];
      AddOption(set, FlagOfQuota(quota).c_str(), quota.in_bytes() ? "SIZE" : "N",
                &tenant->quotas[i], quota.help);
    }
    set->add_option("--note", tenant->note, "For people");
  }
  add("show", "Show a tenant's quotas and figures",
      [tenant](AskedNode& node) { return ShowTenant(node, tenant->name); });
  add("disable", "Disconnect its clients and refuse them; its data stays",
      [tenant](AskedNode& node) { return SwitchTenant(node, tenant->name, true); });
  add("enable", "Let its clients in again",
      [tenant](AskedNode& node) { return SwitchTenant(node, tenant->name, false); });
  add("delete", "Remove a tenant with its users, tokens, sessions and stored messages",
      [tenant](AskedNode& node) { return DeleteTenant(node, tenant->name); });
  add("add-token", "Make a token with which the customer manages its users, and print it once",
      [tenant](AskedNode& node) { return AddTenantToken(node, *tenant); })
      ->add_option("--note", tenant->note, "For people");
  add("tokens", "Show the ids of a tenant's tokens",
      [tenant](AskedNode& node) { return ListTenantTokens(node, tenant->name); });
  add("revoke-token", "End one of its tokens on all nodes",
      [tenant](AskedNode& node) { return RevokeTenantToken(node, *tenant); })
      ->add_option("ID", tenant->token_id, "As `tenants tokens` shows it")
      ->required();
}

}  // namespace skein::ctl
