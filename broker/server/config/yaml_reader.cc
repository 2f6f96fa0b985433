// See yaml_reader.h. yaml-cpp throws; nothing of that leaves this file.
#include "broker/server/config/yaml_reader.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <span>

#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/yaml_document.h"
#include "broker/base/json_text.h"
#include "broker/server/config/definition_rules.h"
#include "broker/server/config/keys.h"
#include "broker/server/config/record_lists.h"
#include "broker/server/config/targets.h"
#include "yaml-cpp/yaml.h"

namespace skein::config {
namespace {

constexpr YamlLimits kCallersYaml{.values = 100'000, .aliased_bytes = 1 << 20};

// What stands behind the '?', by name.
std::vector<std::pair<std::string, std::string>> FieldsOfUrl(const std::string& url) {
  std::vector<std::pair<std::string, std::string>> fields;
  if (url.find('?') == url.npos) return fields;
  const std::string query = url.substr(url.find('?') + 1);
  for (const absl::string_view pair : absl::StrSplit(query, '&')) {
    const std::pair<std::string, std::string> given = absl::StrSplit(pair, absl::MaxSplits('=', 1));
    fields.push_back(given);
  }
  return fields;
}

bool IsOneOf(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

class Reader {
 public:
  Reader(const std::string& file, Config* config, Problems* problems,
         std::map<std::string, int>* lines, YamlScope scope)
      : file_(file), config_(config), problems_(problems), lines_(lines), scope_(scope) {}

  // Reads a map of keys below `prefix` ("" or "limits.").
  void ReadSection(const std::string& prefix, const YAML::Node& map) {
    for (const bool first : {true, false}) {  // connectors name targets
      for (const auto& entry : map) {
        const std::string name = prefix + Text(entry.first);
        if ((name == "targets") == first) ReadKey(name, entry.first, entry.second);
      }
    }
  }

 private:
  void ReadKey(const std::string& name, const YAML::Node& place, const YAML::Node& value) {
    const Key* const key = FindKey(name);
    if (lines_ != nullptr && key != nullptr) (*lines_)[name] = place.Mark().line + 1;
    if (!IsFirst(place, name)) return;
    if (name == "rules") {
      problems_->errors.push_back(
          At(place) +
          ": unknown key 'rules'; an SQL rule is an entry of 'connectors' with "
          "'type: republish', and access rules belong to a role or an authorization file");
    } else if (scope_ == YamlScope::kCaller && !IsDefinitionKind(name)) {
      problems_->errors.push_back(
          At(place) + ": unknown kind '" + ShownKey(name) +
          "'; allowed: connectors, checks, queues, receipts, stamps, formats and streams");
    } else if (key != nullptr && BelongsInMainFile(*key)) {
      problems_->errors.push_back(At(place) + ": key '" + name + "' belongs in the main file");
    } else if (key != nullptr && key->records != nullptr) {
      ReadList(name, *key->records, value);
    } else if (key != nullptr) {
      ReadField(name, *key, value, config_);
    } else if (!IsSection(name)) {
      problems_->RefuseUnknown(At(place), name, NearestKey(name));
    } else if (value.IsMap()) {
      ReadSection(name + ".", value);
    } else if (!value.IsNull()) {
      problems_->Refuse(At(value), name, Text(value), "a map of keys");
    }
  }

  bool BelongsInMainFile(const Key& key) const {
    return (scope_ == YamlScope::kDefinitionsFile && !FitsDefinitionsFile(key)) ||
           (scope_ == YamlScope::kTrustedFile && !FitsTrustedFile(key));
  }

  void ReadList(const std::string& list_name, const RecordList& list, const YAML::Node& value) {
    if (scope_ == YamlScope::kMainFile || &list == &kListeners) list.clear(config_);
    const size_t earlier = list.all(*config_).size();
    if (value.IsNull() && !list.urls) return;
    if (!value.IsSequence() || (value.size() == 0 && list.urls)) {
      problems_->Refuse(At(value), list_name, Text(value),
                        list.urls ? "a list of at least one listener" : "a list of maps");
      return;
    }
    for (size_t i = 0; i < value.size(); ++i) {
      const std::string name = list_name + "[" + std::to_string(i) + "]";
      list.add(config_, [&](void* record) {
        if (value[i].IsMap()) {
          ReadRecord(name, list, value[i], record);
          if (lines_ != nullptr && (list.use != nullptr || &list == &kChecks))
            (*lines_)[list_name + "[" + std::to_string(earlier + i) + "]"] =
                value[i].Mark().line + 1;
        } else if (value[i].IsScalar() && list.urls) {
          ReadField(name, list.fields[0], value[i], record);
        } else {
          problems_->Refuse(At(value[i]), name,
                            value[i].IsScalar() ? ShownKey(Text(value[i])) : Text(value[i]),
                            list.urls ? "a URL or a map with 'url'" : "a map");
        }
      });
    }
  }

  void ReadRecord(const std::string& name, const RecordList& list, const YAML::Node& map,
                  void* record) {
    const std::span<const Field> fields = list.fields;
    const size_t errors = problems_->errors.size();
    for (const auto& entry : map) {
      const std::string key = Text(entry.first);
      const Field* const field = FindField(fields, key);
      const std::string full = name + "." + key;
      if (field == nullptr) {
        const std::string_view nearest = NearestField(fields, key).name;
        // In {password: a,b} the rest of the password is a key without a value.
        const bool stray = entry.second.IsNull() && key == ShownKey(key);
        problems_->RefuseUnknown(At(entry.first), stray ? name + ".***" : full,
                                 name + "." + std::string(nearest));
      } else if (IsFirst(entry.first, full)) {
        ReadField(full, *field, entry.second, record);
      }
    }
    if (list.urls) CompareWithUrl(name, map);
    auto* const spec = &list == &kConnectors ? static_cast<connectors::Spec*>(record) : nullptr;
    if (spec != nullptr && problems_->errors.size() == errors) ReadTarget(name, map, spec);
    if (scope_ == YamlScope::kCaller && !map["name"] && !FindField(fields, "name")->required())
      problems_->errors.push_back(At(map) + ": key '" + name + ".name' is missing");
    const bool has_target = spec != nullptr && map["target"];
    if (has_target) seen_.insert(name + ".type");
    using Use = RecordList::Use;
    const bool typed =
        list.use != nullptr && problems_->errors.size() == errors && (map["type"] || has_target);
    for (const Field& field : fields) {
      const std::string full = name + "." + std::string(field.name);
      const Use use = typed ? list.use(field, record) : Use::kOptional;
      if ((field.required() || use == Use::kRequired) && !seen_.contains(full))
        problems_->errors.push_back(At(map) + ": key '" + full + "' is missing");
      const std::string_view own = list.own_default ? list.own_default(field, record) : "";
      if (!own.empty() && !seen_.contains(full)) field.set(field, own, record);
      if (use == Use::kNone && seen_.contains(full)) {
        const Field& type = *FindField(fields, "type");
        problems_->errors.push_back(At(map[std::string(field.name)]) + ": key '" + full +
                                    "' is not for the type " + type.get(type, record));
      }
    }
  }

  void ReadTarget(const std::string& name, const YAML::Node& map, connectors::Spec* spec) {
    const size_t errors = problems_->errors.size();
    const absl::Status applied = ApplyTarget(config_->targets, map["type"].IsDefined(), spec);
    if (!applied.ok())
      problems_->errors.push_back(At(map) + ": " + name + ": " + std::string(applied.message()));
    if (spec->target.empty() && scope_ != YamlScope::kCaller) return;
    for (const auto& entry : map) {
      if (!IsTargetField(Text(entry.first), spec->type)) continue;
      problems_->errors.push_back(At(entry.first) + ": key '" + name + "." + Text(entry.first) +
                                  "' belongs to an entry of `targets` in the nodes' files; name "
                                  "that entry with `target`");
    }
    if (problems_->errors.size() == errors && spec->target.empty() && map["type"] &&
        spec->type != connectors::Type::kRepublish)
      problems_->errors.push_back(At(map) + ": key '" + name + ".target' is missing");
  }

  // A field may stand behind the '?' of the URL or in the map; in both only with one value.
  void CompareWithUrl(const std::string& name, const YAML::Node& map) {
    for (const auto& given : FieldsOfUrl(texts_[name + ".url"])) {
      const auto in_map = texts_.find(name + "." + given.first);
      if (in_map == texts_.end() || in_map->second == given.second) continue;
      problems_->errors.push_back(At(map[given.first]) + ": key '" + in_map->first +
                                  "' is given twice, here and in the URL; remove one");
    }
  }

  // A list of scalars counts as its elements joined by commas, where there can be many.
  void ReadField(const std::string& name, const Field& field, const YAML::Node& value,
                 void* record) {
    std::string text;
    const bool one_in_record = record != config_ && value.size() == 1;  // `audience: [a]`
    bool scalars = value.IsScalar() || (value.IsSequence() && (field.many || one_in_record));
    if (value.IsScalar()) text = value.Scalar();
    for (size_t i = 0; scalars && i < value.size(); ++i) {
      scalars = value[i].IsScalar();
      if (!scalars) break;
      text += i == 0 ? "" : field.lines ? "\n" : ",";
      text += field.pairs ? PairsOfElement(field, value[i].Scalar()) : value[i].Scalar();
    }
    if (value.IsMap() && (field.lines || field.pairs)) {
      scalars = true;
      for (const auto& entry : value) {
        scalars &= entry.second.IsScalar();
        IsFirst(entry.first, name + "." + Text(entry.first));
        if (field.lines) {
          text += Text(entry.first) + ": " + Text(entry.second) + "\n";
        } else {
          scalars &= entry.first.IsScalar();
          text += (text.empty() ? "" : ",") + WritePair(Text(entry.first), Text(entry.second));
        }
      }
    }
    if (value.IsMap() && field.texts) scalars = ReadTexts(name, value, &text);
    // Of a block scalar (`key: |`).
    if (!field.lines && !name.ends_with(".payload") && text.ends_with('\n')) text.pop_back();
    if (!scalars) {
      problems_->Refuse(At(value), name, Text(value), Allowed(field));
    } else if (!Review(name, field, value, text)) {
      return;
    } else if (const Refusal allowed = field.set(field, text, record)) {
      problems_->Refuse(At(value), name, text, *allowed);
    } else if (name.starts_with("listeners[")) {
      texts_[name] = text;
    }
  }

  // See Field::texts. Returns false if a value is no text.
  bool ReadTexts(const std::string& name, const YAML::Node& map, std::string* text) {
    nlohmann::json texts = nlohmann::json::object();
    for (const auto& entry : map) {
      if (!entry.first.IsScalar() || !entry.second.IsScalar()) return false;
      IsFirst(entry.first, name + "." + Text(entry.first));
      texts[Text(entry.first)] = Text(entry.second);
    }
    *text = JsonText(texts);
    return true;
  }

  // Looks for what a templating tool or a word processor has left. False: the value is refused.
  bool Review(const std::string& name, const Field& field, const YAML::Node& value,
              const std::string& text) {
    const std::string key = At(value) + ": key '" + name + "'";
    if (scope_ == YamlScope::kCaller && text.find("${secret:") != text.npos) {
      problems_->errors.push_back(key + ": only the nodes' files can name a secret");
      return false;
    }
    const bool connector = name.starts_with("connectors[") || name.starts_with("targets[");
    if (IsOneOf(field.name, {"select", "require", "proto", "imports"})) return true;
    if (connector && IsOneOf(field.name, {"topic", "key", "payload", "headers", "sql"}))
      return true;
    const bool authenticator = name.starts_with("authentication[");
    if (authenticator && IsOneOf(field.name, {"query", "acl_query"})) return true;
    const bool secrets =
        connector || (authenticator && IsOneOf(field.name, {"url", "acl_url", "superuser_url",
                                                            "password", "headers"}));
    const std::string rest = secrets ? absl::StrReplaceAll(text, {{"${secret:", ""}}) : text;
    const std::string placeholder(FindPlaceholder(rest));
    const bool free = IsOneOf(field.name, {"password", "signing_secret", "properties", "headers"});
    if (!placeholder.empty() && free) {
      problems_->warnings.push_back(key + " seems to have a placeholder, which is not replaced");
    } else if (!placeholder.empty() && field.name != "note") {
      problems_->errors.push_back(key + ": unknown placeholder '" + placeholder +
                                  "'; variables are not replaced in this file");
      return false;
    }
    if (!free && field.name != "note" && placeholder.empty() && !field.lines) {
      const bool quoted_name = field.pairs && text.starts_with('"');
      if (const std::string flaw = auth::FlawOfText(text.substr(quoted_name)); !flaw.empty())
        problems_->warnings.push_back(key + " " + flaw);
    }
    if (!text.empty() || value.IsScalar() || value.size() > 0)
      ReviewRestriction(name, field.name, value, text);
    if (field.name == "url" && name.starts_with("listeners[")) {
      for (const auto& [part, given] : FieldsOfUrl(text))
        ReviewRestriction(name.substr(0, name.find(']')) + "]." + part, part, value, given);
    }
    const bool has_star = text.find("/*") != text.npos || text.starts_with("*/");
    if (has_star && IsOneOf(field.name, {"filter", "from", "topics", "publish_to"}))
      problems_->warnings.push_back(key + " has '*', which is no wildcard; use + or #");
    const bool has_name = text.find("%u") != text.npos || text.find("%c") != text.npos;
    if (has_name && !name.starts_with("auto_subscribe") &&
        IsOneOf(field.name, {"filter", "from", "topics", "publish_to"}))
      problems_->warnings.push_back(key + " has %u or %c, which is not replaced here; use +");
    return true;
  }

  void ReviewRestriction(const std::string& name, std::string_view field, const YAML::Node& value,
                         const std::string& text) {
    if (!IsOneOf(field, {"authentication", "client_ca_file", "crl_file", "issuer", "audience",
                         "client_id_claim", "acl_claim", "authorization_file", "origins"}))
      return;
    (text.empty() ? problems_->emptied : problems_->restricting).insert(name);
    if (text.empty())
      problems_->warnings.push_back(At(value) + ": key '" + name +
                                    "' is empty, so it restricts nothing");
  }

  bool IsFirst(const YAML::Node& key, const std::string& name) {
    const bool first = seen_.insert(name).second;
    if (!first)
      problems_->errors.push_back(At(key) + ": key '" + ShownKey(name) + "' is given twice");
    return first;
  }

  // "file:line:column" of a node.
  std::string At(const YAML::Node& node) const { return PlaceOf(file_, node.Mark()); }

  static std::string Text(const YAML::Node& node) {
    switch (node.Type()) {
      case YAML::NodeType::Scalar:
        return node.Scalar();
      case YAML::NodeType::Map:
        return "a map";
      case YAML::NodeType::Sequence:
        return "a list";
      default:
        return "nothing";
    }
  }

  const std::string& file_;
  Config* const config_;
  Problems* const problems_;
  std::map<std::string, int>* const lines_;
  const YamlScope scope_;
  std::set<std::string> seen_;
  std::map<std::string, std::string> texts_;  // of the fields of listeners, by their full names
};

}  // namespace

void ReadYaml(const std::string& file, const std::string& text, Config* config, Problems* problems,
              std::map<std::string, int>* lines, YamlScope scope) {
  const absl::StatusOr<YamlDocument> document =
      ParseYaml(file, text, scope == YamlScope::kCaller ? kCallersYaml : YamlLimits());
  if (!document.ok()) {
    problems->errors.emplace_back(document.status().message());
    return;
  }
  (document->root->IsNull() ? problems->emptied : problems->restricting).insert(file);
  if (document->root->IsNull()) return;
  if (!document->root->IsMap()) {
    problems->errors.push_back(file + ":1:1: a map of keys is expected");
    return;
  }
  try {
    Reader(file, config, problems, lines, scope).ReadSection("", *document->root);
  } catch (const YAML::Exception& error) {
    problems->errors.push_back(PlaceOf(file, error.mark) + ": " + error.msg);
  }
}

}  // namespace skein::config
