// The words of traces on a shard.
//
// Purpose: what the shard's parts say about a step, in one place. Thread: confined to the
// shard.
#pragma once

#include <array>
#include <string_view>

#include "broker/routing/subscription_table.h"
#include "broker/shard/kernel/connector_states.h"
#include "broker/shard/kernel/permissions.h"
#include "broker/shard/kernel/session_table.h"
#include "broker/shard/topology/cluster_map.h"

namespace skein::shard {

// Why a message was dropped, for people; the key that sets a limit is named.
inline constexpr std::array<std::string_view, kDropReasonNames.size()> kDropTexts = {
    "QoS 0, and the client does not read fast enough: limits.max_output_bytes waits for it",
    "the queue is full: limits.max_queued_messages, or that bound in queue_rules",
    "the queue is full: limits.max_queued_bytes, that bound in queue_rules, or "
    "max_connector_queued_bytes",
    "the node's queues are full: limits.max_total_queued_bytes; the publish is refused",
    "it expired while it waited: the publisher's Message Expiry Interval",
    "it is larger than the client's Maximum Packet Size",
    "it is not retained: limits.max_retained_messages or limits.max_retained_bytes, or its "
    "tenant's quota",
    "the session ended",
    "the session's node cannot be reached, and its subscriptions are not known yet; the publish "
    "is refused",
    "the disk is nearly full: storage.reserve_bytes; the publish is refused",
    "the access rules do not let the client have it",
    "the session's node cannot be reached, and limits.max_outbox_bytes wait for it; the publish is "
    "refused",
    "no subscription on any node matches",
    "QoS 0, and the client is not connected; queue_qos0 would keep it",
    "the queues of the session's user are full: limits.max_user_queued_percent",
    "clients use too much memory: limits.max_client_memory; the publish is refused",
    "the node's queues are full, and this is the largest: limits.max_total_queued_bytes, or for a "
    "connector max_total_connector_bytes",
    "a subscriber's queue is full; the publish is refused",
    "the tenant's queues are full, and this is the largest: its max_queued_bytes",
    "a member of its shared group answered with an error code",
    "QoS 0, and no worker could take the job at once; the queue has queue_qos0: false",
    "scheduled messages have used up their room; the publish is refused"};

inline std::string_view DropText(DropReason reason) {
  return kDropTexts[static_cast<size_t>(reason)];
}
inline constexpr std::string_view kNoLocalText =
    "No Local: the client published it itself and subscribed without its own messages";

// The rule that decides about a step; "default" where none of them speaks.
inline std::string_view RuleText(const auth::AccessRules::Verdict& verdict) {
  return verdict.source.empty() ? std::string_view("default") : verdict.source;
}

class Tracing : public trace::Tracer,
                private Uses<Env, ClusterMap, ConnectionTable, SessionTable, Permissions> {
 public:
  // A connector's change of state is told for the first messages that it holds.
  static constexpr size_t kMaxToldMessages = 100;

  explicit Tracing(Uses uses) : Tracer(uses.env_.ports.traces, &uses.env_.stats), Uses(uses) {
    OnRedefined();
  }

  void OnRedefined() { SetMetered(!env_.options.topic_meters.empty()); }
  void Meter(TopicTraffic::Flow TopicTraffic::*flow, std::string_view topic,
             size_t payload_bytes) const;

  // --- these need on()
  // A step of the message, now and with the message's QoS.
  void NoteStep(trace::Step step, const mqtt::Message& message, trace::Detail detail);
  // A step that needs nothing but the session and the message.
  void Note(trace::Step step, const session::Session& session, const mqtt::Message& message,
            std::string_view why);
  // A message that was dropped on its way to the session, through that shared group if any.
  void NoteDrop(DropReason reason, const session::Session& session, const mqtt::Message& message,
                std::string_view group = {});
  // What a PUBLISH on the connection sent or would send.
  void NoteSent(const Connection& connection, const mqtt::Message& message,
                const trace::Detail& detail);
  // A step of a client. connection: where it is; null: nowhere.
  void NoteClient(trace::Step step, std::string_view client_id, const Connection* connection,
                  std::string_view why);
  // The message was matched on this shard. others: the shards that it goes to.
  void NoteMatch(trace::Step step, const mqtt::Message& message,
                 const routing::SubscriptionTable::Matches& matches,
                 const std::vector<ShardAddress>& others);
  // A message waits for a partition, leaves for another node, or has come from another shard.
  void NoteHeld(const mqtt::Message& message);
  void NoteForwarded(ShardAddress to, const std::vector<std::string>& groups,
                     const mqtt::Message& message);
  void NoteTaken(ShardAddress from, const ForwardedPublish& mail,
                 const SubscriptionTable::Matches& matches);
  // A message that is published below $dead.
  void NoteDeadLetter(const mqtt::Message& letter);

  // --- a message that a connector has taken from its queue has not arrived yet
  // queue_id: the client id of the connector's queue.
  void ReportConnector(const std::string& queue_id, const ConnectorReport& report);
  // Why messages wait, such as "connector crm is failing: HTTP 401". Empty: the session is not the
  // queue of a connector that holds messages back.
  std::string ConnectorTrouble(const session::Session& session) const;

  ConnectorStates connectors;
};

}  // namespace skein::shard
