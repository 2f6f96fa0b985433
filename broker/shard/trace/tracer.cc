#include "broker/shard/trace/tracer.h"

#include <algorithm>
#include <utility>

#include "broker/base/hash.h"
#include "broker/routing/topic.h"
#include "broker/shard/trace/watch.h"

namespace skein::trace {
namespace {

std::string Cut(std::string_view text) {
  if (text.size() <= Event::kMostText) return std::string(text);
  size_t end = Event::kMostText;
  // Not within a character of UTF-8.
  while (end > 0 && (static_cast<uint8_t>(text[end]) & 0xC0) == 0x80)
    --end;
  return std::string(text.substr(0, end)) + "...";
}

// A subscription is of interest to who follows messages that it might match.
bool Overlaps(std::string_view traced, std::string_view subscribed) {
  const std::string_view filter = routing::ParseFilter(subscribed).topic_filter;
  return filter == traced || routing::TopicMatchesFilter(traced, filter) ||
         routing::TopicMatchesFilter(filter, traced);
}

}  // namespace

uint64_t NumberOf(uint64_t publisher, std::string_view topic, std::string_view payload) {
  const uint64_t hash = StableHash(topic, publisher);
  return StableHash(payload, hash) | 1;
}

void Tracer::Set(std::shared_ptr<const Targets> targets) {
  ends_at_ = 0;
  Keep(nullptr);
  if (sink_ == nullptr || targets == nullptr) return;
  for (const Target& target : *targets)
    ends_at_ = std::max(ends_at_, target.ends_at);
  follows_ = std::any_of(targets->begin(), targets->end(),
                         [](const Target& target) { return target.watch == nullptr; });
  if (!targets->empty()) Keep(std::move(targets));
}

void Tracer::Keep(std::shared_ptr<const Targets> targets) {
  targets_ = std::move(targets);
  observes_packets_ = metered_ || on();
}

bool Tracer::Runs(TimeMs now) {
  if (now < ends_at_) return true;
  Keep(nullptr);
  return false;
}

void Tracer::Message(TimeMs now, Step step, const mqtt::Message& message, const Detail& detail) {
  if (!Runs(now)) return;
  uint64_t number = 0;
  for (const Target& target : *targets_) {
    if (now >= target.ends_at || target.watch != nullptr) continue;
    const bool wanted =
        target.client_id.empty()
            ? routing::TopicMatchesFilter(message.topic(), target.filter)
            : target.client_id == detail.client || target.client_hash == message.client_hash();
    if (!wanted) continue;
    if (number == 0)
      number = NumberOf(message.publisher_and_serial(), message.topic(), message.payload());
    Write(target, now, step, message.topic(), detail, number);
  }
}

void Tracer::Topic(TimeMs now, Step step, std::string_view topic, const Detail& detail) {
  if (!Runs(now)) return;
  for (const Target& target : *targets_) {
    if (now >= target.ends_at || target.watch != nullptr) continue;
    if (target.client_id.empty() ? routing::TopicMatchesFilter(topic, target.filter)
                                 : target.client_id == detail.client)
      Write(target, now, step, topic, detail, detail.message);
  }
}

void Tracer::Client(TimeMs now, Step step, std::string_view filter, const Detail& detail) {
  if (!Runs(now)) return;
  for (const Target& target : *targets_) {
    if (now >= target.ends_at || target.watch != nullptr) continue;
    const bool wanted = target.client_id.empty()
                            ? !filter.empty() && Overlaps(target.filter, filter)
                            : target.client_id == detail.client;
    if (wanted) Write(target, now, step, filter, detail, 0);
  }
}

void Tracer::Published(TimeMs now, const mqtt::Message& message) {
  if (!Runs(now)) return;
  const auto* const named = publishers_.Find(message.publisher());
  const mqtt::Origin publisher =
      named != nullptr ? mqtt::Origin{named->first, named->second} : message.origin();
  for (const Target& target : *targets_) {
    if (target.watch != nullptr && now < target.ends_at &&
        routing::TopicMatchesFilter(message.topic(), target.filter))
      target.watch->OnPublished(message, now, publisher, target.filter);
  }
}

void Tracer::Write(const Target& target, TimeMs now, Step step, std::string_view topic,
                   const Detail& detail, uint64_t message) {
  Event event;
  event.time = now;
  event.step = step;
  event.client_id = Cut(detail.client);
  event.topic = Cut(topic);
  event.message = message;
  event.qos = detail.qos;
  event.dup = detail.dup;
  event.retain = detail.retain;
  event.packet_id = detail.packet_id;
  event.why = Cut(detail.why);
  event.rule = Cut(detail.rule);
  event.nodes = detail.nodes;
  if (detail.payload) {
    event.payload = detail.payload->substr(0, Event::kMostPayload);
    event.payload_bytes = detail.payload->size();
  }
  stats_.trace_events.Add();
  stats_.trace_events_lost.Add(sink_->Write(target.number, std::move(event)));
}

}  // namespace skein::trace
