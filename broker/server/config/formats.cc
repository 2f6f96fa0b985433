#include "broker/server/config/formats.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/routing/topic.h"
#include "broker/rules/formats/schema.h"
#include "broker/server/config/cluster_peers.h"
#include "broker/server/config/definition_rules.h"
#include "broker/server/config/record_lists.h"

namespace skein::config {
namespace {

bool IsValidFilter(std::string_view text) {
  return routing::ValidateTopicFilter(text, UINT16_MAX) == routing::FilterError::kOk;
}

bool IsFormatFilter(std::string_view text) {
  return IsValidFilter(text) && !routing::ParseFilter(text).shared() &&
         auth::ClientMayPublishTo(text);
}

constexpr Field ImportsField() {
  Field field;
  field.name = "imports";
  field.allowed = "a map from a file's name to its text";
  field.help = "protobuf: the files that `proto` imports.";
  field.texts = true;
  field.set = [](const Field& self, std::string_view text, void* record) -> Refusal {
    const nlohmann::json files = ReadJson(text.empty() ? "{}" : text).value_or(nullptr);
    const auto is_text = [](const nlohmann::json& each) { return each.is_string(); };
    if (!files.is_object() || !std::all_of(files.begin(), files.end(), is_text))
      return Allowed(self);
    static_cast<PayloadFormat*>(record)->imports = files.get<rules::ProtoFiles>();
    return std::nullopt;
  };
  field.get = [](const Field& /*self*/, const void* record) {
    const auto* const format = static_cast<const PayloadFormat*>(record);
    if (format == nullptr || format->imports.empty()) return std::string();
    return JsonText(nlohmann::json(format->imports));
  };
  return field;
}

constexpr Field kFormatFields[] = {
    Text<&PayloadFormat::name>("name", kNodeIdAllowed, "Names it in errors.", IsNodeId)
        .Usually("required"),
    Text<&PayloadFormat::topics>("topics",
                                 "a list of topic filters, none for the broker's own topics",
                                 "The first format that matches a topic applies.", IsFormatFilter)
        .Usually("required"),
    Word<&PayloadFormat::type>("type", rules::kFormatTypeNames, "What the payloads are.")
        .Usually("required"),
    Text<&PayloadFormat::proto>("proto", "the text of a .proto file",
                                "protobuf, where it is required: the schema.", IsGiven),
    ImportsField(),
    Text<&PayloadFormat::message>("message", "a name",
                                  "protobuf: the payloads' type, if `proto` has several."),
};

constexpr RecordList FormatList() {
  RecordList list = ListOf<&Config::formats>(kFormatFields, "a map of these");
  list.use = [](const Field& field, const void* record) {
    using enum RecordList::Use;
    if (field.required()) return kRequired;
    if (static_cast<const PayloadFormat*>(record)->type != rules::FormatType::kProtobuf)
      return kNone;
    return field.name == "proto" ? kRequired : kOptional;
  };
  return list;
}

// Returns true if `earlier` matches every topic that `later` matches.
bool HidesFilter(const std::string& earlier, const std::string& later) {
  return routing::TopicMatchesFilter(later, earlier) &&
         (earlier.ends_with('#') || !later.ends_with('#'));
}

void WarnOfHiddenFilters(const PayloadFormat& earlier, const PayloadFormat& later,
                         std::vector<std::string>* warnings) {
  for (const std::string& filter : later.topics) {
    const auto hides = [&filter](const std::string& each) { return HidesFilter(each, filter); };
    if (std::ranges::none_of(earlier.topics, hides)) continue;
    warnings->push_back(absl::StrCat(
        "format '", later.name, "': it never applies to '", filter, "', because '", earlier.name,
        "' comes first; formats of files come in their order, and then stored ones by name"));
  }
}

void WarnOfExtensions(const PayloadFormat& format, std::vector<std::string>* warnings) {
  // Compiling is slow, and few schemas have the word.
  const auto extends = [](const std::string& text) { return absl::StrContains(text, "extend"); };
  if (!extends(format.proto) &&
      std::ranges::none_of(format.imports, extends, &rules::ProtoFiles::value_type::second))
    return;
  const rules::Schema schema = rules::Format(format.spec()).schema();
  if (schema == nullptr) return;
  const std::vector<std::string> fields = rules::ExtensionFields(schema);
  if (fields.empty()) return;
  warnings->push_back(absl::StrCat(
      "format '", format.name, "': extensions are not decoded, so the JSON lacks '", fields.front(),
      "'", fields.size() > 1 ? absl::StrCat(" and ", fields.size() - 1, " more") : "",
      "; move the fields of `extend` into their message"));
}

}  // namespace

constinit const RecordList kPayloadFormats = FormatList();

absl::Status ValidateFormats(const Config& config, const std::string& file,
                             const Origins& origins) {
  std::set<std::string> names;
  for (size_t i = 0; i < config.formats.size(); ++i) {
    const PayloadFormat& format = config.formats[i];
    std::string flaw(rules::Format(format.spec()).status().message());
    if (!names.insert(format.name).second) flaw = "the name is given twice";
    if (i == rules::kMaxFormats) flaw = absl::StrCat("allowed: ", rules::kMaxFormats, " formats");
    if (flaw.empty()) continue;
    const std::string place =
        PlaceOfRecord(config, file, origins, absl::StrCat("formats[", i, "]"));
    return absl::InvalidArgumentError(absl::StrCat(place, ": format '", format.name, "': ", flaw));
  }
  return absl::OkStatus();
}

rules::Formats FormatsOf(const Config& config, const rules::Formats& before) {
  std::vector<rules::FormatSpec> specs;
  for (const PayloadFormat& format : config.formats)
    specs.push_back(format.spec());
  return rules::Formats(std::move(specs), before);
}

std::vector<std::string> WarningsOfFormats(const Config& config) {
  std::vector<std::string> warnings;
  for (auto format = config.formats.begin(); format != config.formats.end(); ++format) {
    for (auto earlier = config.formats.begin(); earlier != format; ++earlier)
      WarnOfHiddenFilters(*earlier, *format, &warnings);
    WarnOfExtensions(*format, &warnings);
  }
  return warnings;
}

}  // namespace skein::config
