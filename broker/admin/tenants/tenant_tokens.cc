// The admin API about the tokens of tenants.
//
// Purpose: makes, lists and revokes them, in the catalog. A token's text appears only in the answer
// that makes it. Thread: any of the API's. Limits: tenants::kMaxTokens. Errors: a status with
// {"error": ...}.
#include <algorithm>

#include "broker/access/auth/rule_text.h"
#include "broker/access/tenants/tokens.h"
#include "broker/access/users/directory.h"
#include "broker/admin/tenants/tenants.h"

namespace skein::admin {
namespace {

ops::TenantToken RowOfToken(const tenants::Token& token) {
  return {token.id, ops::TimeOrNull(token.created_at), token.note};
}

// A tenant that has left the configuration keeps its tokens, as it keeps its users.
Result<ops::TenantTokens> ListTenantTokens(UserApi& api, const Call<ops::ListTenantTokens>& call) {
  const std::string& tenant = call.parameters.name;
  ops::TenantTokens list;
  for (const tenants::Token& token : tenants::TokensOf(tenant, api.users->catalog().table()))
    list.tokens.push_back(RowOfToken(token));
  if (list.tokens.empty() && !api.users->tenants().Find(tenant))
    return NoSuchEntry(EntryKind::kTenant, tenant);
  return list;
}

ops::Texts WarningsOfToken(UserApi& api, const catalog::Table& table) {
  ops::Texts warnings;
  if (api.callers.is_open()) {
    warnings.push_back(
        "requests without a token have the role admin; set admin.token_file before a customer can "
        "reach the admin API");
  } else if (api.metrics_access == MetricsAccess::kOpen && !tenants::HasHadTokens(table)) {
    warnings.push_back(
        "from now on /metrics shows tenants only to an operator's token; make your scrapes send "
        "one");
  }
  return warnings;
}

Result<ops::NewTenantToken> AddTenantToken(UserApi& api, const Call<ops::CreateTenantToken>& call) {
  const std::string& tenant = call.parameters.name;
  ASSIGN_OR_RETURN(std::string note, CheckedNote(call.body.note));
  const std::optional<tenants::NewToken> made =
      tenants::MakeToken(tenant, std::move(note), api.users->catalog().Now());
  if (!made) return Fail(503, "there are no random numbers");
  return api.writer.Change<ops::NewTenantToken>(
      call.request, [&](const catalog::Table& table, UserWriter::Plan* plan, auto* answer) {
        if (!api.users->tenants().Find(tenant)) return NoSuchEntry(EntryKind::kTenant, tenant);
        tenants::AddToken(made->token, table, &plan->batch);
        plan->notes.push_back({"tenant.add_token", tenant, "id=" + made->token.id});
        plan->status = 201;
        *answer = {RowOfToken(made->token), {}, made->text, WarningsOfToken(api, table)};
        return absl::OkStatus();
      });
}

Result<ops::DeletedEntry> RevokeTenantToken(UserApi& api,
                                            const Call<ops::DeleteTenantToken>& call) {
  const std::string& tenant = call.parameters.name;
  const std::string& id = call.parameters.id;
  return api.writer.Change<ops::DeletedEntry>(
      call.request, [&](const catalog::Table& table, UserWriter::Plan* plan, auto* answer) {
        const std::vector<tenants::Token> tokens = tenants::TokensOf(tenant, table);
        const auto token = std::ranges::find(tokens, id, &tenants::Token::id);
        if (token == tokens.end()) {
          return absl::NotFoundError(
              absl::StrCat("the tenant ", auth::Quoted(tenant), " has no token with that id"));
        }
        tenants::EraseToken(*token, &plan->batch);
        plan->notes.push_back({"tenant.revoke_token", tenant, "id=" + id});
        answer->deleted = true;
        return absl::OkStatus();
      });
}

}  // namespace

void AddTenantTokenRoutes(UserApi& api, Router* router) {
  router->Add<ops::ListTenantTokens>(&api, IfTenantsExist(ListTenantTokens));
  router->Add<ops::CreateTenantToken>(&api, IfTenantsExist(AddTenantToken));
  router->Add<ops::DeleteTenantToken>(&api, IfTenantsExist(RevokeTenantToken));
}

}  // namespace skein::admin
