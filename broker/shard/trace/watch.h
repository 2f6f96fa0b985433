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

  // client_id: of the publisher; empty: it is not known. filter: the watched one.
  virtual void OnPublished(const mqtt::Message& message, TimeMs now, std::string_view client_id,
                           std::string_view filter) = 0;
};

}  // namespace skein::trace
