#include "broker/connectors/partial_write.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "broker/base/json_reader.h"
#include "broker/connectors/line_protocol.h"

namespace skein::connectors {
namespace {

// InfluxDB's manual says that an answer lists up to 100 points, so a list of that length may be cut
// short. A longer list comes from a server without that limit, such as InfluxDB 3 Core.
constexpr size_t kDocumentedListLimit = 100;
constexpr size_t kMaxJsonValuesOfLine = 16;

// The phrases of InfluxDB 3.0 to 3.10.
constexpr const char* kWholeRefusals[] = {"parsing failed for write_lp",
                                          "line protocol parsing error", "write buffer error: "};

std::pair<std::string, std::string> QueryPair(absl::string_view text) {
  return absl::StrSplit(text, absl::MaxSplits('=', 1));
}

// Early versions of InfluxDB 3 know only the long names, and all guess a missing precision.
std::string LongPrecision(const std::string& precision) {
  if (precision.empty() || precision.starts_with('n')) return "nanosecond";
  if (precision.starts_with('u')) return "microsecond";
  if (precision == "ms") return "millisecond";
  return precision == "s" ? "second" : precision;
}

}  // namespace

RefusedLines ReadPartialWrite(std::string_view request, size_t lines, std::string_view answer) {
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

bool MayBeWriteOutage(std::string_view answer) {
  const auto has = [answer](const char* phrase) { return answer.find(phrase) != answer.npos; };
  return has("write buffer error: ") && !has("line protocol") && !has("parsing failed");
}

std::optional<WriteEndpoint> PartialWriteEndpoint(const std::string& url, std::string_view answer) {
  const auto in_answer = [answer](const char* phrase) {
    return answer.find(phrase) != answer.npos;
  };
  const size_t host = url.find("//") + 2;
  const size_t v2_path = url.find("/api/v2/write?", host);
  const size_t path = std::min(v2_path, url.find("/write?", host));
  if (path == url.npos || std::ranges::none_of(kWholeRefusals, in_answer)) return std::nullopt;
  std::map<std::string, std::string> query;
  for (const absl::string_view pair : absl::StrSplit(url.substr(url.find('?') + 1), '&'))
    query.insert(QueryPair(pair));
  const std::string start = url.substr(0, path) +
                            "/api/v3/write_lp?precision=" + LongPrecision(query["precision"]) +
                            "&db=";
  if (path == v2_path) return WriteEndpoint{start + query["bucket"]};
  // InfluxDB 3 makes a retention policy a part of the database's name.
  const std::string policy = absl::AsciiStrToLower(query["rp"]);
  const bool named = !policy.empty() && policy != "autogen" && policy != "default";
  return WriteEndpoint{start + query["db"] + (named ? "/" + policy : ""), query["p"]};
}

}  // namespace skein::connectors
