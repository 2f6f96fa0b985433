#include "broker/server/definitions/merge.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/base/typed_text.h"
#include "broker/server/config/checks.h"
#include "broker/server/config/definition_rules.h"
#include "broker/server/config/keys.h"
#include "broker/server/config/targets.h"
#include "broker/server/config/yaml_reader.h"

namespace skein::definitions {
namespace {

// Stands for a target that this node lacks, so that the connector's own fields can be read.
connectors::Spec MissingTarget(const Entry& entry, const std::string& why) {
  connectors::Spec target;
  target.name = entry.Field("target");
  target.type = ParseEnum<connectors::Type>(entry.Field("type"), connectors::kTypeNames)
                    .value_or(connectors::Type::kRepublish);
  target.flaw = why;
  return target;
}

// Returns the first error, or nothing.
std::string ReadEntry(const Entry& entry, config::Config* read) {
  config::Problems problems;
  config::ReadYaml(entry.key(), absl::StrCat("{\"", entry.kind, "\": [", entry.fields, "]}"), read,
                   &problems, nullptr, config::YamlScope::kCaller);
  return problems.errors.empty() ? "" : problems.errors.front();
}

std::string AddConnector(const Entry& entry, Merged* merged) {
  config::Config read;
  read.targets = merged->config.targets;
  if (const std::string error = ReadEntry(entry, &read); !error.empty()) {
    read = {};
    read.targets = {MissingTarget(entry, error.substr(error.find(": ") + 2))};
    if (!ReadEntry(entry, &read).empty()) return error;
  }
  connectors::Spec& spec = read.connectors.front();
  if (spec.flaw.empty()) {
    absl::StatusOr<PreparedConnector> prepared = PrepareConnector(spec, merged->config.secrets_dir);
    spec.flaw = std::string(prepared.status().message());
    if (prepared.ok()) merged->connectors.push_back(*std::move(prepared));
  }
  if (!spec.flaw.empty()) merged->connectors.push_back({spec, spec.target});
  merged->config.connectors.push_back(spec);
  return spec.flaw;
}

// Returns why the entry cannot be used, or nothing.
std::string AddEntry(const Entry& entry, bool confirmed, Merged* merged) {
  if (entry.kind == "connectors") return AddConnector(entry, merged);
  config::Config read;
  if (std::string error = ReadEntry(entry, &read); !error.empty()) return error;
  config::Config& all = merged->config;
  for (DeclaredQueue& queue : read.queues) {
    queue.paused = entry.paused;
    queue.unconfirmed = !confirmed;
    all.queues.push_back(std::move(queue));
  }
  for (DeclaredStream& stream : read.streams) {
    if (std::string flaw = config::FlawOfStream(stream, all.tenants_root); !flaw.empty())
      return flaw;
    stream.unconfirmed = !confirmed;
    all.streams.push_back(std::move(stream));
  }
  for (config::StampRule& stamp : read.stamps) {
    if (entry.paused) stamp.with.clear();
    all.stamps.push_back(std::move(stamp));
  }
  if (entry.paused) return {};
  all.receipts.insert(all.receipts.end(), read.receipts.begin(), read.receipts.end());
  all.formats.insert(all.formats.end(), read.formats.begin(), read.formats.end());
  // A condition that does not compile fails every message, so the check stays closed.
  all.checks.insert(all.checks.end(), read.checks.begin(), read.checks.end());
  return read.checks.empty() ? "" : config::FlawOfCheck(read.checks.front());
}

}  // namespace

std::set<std::string> KeysOfDefinitions(const config::Config& config) {
  std::set<std::string> keys;
  for (const std::string_view kind : config::kDefinitionKinds) {
    const config::RecordList& list = *config::FindKey(kind)->records;
    const config::Field& field = *config::FindField(list.fields, "name");
    for (const void* const record : list.all(config)) {
      if (std::string name = field.get(field, record); !name.empty())
        keys.insert(Entry{std::string(kind), std::move(name)}.key());
    }
  }
  return keys;
}

Merged Merge(const config::Config& files, const std::vector<Entry>& entries, bool confirmed) {
  Merged merged{files};
  const std::set<std::string> taken = KeysOfDefinitions(files);
  for (const Entry& entry : entries) {
    if (entry.deleted || taken.contains(entry.key())) continue;
    if (std::string flaw = AddEntry(entry, confirmed, &merged); !flaw.empty())
      merged.flaws[entry.key()] = std::move(flaw);
  }
  return merged;
}

// The tenant is checked against tenants.root, which only the files know.
std::optional<DeclaredStream> StreamOf(const Entry& entry) {
  nlohmann::json fields = nlohmann::json::parse(entry.fields, nullptr, false);
  if (fields.is_object()) fields.erase("tenant");
  Merged merged = Merge(config::Config(), {{entry.kind, entry.name, fields.dump()}});
  if (merged.config.streams.empty()) return std::nullopt;
  return std::move(merged.config.streams.front());
}

}  // namespace skein::definitions
