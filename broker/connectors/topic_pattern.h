// Which topics a bridge carries, and what they are called on the other side.
//
// Purpose: a `topic` line of mosquitto.conf: PATTERN [out|in|both [QOS [LOCAL-PREFIX
// REMOTE-PREFIX]]], with "" for an empty word. Unlike there, the default QoS is 1. Thread: pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/base/types.h"

namespace skein::connectors {

struct TopicPattern {
  struct Side {
    std::string prefix;
    std::string filter;  // the prefix and the pattern
    bool sends = false;
  };
  // Nothing: it is no such line.
  static std::optional<TopicPattern> Parse(std::string_view line);

  const Side& source(bool inbound) const { return inbound ? remote : local; }
  bool both() const { return local.sends && remote.sends; }
  // The topic on the other side; nothing: this pattern does not carry it that way.
  std::optional<std::string> Map(std::string_view topic, bool inbound) const;

  Side local;
  Side remote;
  Qos qos = Qos::kAtLeastOnce;
};

// One that a connector may subscribe to; it may be shared.
bool IsFilter(std::string_view text);

}  // namespace skein::connectors
