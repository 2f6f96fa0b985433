#include "broker/admin/router.h"

#include "absl/strings/str_cat.h"
#include "broker/admin/api.h"
#include "broker/admin/tenants/tenant_routes.h"
#include "broker/base/typed_text.h"
#include "broker/net/http_head.h"

namespace skein::admin {
namespace {

// A {name} takes one segment that is not empty.
bool Matches(std::string_view pattern, std::string_view path, Values* values) {
  values->clear();
  if (path.ends_with('/') != pattern.ends_with('/')) return false;
  while (!pattern.empty() && !path.empty()) {
    const std::string_view wanted = TakeField(&pattern, '/');
    const std::string_view given = TakeField(&path, '/');
    if (!wanted.starts_with('{')) {
      if (wanted != given) return false;
    } else if (given.empty()) {
      return false;
    } else if (given == "%00." || given == "%00..") {
      // Browsers remove the segments "." and "..", however they are encoded. No name has U+0000.
      values->emplace_back(given.substr(3));
    } else {
      values->push_back(net::DecodePercent(given));
    }
  }
  return pattern.empty() && path.empty();
}

}  // namespace

std::optional<Response> Router::Handler::Read(const ops::Signature& operation,
                                              const Request& request, const Values& values,
                                              void* parameters, void* body) {
  absl::Status status = ops::ReadParameters(operation, request, values, parameters);
  if (status.ok()) status = ops::ReadBody(operation, request, body);
  return status.ok() ? std::nullopt : std::optional(Fail(status));
}

void Router::AddRoute(const ops::Signature& operation, const Handler* handler) {
  auto handle = [operation, owned = std::shared_ptr<const Handler>(handler)](const Request& request,
                                                                             const Values& values) {
    return owned->Handle(operation, request, values);
  };
  const ops::Endpoint& endpoint = operation.endpoint;
  std::vector<std::string> query;
  for (const ops::Field& field : operation.parameters.fields) {
    if (!endpoint.HasInPath(field)) query.emplace_back(field.name);
  }
  routes_.push_back({std::string(endpoint.method), std::string(endpoint.path), endpoint.role,
                     std::move(query), std::move(handle), endpoint.at_once, endpoint.for_users,
                     TenantRouteOf(endpoint) != nullptr, endpoint.writes_catalog,
                     endpoint.between_nodes, operation});
}

Router::Found Router::Find(std::string_view method, std::string_view path, bool from_node) const {
  Found found;
  Values values;
  for (const Route& route : routes_) {
    if (!Matches(route.path, path, &values)) continue;
    if (route.between_nodes) {
      if (from_node && route.method == method) return {&route, values, route.method};
      continue;
    }
    const bool head = method == "HEAD" && route.method == "GET";
    if (route.method == method || head) {
      found.route = &route;
      found.values = values;
    }
    absl::StrAppend(&found.allow, found.allow.empty() ? "" : ", ", route.method);
  }
  return found;
}

}  // namespace skein::admin
