// The client ids that the broker gives: to clients without one, and to callers on an http://
// listener.
//
// Purpose: such an id is a prefix and 32 random digits, by which every node knows it. It may be in
// a tenant. Only callers can have the id of a caller. Thread: pure.
#pragma once

#include <cstddef>
#include <string_view>

namespace skein::session {

inline constexpr std::string_view kAssignedIdPrefix = "auto-";
inline constexpr std::string_view kHttpIdPrefix = "$http-";

inline bool IsRandomId(std::string_view client_id, std::string_view prefix) {
  const size_t bytes = prefix.size() + 32;
  return client_id.size() >= bytes &&
         client_id.substr(client_id.size() - bytes).starts_with(prefix);
}

inline bool IsAssignedId(std::string_view client_id) {
  return IsRandomId(client_id, kAssignedIdPrefix);
}

inline bool IsHttpId(std::string_view client_id) {
  return IsRandomId(client_id, kHttpIdPrefix);
}

}  // namespace skein::session
