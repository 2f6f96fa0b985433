#include "broker/admin/clients/last_seen.h"

#include <array>
#include <string_view>
#include <utility>

#include "broker/base/time_text.h"

namespace skein::admin {
namespace {

// Default details for disconnect reasons that come without one. Sessions do not store these texts.
constexpr auto kUsualEndDetails = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"client", "the client sent DISCONNECT"},
    {"closed", "the network connection ended without DISCONNECT"},
    {"transport_error", "TLS or WebSocket failed"},
    {"draining", "the session moved to another node"},
    {session::kNodeLost, "a node that served the connection failed or became unreachable"},
    {session::kReasonUnknown, "the reason was not stored before cluster version 2"},
});

std::string_view EndDetailOf(const session::LastSeen& seen) {
  for (const auto& [reason, detail] : kUsualEndDetails) {
    if (seen.detail.empty() && seen.reason == reason) return detail;
  }
  return seen.detail;
}

}  // namespace

ops::LastSeen LastSeenOf(const session::LastSeen& seen, const std::string& user_name,
                         const ops::Cluster& cluster) {
  ops::LastSeen shown{.at = ops::TimeOrNull(seen.at),
                      .connected_at = ops::TimeOrNull(seen.connected_at),
                      .disconnected_at = ops::TimeOrNull(seen.disconnected_at),
                      .listener = ops::OrNull(seen.listener),
                      .address = ops::OrNull(seen.address),
                      .username = ops::OrNull(user_name),
                      .reason = seen.reason,
                      .detail = ops::OrNull(EndDetailOf(seen))};
  if (seen.node != session::LastSeen::kUnknownNode)
    shown.node = NameOfNode(static_cast<shard::NodeNumber>(seen.node), cluster);
  return shown;
}

std::string DescribeLastSeen(const ops::LastSeen& seen) {
  std::string text = "last seen";
  if (seen.at) text += " at " + TimeText(seen.at->ms);
  if (seen.address) text += " from " + *seen.address;
  if (seen.username) text += " as user " + *seen.username;
  if (seen.node) text += " on node " + *seen.node;
  if (seen.listener) text += ", listener " + *seen.listener;
  if (seen.disconnected_at) text += "; offline since " + TimeText(seen.disconnected_at->ms);
  text += ", reason " + seen.reason;
  if (seen.detail && *seen.detail != seen.reason) text += ": " + *seen.detail;
  return text;
}

}  // namespace skein::admin
