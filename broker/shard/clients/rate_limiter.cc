#include "broker/shard/clients/rate_limiter.h"

#include <algorithm>

#include "broker/routing/topic.h"

namespace skein::shard::clients {

bool RateLimiter::HasRate(const ListenerInfo& listener) {
  return listener.total_publish_rate > 0 || listener.total_publish_bytes > 0 ||
         listener.publish_rate > 0 || listener.publish_bytes > 0;
}

bool RateLimiter::Applies(uint16_t listener, std::string_view topic) const {
  return (any_rate_ && HasRate(env_.options.listeners[listener])) ||
         absl::c_any_of(env_.options.topic_limits, [topic](const TopicLimit& limit) {
           return routing::TopicMatchesFilter(topic, limit.filter);
         });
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

bool RateLimiter::CountRates(Connection& connection, size_t bytes) {
  const ListenerInfo& listener = env_.options.listeners[connection.listener];
  if (listener.total != nullptr) {
    if (listener.total_publish_rate > 0)
      listener.total->messages.Take(1, listener.total_publish_rate, env_.now);
    if (listener.total_publish_bytes > 0)
      listener.total->bytes.Take(bytes, listener.total_publish_bytes, env_.now);
    if (listener.total->ready_at() > env_.now) NoteRate();
  }
  if (listener.publish_rate == 0 && listener.publish_bytes == 0) return true;
  PublishRates& rates = RatesOf(connection);
  if (rates.even_at() <= env_.now) rates.over_since = 0;
  if (listener.publish_rate > 0) rates.messages.Take(1, listener.publish_rate, env_.now);
  if (listener.publish_bytes > 0) rates.bytes.Take(bytes, listener.publish_bytes, env_.now);
  if (rates.ready_at() <= env_.now) return true;
  NoteRate();
  if (rates.over_since == 0) rates.over_since = env_.now;
  return listener.publish_patience_ms == 0 ||
         env_.now - rates.over_since < listener.publish_patience_ms;
}

void RateLimiter::CountTopicLimits(Connection& connection, std::string_view topic, size_t bytes) {
  TimeMs ready = 0;
  for (const TopicLimit& limit : env_.options.topic_limits) {
    if (!routing::TopicMatchesFilter(topic, limit.filter)) continue;
    if (limit.publish_rate > 0) limit.taken->messages.Take(1, limit.publish_rate, env_.now);
    if (limit.publish_bytes > 0) limit.taken->bytes.Take(bytes, limit.publish_bytes, env_.now);
    ready = std::max(ready, limit.taken->ready_at());
  }
  if (ready <= env_.now) return;
  NoteRate();
  TimeMs& ready_at = RatesOf(connection).topics_ready_at;
  ready_at = std::max(ready_at, ready);
}

void RateLimiter::Throttle(Connection& connection) {
  ThrottleUntil(connection, env_.now + kThrottleMs);
}

void RateLimiter::ThrottleUntil(Connection& connection, TimeMs until) {
  env_.stats.publish_rate_limited.Add();
  TimeMs& ready = RatesOf(connection).topics_ready_at;
  ready = std::max(ready, until);
}

TimeMs RateLimiter::ReadyAtByRates(const Connection& connection) const {
  const ListenerInfo& listener = env_.options.listeners[connection.listener];
  const TimeMs all = listener.total == nullptr ? 0 : listener.total->ready_at();
  const PublishRates* const own = rates_.Of(connection).get();
  return own == nullptr ? all : std::max({all, own->ready_at(), own->topics_ready_at});
}

}  // namespace skein::shard::clients
