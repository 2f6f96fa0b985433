#include "broker/server/mosquitto/conf.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "broker/base/typed_text.h"
#include "broker/server/config/values.h"
#include "broker/server/mosquitto/text.h"

namespace skein::mosquitto {
namespace {

std::string_view TakeWord(std::string_view* text) {
  const std::string_view word = TakeUntil(" \t", text);
  *text = WithoutBlanks(*text);
  return word;
}

std::string_view NearestOption(std::string_view name) {
  const auto options = MosquittoOptions();
  return std::min_element(options.begin(), options.end(),
                          [&](const MosquittoOption& a, const MosquittoOption& b) {
                            return config::EditDistance(name, a.name) <
                                   config::EditDistance(name, b.name);
                          })
      ->name;
}

// Whether mosquitto 2.0 opens port 1883 for this option, if it stands before all listeners.
bool OpensDefaultListener(const MosquittoSetting& setting) {
  const std::string name = Concat(" ", setting.option->name, " ");
  const auto among = [&](std::string_view names) { return names.find(name) != names.npos; };
  if (among(" require_certificate use_identity_as_username use_subject_as_username "
            "use_username_as_clientid "))
    return setting.is("true");
  if (among(" allow_zero_length_clientid ")) return setting.is("false");
  if (among(" max_connections ")) return ReadInteger(setting.value).value_or(-1) >= 0;
  if (among(" max_qos maximum_qos ")) return !setting.is("2");
  if (among(" protocol ")) return !setting.is("mqtt");
  if (among(" tls_keyform ")) return !setting.is("pem");
  return among(
      " port bind_address bind_interface socket_domain mount_point cafile capath certfile keyfile "
      "crlfile dhparamfile ciphers ciphers_tls1.3 tls_engine tls_engine_kpass_sha1 psk_hint "
      "password_file psk_file plugin auth_plugin ");
}

class ConfReader {
 public:
  ConfReader(const ReadFolder& read_folder, MosquittoConf* conf, MosquittoResult* result)
      : read_folder_(read_folder), conf_(*conf), result_(*result) {}

  void Read(const SourceFile& file, bool main) {
    at_ = Place();
    const absl::StatusOr<std::string> text = DecodeText(file.name, file.text);
    if (!text.ok()) return result_.errors.push_back(std::string(text.status().message()));
    if (WithoutBlanks(*text).starts_with('{')) {
      return result_.errors.push_back(
          Concat(file.name, ":1: this is JSON, not a mosquitto.conf; ", kNoDynamicSecurity));
    }
    int number = 0;
    for (std::string_view rest = *text; !rest.empty();) {
      ++number;
      std::string_view line = WithoutBlanks(TakeLine(&rest));
      if (line.empty() || line.front() == '#') continue;
      MosquittoSetting setting;
      setting.where = Concat(file.name, ":", std::to_string(number));
      setting.order = ++order_;
      const std::string_view name = TakeWord(&line);
      setting.option = FindMosquittoOption(name);
      if (setting.option == nullptr) {
        result_.errors.push_back(Concat(setting.where, ": unknown option '",
                                        absl::Utf8SafeCHexEscape(std::string(name)),
                                        "'; did you mean '", NearestOption(name), "'?"));
      } else if (SetValue(line, &setting)) {
        Take(setting, main);
        NotePlugin(name, setting);
      }
    }
  }

