// See values.h.
#include "broker/server/config/values.h"

#include <algorithm>
#include <vector>

namespace skein::config {
std::string_view DescribeUnits(Unit unit) {
  static constexpr std::string_view kUnits[] = {
      "", ", in bytes or with KiB, MiB, GiB, kB, MB or GB",
      ", in milliseconds or with ms, s, m, h, d or w", ", in seconds or with s, m, h, d or w"};
  return kUnits[static_cast<size_t>(unit)];
}

std::string DescribeNumber(Unit unit, Range range) {
  static constexpr std::string_view kKinds[] = {"integer ", "size ", "duration ", "duration "};
  return std::string(kKinds[static_cast<size_t>(unit)]) + FormatNumber(range.min, unit) + ".." +
         FormatNumber(range.max, unit);
}

size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j)
    row[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = row[0];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t substitute = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = row[j];
      row[j] = std::min({row[j] + 1, row[j - 1] + 1, substitute});
    }
  }
  return row[b.size()];
}

}  // namespace skein::config
