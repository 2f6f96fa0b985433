#include "cmd/skeinmqctl/mosquitto_access.h"

#include <algorithm>

#include "cmd/skeinmqctl/text.h"

namespace skein::ctl {
namespace {

// Recognizes a plugin by its file name, without the folder.
bool IsPlugin(const MosquittoPlugin& plugin, std::string_view name) {
  const std::string_view path = plugin.path;
  return path.substr(path.find_last_of("/\\") + 1).find(name) != path.npos;
}

// kind: "password_file" or "acl_file". Null: it is another plugin, or names no file.
const MosquittoSetting* FileOf(const MosquittoPlugin& plugin, std::string_view kind) {
  const auto found = plugin.options.find(std::string(kind));
  const bool ours = IsPlugin(plugin, Concat("mosquitto_", kind, "."));
  return ours && found != plugin.options.end() ? &found->second : nullptr;
}

bool IsImported(const MosquittoPlugin& plugin) {
  return FileOf(plugin, "password_file") != nullptr || FileOf(plugin, "acl_file") != nullptr;
}

// The persistence and Sparkplug plugins do not control the access of clients.
bool IsForeignGuard(const MosquittoPlugin& plugin) {
  return !IsImported(plugin) && !IsPlugin(plugin, "mosquitto_persist_") &&
         !IsPlugin(plugin, "mosquitto_sparkplug");
}

bool Names(const MosquittoSettings& settings, const MosquittoPlugin& plugin) {
  return std::any_of(settings.all().begin(), settings.all().end(), [&](const auto& setting) {
    if (plugin.name.empty()) return setting.order == plugin.place.order;
    return setting.option->name == "plugin_use" && setting.is(plugin.name);
  });
}

bool Applies(const MosquittoPlugin& plugin, const MosquittoConf& conf,
             const MosquittoListener& listener) {
  if (Names(listener.settings, plugin) || Names(conf.node, plugin)) return true;
  // An access plugin that no listener names is assumed to guard all listeners.
  return !plugin.name.empty() && IsForeignGuard(plugin) &&
         std::none_of(conf.listeners.begin(), conf.listeners.end(),
                      [&](const auto& other) { return Names(other.settings, plugin); });
}

void SetFile(const MosquittoSetting* file, const MosquittoSetting** known,
             MosquittoResult* result) {
  if (file == nullptr) return;
  if (*known != nullptr && (*known)->value != file->value) {
    result->errors.push_back(Concat(file->where, ": a listener has this file and that of ",
                                    (*known)->where, "; merge the two, and name one"));
  }
  *known = file;
}

}  // namespace

MosquittoAccess AccessOf(const MosquittoConf& conf, const MosquittoListener& listener,
                         MosquittoResult* result) {
  const MosquittoSettings& security = conf.SecurityOf(listener);
  MosquittoAccess access{security.Find("password_file"), security.Find("acl_file")};
  for (const MosquittoPlugin& plugin : conf.plugins) {
    if (!Applies(plugin, conf, listener)) continue;
    SetFile(FileOf(plugin, "password_file"), &access.passwords, result);
    SetFile(FileOf(plugin, "acl_file"), &access.rules, result);
    access.foreign_plugin |= IsForeignGuard(plugin);
  }
  return access;
}

void NotePlugins(const MosquittoConf& conf, MosquittoResult* result) {
  for (const MosquittoPlugin& plugin : conf.plugins) {
    if (IsPlugin(plugin, "dynamic_security")) {
      result->Missing(plugin.place,
                      Concat(kNoDynamicSecurity, "; until then its clients are refused"));
    } else if (!IsImported(plugin)) {
      result->Missing(plugin.place,
                      "there are no plugins, and what it may have guarded is closed; see "
                      "authentication of type jwt and http, and authorization.file");
    }
  }
}

}  // namespace skein::ctl
