// Serves the requests of tenants' tokens.
//
// Purpose: narrows a request to the tenant, gives it to the operators' handler, and sifts the
// answer, as tenant_routes.h says. Other nodes get the narrowed request. Owner: Api. Thread: any
// of the API's. Errors: an error's text is replaced unless it is about the request itself.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "broker/admin/router.h"
#include "broker/admin/tenants/cursor_seal.h"

namespace skein::admin {

struct AskingTenant;
struct TenantRoute;
enum class Narrowing : uint8_t;

class TenantGateway {
 public:
  // `api` outlives the gateway, and the gateway the router.
  explicit TenantGateway(const ApiOptions* api) : api_(*api) {}

  void AddRoutes(Router* router) const;

  // The route is for_tenants, and the request has a tenant.
  Response Serve(const Route& route, Request request, Values values) const;

 private:
  absl::Status Narrow(const AskingTenant& tenant, const TenantRoute& rule, const Route& route,
                      Request* request, Values* values) const;
  absl::StatusOr<std::string> NarrowValue(const AskingTenant& tenant, Narrowing how,
                                          const std::string& given) const;
  absl::StatusOr<std::string> OpenCursor(const std::string& tenant,
                                         const std::string& sealed) const;
  Response Show(const AskingTenant& tenant, const TenantRoute& rule, const Route& route,
                Response response) const;

  const ApiOptions& api_;
  const CursorSeal seal_;
};

}  // namespace skein::admin
