#include "broker/connectors/partial_write.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "broker/base/json_reader.h"
#include "broker/connectors/line_protocol.h"

namespace skein::connectors {
namespace {

// InfluxDB's manual says that an answer lists up to 100 points, so a list of that length may be cut
// short. A longer list comes from a server without that limit, such as InfluxDB 3 Core.
constexpr size_t kDocumentedListLimit = 100;
constexpr size_t kMaxJsonValuesOfLine = 16;

}  // namespace

RefusedLines ReadPartialWrite(std::string_view request, std::string_view answer) {
  const auto lines = static_cast<size_t>(std::ranges::count(request, '\n'));
  const absl::StatusOr<nlohmann::json> json =
      ReadJson(answer, {.max_values = (lines + 1) * kMaxJsonValuesOfLine});
  if (!json.ok() || TextMember(*json, "error") != "partial write of line protocol occurred")
    return {};
  const auto list = json->find("data");
  if (list == json->end() || !list->is_array() || list->size() == kDocumentedListLimit) return {};
  // InfluxDB numbers the points that it parses, and skips empty lines and comments.
  if (!IsOnePointALine(request)) return {};
  RefusedLines refused;
  for (const nlohmann::json& entry : *list) {
    const auto member = entry.find("line_number");
    if (member == entry.end() || !member->is_number_integer()) return {};
    const auto number = member->get<size_t>();
    std::string cause = TextMember(entry, "error_message");
    if (number == 0 || number > lines || cause.empty()) return {};
    if (!refused.emplace(number - 1, std::move(cause)).second) return {};
  }
  return refused;
}

}  // namespace skein::connectors
