// Counts the PUBLISH packets whose topics match a filter of `topic_metrics`.
//
// Purpose: metrics for some topics, with labels that no client chooses. Thread: each shard writes
// its own counters; any thread reads them.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/base/counter.h"
#include "broker/base/types.h"

namespace skein::shard {

struct alignas(64) TopicTraffic {
  struct Flow {
    Counter messages;
    Counter payload_bytes;
  };
  Flow received;
  Flow sent;
};

struct TopicMeter {
  std::string filter;
  // Copies share it. The broker provides it, see ProvideCounters().
  std::shared_ptr<std::vector<TopicTraffic>> by_shard = nullptr;

  TopicTraffic Total() const {
    TopicTraffic total;
    for (const TopicTraffic& part : *by_shard) {
      for (const auto flow : {&TopicTraffic::received, &TopicTraffic::sent}) {
        (total.*flow).messages.Merge((part.*flow).messages);
        (total.*flow).payload_bytes.Merge((part.*flow).payload_bytes);
      }
    }
    return total;
  }
  bool operator==(const TopicMeter&) const = default;
};
using TopicMeters = std::vector<TopicMeter>;

// A filter that is also in `before` keeps its counters.
inline void ProvideCounters(const TopicMeters& before, ShardId shards, TopicMeters* next) {
  for (TopicMeter& meter : *next) {
    for (const TopicMeter& old : before) {
      if (old.filter == meter.filter) meter.by_shard = old.by_shard;
    }
    if (meter.by_shard == nullptr)
      meter.by_shard = std::make_shared<std::vector<TopicTraffic>>(shards);
  }
}

}  // namespace skein::shard
