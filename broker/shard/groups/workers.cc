#include "broker/shard/groups/workers.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "broker/routing/group_weight.h"
#include "broker/shard/groups/queue_names.h"

namespace skein::shard::groups {

uint32_t Workers::RoomOf(const session::Session& member, std::string_view group) const {
  if (!IsReady(member)) return 0;
  const session::Outbound* const outbound = member.outbound_if_any();
  const size_t window = connections_[member.connection].send_window();
  const size_t used = outbound == nullptr ? 0 : std::min(outbound->in_flight(), window - 1);
  return static_cast<uint32_t>(std::min(window - used, RoomInJobWindow(env_, member, group)));
}

bool Workers::IsAcknowledging(const session::Session& member) const {
  const session::Outbound* const outbound = member.outbound_if_any();
  return outbound != nullptr && env_.now < outbound->acked_at() + kLagMs;
}

bool Workers::MayBuffer(const session::Session& member, std::string_view group) const {
  constexpr uint64_t kBeyondWindow = 16;
  const DeclaredQueue* const queue = FindByGroup(env_.options, group);
  if (queue == nullptr) return true;
  return !queue->paused && IsAcknowledging(member) &&
         member.waiting_messages() + member.outbound_if_any()->in_flight() <
             connections_[member.connection].receive_maximum + kBeyondWindow;
}

void Workers::HoldBack(const std::string& group, uint64_t token) {
  if (token == 0) {
    held_back_.erase(group);
  } else {
    held_back_[group] = token;
  }
}

bool Workers::IsStored(const routing::SharedGroup& group) {
  if (cluster_.has_others()) {
    const NodeRoutes::View routes = env_.Routes();
    const routing::RouteTable::SharedRoute* const route = routes->FindShared(group.text());
    return route != nullptr && routing::GroupTraits::Of(route->shares).stored;
  }
  if (std::exchange(version_, subscriptions_.version()) != subscriptions_.version())
    stored_.clear();
  const auto [found, added] = stored_.try_emplace(group.id);
  if (added) {
    found->second = absl::c_any_of(group.members, [this](const routing::Subscriber& member) {
      return IsWorker(member) && sessions_[member.session].recorded();
    });
  }
  return found->second;
}

// The route of a declared queue can be missing for a moment, so the configuration is asked, too.
bool Workers::HasWaitedOut(std::string_view group, TimeMs worker_seen_at, TimeMs at) const {
  return at >= worker_seen_at + env_.options.qos0_after_ms &&
         FindByGroup(env_.options, group) == nullptr;
}

// The weights speak for durable workers, and the route's time for workers that have left no
// session.
bool Workers::IsDeserted(const routing::RouteTable::SharedRoute& route, TimeMs at) const {
  return routing::GroupTraits::Of(route.shares).deserted() &&
         HasWaitedOut(route.text, route.worker_seen_at, at);
}

bool Workers::IsDeserted(const routing::SharedGroup& group, TimeMs at) {
  if (cluster_.has_others()) {
    const NodeRoutes::View routes = env_.Routes();
    const routing::RouteTable::SharedRoute* const route = routes->FindShared(group.text());
    return route != nullptr && IsDeserted(*route, at);
  }
  const auto takes_jobs = [this](const routing::Subscriber& member) {
    const session::Session& session = sessions_[member.session];
    return IsWorker(member) && (session.connected() || session.of_queue());
  };
  return IsStored(group) && absl::c_none_of(group.members, takes_jobs) &&
         HasWaitedOut(group.text(), group.worker_seen_at, at);
}

bool Workers::PassesQueues(std::string_view group) {
  if (cluster_.has_others()) {
    const NodeRoutes::View routes = env_.Routes();
    const routing::RouteTable::SharedRoute* const route = routes->FindShared(group);
    const auto takes_it = [this](const routing::RouteTable::Share& share) {
      return routing::GroupWeight::Decode(share.weight).has_only_qos0() &&
             cluster_.IsReady(share.destination);
    };
    return route != nullptr && IsDeserted(*route, env_.now) &&
           absl::c_any_of(route->shares, takes_it);
  }
  const routing::SharedGroup* const here = subscriptions_.FindShared(group);
  const auto is_connected = [this](const routing::Subscriber& member) {
    return sessions_[member.session].connected();
  };
  return here != nullptr && IsDeserted(*here, env_.now) &&
         absl::c_any_of(here->members, is_connected);
}

std::string Workers::WhyQos0Starves(const routing::SharedGroup& group) {
  if (!IsStored(group) || IsDeserted(group, env_.now)) return {};
  std::string why =
      "the group's jobs are stored until a member acknowledges them: subscribe with QoS 1 to get "
      "them";
  if (FindByGroup(env_.options, group.text()) == nullptr)
    why +=
        ", or wait until no member with QoS 1 or 2 has been connected for "
        "shared_subscriptions.qos0_after";
  return why;
}

}  // namespace skein::shard::groups
