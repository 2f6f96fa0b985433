// JSON as text, whatever bytes a client has put into its strings.
#pragma once

#include <string>

namespace skein {

// Of either kind of nlohmann's. What is no UTF-8 becomes U+FFFD, where dump() would throw.
// indent: blanks for each level; -1: all in one line.
template <typename AnyJson>
std::string JsonText(const AnyJson& json, int indent = -1) {
  return json.dump(indent, ' ', false, AnyJson::error_handler_t::replace);
}

}  // namespace skein
