// How a part of a shard names the kernel's services that it needs.
//
//   class RateLimiter : private Uses<Env> {
//    public:
//     explicit RateLimiter(Uses uses) : Uses(uses) {}
//
// The part then has one member for each service in its list, named as below, and cannot reach any
// other. A Uses converts to every subset of itself, so Core passes the full set to each part.
#pragma once

namespace skein {
class TimerWheel;
namespace routing {
class SubscriptionTable;
}
}  // namespace skein

namespace skein::shard {

using routing::SubscriptionTable;

template <class Service>
struct Use;

// clang-format off
template <> struct Use<struct Env> { Env& env_; };
template <> struct Use<class ClusterMap> { ClusterMap& cluster_; };
template <> struct Use<class Partitions> { Partitions& partitions_; };
template <> struct Use<class Journal> { Journal& journal_; };
template <> struct Use<class Postbox> { Postbox& mail_; };
template <> struct Use<class ConnectionTable> { ConnectionTable& connections_; };
template <> struct Use<class SessionTable> { SessionTable& sessions_; };
template <> struct Use<SubscriptionTable> { SubscriptionTable& subscriptions_; };
template <> struct Use<TimerWheel> { TimerWheel& wheel_; };
template <> struct Use<class Quota> { Quota& quota_; };
template <> struct Use<class Permissions> { Permissions& permissions_; };
template <> struct Use<class Tracing> { Tracing& tracing_; };
template <> struct Use<class Diagnostics> { Diagnostics& diagnostics_; };
// clang-format on

template <class... Services>
struct Uses : Use<Services>... {
  explicit Uses(Services*... services) : Use<Services>{*services}... {}
  template <class... More>
  // NOLINTNEXTLINE(google-explicit-constructor): a part is given a larger set than it names
  Uses(const Uses<More...>& more) : Use<Services>(static_cast<const Use<Services>&>(more))... {}
};

}  // namespace skein::shard
