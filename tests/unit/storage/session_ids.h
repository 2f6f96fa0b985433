// The client ids of a page of sessions, in its order.
#pragma once

#include <string>
#include <vector>

#include "broker/session/store.h"

namespace skein::storage {

inline std::vector<std::string> Ids(const session::SessionPage& page) {
  std::vector<std::string> ids;
  for (const session::SessionImage& image : page.sessions)
    ids.push_back(image.client_id);
  return ids;
}

}  // namespace skein::storage
