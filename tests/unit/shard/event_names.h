// A log that keeps the names of its events. Thread: confined to the test.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/log.h"

namespace skein::shard {

class EventNames : public Logger {
 public:
  bool Has(std::string_view event) const { return std::ranges::count(events, event) > 0; }

  std::vector<std::string> events;

 protected:
  void Write(LogLevel /*level*/, std::string_view event,
             std::initializer_list<LogField> /*fields*/) override {
    events.emplace_back(event);
  }
};

}  // namespace skein::shard
