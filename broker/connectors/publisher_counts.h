// The messages that a connector has had trouble with, by their publishers, for the diagnosis of
// clients. Thread: a value. Limits: publishers beyond kMaxPublishers are left out.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "broker/mqtt/message.h"

namespace skein::connectors {

struct PublisherCounts {
  static constexpr size_t kMaxPublishers = 1'024;

  struct Count {
    uint64_t messages = 0;
    // Of the last message.
    std::string user_name;
    std::string topic;
    std::string reason;
  };

  void Add(const mqtt::Message& message, const std::string& reason) {
    const std::pair<std::string, uint32_t> publisher(message.origin().client_id,
                                                     message.client_hash());
    if (all.size() >= kMaxPublishers && !all.contains(publisher)) return;
    Count& count = all[publisher];
    count = {count.messages + 1, std::string(message.origin().user_name),
             std::string(message.topic()), reason};
  }

  // By the client id, which is empty without an origin, and Message::client_hash().
  std::map<std::pair<std::string, uint32_t>, Count> all;
};

}  // namespace skein::connectors