  // Decides what becomes of the options before the first listener.
  void Finish() {
    const MosquittoSettings& settings = default_listener_.settings;
    const MosquittoSetting* const port = settings.Find("port");
    if (port != nullptr) default_listener_.port = ReadInteger(port->value).value_or(0);
    if (default_listener_.port < 1) result_.Refuse(*port);
    default_listener_.host = settings.Value("bind_address");
    const bool named = port != nullptr || !default_listener_.host.empty();
    const auto opener =
        std::find_if(settings.all().begin(), settings.all().end(), OpensDefaultListener);
    if (opener != settings.all().end()) default_listener_.place = *opener;
    conf_.local_only = !named && conf_.listeners.empty();
    if (conf_.local_only) {
      default_listener_.host = "127.0.0.1";
      if (opener != settings.all().end())
        result_.Differs(*opener,
                        "without a listener only this machine is served; early versions of "
                        "mosquitto 2.0 served every address");
    } else if (opener == settings.all().end()) {
      for (const MosquittoSetting& setting : settings.all())
        result_.Note(setting, "ignored", "it stands before the first listener, and opens none");
      return;
    } else if (!named) {
      result_.Note(*opener, "warning",
                   "before the first listener it opens port 1883 to the network, as in mosquitto");
    }
    conf_.listeners.push_back(std::move(default_listener_));
  }

 private:
  static constexpr size_t kDefaultListener = SIZE_MAX;

  // What the next option belongs to; each file begins anew.
  struct Place {
    size_t listener = kDefaultListener;
    bool behind_port = false;  // which stands behind that listener
    bool bridge = false;
    bool plugin = false;
  };

  // Of flags, numbers and words only the first word counts: comments may follow.
  bool SetValue(std::string_view text, MosquittoSetting* setting) {
    const MosquittoOption& option = *setting->option;
    std::string_view rest = text;
    const std::string_view word = TakeWord(&rest);
    setting->value = option.value == OptionValue::kText && !option.one_word ? text : word;
    bool good = !word.empty();
    if (option.value == OptionValue::kFlag) {
      const std::optional<bool> flag = ParseBool(word);
      if (flag) setting->value = *flag ? "true" : "false";
      good = flag.has_value();
    } else if (option.value == OptionValue::kNumber) {
      const std::optional<int64_t> number = ReadInteger(word);
      good = number.has_value() && *number <= option.max;
    } else if (option.value == OptionValue::kWord) {
      good = Concat(" ", option.words, " ").find(Concat(" ", word, " ")) != std::string::npos;
    }
    if (!good) result_.Refuse(*setting);
    return good;
  }

  void Take(const MosquittoSetting& setting, bool main) {
    const std::string_view name = setting.option->name;
    if (name == "listener") return OpenListener(setting);
    if (name == "include_dir") return Include(setting, main);
    if (name == "per_listener_settings" && setting.is("true")) {
      const auto guards = [](const auto& each) { return each.option->of == OptionOf::kSecurity; };
      if (std::any_of(conf_.node.all().begin(), conf_.node.all().end(), guards))
        Wrong(setting, "belongs before allow_anonymous, password_file, acl_file and plugins");
      conf_.per_listener = true;
    }
    if (name == "port" || name == "bind_address") {
      at_.behind_port = at_.listener != kDefaultListener;
      return Keep(setting, &default_listener_.settings);
    }
    at_.bridge |= name == "connection";
    if (name == "connection") conf_.bridges.emplace_back();
    switch (setting.option->of) {
      case OptionOf::kBridge:
        if (!at_.bridge) return Wrong(setting, "belongs after a 'connection'");
        return Keep(setting, &conf_.bridges.back());
      case OptionOf::kPlugin:
        if (!at_.plugin) Wrong(setting, "belongs after a 'plugin'");
        return;
      case OptionOf::kSecurity:
        if (!conf_.per_listener) break;
        [[fallthrough]];
      case OptionOf::kListener:
        if (at_.behind_port) {
          return Wrong(
              setting,
              "follows a 'port' or 'bind_address' behind a 'listener', and mosquitto 2.0 and "
              "2.1 give it to different listeners; write 'listener PORT ADDRESS' instead");
        }
        return Keep(setting, &Current().settings);
      case OptionOf::kNode:
        break;
    }
    Keep(setting, &conf_.node);
  }

  void Keep(const MosquittoSetting& setting, MosquittoSettings* settings) {
    const MosquittoSetting* const first = settings->Find(setting.option->name);
    if (settings->Add(setting)) return;
    Wrong(setting, Concat("is given twice, first at ", first->where));
  }

