#include "broker/shard/clients/rate_limiter.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "broker/shard/publish/due_time.h"

namespace skein::shard::clients {
namespace {

// "publish_rate is 10 a second". rates: has `bytes`, and is overdrawn.
std::string ExceededKey(const auto& rates, uint64_t messages, uint64_t bytes, TimeMs now) {
  const bool by_bytes = messages == 0 || rates.bytes.ready_at() > now;
  return absl::StrCat(by_bytes ? "publish_bytes is " : "publish_rate is ",
                      by_bytes ? bytes : messages, " a second");
}

}  // namespace

bool RateLimiter::HasRate(const ListenerInfo& listener) {
  return listener.total_publish_rate > 0 || listener.total_publish_bytes > 0 ||
         listener.publish_rate > 0 || listener.publish_bytes > 0;
}

bool RateLimiter::Applies(uint16_t listener, std::string_view topic) const {
  return (any_rate_ && HasRate(env_.options.listeners[listener])) ||
         (!env_.options.topic_limits.empty() && !env_.definitions.Of(topic).topic_limits.empty());
}

RateLimiter::PublishRates& RateLimiter::RatesOf(const Connection& connection) {
  std::unique_ptr<PublishRates>& rates = rates_[connection];
  if (rates == nullptr) rates = std::make_unique<PublishRates>();
  return *rates;
}

void RateLimiter::NoteRate() {
  env_.stats.publish_rate_limited.Add();
  env_.stats.Hit(LimitHit::kPublishRate);
}

void RateLimiter::Report(const Connection& connection, absl::FunctionRef<std::string()> limit) {
  TimeMs& next = RatesOf(connection).next_report;
  if (env_.now < next) return;
  next = env_.now + kReportEveryMs;
  const session::Session& session = sessions_[connection.session];
  diagnostics_.Note({ProblemKind::kThrottled, session.client_id(), session.user_name(), limit()});
}

// A packet that is malformed has none: its handler closes the connection.
void RateLimiter::FindTopicLimits(const Connection& connection, const mqtt::Frame& frame) {
  limits_.clear();
  if (env_.options.topic_limits.empty() ||
      mqtt::DecodePublish(frame, connection.version, &publish_))
    return;
  std::string_view own = publish_.topic;
  if (own.empty() && connection.aliases != nullptr &&
      publish_.properties.topic_alias - size_t{1} < connection.aliases->inbound.size())
    own = connection.aliases->inbound[publish_.properties.topic_alias - 1U];
  topic_.assign(env_.tenants.PrefixOf(sessions_[connection.session]))
      .append(publish::FinalTopicOf(env_, own));
  for (const uint32_t position : env_.definitions.Of(topic_).topic_limits)
    limits_.push_back(&env_.options.topic_limits[position]);
}

std::shared_ptr<const SharedRates> RateLimiter::FindOverdrawn(const Connection& connection,
                                                              tenants::Seat* seat) {
  if (seat != nullptr && seat->tenant->published.ready_at() > env_.now) {
    const bool by_bytes = seat->tenant->published.bytes.ready_at() > env_.now;
    env_.tenants.NoteHit(seat,
                         by_bytes ? tenants::Quota::kPublishBytes : tenants::Quota::kPublishRate,
                         sessions_[connection.session].client_id());
    env_.stats.publish_rate_limited.Add();
    Report(connection, [&] {
      const tenants::Tenant& tenant = *seat->tenant;
      return "all clients of its tenant: " +
             ExceededKey(tenant.published, tenant.quota(tenants::Quota::kPublishRate),
                         tenant.quota(tenants::Quota::kPublishBytes), env_.now);
    });
    return {seat->tenant, &seat->tenant->published};
  }
  const auto is_overdrawn = [this](const std::shared_ptr<SharedRates>& rates) {
    if (rates == nullptr || rates->ready_at() <= env_.now) return false;
    NoteRate();
    return true;
  };
  const ListenerInfo& listener = env_.options.listeners[connection.listener];
  if (is_overdrawn(listener.total)) {
    Report(connection, [&] {
      return absl::StrCat("all clients of listener ", listener.name, ": total_",
                          ExceededKey(*listener.total, listener.total_publish_rate,
                                      listener.total_publish_bytes, env_.now));
    });
    return listener.total;
  }
  for (const TopicLimit* const limit : limits_) {
    if (!is_overdrawn(limit->taken)) continue;
    Report(connection, [&] {
      return absl::StrCat(
          "topic_limits for '", limit->filter,
          "': ", ExceededKey(*limit->taken, limit->publish_rate, limit->publish_bytes, env_.now));
    });
    return limit->taken;
  }
  return nullptr;
}

RateLimiter::Verdict RateLimiter::Admit(Connection& connection, const mqtt::Frame& frame) {
  if (connection.session == kNoSession) return Verdict::kGo;
  const uint32_t tenant = sessions_[connection.session].tenant;
  tenants::Seat* const seat = tenant == 0 ? nullptr : &env_.tenants[tenant];
  FindTopicLimits(connection, frame);
  std::shared_ptr<const SharedRates> overdrawn = FindOverdrawn(connection, seat);
  if (overdrawn != nullptr) {
    RatesOf(connection).awaited = std::move(overdrawn);
    return Verdict::kWait;
  }
  if (PublishRates* const own = rates_.Of(connection).get()) own->awaited = nullptr;

  const ListenerInfo& listener = env_.options.listeners[connection.listener];
  if (listener.total != nullptr)
    listener.total->Take(frame.size, listener.total_publish_rate, listener.total_publish_bytes,
                         env_.now);
  for (const TopicLimit* const limit : limits_)
    limit->taken->Take(frame.size, limit->publish_rate, limit->publish_bytes, env_.now);
  if (seat != nullptr) {
    seat->tenant->published.Take(frame.size, seat->tenant->quota(tenants::Quota::kPublishRate),
                                 seat->tenant->quota(tenants::Quota::kPublishBytes), env_.now);
  }
  return CountOwn(connection, frame.size);
}

RateLimiter::Verdict RateLimiter::CountOwn(Connection& connection, size_t bytes) {
  const ListenerInfo& listener = env_.options.listeners[connection.listener];
  if (listener.publish_rate == 0 && listener.publish_bytes == 0) return Verdict::kGo;
  PublishRates& rates = RatesOf(connection);
  if (rates.even_at() <= env_.now) rates.over_since = 0;
  if (listener.publish_rate > 0) rates.messages.Take(1, listener.publish_rate, env_.now);
  if (listener.publish_bytes > 0) rates.bytes.Take(bytes, listener.publish_bytes, env_.now);
  if (rates.ready_at() <= env_.now) return Verdict::kGo;
  NoteRate();
  Report(connection, [&] {
    return absl::StrCat(
        "each client of listener ", listener.name, ": ",
        ExceededKey(rates, listener.publish_rate, listener.publish_bytes, env_.now));
  });
  if (rates.over_since == 0) rates.over_since = env_.now;
  const bool patient = listener.publish_patience_ms == 0 ||
                       env_.now - rates.over_since < listener.publish_patience_ms;
  return patient ? Verdict::kGo : Verdict::kTooFast;
}

void RateLimiter::Throttle(Connection& connection) {
  env_.stats.publish_rate_limited.Add();
  RatesOf(connection).throttled_until = env_.now + kThrottleMs;
  Report(connection, [] { return std::string("a subscriber's queue is nearly full"); });
}

TimeMs RateLimiter::ReadyAtByRates(const Connection& connection) const {
  const PublishRates* const own = rates_.Of(connection).get();
  if (own == nullptr) return 0;
  const TimeMs shared = own->awaited == nullptr ? 0 : own->awaited->ready_at();
  return std::max({shared, own->ready_at(), own->throttled_until});
}

}  // namespace skein::shard::clients
