// What is wrong, or questionable, in a configuration.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/mask_url.h"

namespace skein::config {

// A value as logs and the admin API show it: what may be a secret is masked.
inline std::string Shown(std::string_view key, std::string_view value) {
  for (const std::string_view secret : {"headers", ".password", ".signing_secret", ".properties"}) {
    if (key.ends_with(secret)) return "***";
  }
  for (const std::string_view url : {".url", ".acl_url", ".superuser_url"}) {
    if (key.ends_with(url) && !key.starts_with("listeners")) return MaskUrlAndPath(value);
  }
  if (key.starts_with("formats")) return std::string(value);  // a schema's comments have URLs
  const bool url = key.ends_with("url") || value.find("://") != value.npos;
  return url && !key.starts_with("listeners") ? MaskUrl(value) : std::string(value);
}

// What has run together with a mistyped key may be its secret: "password:VALUE" without a blank.
inline std::string ShownKey(std::string_view key) {
  const size_t end = key.find_first_of(":= \t\n");
  return end == key.npos ? std::string(key) : std::string(key.substr(0, end + 1)) + "***";
}

// Of a value that is refused. A mistyped line may have become a value, or part of the one above.
inline std::string ShownMistake(std::string_view key, std::string_view value) {
  std::string shown = Shown(key, value);
  for (const std::string_view word : {"password", "secret", "token", "uthorization", "headers"}) {
    const size_t end = shown.find_first_of(":= \t\n", shown.find(word));
    if (end != shown.npos) shown.replace(end + 1, shown.npos, "***");
  }
  return shown;
}

struct Problems {
  std::vector<std::string> errors;    // the broker does not start
  std::vector<std::string> warnings;  // it does, and logs them
  // The file, and keys that restrict clients: those that are given with a value, and with an empty
  // one.
  std::set<std::string> restricting, emptied;

  // "WHERE: key 'KEY': got 'TEXT'; allowed: ALLOWED".
  void Refuse(std::string_view where, std::string_view key, std::string_view text,
              std::string_view allowed) {
    errors.push_back(std::string(where) + ": key '" + std::string(key) + "': got '" +
                     ShownMistake(key, text) + "'; allowed: " + std::string(allowed));
  }
  // "WHERE: unknown key 'KEY'; did you mean 'NEAREST'?".
  void RefuseUnknown(std::string_view where, std::string_view key, std::string_view nearest) {
    errors.push_back(std::string(where) + ": unknown key '" + ShownKey(key) + "'; did you mean '" +
                     std::string(nearest) + "'?");
  }
};

}  // namespace skein::config
