#include "broker/server/definitions/entry.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/cluster_version.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"

namespace skein::definitions {
namespace {

constexpr EntryKind kDefinitionEntry = EntryKind::kDefinition;
constexpr const char* kOrderKey = "order";  // it has no slash, so it is no definition's

Entry DecodeEntry(const catalog::Entry& stored, size_t slash) {
  Entry entry{std::string(stored.key.substr(0, slash)), std::string(stored.key.substr(slash + 1))};
  entry.revision = stored.revision;
  const absl::StatusOr<nlohmann::json> value = ReadJson(stored.value);
  if (!value.ok() || !value->is_object()) return entry;
  entry.fields = JsonText(value->value("fields", nlohmann::json::object()));
  entry.owner = TextMember(*value, "owner");
  entry.paused = value->value("paused", nlohmann::json()) == true;
  entry.deleted = value->value("deleted", nlohmann::json()) == true;
  return entry;
}

}  // namespace

std::string Entry::Field(const std::string& field) const {
  nlohmann::json all = nlohmann::json::parse(fields, nullptr, false);
  if (!all.contains(field)) return {};
  const nlohmann::json& value =
      all[field].is_array() && all[field].size() == 1 ? all[field][0] : all[field];
  return value.is_string() ? value.get<std::string>() : JsonText(value);
}

std::vector<Entry> EntriesOf(const catalog::Table& table) {
  std::vector<Entry> entries;
  table.Scan(kDefinitionEntry, {}, {}, [&entries](const catalog::Entry& stored) {
    if (const size_t slash = stored.key.find('/'); slash != std::string_view::npos)
      entries.push_back(DecodeEntry(stored, slash));
    return true;
  });
  return entries;
}

catalog::Revision RevisionOfDefinitions(const catalog::Table& table) {
  const auto order = table.Find(kDefinitionEntry, kOrderKey);
  return order ? order->revision : catalog::kAbsent;
}

void BeginBatch(const catalog::Table& table, catalog::Batch* batch) {
  batch->changes.push_back({kDefinitionEntry, kOrderKey, "", RevisionOfDefinitions(table)});
}

void PutEntry(const Entry& entry, catalog::Batch* batch) {
  const nlohmann::json fields = nlohmann::json::parse(entry.fields, nullptr, false);
  if ((entry.kind == "queues" && fields.contains("order")) ||
      (entry.kind == "connectors" && fields.contains("when_full")))
    batch->cluster_version = kQueuePoliciesVersion;
  const nlohmann::json value = {{"fields", fields},
                                {"owner", entry.owner},
                                {"paused", entry.paused},
                                {"deleted", entry.deleted}};
  batch->changes.push_back({kDefinitionEntry, entry.key(), JsonText(value)});
}

void EraseEntry(const Entry& entry, catalog::Batch* batch) {
  batch->changes.push_back({kDefinitionEntry, entry.key()});
}

absl::Status CheckRoom(const catalog::Change& /*change*/, const catalog::Table& before,
                       const catalog::Table& after) {
  const uint64_t bytes = after.bytes(kDefinitionEntry);
  if (bytes <= kMaxEntryBytes || bytes <= before.bytes(kDefinitionEntry)) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      absl::StrCat("all definitions together may have ", kMaxEntryBytes, " bytes"));
}

}  // namespace skein::definitions
