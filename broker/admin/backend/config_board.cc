#include "broker/admin/backend/config_board.h"

#include <signal.h>
#include <unistd.h>

#include <chrono>

#include "absl/strings/str_cat.h"
#include "broker/server/config/keys.h"
#include "broker/server/config/problems.h"

namespace skein::admin {
std::vector<ops::ConfigValue> ValuesOf(const config::Config& config,
                                       const config::Origins& origins) {
  std::vector<ops::ConfigValue> values;
  for (const config::Key& key : config::Keys()) {
    const std::string name(key.name);
    const auto origin = origins.find(name);
    const std::string source = origin == origins.end() ? "default" : origin->second;
    if (key.records == nullptr) {
      values.push_back({name, config::Shown(name, config::GetKey(key, config)), source});
      continue;
    }
    const std::vector<config::Pairs> records = config::Describe(*key.records, config);
    if (records.empty()) values.push_back({name, "", source});
    for (size_t i = 0; i < records.size(); ++i) {
      for (const auto& [field, value] : records[i]) {
        const std::string full = absl::StrCat(name, "[", i, "].", field);
        values.push_back({full, config::Shown(full, value), source});
      }
    }
  }
  return values;
}

void ConfigBoard::Post(config::Config config, config::Config in_use, const config::Origins& origins,
                       uint32_t copies) {
  if (config.coordinator() != nullptr) config.cluster_copies = in_use.cluster_copies = copies;
  values_.Set(ValuesOf(in_use, origins));
  digests_.Set(config::DigestsOf(config));
}

bool ConfigBoard::TakeAsked() {
  const std::lock_guard lock(mutex_);
  return std::exchange(asked_, false);
}

void ConfigBoard::Answer(const absl::Status& status) {
  const std::lock_guard lock(mutex_);
  last_ = status;
  ++answers_;
  answered_.notify_all();
}

absl::Status ConfigBoard::Reload() {
  std::unique_lock lock(mutex_);
  asked_ = true;
  const uint64_t before = answers_;
  kill(getpid(), SIGHUP);  // wakes main
  const bool answered = answered_.wait_for(lock, std::chrono::milliseconds(kReloadMs),
                                           [&] { return answers_ > before; });
  return answered ? last_ : absl::UnavailableError("the node has not answered; see its log");
}

}  // namespace skein::admin