  void Wrong(const MosquittoSetting& setting, std::string_view what) {
    result_.errors.push_back(Concat(setting.where, ": option '", setting.option->name, "' ", what));
  }

  MosquittoListener& Current() {
    return at_.listener == kDefaultListener ? default_listener_ : conf_.listeners[at_.listener];
  }

  // word: the option as it is written.
  void NotePlugin(std::string_view word, const MosquittoSetting& setting) {
    if (word.ends_with("plugin") && setting.option->of != OptionOf::kPlugin) {
      conf_.plugins.push_back({setting, "", setting.value, {}});
      at_.plugin = true;
    } else if (word == "plugin_load") {
      std::string_view path = setting.value;
      const std::string name(TakeWord(&path));
      conf_.plugins.push_back({setting, name, std::string(path), {}});
      at_.plugin = true;
    } else if (word == "plugin_use") {
      const auto named = [&](const MosquittoPlugin& each) { return setting.is(each.name); };
      if (std::none_of(conf_.plugins.begin(), conf_.plugins.end(), named))
        Wrong(setting, Concat("got '", setting.value, "', which no plugin_load before it names"));
    } else if (at_.plugin && setting.option->name.ends_with("_opt_")) {
      conf_.plugins.back().options[std::string(word.substr(setting.option->name.size()))] = setting;
    }
  }

  void OpenListener(const MosquittoSetting& setting) {
    MosquittoListener listener;
    std::string_view rest = setting.value;
    const std::string_view port = TakeWord(&rest);
    const std::string_view host = TakeWord(&rest);
    listener.port = ReadInteger(port).value_or(-1);
    if (listener.port < 0 || listener.port > UINT16_MAX)
      return Wrong(setting, Concat("got '", port, "'; allowed: a port and an address"));
    if (!host.starts_with('#')) listener.host = host;
    if (listener.port == 0 && listener.host.empty())
      return Wrong(setting, "got '0'; allowed: a port, or 0 and the path of a Unix socket");
    listener.place = setting;
    at_.listener = conf_.listeners.size();
    at_.behind_port = false;
    conf_.listeners.push_back(std::move(listener));
  }

  void Include(const MosquittoSetting& setting, bool main) {
    if (!main) return Wrong(setting, "is for the main file only");
    const absl::StatusOr<std::vector<SourceFile>> files = read_folder_(setting.value);
    if (!files.ok()) return Wrong(setting, Concat("names ", std::string(files.status().message())));
    const Place before = at_;
    for (const SourceFile& file : *files)
      Read(file, /*main=*/false);
    at_ = before;
  }

  const ReadFolder& read_folder_;
  MosquittoConf& conf_;
  MosquittoResult& result_;
  MosquittoListener default_listener_;
  Place at_;
  size_t order_ = 0;
};

}  // namespace

const MosquittoSetting* MosquittoSettings::Find(std::string_view name) const {
  const auto found = std::find_if(all_.rbegin(), all_.rend(),
                                  [&](const auto& each) { return each.option->name == name; });
  return found == all_.rend() ? nullptr : &*found;
}

std::string_view MosquittoSettings::Value(std::string_view name) const {
  const MosquittoSetting* const found = Find(name);
  return found == nullptr ? std::string_view() : std::string_view(found->value);
}

bool MosquittoSettings::Add(MosquittoSetting setting) {
  const MosquittoOption* const option = setting.option;
  const auto same = std::find_if(all_.begin(), all_.end(),
                                 [&](const auto& each) { return each.option == option; });
  if (!option->many && same != all_.end()) {
    if (option->value == OptionValue::kText) return false;
    all_.erase(same);
  }
  all_.push_back(std::move(setting));
  return true;
}

MosquittoConf ReadMosquittoConf(const SourceFile& file, const ReadFolder& read_folder,
                                MosquittoResult* result) {
  MosquittoConf conf;
  ConfReader reader(read_folder, &conf, result);
  reader.Read(file, /*main=*/true);
  reader.Finish();
  return conf;
}

}  // namespace skein::mosquitto
