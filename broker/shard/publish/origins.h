// Which messages carry the client id and the user name of their publisher.
//
// Purpose: a message gets its mqtt::Origin on the publisher's shard, from the session, if its topic
// matches the filter of a connector that wants origins (docs/adr/0019). A named user's retained
// message gets one too, and counts against that user (docs/adr/0022). Thread: confined to the
// shard.
#pragma once

#include <string>
#include <string_view>

#include "broker/session/connector_ids.h"
#include "broker/shard/kernel/env.h"

namespace skein::shard::publish {

// Returns the origin for a message of this client. It is not known() if nothing needs it.
inline mqtt::Origin OriginFor(const Env& env, std::string_view topic, bool retain,
                              std::string_view client_id, std::string_view user_name) {
  const bool wanted = (retain && !tenants::HolderOf(client_id, user_name).empty()) ||
                      (!env.options.origin_filters.empty() && env.definitions.Of(topic).origin);
  if (!wanted) return {};
  return {session::PartitionKey(client_id), user_name};  // a connector's sessions have one name
}

// Returns the client's will, with its origin added if that is needed.
inline mqtt::MessagePtr WithOrigin(const Env& env, mqtt::MessagePtr will,
                                   std::string_view client_id, std::string_view user_name) {
  if (will->has_origin() || will->from_broker()) return will;
  const TopicDefinitions& defined = env.definitions.Of(will->topic());
  if (defined.stamps.covered() || !defined.checks.empty())
    return will->From({client_id, user_name});  // it is stamped and checked when it is published
  const mqtt::Origin origin = OriginFor(env, will->topic(), will->retain(), client_id, user_name);
  return origin.known() ? will->From(origin) : will;
}

}  // namespace skein::shard::publish
