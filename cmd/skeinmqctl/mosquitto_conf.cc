#include "cmd/skeinmqctl/mosquitto_conf.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "cmd/skeinmqctl/text.h"
#include "cmd/skeinmqd/values.h"

namespace skein::ctl {
namespace {

std::string_view TakeWord(std::string_view* text) {
  const std::string_view word = TakeUntil(kBlanks, text);
  *text = Trimmed(*text);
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

class ConfReader {
 public:
  ConfReader(const ReadFolder& read_folder, MosquittoConf* conf, MosquittoResult* result)
      : read_folder_(read_folder), conf_(*conf), result_(*result) {}

  void Read(const SourceFile& file, bool main) {
    at_ = Place();
    int number = 0;
    for (std::string_view rest = file.text; !rest.empty();) {
      ++number;
      std::string_view line = Trimmed(TakeUntil("\n", &rest));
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
      }
    }
  }

  // The default listener is there if anything was said about it.
  void Finish() {
    if (!default_used_) return;
    const MosquittoSetting* const port = default_listener_.settings.Find("port");
    if (port != nullptr) default_listener_.port = ReadInteger(port->value).value_or(0);
    if (default_listener_.port < 1) result_.Refuse(*port);
    default_listener_.host = default_listener_.settings.Value("bind_address");
    conf_.listeners.push_back(std::move(default_listener_));
  }

 private:
  static constexpr size_t kDefaultListener = SIZE_MAX;

  // What the next option belongs to; each file begins anew.
  struct Place {
    size_t listener = kDefaultListener;
    bool bridge = false;
    bool plugin = false;
  };

  // Of flags, numbers and words only the first word counts: comments may follow.
  bool SetValue(std::string_view text, MosquittoSetting* setting) {
    const MosquittoOption& option = *setting->option;
    std::string_view rest = text;
    const std::string_view word = TakeWord(&rest);
    setting->value = option.value == OptionValue::kText ? text : word;
    bool good = !word.empty();
    if (option.value == OptionValue::kFlag) {
      if (word == "1") setting->value = "true";
      if (word == "0") setting->value = "false";
      good = setting->is("true") || setting->is("false");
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
    if (name == "per_listener_settings") conf_.per_listener |= setting.is("true");
    if (name == "port" || name == "bind_address") at_.listener = kDefaultListener;
    at_.bridge |= name == "connection";
    if (name == "connection") conf_.bridges.emplace_back();
    at_.plugin |= name.ends_with("plugin") || name == "plugin_load" || name == "plugin_use";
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
        return Keep(setting, &Current(setting).settings);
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

  // An `allow_anonymous` before all listeners does not open the default one.
  MosquittoListener& Current(const MosquittoSetting& setting) {
    if (at_.listener != kDefaultListener) return conf_.listeners[at_.listener];
    if (setting.option->name != "allow_anonymous" && !default_used_) {
      default_used_ = true;
      default_listener_.place = setting;
    }
    return default_listener_;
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
  bool default_used_ = false;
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

}  // namespace skein::ctl
