// A client as access rules see it.
#pragma once

#include <string>
#include <utility>

#include "broker/access/auth/access_rules.h"
#include "broker/access/auth/principal.h"

namespace skein::auth {

inline Principal Client(std::string id, std::string user = "", std::string address = "") {
  Principal client;
  client.client_id = std::move(id);
  client.user_name = std::move(user);
  client.address = std::move(address);
  return client;
}

}  // namespace skein::auth
