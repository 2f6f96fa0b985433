#include "broker/connectors/bridge_routes.h"

#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/base/hash.h"
#include "broker/connectors/local_sessions.h"
#include "broker/mqtt/client_codec.h"
#include "broker/routing/topic.h"

namespace skein::connectors {
namespace {

uint64_t HashOf(std::string_view text, uint64_t seed = 0) {
  return XXH64(text.data(), text.size(), seed);
}

// Some topic fits both filters.
bool Overlap(std::string_view one, std::string_view other) {
  return routing::FiltersOverlap(routing::ParseFilter(one).topic_filter,
                                 routing::ParseFilter(other).topic_filter);
}

mqtt::SubscribeEntry EntryOf(const TopicPattern::Side& side, Qos qos, int retain_handling) {
  return {side.filter, qos, /*no_local=*/!side.filter.starts_with("$share/"),
          /*retain_as_published=*/true, static_cast<uint8_t>(retain_handling)};
}

mqtt::MessagePtr WithTopic(const mqtt::Message& message, std::string_view topic) {
  mqtt::Message::Init init = message.ToInit();
  init.topic = topic;
  return mqtt::Message::Make(init);
}

}  // namespace

BridgeRoutes::BridgeRoutes(const Spec& spec)
    : spec_(spec),
      identity_(
          HashOf(absl::StrCat(spec.name, " ", spec.client_id, " ", absl::StrJoin(spec.url, " ")))),
      crossed_(/*fetches_own=*/!spec.v5) {
  for (const std::string& line : spec.topics)
    patterns_.push_back(TopicPattern::Parse(line).value());
}

std::vector<mqtt::SubscribeEntry> BridgeRoutes::Subscriptions(bool inbound) const {
  const RetainedFrom here = inbound ? RetainedFrom::kRemote : RetainedFrom::kLocal;
  std::vector<mqtt::SubscribeEntry> entries;
  for (const TopicPattern& pattern : patterns_) {
    const TopicPattern::Side& side = pattern.source(inbound);
    const bool retained =
        pattern.both() ? spec_.retained_from == here : spec_.retained_from != RetainedFrom::kNone;
    const int retain_handling = inbound && FetchesAgain(pattern) ? 0 : retained ? 1 : 2;
    if (side.sends) entries.push_back(EntryOf(side, pattern.qos, retain_handling));
  }
  return entries;
}

// The remote broker keeps no QoS 0 for a bridge that is away. With a `both` pattern its value might
// replace a newer local one.
bool BridgeRoutes::FetchesAgain(const TopicPattern& pattern) const {
  if (!spec_.v5) return pattern.remote.sends && !IsTwoWay(pattern);
  return pattern.remote.sends && !pattern.both() && spec_.retained_from != RetainedFrom::kNone;
}

// MQTT 3.1.1 has no kVia, so an `in` pattern also fetches what an `out` pattern has sent.
bool BridgeRoutes::FetchesAfterBacklog(const TopicPattern& pattern) const {
  if (!spec_.v5) return IsTwoWay(pattern);
  return pattern.both() && spec_.retained_from == RetainedFrom::kRemote;
}

bool BridgeRoutes::FetchesAfterBacklog(std::string_view filter) const {
  return absl::c_any_of(patterns_, [&](const TopicPattern& pattern) {
    return pattern.remote.filter == filter && FetchesAfterBacklog(pattern);
  });
}

std::vector<mqtt::SubscribeEntry> BridgeRoutes::LocalCopies(bool both) const {
  std::vector<mqtt::SubscribeEntry> entries;
  for (const TopicPattern& pattern : patterns_) {
    if (pattern.local.sends && pattern.both() == both)
      entries.push_back(EntryOf(pattern.local, pattern.qos, /*retain_handling=*/0));
  }
  return entries;
}

bool BridgeRoutes::IsTwoWay(const TopicPattern& in) const {
  return in.remote.sends && absl::c_any_of(patterns_, [&](const TopicPattern& out) {
           return out.local.sends && Overlap(out.remote.filter, in.remote.filter);
         });
}

bool BridgeRoutes::NeedsNoLocal() const {
  return absl::c_any_of(patterns_, [this](const TopicPattern& in) { return IsTwoWay(in); });
}

absl::StatusOr<mqtt::MessagePtr> BridgeRoutes::Map(const Delivery& delivery) {
  const mqtt::Message& message = *delivery.message;
  std::optional<std::string> topic;
  for (auto pattern = patterns_.begin(); !topic && pattern != patterns_.end(); ++pattern)
    topic = pattern->Map(message.topic(), delivery.inbound);
  // It was queued, and so promised, under other patterns.
  if (!topic && (!delivery.inbound || delivery.replayed))
    return absl::NotFoundError("no line of topics fits any more");
  if (!topic || (delivery.inbound && (IsOutdated(message) || IsRepeated(message))))
    return mqtt::MessagePtr();
  if (const char* const objection = ObjectionToTopic(*topic))
    return absl::InvalidArgumentError(objection);
  const std::string via = absl::StrCat(
      absl::Hex(HashOf(delivery.inbound ? std::string_view(*topic) : message.topic(), identity_)));
  int hops = 0;
  std::string_view block = message.properties();
  for (std::string_view key, value; mqtt::NextUserProperty(&block, &key, &value);) {
    if (key == kVia && (value == via || ++hops == kMaxHops)) return mqtt::MessagePtr();
  }
  properties_ = message.properties();
  mqtt::AppendUserProperty(kVia, via, &properties_);
  mqtt::Message::Init init = message.ToInit();
  init.topic = *topic;
  init.properties = properties_;
  return mqtt::Message::Make(init);
}

void BridgeRoutes::OnPassed(const Delivery& delivery, const mqtt::Message& mapped) {
  const bool inbound = delivery.inbound;
  const mqtt::Message& as_remote_has_it = inbound ? *delivery.message : mapped;
  if (!as_remote_has_it.retain()) return;
  bool again = false;
  bool postponed = false;
  for (const TopicPattern& pattern : patterns_) {
    if (!pattern.Map(as_remote_has_it.topic(), /*inbound=*/true)) continue;
    again |= FetchesAgain(pattern);
    postponed |= FetchesAfterBacklog(pattern);
  }
  if (!again && !postponed) return;
  const uint64_t topic = HashOf(as_remote_has_it.topic());
  if (postponed && crossed_.collecting()) {
    inbound ? crossed_.OnIncoming(topic)
            : crossed_.OnSent(topic, WithTopic(mapped, delivery.message->topic()));
  }
  const auto old = retained_.extract(topic);
  const bool known_by_via = spec_.v5 && !again && !inbound;
  if (known_by_via || as_remote_has_it.payload().empty() || retained_.size() >= kMaxRetained)
    return;
  // A fetch that is under way may still bring the value that this one has replaced.
  const bool overtakes = old && !inbound && crossed_.collecting();
  retained_[topic] = {HashOf(as_remote_has_it.payload()), !again, !inbound,
                      overtakes ? old.mapped().expected : std::nullopt};
}

void BridgeRoutes::ExpectRetained(bool postponed) {
  for (auto& [topic, retained] : retained_) {
    if (retained.postponed == postponed) retained.expected = retained.payload;
  }
}

bool BridgeRoutes::IsRepeated(const mqtt::Message& message) {
  if (!message.retain()) return false;
  const auto found = retained_.find(HashOf(message.topic()));
  if (found == retained_.end()) return false;
  Retained& known = found->second;
  const std::optional<uint64_t> expected = std::exchange(known.expected, std::nullopt);
  if (!expected) return false;
  const uint64_t payload = HashOf(message.payload());
  if (payload != *expected && payload != known.payload) return false;
  if (known.postponed && !known.outgoing && crossed_.collecting())
    crossed_.OnIncoming(found->first);
  return true;
}

bool BridgeRoutes::SetOutdated(const std::vector<std::string_view>& topics) {
  outdated_.clear();
  for (const std::string_view topic : topics)
    outdated_.insert(HashOf(topic));
  return std::exchange(held_back_outdated_, false);
}

// A deletion is no stored value, so it is new.
bool BridgeRoutes::IsOutdated(const mqtt::Message& message) {
  const bool outdated = message.retain() && outdated_.erase(HashOf(message.topic())) > 0 &&
                        !message.payload().empty();
  held_back_outdated_ |= outdated;
  return outdated;
}

}  // namespace skein::connectors
