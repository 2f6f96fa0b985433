#include "broker/admin/tenants/tenant_gateway.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "broker/access/users/directory.h"
#include "broker/admin/api.h"
#include "broker/admin/clients/last_seen.h"
#include "broker/admin/operations/tenants.h"
#include "broker/admin/stored/stored_messages.h"
#include "broker/admin/tenants/tenant_answers.h"

namespace skein::admin {
namespace {

bool IsAlwaysSet(Narrowing how) {
  return how == Narrowing::kIdPrefix || how == Narrowing::kTenant || how == Narrowing::kFilter;
}

absl::StatusOr<std::string> FilterInsideTenant(const AskingTenant& tenant,
                                               const std::string& filter) {
  const std::string& prefix = tenant.topic_prefix;
  if (filter.empty() || filter == prefix + "#") return prefix + "+/#";
  if (filter.starts_with(prefix)) return filter;
  return absl::PermissionDeniedError("filter: it has to begin with " + prefix);
}

absl::Status CheckStreamOfTenant(const ApiOptions& api, const AskingTenant& tenant,
                                 const std::string& name) {
  if (api.stored == nullptr) return absl::NotFoundError("");
  ASSIGN_OR_RETURN(const StreamsReport report, api.stored->SurveyStreams());
  const auto found = std::ranges::find(report.declared, name, &DeclaredStream::name);
  const bool shown = found != report.declared.end() && !tenant.PartsOf(found->from).empty();
  return shown ? absl::OkStatus() : absl::NotFoundError("");
}

const ops::Type& TypeOfAnswer(const ops::Signature& operation, int status) {
  const auto declared =
      std::ranges::find(operation.endpoint.statuses, status, &ops::HttpStatus::code);
  if (declared != operation.endpoint.statuses.end() && declared->answer != nullptr)
    return declared->answer();
  return status < 300 ? operation.answer : ops::TypeOf<ops::Error>();
}

const char* TextOfOutage(const Route& route) {
  return route.method == "GET" ? "the broker cannot answer this now; try again"
                               : "the broker cannot confirm the change now, and may have made it "
                                 "or a part of it; try again";
}

// `answer` is the response's body after sifting.
std::string ErrorForTenant(const TenantRoute& rule, const Route& route, const Response& response,
                           const ops::Json& answer) {
  const int status = response.status;
  if (status == 400 || status == 403 || (status < 500 && rule.missing.empty()))
    return ErrorOf(response);
  if (status == 404) {
    const auto seen = ops::FromJson<ops::LastSeen>(answer.value("last_seen", ops::Json()));
    return std::string(rule.missing) + (seen.ok() ? "; " + DescribeLastSeen(*seen) : "");
  }
  return TextOfOutage(route);
}

}  // namespace

void TenantGateway::AddRoutes(Router* router) const {
  using Op = ops::OpenTenantCursor;
  router->Add<Op>(&seal_, [](const CursorSeal& seal, const Call<Op>& call) -> Result<Op::Answer> {
    const std::optional<std::string> cursor =
        seal.Open(call.parameters.name, call.parameters.sealed);
    if (!cursor) return Fail(404, "this node has not sealed it");
    return Op::Answer{*cursor};
  });
}

Response TenantGateway::Serve(const Route& route, Request request, Values values) const {
  const TenantRoute& rule = *TenantRouteOf(route.operation->endpoint);
  const auto row =
      api_.users == nullptr ? std::nullopt : api_.users->tenants().Find(request.tenant);
  // A token's file can name a tenant that does not exist, whose prefix is then anybody's.
  if (!row && !rule.missing.empty()) return Fail(403, "the token's tenant does not exist");
  const AskingTenant tenant{request.tenant, row ? row->prefix : ""};
  const absl::Status narrowed = Narrow(tenant, rule, route, &request, &values);
  return Show(tenant, rule, route, narrowed.ok() ? route.handle(request, values) : Fail(narrowed));
}

absl::Status TenantGateway::Narrow(const AskingTenant& tenant, const TenantRoute& rule,
                                   const Route& route, Request* request, Values* values) const {
  const ops::Endpoint& endpoint = route.operation->endpoint;
  request->path = endpoint.path;
  for (const ops::Field& field : route.operation->parameters.fields) {
    const std::string name(field.name);
    const auto narrowed = std::ranges::find(rule.narrowed, field.name, &NarrowedParameter::name);
    const bool narrows = narrowed != rule.narrowed.end();
    const auto given = request->query.lower_bound(name);
    const bool in_query = request->query.contains(name);
    const bool in_path = endpoint.HasInPath(field);
    if ((in_query || in_path) && !narrows && !rule.Passes(name))
      return absl::PermissionDeniedError(name + ": a tenant's token cannot use this parameter");
    if (in_path) {
      const std::string placeholder = "{" + name + "}";
      const auto earlier =
          std::ranges::count(endpoint.path.substr(0, endpoint.path.find(placeholder)), '{');
      std::string& value = values->at(static_cast<size_t>(earlier));
      if (narrows) {
        ASSIGN_OR_RETURN(value, NarrowValue(tenant, narrowed->how, value));
      }
      request->path.replace(request->path.find(placeholder), placeholder.size(),
                            ops::EscapeSegment(value));
    } else if (narrows && (in_query || IsAlwaysSet(narrowed->how))) {
      ASSIGN_OR_RETURN(std::string value,
                       NarrowValue(tenant, narrowed->how, in_query ? given->second : ""));
      request->query.erase(name);
      request->query.emplace(name, std::move(value));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> TenantGateway::NarrowValue(const AskingTenant& tenant, Narrowing how,
                                                       const std::string& given) const {
  switch (how) {
    case Narrowing::kClientId:
    case Narrowing::kIdPrefix:
      return tenants::IdPrefixOf(tenant.name).append(tenants::OwnClientId(tenant.name, given));
    case Narrowing::kUserName:
      return (tenant.name + ":").append(tenants::OwnUserName(tenant.name, given));
    case Narrowing::kTenant:
      return tenant.name;
    case Narrowing::kOwnName:
      if (given != tenant.name) return absl::NotFoundError("");
      return given;
    case Narrowing::kFilter:
      return FilterInsideTenant(tenant, given);
    case Narrowing::kStream:
      RETURN_IF_ERROR(CheckStreamOfTenant(api_, tenant, given));
      return given;
    case Narrowing::kCursor:
      return given.empty() ? given : OpenCursor(tenant.name, given);
  }
  return absl::InternalError("");
}

absl::StatusOr<std::string> TenantGateway::OpenCursor(const std::string& tenant,
                                                      const std::string& sealed) const {
  if (std::optional<std::string> cursor = seal_.Open(tenant, sealed)) return *std::move(cursor);
  for (const auto& each :
       AskNodes<ops::OpenTenantCursor>(api_.peers, {}, {{tenant}, sealed}).answers) {
    if (each.value) return each.value->cursor;
  }
  return absl::InvalidArgumentError("the cursor is no longer valid; ask again without it");
}

Response TenantGateway::Show(const AskingTenant& tenant, const TenantRoute& rule,
                             const Route& route, Response response) const {
  const ops::Type& type = TypeOfAnswer(*route.operation, response.status);
  ops::Json answer = ops::Json::parse(response.body, nullptr, /*allow_exceptions=*/false);
  if (!answer.is_object()) return Fail(503, TextOfOutage(route));
  ShowToTenant(tenant, rule, type, &answer);
  if (response.status >= 400) answer["error"] = ErrorForTenant(rule, route, response, answer);
  const bool seals =
      std::ranges::count(rule.narrowed, Narrowing::kCursor, &NarrowedParameter::how) > 0;
  for (const char* const cursor : {"next", "last"}) {
    if (!seals || !answer.value(cursor, ops::Json()).is_string()) continue;
    const std::optional<std::string> sealed = seal_.Seal(tenant.name, answer[cursor]);
    if (!sealed) return Fail(503, TextOfOutage(route));
    answer[cursor] = *sealed;
  }
  response.body = ops::LineOf(ops::Any(std::move(answer)));
  return response;
}

}  // namespace skein::admin
