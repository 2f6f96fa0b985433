// What the handlers of tenants and of their tokens share. Thread: any of the API's.
#pragma once

#include "broker/admin/api.h"
#include "broker/admin/operations/tenants.h"

namespace skein::admin {

// Returns a handler that answers 409 on a node without a catalog.
auto IfTenantsExist(auto handle) {
  return [handle](UserApi& api, const auto& call) -> decltype(handle(api, call)) {
    if (api.users == nullptr) return Fail(409, "this node has no tenants");
    return handle(api, call);
  };
}

// A request's `note`, which counts as empty if it is null.
absl::StatusOr<std::string> CheckedNote(const ops::Nullable<std::string>& note);

void AddTenantTokenRoutes(UserApi& api, Router* router);

}  // namespace skein::admin
