// The printed forms of the key table, see keys.h.
#include <string>

#include "absl/strings/str_replace.h"
#include "broker/server/config/keys.h"
#include "yaml-cpp/yaml.h"

namespace skein::config {
namespace {

void EmitValue(YAML::Emitter& out, const Key& key, const Config& config) {
  if (key.records == nullptr) {
    out << GetKey(key, config);
    return;
  }
  out << YAML::BeginSeq;
  for (const Pairs& record : Describe(*key.records, config)) {
    out << YAML::BeginMap;
    for (const auto& [name, value] : record)
      out << YAML::Key << name << YAML::Value << value;
    out << YAML::EndMap;
  }
  out << YAML::EndSeq;
}

// A table cell: `|` would end it.
std::string Cell(std::string_view text) {
  return absl::StrReplaceAll(std::string(text), {{"|", "\\|"}});
}

void AppendRow(const std::string& name, const std::string& usual, const Field& field,
               std::string* text) {
  text->append("| `" + name + "` | " + (usual.empty() ? "empty" : usual) + " | ");
  text->append(Cell(Allowed(field)) + " | " + Cell(field.help));
  text->append(field.reloads ? " *Reloads.* |\n" : " |\n");
}

}  // namespace

std::string PrintYaml(const Config& config) {
  YAML::Emitter out;
  out << YAML::BeginMap;
  std::string open;  // the section being written
  for (const Key& key : Keys()) {
    const size_t dot = key.name.find('.');
    const std::string section(dot == key.name.npos ? "" : key.name.substr(0, dot));
    if (section != open && !open.empty()) out << YAML::EndMap;
    if (section != open && !section.empty()) {
      out << YAML::Key << section << YAML::Value << YAML::BeginMap;
    }
    open = section;
    out << YAML::Key << std::string(key.name.substr(dot == key.name.npos ? 0 : dot + 1))
        << YAML::Value;
    EmitValue(out, key, config);
  }
  if (!open.empty()) out << YAML::EndMap;
  out << YAML::EndMap;
  return std::string(out.c_str()) + "\n";
}

std::string PrintMarkdown() {
  constexpr const char* kHead =
      "| Key | Default | Allowed | Meaning |\n| --- | --- | --- | --- |\n";
  const Config defaults = DefaultConfig();
  std::string text = kHead;
  for (const Key& key : Keys()) {
    const std::string usual = GetKey(key, defaults);
    const std::string quoted = usual.empty() ? "" : "`" + usual + "`";
    AppendRow(std::string(key.name), key.usual.empty() ? quoted : std::string(key.usual), key,
              &text);
  }
  for (const Key& key : Keys()) {
    if (key.records == nullptr) continue;
    const std::string list(key.name);
    text.append("\nEach entry of `" + list + "` is ").append(key.records->entry);
    text.append(":\n\n").append(kHead);
    for (const Field& field : key.records->fields) {
      const std::string usual(field.usual);
      AppendRow(list + "[]." + std::string(field.name),
                usual.empty() ? field.get(field, nullptr) : usual, field, &text);
    }
  }
  return text;
}

}  // namespace skein::config
