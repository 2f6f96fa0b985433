// The admin API about the tokens of tenants.
//
// Purpose: makes, lists and revokes them, in the catalog. A token's text appears only in the answer
// that makes it. Thread: any of the API's. Limits: tenants::kMaxTokens. Errors: a status with
// {"error": ...}.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "broker/access/auth/rule_text.h"
#include "broker/access/tenants/tokens.h"
#include "broker/access/users/directory.h"
#include "broker/access/users/field_reader.h"
#include "broker/admin/api.h"
#include "broker/base/status.h"

namespace skein::admin {
namespace {

Json TenantTokenJson(const tenants::Token& token) {
  return {{"id", token.id}, {"created_at", TimeOf(token.created_at)}, {"note", token.note}};
}

// A tenant that has left the configuration keeps its tokens, as it keeps its users.
Reply ListTenantTokens(UserApi& api, const Request& /*request*/, const std::string& tenant) {
  const std::vector<tenants::Token> tokens =
      tenants::TokensOf(tenant, api.users->catalog().table());
  if (tokens.empty() && !api.users->tenants().Find(tenant))
    return NoSuchEntry(EntryKind::kTenant, tenant);
  Json rows = Json::array();
  for (const tenants::Token& token : tokens)
    rows.push_back(TenantTokenJson(token));
  return Ok({{"tokens", std::move(rows)}});
}

absl::StatusOr<std::string> NoteOfToken(const Request& request) {
  ASSIGN_OR_RETURN(const Json body, BodyOf(request));
  std::string note;
  users::FieldReader fields(body);
  fields.Update(users::CheckFields(body, {"note"}));
  fields.Read("note", &note);
  if (note.size() > tenants::kMaxNoteBytes)
    fields.Refuse("note", absl::StrCat("allowed: at most ", tenants::kMaxNoteBytes, " bytes"));
  RETURN_IF_ERROR(fields.status());
  return note;
}

Json WarningsOfToken(UserApi& api, const catalog::Table& table) {
  Json warnings = Json::array();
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

Reply AddTenantToken(UserApi& api, const Request& request, const std::string& tenant) {
  ASSIGN_OR_RETURN(std::string note, NoteOfToken(request));
  const std::optional<tenants::NewToken> made =
      tenants::MakeToken(tenant, std::move(note), api.users->catalog().Now());
  if (!made) return Fail(503, "there are no random numbers");
  return api.writer.Write(
      request, [&](const catalog::Table& table, UserWriter::Plan* plan, Json* answer) {
        if (!api.users->tenants().Find(tenant)) return NoSuchEntry(EntryKind::kTenant, tenant);
        tenants::AddToken(made->token, table, &plan->batch);
        plan->notes.push_back({"tenant.add_token", tenant, "id=" + made->token.id});
        plan->status = 201;
        *answer = TenantTokenJson(made->token);
        (*answer)["token"] = made->text;
        (*answer)["warnings"] = WarningsOfToken(api, table);
        return absl::OkStatus();
      });
}

Response RevokeTenantToken(UserApi& api, const Request& request, const std::string& tenant,
                           const std::string& id) {
  return api.writer.Write(
      request, [&](const catalog::Table& table, UserWriter::Plan* plan, Json* answer) {
        const std::vector<tenants::Token> tokens = tenants::TokensOf(tenant, table);
        const auto token = std::ranges::find(tokens, id, &tenants::Token::id);
        if (token == tokens.end()) {
          return absl::NotFoundError(
              absl::StrCat("the tenant ", auth::Quoted(tenant), " has no token with that id"));
        }
        tenants::EraseToken(*token, &plan->batch);
        plan->notes.push_back({"tenant.revoke_token", tenant, "id=" + id});
        (*answer)["deleted"] = true;
        return absl::OkStatus();
      });
}

}  // namespace

void AddTenantTokenRoutes(UserApi& api, Router* router) {
  router->Add("GET", "/api/v1/tenants/{name}/tokens", Role::kRead, {}, &api, ListTenantTokens);
  router->Add("POST", "/api/v1/tenants/{name}/tokens", Role::kAdmin, {}, &api, AddTenantToken);
  router->Add({"DELETE",
               "/api/v1/tenants/{name}/tokens/{id}",
               Role::kAdmin,
               {},
               [&api](const Request& request, const Values& names) {
                 return RevokeTenantToken(api, request, names[0], names[1]);
               }});
}

}  // namespace skein::admin
