#include "broker/shard/kernel/tracing.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "broker/mqtt/codec.h"
#include "broker/session/connector_ids.h"

namespace skein::shard {

using trace::Detail;
using trace::Step;

void Tracing::NoteStep(Step step, const mqtt::Message& message, Detail detail) {
  detail.qos = message.qos();
  Message(env_.now, step, message, detail);
}

void Tracing::Note(Step step, const session::Session& session, const mqtt::Message& message,
                   std::string_view why) {
  const std::string trouble = step == Step::kQueued ? ConnectorTrouble(session) : "";
  NoteStep(step, message, {.client = session.client_id(), .why = trouble.empty() ? why : trouble});
}

void Tracing::NoteDrop(DropReason reason, const session::Session& session,
                       const mqtt::Message& message, std::string_view group) {
  Detail detail{.client = session.client_id(), .why = DropText(reason)};
  auth::AccessRules::Verdict verdict;
  if (reason == DropReason::kNotAuthorized) {
    verdict = permissions_.RuleForDelivery(session, message.topic(), group);
    detail.rule = RuleText(verdict);
  }
  NoteStep(Step::kDropped, message, detail);
}

void Tracing::Meter(TopicTraffic::Flow TopicTraffic::*flow, std::string_view topic,
                    size_t payload_bytes) const {
  if (env_.options.topic_meters.empty()) return;
  for (const uint32_t position : env_.definitions.Of(topic).topic_meters) {
    const TopicMeter& meter = env_.options.topic_meters[position];
    TopicTraffic::Flow& counters = (*meter.by_shard)[env_.options.id].*flow;
    counters.messages.Add();
    counters.payload_bytes.Add(payload_bytes);
  }
}

void Tracing::NoteSent(const Connection& connection, const mqtt::Message& message,
                       const Detail& detail) {
  if (connection.session == kNoSession) return;
  Detail sent = detail;
  const session::Session& session = sessions_[connection.session];
  sent.client = session.client_id();
  if (!ConnectorTrouble(session).empty()) return Note(Step::kQueued, session, message, {});
  if (session.of_connector()) sent.why = "to the connector; its target does not have it yet";
  const Step step = detail.dup ? Step::kRedelivered : Step::kSent;
  if (detail.dup) sent.why = "sent before on a connection that ended without an acknowledgement";
  Message(env_.now, step, message, sent);
}

void Tracing::NoteClient(Step step, std::string_view client_id, const Connection* connection,
                         std::string_view why) {
  Detail detail;
  detail.client = client_id;
  std::string text(why);
  if (connection != nullptr) {
    const std::string at = absl::StrCat(connections_.peer(*connection).name, " on listener ",
                                        std::string(connections_.ListenerName(*connection)));
    text = text.empty() ? at : absl::StrCat(text, "; ", at);
    if (cluster_.clustered() && connection->session != kNoSession) {
      text += "; edge and owner";
      detail.nodes = {connections_.EdgeOf(*connection),
                      cluster_.OwnerOf(sessions_[connection->session].key.partition)};
    }
  }
  detail.why = text;
  Client(env_.now, step, {}, detail);
}

void Tracing::NoteMatch(Step step, const mqtt::Message& message,
                        const routing::SubscriptionTable::Matches& matches,
                        const std::vector<ShardAddress>& others) {
  size_t here = 0;
  for (const auto* list : matches.plain)
    here += list->size();
  Detail detail;
  size_t shards = 0;
  for (const ShardAddress other : others) {
    const NodeNumber node = other.node();
    if (node == env_.options.node) {
      ++shards;
    } else if (std::find(detail.nodes.begin(), detail.nodes.end(), node) == detail.nodes.end()) {
      detail.nodes.push_back(node);
    }
  }
  if (step == Step::kMatched && here == 0 && matches.shared.empty() && others.empty()) return;
  std::string why = absl::StrCat(here, " subscriptions and ", matches.shared.size(),
                                 " shared groups on shard ", env_.options.id);
  if (shards > 0) absl::StrAppend(&why, ", ", shards, " other shards of the node");
  if (!detail.nodes.empty()) absl::StrAppend(&why, ", ", detail.nodes.size(), " other nodes");
  detail.why = why;
  detail.retain = message.retain();
  NoteStep(step, message, detail);
}

void Tracing::NoteHeld(const mqtt::Message& message) {
  NoteStep(Step::kHeld, message,
           {.why = "a partition with subscribers moves, or its node cannot be reached"});
}

void Tracing::NoteForwarded(ShardAddress to, const std::vector<std::string>& groups,
                            const mqtt::Message& message) {
  if (to.node() == cluster_.self().node()) return;
  std::string why = absl::StrCat("to shard ", to.shard());
  for (const std::string& group : groups)
    absl::StrAppend(&why, ", for ", group);
  NoteStep(Step::kForwarded, message, {.why = why, .nodes = {to.node()}});
}

void Tracing::NoteTaken(ShardAddress from, const ForwardedPublish& mail,
                        const SubscriptionTable::Matches& matches) {
  size_t here = 0;
  for (const auto* list : matches.plain)
    here += list->size();
  std::string why = absl::StrCat("by shard ", env_.options.id, " from shard ", from.shard(), "; ");
  if (!mail.scope.all && !mail.scope.transient && mail.scope.partitions.empty()) {
    absl::StrAppend(&why, "only for shared groups");
  } else {
    absl::StrAppend(&why, here, " subscriptions match");
  }
  if (mail.dedup.repeated) why += "; it may have been sent before";
  Detail detail{.why = why, .retain = mail.message->retain()};
  if (from.node() != cluster_.self().node()) detail.nodes = {from.node()};
  NoteStep(Step::kTaken, *mail.message, detail);
}

std::string Tracing::ConnectorTrouble(const session::Session& session) const {
  if (!session.of_connector()) return {};
  const ConnectorReport* const report = connectors.Find(session.client_id(), env_.now);
  if (report == nullptr || !report->holds_back) return {};
  const std::string name = session.client_id().substr(session::kConnectorIdPrefix.size());
  return "connector " + name + " is " + report->state +
         (report->error.empty() ? "" : ": " + report->error);
}

void Tracing::ReportConnector(const std::string& queue_id, const ConnectorReport& report) {
  if (!connectors.Set(queue_id, report, env_.now)) return;
  const session::Session* const queue = sessions_.Find(queue_id);
  if (queue == nullptr || queue->outbound_if_any() == nullptr) return;
  const std::string trouble = ConnectorTrouble(*queue);
  if (trouble.empty()) return;
  size_t told = 0;
  queue->outbound_if_any()->ForEach([&](const session::Delivery& delivery, PacketId) {
    if (!on()) return false;
    if (delivery.message) Note(trace::Step::kQueued, *queue, *delivery.message, trouble);
    return ++told < kMaxToldMessages;
  });
}

// The letter's first three user properties are those that connectors::DeadLetters writes.
void Tracing::NoteDeadLetter(const mqtt::Message& letter) {
  const std::string_view name = letter.topic().substr(letter.topic().find('/') + 1);
  const session::Session* const queue =
      sessions_.Find(std::string(session::kConnectorIdPrefix).append(name));
  if (queue == nullptr) return;  // the letter is being replayed
  std::string_view properties = letter.properties();
  std::string_view key, topic, reason, receipt;
  for (std::string_view* value : {&topic, &reason, &receipt}) {
    if (!mqtt::NextUserProperty(&properties, &key, value)) return;
  }
  receipt.remove_prefix(receipt.find(' ') + 1);
  uint64_t sequence = 0;
  std::from_chars(receipt.data(), receipt.data() + receipt.size(), sequence);

  mqtt::MessagePtr original;
  if (const session::Outbound* const outbound = queue->outbound_if_any()) {
    outbound->ForEach([&](const session::Delivery& delivery, PacketId packet_id) {
      if (packet_id != 0 && delivery.sequence == sequence) original = delivery.message;
      return packet_id != 0 && !original;
    });
  }
  if (original) connectors.MarkDeadLetter(queue->token(), sequence);
  if (original && original->topic() == topic)
    return Note(trace::Step::kDeadLetter, *queue, *original, reason);
  // QoS 0, a replayed letter or a message from outside: only its topic is known here.
  Topic(env_.now, trace::Step::kDeadLetter, topic, {.client = queue->client_id(), .why = reason});
}

}  // namespace skein::shard
