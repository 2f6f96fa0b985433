// Topic prefixes that switch on a feature in other brokers, and are ordinary text here.
//
// Purpose: Diagnostics warns of them, since a client that relies on one gets no error. Thread:
// pure.
#pragma once

#include <array>
#include <string_view>

#include "broker/session/queue_ids.h"

namespace skein::shard {

struct ForeignPrefix {
  std::string_view prefix;
  std::string_view advice;
};

inline constexpr auto kForeignPrefixes = std::to_array<ForeignPrefix>({
    {"$delayed/", "it schedules only a PUBLISH, and needs cluster version 6"},
    {"$exclusive/", "use $share/ with the strategy sticky"},
    {"$oshare/", "use $share/ with the strategy hash_client"},
    {"$local/", "use $share/ with the strategy local_first"},
    {"$q/", "declare a queue, and subscribe to $share/NAME/FROM"},
    {"$s/", "declare a stream, and subscribe to $share/$since:OFFSET/FILTER"},
    {"$stream/", "declare a stream, and publish to a topic in its `from`"},
    {"$file/", "there is no file transfer"},
    {"$file-async/", "there is no file transfer"},
    {"$LINK/", "link clusters with a bridge"},
    {session::kQueueIdPrefix,
     "publish to a topic in the queue's `from`, and subscribe to $share/NAME/FROM"},
});

}  // namespace skein::shard
