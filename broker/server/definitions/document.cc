#include "broker/server/definitions/document.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "broker/access/auth/yaml_document.h"
#include "broker/base/json_text.h"
#include "broker/base/status.h"
#include "broker/server/config/checks.h"
#include "broker/server/config/definition_rules.h"
#include "broker/server/config/yaml_reader.h"
#include "broker/server/definitions/merge.h"
#include "broker/server/definitions/prepare.h"
#include "yaml-cpp/yaml.h"

namespace skein::definitions {
namespace {

// The reader takes every value as text. A whole number or a flag gets its type here, whether it
// was quoted or not, so that the same definition always has the same JSON.
nlohmann::json JsonOfScalar(const std::string& text) {
  constexpr size_t kMostDigits = 15;
  const bool is_number = !text.empty() && text.size() <= kMostDigits &&
                         text.find_first_not_of("0123456789") == std::string::npos &&
                         (text == "0" || text.front() != '0');
  const bool typed = is_number || text == "true" || text == "false";
  return typed ? nlohmann::json::parse(text) : nlohmann::json(text);
}

// The reader has refused deeper values.
nlohmann::json JsonOfValue(const YAML::Node& value) {
  if (value.IsScalar()) return JsonOfScalar(value.Scalar());
  nlohmann::json json = value.IsMap() ? nlohmann::json::object() : nlohmann::json::array();
  for (const auto& each : value) {
    if (value.IsMap()) {
      json[each.first.Scalar()] = JsonOfScalar(each.second.Scalar());
    } else {
      json.push_back(JsonOfScalar(each.Scalar()));
    }
  }
  return json;
}

// What is stored has the texts of the files, and is no larger than a schema may be.
absl::Status CompileFormat(rules::FormatSpec spec, const rules::ProtoFiles& proto_files,
                           nlohmann::json* fields) {
  const auto read = [&proto_files](const std::string& path) {
    return proto_files.contains(path) ? std::optional(proto_files.at(path)) : std::nullopt;
  };
  const bool loaded =
      rules::NamesProtoFile(spec.proto) && rules::LoadProtoFiles(read, &spec.proto, &spec.imports);
  if (rules::ShrinkSchema(&spec.proto, &spec.imports) || loaded) {
    (*fields)["proto"] = spec.proto;
    if (!spec.imports.empty()) (*fields)["imports"] = spec.imports;
  }
  return rules::Format(std::move(spec)).status();
}

// read: the document's definitions. The record is number `index` of its kind.
absl::StatusOr<Entry> EntryOfRecord(const std::string& kind, const YAML::Node& record, size_t index,
                                    const config::Config& read,
                                    const rules::ProtoFiles& proto_files) {
  nlohmann::json fields = nlohmann::json::object();
  for (const auto& field : record)
    fields[field.first.Scalar()] = JsonOfValue(field.second);
  if (kind == "connectors") {
    const connectors::Spec& spec = read.connectors[index];
    RETURN_IF_ERROR(PrepareConnector(spec, read.secrets_dir).status());
    fields["type"] = connectors::kTypeNames.at(static_cast<size_t>(spec.type));
  } else if (kind == "checks") {
    if (const std::string flaw = config::FlawOfCheck(read.checks[index]); !flaw.empty())
      return absl::InvalidArgumentError(flaw);
  } else if (kind == "streams") {
    const std::string flaw = config::FlawOfStream(read.streams[index], read.tenants_root);
    if (!flaw.empty()) return absl::InvalidArgumentError(flaw);
  } else if (kind == "formats") {
    RETURN_IF_ERROR(CompileFormat(read.formats[index].spec(), proto_files, &fields));
  }
  Entry entry{kind, {}, JsonText(fields)};
  entry.name = entry.Field("name");
  return entry;
}

void EmitScalar(const nlohmann::json& value, YAML::Emitter* out) {
  const std::string text = value.is_string() ? value.get<std::string>() : JsonText(value);
  // A literal block always ends with one line break, and its first line sets the indentation.
  const bool is_block = text.ends_with('\n') && !text.ends_with("\n\n") && text.front() > ' ' &&
                        text.find_first_of("\r\t") == std::string::npos;
  if (is_block) {
    *out << YAML::Literal << text.substr(0, text.size() - 1);
  } else {
    *out << text;
  }
}

void EmitField(const std::string& name, const nlohmann::json& value, YAML::Emitter* out) {
  *out << YAML::Key << name << YAML::Value;
  if (!value.is_structured()) return EmitScalar(value, out);
  if (name == "imports") {
    *out << YAML::BeginMap;
    for (const auto& [file, text] : value.items())
      EmitField(file, text, out);
    *out << YAML::EndMap;
    return;
  }
  *out << YAML::Flow << (value.is_object() ? YAML::BeginMap : YAML::BeginSeq);
  for (const auto& [key, each] : value.items()) {
    if (value.is_object()) *out << YAML::Key << key << YAML::Value;
    *out << (each.is_string() ? each.get<std::string>() : JsonText(each));
  }
  *out << (value.is_object() ? YAML::EndMap : YAML::EndSeq);
}

}  // namespace

absl::StatusOr<Document> ReadDocument(const std::string& source, const std::string& text,
                                      const config::Config& files,
                                      const rules::ProtoFiles& proto_files) {
  if (text.size() > kMaxDocumentBytes)
    return absl::InvalidArgumentError(
        absl::StrCat(source, ": more than ", kMaxDocumentBytes, " bytes; split it"));
  config::Config read;
  read.targets = files.targets;
  read.secrets_dir = files.secrets_dir;
  read.tenants_root = files.tenants_root;
  const config::Config without_definitions = read;
  config::Problems problems;
  config::ReadYaml(source, text, &read, &problems, nullptr, config::YamlScope::kCaller);
  if (problems.emptied.contains(source))
    problems.errors.push_back(source + ": is empty, as after a failed export; for none, write {}");
  constexpr size_t kMostErrors = 10;
  problems.errors.resize(std::min(problems.errors.size(), kMostErrors));
  if (!problems.errors.empty())
    return absl::InvalidArgumentError(absl::StrJoin(problems.errors, "\n"));
  ASSIGN_OR_RETURN(const YamlDocument yaml, ParseYaml(source, text));
  config::ReviewDefinitions(read, &problems);
  Document document{{}, std::move(problems.warnings)};
  std::set<std::string> keys;
  for (const auto& list : *yaml.root) {
    for (size_t i = 0; i < list.second.size(); ++i) {
      const YAML::Node record = list.second[i];
      absl::StatusOr<Entry> entry =
          EntryOfRecord(list.first.Scalar(), record, i, read, proto_files);
      if (entry.ok() && !keys.insert(entry->key()).second)
        entry = absl::InvalidArgumentError("the name is given twice");
      if (!entry.ok()) {
        return absl::InvalidArgumentError(
            absl::StrCat(PlaceOf(source, record.Mark()), ": ", list.first.Scalar(), " '",
                         record["name"].Scalar(), "': ", entry.status().message()));
      }
      document.entries.push_back(*std::move(entry));
    }
  }
  // The nodes read what is stored, so that form has to pass, too.
  const Merged stored = Merge(without_definitions, document.entries);
  if (!stored.flaws.empty()) return absl::InvalidArgumentError(stored.flaws.begin()->second);
  return document;
}

std::string YamlOf(const Entry& entry) {
  const nlohmann::json fields = nlohmann::json::parse(entry.fields, nullptr, false);
  YAML::Emitter out;
  out << YAML::BeginMap << YAML::Key << "name" << YAML::Value << entry.name;
  for (const auto& [name, value] : fields.items()) {
    if (name != "name") EmitField(name, value, &out);
  }
  out << YAML::EndMap;
  return absl::StrCat("  - ", absl::StrReplaceAll(out.c_str(), {{"\n", "\n    "}}), "\n");
}

}  // namespace skein::definitions
