// What the shards give published messages to, while an operator watches a topic filter.
//
// Thread: any shard calls it.
#pragma once

#include <string_view>

#include "broker/base/types.h"
#include "broker/mqtt/message.h"

namespace skein::trace {

class Watch {
 public:
  virtual ~Watch() = default;

  // filter: the watched one.
  virtual void OnPublished(const mqtt::Message& message, TimeMs now, mqtt::Origin publisher,
                           std::string_view filter) = 0;
};

}  // namespace skein::trace
