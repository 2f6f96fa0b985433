#include "broker/server/mosquitto/import.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/connectors/io/workers.h"
#include "broker/server/config/loader.h"
#include "broker/server/config/yaml_reader.h"
#include "broker/server/mosquitto/access.h"
#include "broker/server/mosquitto/bridges.h"
#include "broker/server/mosquitto/listeners.h"
#include "yaml-cpp/yaml.h"

namespace skein::mosquitto {
namespace {

void EmitRecords(const char* key, const std::vector<YamlRecord>& records, YAML::Emitter* out) {
  if (records.empty()) return;
  *out << YAML::Key << key << YAML::Value << YAML::BeginSeq;
  for (const YamlRecord& record : records) {
    *out << YAML::BeginMap;
    for (const YamlField& field : record) {
      *out << YAML::Key << field.name << YAML::Value;
      if (field.list) {
        *out << YAML::Flow << field.values;
      } else {
        *out << field.values.front();
      }
    }
    *out << YAML::EndMap;
  }
  *out << YAML::EndSeq;
}

// Keys are sorted, so those of a section stand together.
std::string ToYaml(const std::map<std::string, std::string>& keys,
                   const ImportedListeners& imported, const std::vector<YamlRecord>& bridges) {
  YAML::Emitter out;
  out << YAML::BeginMap;
  EmitRecords("listeners", imported.listeners, &out);
  EmitRecords("authentication", imported.authentication, &out);
  EmitRecords("connectors", bridges, &out);
  std::string open;
  for (const auto& [key, value] : keys) {
    const size_t dot = key.find('.');
    const std::string section = dot == key.npos ? "" : key.substr(0, dot);
    if (section != open && !open.empty()) out << YAML::EndMap;
    if (section != open && !section.empty())
      out << YAML::Key << section << YAML::Value << YAML::BeginMap;
    open = section;
    out << YAML::Key << key.substr(dot == key.npos ? 0 : dot + 1) << YAML::Value << value;
  }
  if (!open.empty()) out << YAML::EndMap;
  out << YAML::EndMap;
  return std::string(out.c_str()) + "\n";
}

// Reads the result as a node does.
std::vector<std::string> ErrorsOfResult(const std::string& yaml, config::Config* read) {
  config::Problems problems;
  config::ReadYaml("the result", yaml, read, &problems);
  if (!problems.errors.empty()) return problems.errors;
  config::Check(*read, {}, &problems);
  std::set<std::string> names;
  for (connectors::Spec spec : read->connectors) {
    // Files may be on another machine; the command warns of them.
    if (spec.url.front().starts_with("mqtts:") && spec.cert_file.empty() == spec.key_file.empty())
      spec.ca_file = spec.cert_file = spec.key_file = "";
    if (!names.insert(spec.name).second)
      problems.errors.push_back("two connections get the name '" + spec.name + "'; rename one");
    if (const absl::Status status = connectors::CheckSpec(spec); !status.ok())
      problems.errors.push_back("connection '" + spec.name + "': " + std::string(status.message()));
  }
  for (std::string& error : problems.errors)
    error.insert(0, "skeinmqd would refuse the result: ");
  return problems.errors;
}

}  // namespace

MosquittoImport ImportMosquitto(const SourceFile& file, const ReadFolder& read_folder,
                                std::string_view host, const std::string& admin_token_file) {
  MosquittoResult result;
  const MosquittoConf conf = ReadMosquittoConf(file, read_folder, &result);
  if (!result.errors.empty()) return {.errors = std::move(result.errors)};
  for (const MosquittoSetting& setting : conf.node.all())
    Carry(setting, &result);
  for (const MosquittoListener& listener : conf.listeners) {
    for (const MosquittoSetting& setting : listener.settings.all())
      Carry(setting, &result);
  }
  const ImportedListeners imported = ImportListeners(conf, &result);
  NotePlugins(conf, &result);
  const std::vector<YamlRecord> bridges = ImportBridges(conf, host, &result);
  result.keys.emplace("data_dir", "");  // without `persistence`, mosquitto keeps nothing either
  if (!admin_token_file.empty()) result.keys["admin.token_file"] = admin_token_file;

  MosquittoImport import;
  import.errors = std::move(result.errors);
  std::stable_sort(result.notes.begin(), result.notes.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  for (auto& [order, note] : result.notes)
    import.notes.push_back(std::move(note));
  if (!import.errors.empty()) return import;
  import.yaml =
      "# From " + file.name + ", by skeinmqctl import.\n" + ToYaml(result.keys, imported, bridges);
  if (conf.node.IsTrue("queue_qos0_messages"))
    import.yaml += "queue_rules:\n  - queue_qos0: true\n";
  import.errors = ErrorsOfResult(import.yaml, &import.config);
  if (!import.errors.empty()) import.yaml.clear();
  return import;
}

}  // namespace skein::mosquitto
