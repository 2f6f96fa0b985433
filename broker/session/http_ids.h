// The client ids of callers on an http:// listener.
//
// Purpose: the broker gives each such client a random id, by which every node knows that it is no
// device. Other clients cannot have such an id. Thread: pure.
#pragma once

#include <cstddef>
#include <string_view>

namespace skein::session {

inline constexpr std::string_view kHttpIdPrefix = "$http-";

// The prefix is followed by 32 digits. The id may be in a tenant.
inline bool IsHttpId(std::string_view client_id) {
  constexpr size_t kBytes = kHttpIdPrefix.size() + 32;
  return client_id.size() >= kBytes &&
         client_id.substr(client_id.size() - kBytes).starts_with(kHttpIdPrefix);
}

}  // namespace skein::session
