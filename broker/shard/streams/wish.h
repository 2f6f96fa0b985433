// Whether a SUBSCRIBE asks for a stream, and for which.
//
// Purpose: knows the three ways to ask: the user property `stream-offset`, the prefix
// "$share/$since:OFFSET/", and EMQX's "$stream/NAME". Thread: confined to the shard. Limits: linear
// in the filters of the declared streams.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "broker/mqtt/properties.h"
#include "broker/session/session.h"
#include "broker/shard/kernel/env.h"

namespace skein::shard::streams {

inline constexpr std::string_view kNeedsHistory = "reading a stream needs the right `history`";

struct Wish {
  session::StreamReader reader = {};  // without key and options
  std::string flaw = {};              // why it cannot be granted, for the client
  TimeMs since = 0;

  // Gives the reader its sources, or returns false with a flaw. It costs more than WishOf(), so
  // check the client's rights first.
  bool Plan(const Env& env);
};

inline constexpr char kStreamGone[] = "its stream is no longer declared";

// Returns true if neither a stream of the reader is declared, nor another that serves its filter.
bool HasLostStream(const Env& env, const session::StreamReader& reader);

// typed: the filter as the client has sent it. Returns nothing for an ordinary subscription. A
// misspelt "$since" is a wish with a flaw, and so is any offset while no stream is declared.
std::optional<Wish> WishOf(const Env& env, const session::Session& session, std::string_view typed,
                           const mqtt::Properties& properties);
// The same for any client whose topics have that prefix.
std::optional<Wish> WishOf(const Env& env, std::string_view prefix, std::string_view typed,
                           const mqtt::Properties& properties);

}  // namespace skein::shard::streams
