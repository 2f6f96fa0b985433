#include "cmd/skeinmqctl/contexts.h"

#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/yaml_document.h"
#include "broker/access/tenants/names.h"
#include "broker/admin/sign_in/token.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "broker/base/write_file.h"

namespace skein::ctl {
namespace {

constexpr size_t kMaxContextFileBytes = 1u << 20;

std::optional<std::string> VariableOf(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

// Empty: the user has no home.
std::filesystem::path ContextFile() {
  std::filesystem::path folder = VariableOf("XDG_CONFIG_HOME").value_or("");
  if (!folder.is_absolute())
    folder = std::filesystem::path(VariableOf("HOME").value_or("")) / ".config";
  return folder.is_absolute() ? folder / "skeinmq" / "contexts.yaml" : std::filesystem::path();
}

// Returns what is wrong with a value that is saved, or an empty text.
std::string FlawOfContextValue(const ContextField& field, const std::string& value) {
  if (value.empty()) return "is empty; give a value, or leave it out";
  if (field.value == &Context::tenant && !tenants::IsPath(value))
    return absl::StrCat("allowed: ", tenants::kPathAllowed);
  const bool url = (value.starts_with("http://") || value.starts_with("https://")) &&
                   std::ranges::all_of(value, absl::ascii_isgraph);
  if (field.value == &Context::server && !url)
    return "allowed: the URL of the admin API, such as https://mq.example.com:9883";
  return auth::FlawOfText(value);
}

absl::Status WrongInContexts(const YAML::Node& node, const std::string& why) {
  return absl::InvalidArgumentError(PlaceOf(ContextFile(), node.Mark()) + ": " + why);
}

absl::Status CheckContextMap(const YAML::Node& map) {
  if (!map.IsMap() && !map.IsNull())
    return WrongInContexts(map, "lines of `KEY: VALUE` are expected");
  std::set<std::string> seen;
  for (const auto& each : map) {
    if (!seen.insert(each.first.Scalar()).second)
      return WrongInContexts(each.first, auth::Quoted(each.first.Scalar()) + " is given twice");
  }
  return absl::OkStatus();
}

// A path in the file may begin with "~/", or be relative to the file.
std::string ExpandSavedPath(const std::string& path) {
  if (path.starts_with("~/")) return VariableOf("HOME").value_or("") + path.substr(1);
  return ContextFile().parent_path() / path;
}

absl::StatusOr<Context> ParseContext(const YAML::Node& map) {
  RETURN_IF_ERROR(CheckContextMap(map));
  Context context;
  for (const auto& each : map) {
    const std::string key = each.first.Scalar();
    const auto* const field = std::ranges::find_if(
        kContextFields, [&](const ContextField& known) { return key == known.key; });
    if (field == kContextFields.end()) {
      std::string why = "unknown key " + auth::Quoted(key) + "; allowed:";
      for (const ContextField& known : kContextFields)
        absl::StrAppend(&why, " ", known.key);
      return WrongInContexts(each.first, why);
    }
    if (!each.second.IsScalar())
      return WrongInContexts(each.first, key + ": one value is expected");
    const std::string value = each.second.Scalar();
    if (const std::string flaw = FlawOfContextValue(*field, value); !flaw.empty())
      return WrongInContexts(each.first, key + ": " + flaw);
    context.*field->value = field->is_file() ? ExpandSavedPath(value) : value;
  }
  return context;
}

absl::Status CheckContext(const std::string& name, const Context& context) {
  const auto wrong = [&](const std::string& why) {
    return absl::InvalidArgumentError("context " + auth::Quoted(name) + ": " + why);
  };
  if (!tenants::IsPath(name)) return wrong(absl::StrCat("a name has ", tenants::kPathAllowed));
  if (!context.server) return wrong("server: is missing");
  for (const ContextField& field : kContextFields) {
    const std::optional<std::string>& value = context.*field.value;
    const std::string flaw = value ? FlawOfContextValue(field, *value) : "";
    if (!flaw.empty()) return wrong(absl::StrCat(field.key, ": ", flaw));
  }
  return absl::OkStatus();
}

absl::Status ParseContextList(const YAML::Node& map, SavedContexts* saved) {
  RETURN_IF_ERROR(CheckContextMap(map));
  for (const auto& each : map) {
    const std::string name = each.first.Scalar();
    ASSIGN_OR_RETURN(saved->by_name[name], ParseContext(each.second));
    if (const absl::Status good = CheckContext(name, saved->by_name[name]); !good.ok())
      return WrongInContexts(each.first, std::string(good.message()));
  }
  return absl::OkStatus();
}

std::string ContextsText(const SavedContexts& saved) {
  YAML::Node root;
  if (!saved.current.empty()) root["current"] = saved.current;
  root["contexts"] = YAML::Node(YAML::NodeType::Map);
  for (const auto& [name, context] : saved.by_name) {
    for (const ContextField& field : kContextFields) {
      if (context.*field.value) root["contexts"][name][field.key] = *(context.*field.value);
    }
  }
  return YAML::Dump(root) + "\n";
}

// An unset shell variable must not send a command to another node or tenant.
absl::StatusOr<std::optional<std::string>> OwnVariable(const char* key) {
  const std::string name = "SKEINMQCTL_" + absl::AsciiStrToUpper(key);
  std::optional<std::string> value = VariableOf(name);
  if (value == "") return absl::InvalidArgumentError(name + " is empty; give a value, or unset it");
  return value;
}

absl::StatusOr<ResolvedContext> ContextOfEnvironment() {
  ResolvedContext found;
  for (const ContextField& field : kContextFields) {
    ASSIGN_OR_RETURN(found.values.*field.value, OwnVariable(field.key));
  }
  ASSIGN_OR_RETURN(const auto name, OwnVariable("context"));
  found.name = name.value_or("");
  ASSIGN_OR_RETURN(const auto token, OwnVariable("token"));
  if (!token) return found;
  if (found.values.token_file)
    return absl::InvalidArgumentError("set either SKEINMQCTL_TOKEN or SKEINMQCTL_TOKEN_FILE");
  ASSIGN_OR_RETURN(found.token, admin::ParseToken("SKEINMQCTL_TOKEN", *token));
  return found;
}

}  // namespace

void Context::Overlay(const Context& other) {
  for (const ContextField& field : kContextFields) {
    if (other.*field.value) this->*field.value = other.*field.value;
  }
}

std::string ContextField::flag() const {
  return "--" + absl::StrReplaceAll(key, {{"_", "-"}});
}

absl::StatusOr<Context> SavedContexts::Find(const std::string& name) const {
  if (by_name.contains(name)) return by_name.at(name);
  std::string known;
  for (const auto& each : by_name)
    absl::StrAppend(&known, known.empty() ? "known: " : ", ", each.first);
  return absl::InvalidArgumentError(
      absl::StrCat("there is no context ", auth::Quoted(name), "; ",
                   known.empty() ? "see `skeinmqctl contexts add --help`" : known));
}

absl::StatusOr<SavedContexts> ReadContexts() {
  SavedContexts saved;
  const std::string file = ContextFile();
  if (std::error_code error; !std::filesystem::exists(file, error)) return saved;
  ASSIGN_OR_RETURN(const std::string bytes, ReadFile(file, kMaxContextFileBytes));
  ASSIGN_OR_RETURN(const YamlDocument document, ParseYaml(file, bytes));
  RETURN_IF_ERROR(CheckContextMap(*document.root));
  for (const auto& each : *document.root) {
    if (each.first.Scalar() == "contexts") {
      RETURN_IF_ERROR(ParseContextList(each.second, &saved));
    } else if (each.first.Scalar() == "current" && each.second.IsScalar()) {
      saved.current = each.second.Scalar();
    } else {
      return WrongInContexts(each.first, "allowed here: `current: NAME` and `contexts:`");
    }
  }
  return saved;
}

absl::Status ChangeContexts(const std::function<absl::Status(SavedContexts*)>& change) {
  const std::filesystem::path file = ContextFile();
  if (file.empty()) return absl::InvalidArgumentError("contexts need HOME or XDG_CONFIG_HOME");
  RETURN_IF_ERROR(MakeFolders(file.parent_path(), 0700));
  return WithFileLocked(file, [&]() -> absl::Status {
    ASSIGN_OR_RETURN(SavedContexts saved, ReadContexts());
    RETURN_IF_ERROR(change(&saved));
    for (const auto& [name, context] : saved.by_name)
      RETURN_IF_ERROR(CheckContext(name, context));
    return EditFile(file, 0600, ContextsText(saved));
  });
}

ServerOptions ResolvedContext::ToServer() const {
  return {
      values.server.value_or(kLocalNode), values.token_file.value_or(""), values.ca.value_or(""),
      values.cert.value_or(""),           values.key.value_or(""),        token};
}

absl::StatusOr<ResolvedContext> ResolveContext(const CommonFlags& flags) {
  ResolvedContext resolved;
  if (flags.context) {
    resolved.name = *flags.context;
  } else {
    ASSIGN_OR_RETURN(resolved, ContextOfEnvironment());
  }
  resolved.values.Overlay(flags.given);
  const bool named = flags.context || !resolved.name.empty();
  // The current context's token must not go to another server.
  if (named || !resolved.values.server) {
    ASSIGN_OR_RETURN(const SavedContexts saved, ReadContexts());
    if (!named) resolved.name = saved.current;
    if (named || !saved.current.empty()) {
      ASSIGN_OR_RETURN(Context base, saved.Find(resolved.name));
      base.Overlay(resolved.values);
      resolved.values = std::move(base);
    }
  }
  if (flags.given.token_file) resolved.token.clear();
  if (!resolved.token.empty()) resolved.values.token_file.reset();
  if (flags.no_tenant) resolved.values.tenant.reset();
  if (resolved.values.cert.has_value() != resolved.values.key.has_value())
    return absl::InvalidArgumentError("a client certificate needs both cert and key");
  return resolved;
}

}  // namespace skein::ctl
