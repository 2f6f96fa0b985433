// The parts of AddUserRoutes(). Thread: called once, at start.
#pragma once

#include "broker/admin/api.h"

namespace skein::admin {

// handle(api, call) runs only if the node has built-in users.
template <class Op>
void AddUserRoute(UserApi& api, Router* router, auto handle) {
  router->Add<Op>(&api,
                  [handle](UserApi& own, const Call<Op>& call) -> Result<typename Op::Answer> {
                    if (own.users == nullptr) return Fail(409, "this node has no built-in users");
                    return handle(own, call);
                  });
}

void AddUserImportRoute(UserApi& api, Router* router);
void AddUserRotationRoutes(UserApi& api, Router* router);

}  // namespace skein::admin
