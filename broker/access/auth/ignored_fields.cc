#include "broker/access/auth/ignored_fields.h"

#include <cstddef>
#include <nlohmann/json.hpp>

namespace skein::auth {

uint8_t IgnoredFieldsOf(const nlohmann::json& object) {
  uint8_t bits = 0;
  for (size_t i = 0; i < kIgnoredFields.size(); ++i) {
    const auto found = object.find(kIgnoredFields[i]);
    if (found != object.end() && !found->empty()) bits |= 1U << i;
  }
  return bits;
}

}  // namespace skein::auth
