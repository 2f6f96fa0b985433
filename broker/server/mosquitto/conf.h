// Reads mosquitto.conf as mosquitto does.
//
// Purpose: from text to settings, each with its place, sorted to the listener that they belong to.
// Thread: any; no I/O of its own: folders named by include_dir come through ReadFolder. Errors:
// one a line of the file, with what is allowed; all of them at once.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/server/mosquitto/options.h"

namespace skein::mosquitto {

struct SourceFile {
  std::string name;
  std::string text;
};

// The files `*.conf` of a folder, in mosquitto's order.
using ReadFolder = std::function<absl::StatusOr<std::vector<SourceFile>>(const std::string& path)>;

// In the order of the files. Of an option that counts once the last one is kept.
class MosquittoSettings {
 public:
  // Null: it is not set.
  const MosquittoSetting* Find(std::string_view name) const;
  // Empty: it is not set.
  std::string_view Value(std::string_view name) const;
  bool IsTrue(std::string_view name) const { return Value(name) == "true"; }

  // False: a text is there already, which mosquitto refuses.
  bool Add(MosquittoSetting setting);
  const std::vector<MosquittoSetting>& all() const { return all_; }

 private:
  std::vector<MosquittoSetting> all_;
};

struct MosquittoListener {
  MosquittoSetting place;  // the option that opened it
  int64_t port = 1883;     // 0: `host` is the path of a Unix socket
  std::string host;        // empty: every address
  MosquittoSettings settings;
};

struct MosquittoPlugin {
  MosquittoSetting place;  // the option that loads it
  std::string name;        // for plugin_use; empty: it is for what `place` belongs to
  std::string path;
  std::map<std::string, MosquittoSetting> options;  // by what follows plugin_opt_ or auth_opt_
};

inline constexpr std::string_view kNoDynamicSecurity =
    "to import a file of the dynamic security plugin by itself, give its listeners an "
    "authenticator of type builtin, and run `skeinmqctl users import` on the file";

struct MosquittoConf {
  // Where its allow_anonymous, password_file and acl_file are.
  const MosquittoSettings& SecurityOf(const MosquittoListener& listener) const {
    return per_listener ? listener.settings : node;
  }

  MosquittoSettings node;
  std::vector<MosquittoListener> listeners;
  // The file has no listener, port or bind_address: the one listener serves this machine only.
  bool local_only = false;
  std::vector<MosquittoPlugin> plugins;
  std::vector<MosquittoSettings> bridges;  // each begins with its `connection`
  // Each listener has its own passwords and rules.
  bool per_listener = false;
};

// What is wrong is added to `result`.
MosquittoConf ReadMosquittoConf(const SourceFile& file, const ReadFolder& read_folder,
                                MosquittoResult* result);

}  // namespace skein::mosquitto
