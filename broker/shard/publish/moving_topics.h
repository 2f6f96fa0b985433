// Keeps a topic's messages while it moves from one stream to another.
//
// Purpose: the publisher's shard and the stream's shard both have to choose the stream, and they
// learn of an edit at different times. So a stream goes on taking a topic for a moment after it has
// given the topic to another stream. Readers drop the twins. Thread: confined to the shard.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "broker/routing/topic.h"
#include "broker/shard/kernel/env.h"

namespace skein::shard::publish {

inline constexpr TimeMs kTopicMoveMs = 5'000;

// position: one of the topic's TopicDefinitions::streams, which has also those whose last edit gave
// the topic up.
inline bool StreamTakes(const Env& env, uint32_t position, std::string_view topic) {
  const auto keeps = [&](uint32_t each) {
    const DeclaredStream& stream = env.options.streams[each];
    return stream.former.empty() || routing::TopicMatchesAny(topic, stream.from);
  };
  return keeps(position) ||
         (env.now < env.options.streams[position].former.back().until + kTopicMoveMs &&
          std::ranges::any_of(env.definitions.Of(topic).streams, keeps));
}

}  // namespace skein::shard::publish
