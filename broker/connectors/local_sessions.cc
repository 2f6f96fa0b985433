#include "broker/connectors/local_sessions.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/algorithm/container.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/base/hash.h"
#include "broker/connectors/decoded_payloads.h"
#include "broker/connectors/statement.h"
#include "broker/mqtt/utf8.h"
#include "broker/session/connector_ids.h"

namespace skein::connectors {
namespace {

// Any will do, see session::kReceiptProperty.
constexpr uint32_t kWithReceipts = 1;
// Followed by the time at which the connector first ran.
constexpr std::string_view kIdsNote = "ids/";

void ConnectLocally(const std::string& client_id, uint16_t window, TimeMs now, Client* client,
                    std::string_view user_properties = {}) {
  mqtt::Connect packet{.version = mqtt::ProtocolVersion::k5,
                       .clean_start = false,
                       .bridge = true,
                       .client_id = client_id};
  packet.properties.receive_maximum = window;
  packet.properties.Mark(mqtt::PropertyId::kReceiveMaximum);
  packet.properties.raw = user_properties;
  client->Connect(packet, now);
}

// See session::kTopicsBelowProperty.
std::string TopicsBelow(const Spec& spec) {
  std::string_view common;
  if (spec.type == Type::kKafkaConsumer) {
    common = std::string_view(spec.topic).substr(0, spec.topic.find("${"));
  } else if (spec.type == Type::kRepublish && !spec.publish_to.empty()) {
    common = spec.publish_to.front();
    for (const std::string& filter : spec.publish_to)
      common = {common.begin(), std::ranges::mismatch(common, filter).in1};
    common = common.substr(0, common.find_first_of("+#"));
  } else {
    return {};
  }
  std::string property;
  mqtt::AppendUserProperty(session::kTopicsBelowProperty, common.substr(0, UINT8_MAX), &property);
  return property;
}

}  // namespace

std::string QueueIdOf(const std::string& connector) {
  return std::string(session::kConnectorIdPrefix) + connector;
}

std::string DeadIdOf(const std::string& connector) {
  return QueueIdOf(connector) + "/dead";
}

std::vector<mqtt::SubscribeEntry> SubscriptionsOf(const Spec& spec) {
  std::vector<mqtt::SubscribeEntry> entries;
  for (const std::string& filter : spec.from)
    entries.push_back(
        {.filter = filter, .qos = spec.qos, .retain_as_published = true, .retain_handling = 2});
  return entries;
}

const char* ObjectionToTopic(std::string_view topic) {
  if (topic.empty() || topic.size() > UINT16_MAX) return "the topic is empty or too long";
  const mqtt::TextScan scan = mqtt::ScanText(topic);
  return scan.valid && !scan.wildcard ? nullptr : "the topic has a wildcard or is not UTF-8";
}

LocalSessions::LocalSessions(const Spec& spec, const Limits& limits, Tally* tally)
    : spec_(spec),
      limits_(limits),
      tally_(*tally),
      queue_([this](const mqtt::Publish& packet) { OnQueued(Read(packet)); },
             [this](const mqtt::Ack& ack) { worker_->OnAck(ack); }),
      dead_([this](const mqtt::Publish& packet) { letters_.OnLetter(Read(packet)); },
            [](const mqtt::Ack&) {}),
      letters_(spec.name, &dead_, tally),
      note_prefix_(letters_.topic() + std::string(session::kNoteLevel)) {}

void LocalSessions::Open(Worker* worker, const ConnectorFacts& facts, TimeMs now) {
  worker_ = worker;
  ConnectLocally(DeadIdOf(spec_.name), DeadLetters::kWindow, now, &dead_, TopicsBelow(spec_));
  dead_.Subscribe({letters_.topic(), Qos::kAtLeastOnce}, kWithReceipts);
  for (const std::string& filter : facts.dead.filters) {
    if (filter.starts_with(note_prefix_)) notes_.insert(filter.substr(note_prefix_.size()));
  }
  if (spec_.type != Type::kMqtt && spec_.type != Type::kKafkaConsumer) ChooseIdSalt(now);
  ConnectLocally(QueueIdOf(spec_.name), spec_.window, now, &queue_);
  std::vector<mqtt::SubscribeEntry> wanted = worker->Subscriptions();
  wanted.push_back({letters_.replay_topic(), Qos::kAtLeastOnce});
  for (const mqtt::SubscribeEntry& entry : wanted)
    queue_.Subscribe(entry, kWithReceipts);
  for (const std::string& filter : facts.queue.filters) {
    if (absl::c_none_of(wanted, [&](const auto& entry) { return entry.filter == filter; }))
      queue_.Unsubscribe(filter);
  }
}

// Of the name and the millisecond of the first start, so that it differs between installations.
// Nothing is sent before the note is durable. Of two notes only the later one can have been used.
void LocalSessions::ChooseIdSalt(TimeMs now) {
  TimeMs since = 0;
  for (const std::string& note : notes_) {
    TimeMs noted = 0;
    if (note.starts_with(kIdsNote))
      std::from_chars(note.data() + kIdsNote.size(), note.data() + note.size(), noted);
    since = std::max(since, noted);
  }
  salted_since_ = since > 0 ? since : now;
  SetNote(std::string(kIdsNote) + std::to_string(salted_since_), true);
  id_salt_ = XXH64(spec_.name.data(), spec_.name.size(), static_cast<uint64_t>(salted_since_)) | 1;
}

void LocalSessions::Leave(bool removed) {
  queue_.Subscribe({letters_.replay_topic(), Qos::kAtLeastOnce}, kWithReceipts);
  if (!removed) return;
  for (const mqtt::SubscribeEntry& entry : worker_->Subscriptions())
    queue_.Unsubscribe(entry.filter);
}

void LocalSessions::SubscribeAgain(const mqtt::SubscribeEntry& entry) {
  queue_.Subscribe(entry, kWithReceipts);
}

size_t LocalSessions::WindowUse(size_t messages, size_t bytes) const {
  const uint64_t most_bytes = std::min(limits_.max_session_memory, limits_.max_queued_bytes);
  return std::max<size_t>(messages, bytes * spec_.window / most_bytes);
}

Delivery LocalSessions::Read(const mqtt::Publish& packet) {
  mqtt::Message::Init init = InitOf(packet, 0, &scratch_);
  Delivery delivery{{}, packet.packet_id, packet.dup};
  std::string_view properties = init.properties;
  mqtt::Origin origin;
  bool has_identity = false;
  if (std::string_view key, receipt;
      mqtt::NextUserProperty(&properties, &key, &receipt) && key == session::kReceiptProperty) {
    if (receipt.ends_with(session::kOriginMark)) origin = mqtt::TakeOrigin(&properties);
    has_identity = receipt.find(session::kIdentityMark) != std::string_view::npos;
    init.properties = properties;
    std::from_chars(receipt.begin(), receipt.end(), init.received_at);
    receipt.remove_prefix(receipt.find(' ') + 1);
    const char* const blank =
        std::from_chars(receipt.begin(), receipt.end(), delivery.sequence).ptr;
    if (blank != receipt.end()) std::from_chars(blank + 1, receipt.end(), init.client_hash);
  }
  if (init.received_at >= salted_since_) delivery.id_salt = id_salt_;
  // An identity needs no time in its salt, so the id outlasts a connector that is created anew.
  if (has_identity && id_salt_ != 0) delivery.id_salt = StableHash(spec_.name) | 1;
  delivery.message = mqtt::Message::Make(init, wants_origin_ ? origin : mqtt::Origin());
  return delivery;
}

void LocalSessions::NoteUnknownFields(const mqtt::Message& message,
                                      const rules::UnknownFields& unknown) {
  if (unknown.count == 0) return;
  const std::string text = DescribeUnknownFields(unknown);
  unknown_fields_.Add(message, text);
  notices_.push_back({Notice::Kind::kUnknownFields, PrintableError(message.topic()) + ": " + text});
}

void LocalSessions::OnQueueLength(uint64_t messages, TimeMs asked_at) {
  delivered_before_ = messages == 0 ? asked_at : delivered_before_.value_or(0);
}

void LocalSessions::OnQueued(Delivery delivery) {
  // QoS 0 can overtake the queue.
  if (delivered_before_ && delivery.packet_id != 0)
    delivered_before_ = delivery.message->received_at();
  if (delivery.message->topic() == letters_.replay_topic()) {
    if (std::optional<DeadLetter> letter = DeadLetter::Open(*delivery.message)) {
      letter->delivery.packet_id = delivery.packet_id;
      delivery = std::move(letter->delivery);
    }
  }
  // What a bridge of this name has left would be acknowledged in the wrong way, or go round.
  const bool foreign =
      spec_.type == Type::kKafkaConsumer
          ? !delivery.inbound
          : spec_.type != Type::kMqtt && delivery.message->qos() == Qos::kExactlyOnce;
  if (!foreign) return worker_->OnDelivery(std::move(delivery));
  queue_.Fail({Verdict::kBadTarget,
               "the queue has messages of a connector of another type: use another name"});
}

void LocalSessions::SetNote(const std::string& note, bool set) {
  const std::string filter = note_prefix_ + note;
  if (set && notes_.insert(note).second) dead_.Subscribe({.filter = filter, .retain_handling = 2});
  if (!set && notes_.erase(note) > 0) dead_.Unsubscribe(filter);
}

void LocalSessions::Fence() {
  SetNote("fence", true);
  SetNote("fence", false);
}

std::optional<std::string> LocalSessions::Objection(const mqtt::Message& message) const {
  const std::string_view topic = message.topic();
  if (!auth::ClientMayPublishTo(topic)) return "the topic is the broker's own";
  if (absl::c_count(topic, '/') >= limits_.max_topic_levels)
    return "more levels than limits.max_topic_levels";
  if (std::max(topic.size(), mqtt::PropertiesOf(message).response_topic.size()) >
      limits_.max_topic_bytes)
    return "a topic longer than limits.max_topic_bytes";
  if (topic.size() + message.properties().size() + message.payload().size() >
      limits_.max_packet_size)
    return "larger than limits.max_packet_size";
  return std::nullopt;
}

void LocalSessions::Publish(const Delivery& original, absl::StatusOr<mqtt::MessagePtr> message,
                            std::function<void()> done) {
  const std::optional<std::string> objection =
      message.ok() ? Objection(**message) : std::string(message.status().message());
  if (objection) return letters_.Add(original, *objection, std::move(done));
  // What may go better later has no reason code here: it ends the connection.
  dead_.Publish(replay_guard_.ForThisBroker(original, *std::move(message)),
                [this, original, done = std::move(done)](mqtt::ReasonCode reason) {
                  if (mqtt::IsError(reason))
                    return letters_.Add(original, mqtt::ReasonCodeName(reason), done);
                  tally_.Add(Outcome::kReceived);
                  done();
                });
}

}  // namespace skein::connectors
