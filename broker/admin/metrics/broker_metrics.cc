#include "broker/admin/metrics/broker_metrics.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <string_view>

namespace skein::metrics {
namespace {

constexpr std::array<std::string_view, 2> kDirections = {"in", "out"};

// One label with the values of an enumeration.
template <typename Counters, typename Names>
void SetEach(Family family, const std::string& label, const Counters& counters,
             const Names& names) {
  for (size_t i = 0; i < names.size(); ++i)
    family.Set({{label, std::string(names[i])}}, counters[i]);
}

// The same in both directions.
// value_of(way, i): 0 is in, 1 is out.
template <typename Names, typename ValueOf>
void SetBothWays(Family family, const std::string& label, const Names& names, size_t first,
                 ValueOf value_of) {
  for (size_t way = 0; way < kDirections.size(); ++way) {
    for (size_t i = first; i < names.size(); ++i)
      family.Set({{"direction", std::string(kDirections[way])}, {label, std::string(names[i])}},
                 value_of(way, i));
  }
}

std::string NameOfPeer(const BrokerFigures& figures, size_t number) {
  if (number == figures.self) return "self";
  return number < figures.peers.size() ? figures.peers[number] : std::string();
}

// The label "listener", and one with the values of an enumeration. counters: of ListenerStats.
template <typename Member, typename Names>
void SetByListener(Family family, const BrokerFigures& figures, const std::string& label,
                   Member counters, const Names& names) {
  for (size_t i = 0; i < std::min(figures.listeners.size(), figures.totals.listeners.size()); ++i) {
    for (size_t each = 0; each < names.size(); ++each)
      family.Set({{"listener", figures.listeners[i]}, {label, std::string(names[each])}},
                 (figures.totals.listeners[i].*counters)[each]);
  }
}

void AddConnections(const BrokerFigures& figures, Sheet* sheet) {
  const ShardStats& totals = figures.totals;
  const size_t listeners = std::min(figures.listeners.size(), totals.listeners.size());
  SetByListener(sheet->Gauge("skeinmq_connections", "Clients that are served."), figures,
                "protocol_version", &ListenerStats::connected, kVersionLabels);
  Family accepted =
      sheet->Counter("skeinmq_connections_accepted_total", "Network connections accepted.");
  for (size_t i = 0; i < listeners; ++i)
    accepted.Set({{"listener", figures.listeners[i]}}, totals.listeners[i].accepted);
  SetByListener(
      sheet->Counter("skeinmq_connections_refused_total", "Network connections closed at accept."),
      figures, "reason", &ListenerStats::shed, kShedReasonNames);
  sheet->Counter("skeinmq_connections_closed_total", "Network connections that ended.",
                 totals.connections_closed);
  SetEach(sheet->Counter("skeinmq_disconnects_total", "Clients that are not served any more."),
          "reason", totals.disconnects, kEndReasonNames);
  sheet->Counter("skeinmq_transport_failures_total",
                 "Connections ended because of an error in TLS, WebSocket or the PROXY header.",
                 totals.transport_failures);
  sheet->Counter("skeinmq_takeovers_total",
                 "Connections ended because another one used the same client id.",
                 totals.takeovers);
  sheet->Gauge("skeinmq_relayed_connections",
               "Clients connected here whose session lives on another node.", totals.relays);
  sheet->Counter("skeinmq_edge_routed_messages_total",
                 "Publishes of relayed clients that this node has routed itself.",
                 totals.routed_at_edge);
  sheet->Counter("skeinmq_stamped_messages_total", "Messages that this node has stamped.",
                 totals.stamped);
  sheet->Counter("skeinmq_stamps_replaced_total",
                 "Stamped messages whose publisher had set a stamp itself.",
                 totals.stamps_replaced);
  sheet->Counter(
      "skeinmq_reads_paused_total",
      "Times that reading from a connection was paused because too much from it was waiting.",
      totals.reads_paused);
  SetByListener(sheet->Counter("skeinmq_authentications_total", "CONNECT packets by result."),
                figures, "result", &ListenerStats::authentications, kAuthResultNames);
}

double AgeInSeconds(TimeMs since, TimeMs now) {
  return since >= now ? 0 : static_cast<double>(now - since) * kMilli;
}

void AddDeclaredQueues(const shard::inspect::CensusFigures& census, TimeMs now, Sheet* sheet) {
  using Queue = shard::inspect::WorkQueueFigures;
  const auto where_stored = [&](Family family, auto value) {
    for (const auto& [name, queue] : census.work.queues) {
      if (queue.session) family.Set({{"queue", name}}, value(*queue.session, queue));
    }
  };
  where_stored(sheet->Gauge("skeinmq_work_queue_messages",
                            "Jobs that wait in a declared queue of this node."),
               [](const auto& row, const Queue&) { return row.queued_messages; });
  where_stored(sheet->Gauge("skeinmq_work_queue_bytes", "Bytes of the jobs that wait."),
               [](const auto& row, const Queue&) { return row.queued_bytes; });
  where_stored(
      sheet->Gauge("skeinmq_work_queue_oldest_age_seconds",
                   "About how long the oldest job has waited on this node."),
      [now](const auto& row, const Queue&) { return AgeInSeconds(row.queued_since, now); });
  where_stored(sheet->Gauge("skeinmq_work_queue_dead_letters",
                            "Dead letters of a declared queue of this node."),
               [](const auto&, const Queue& queue) { return queue.dead_letters; });
  const auto where_declared = [&](Family family, uint64_t Queue::*value) {
    for (const auto& [name, queue] : census.work.queues) {
      if (queue.settings) family.Set({{"queue", name}}, queue.*value);
    }
  };
  where_declared(sheet->Gauge("skeinmq_work_queue_workers",
                              "Connected workers whose session is on this node."),
                 &Queue::workers);
  where_declared(sheet->Gauge("skeinmq_work_queue_assigned_messages",
                              "Jobs that wait in the queues of this node's workers."),
                 &Queue::assigned);
  where_declared(sheet->Gauge("skeinmq_work_queue_running_messages",
                              "Jobs that this node's workers have not acknowledged yet."),
                 &Queue::running);
  Family ended = sheet->Counter("skeinmq_work_queue_deliveries_total",
                                "Deliveries of jobs on this node, by how they ended.");
  for (const auto& [name, queue] : census.work.queues) {
    for (size_t i = 0; queue.settings && i < queue.outcomes.size(); ++i)
      ended.Set({{"queue", name}, {"outcome", std::string(shard::kJobOutcomeNames[i])}},
                queue.outcomes[i]);
  }
}

void AddStreams(const shard::inspect::CensusFigures& census, TimeMs now, Sheet* sheet) {
  using Stream = shard::streams::Figures;
  const auto set = [&](Family family, auto value) {
    for (const Stream& stream : census.streams)
      family.Set({{"stream", stream.name}}, std::invoke(value, stream));
  };
  set(sheet->Gauge("skeinmq_stream_messages", "Messages in a stream of this node."),
      &Stream::messages);
  set(sheet->Gauge("skeinmq_stream_bytes", "Bytes of those messages."), &Stream::bytes);
  set(sheet->Gauge("skeinmq_stream_max_bytes", "The stream's max_bytes."), &Stream::max_bytes);
  set(sheet->Gauge("skeinmq_stream_oldest_age_seconds", "How far back the stream reaches."),
      [now](const Stream& stream) { return AgeInSeconds(stream.oldest_at, now); });
  set(sheet->Gauge("skeinmq_stream_readers", "Connected readers and replays, on any node."),
      &Stream::readers);
  set(sheet->Gauge("skeinmq_stream_lag_messages", "Messages behind the slowest of them."),
      &Stream::lag);
  set(sheet->Counter("skeinmq_stream_readers_passed_total",
                     "Times that a reader has lost messages to retention or a restore."),
      &Stream::readers_passed);
}

void AddUndeclared(const shard::inspect::CensusFigures& census, Sheet* sheet) {
  Family kept = sheet->Gauge(
      "skeinmq_undeclared_messages",
      "Messages and dead letters of a connector, queue or stream that is no longer declared.");
  for (const auto& [definition, messages] : census.undeclared)
    kept.Set({{"kind", std::string(definition.kind)}, {"name", definition.name}}, messages);
}

void AddFillingQueues(const shard::inspect::CensusFigures& census, Sheet* sheet) {
  Family family = sheet->Gauge(
      "skeinmq_queue_time_left_seconds",
      "Until a queue is full. 0: it refuses; +Inf: it has little room, but does not grow. Only for "
      "five queues that refuse, and the five that will be full first.");
  for (const shard::inspect::FillingQueue& queue : census.filling) {
    const double left = queue.seconds_left ? static_cast<double>(*queue.seconds_left) : HUGE_VAL;
    family.Set({{"client_id", queue.client_id},
                {"kind", std::string(queue.kind_name())},
                {"name", std::string(queue.name())}},
               queue.refusing ? 0 : left);
  }
}

void AddSessions(const BrokerFigures& figures, Sheet* sheet) {
  const shard::inspect::CensusFigures& census = figures.census;
  const std::array<std::pair<std::string, const shard::inspect::CensusFigures::Kind*>, 2> kinds = {
      {{"transient", &census.transient}, {"durable", &census.durable}}};
  Family sessions = sheet->Gauge("skeinmq_sessions", "Sessions of this node.");
  for (const auto& [name, kind] : kinds) {
    sessions.Set({{"kind", name}, {"state", "connected"}}, kind->connected);
    sessions.Set({{"kind", name}, {"state", "offline"}}, kind->offline);
  }
  Family subscriptions =
      sheet->Gauge("skeinmq_subscriptions", "Subscriptions of this node's sessions.");
  for (const auto& [name, kind] : kinds)
    subscriptions.Set({{"kind", name}}, kind->subscriptions);
  sheet->Counter("skeinmq_sessions_expired_total",
                 "Durable sessions whose client did not come back in time.",
                 figures.totals.sessions_expired);
  Family routes = sheet->Gauge("skeinmq_routes", "Filters that a node has subscribers for.");
  for (const auto& [node, count] : census.routes) {
    const std::string peer = NameOfPeer(figures, node);
    if (!peer.empty()) routes.Set({{"peer", peer}}, count);
  }
  sheet->Gauge("skeinmq_route_table_bytes",
               "Estimated memory for the routes of the whole cluster, which every node holds.",
               census.route_bytes);
  sheet->Gauge("skeinmq_queued_messages", "Messages that wait for this node's sessions.",
               census.queued_messages);
  sheet->Gauge("skeinmq_queued_bytes", "Bytes of the messages that wait.", census.queued_bytes);
  sheet->Gauge("skeinmq_queue_quota_bytes", "The setting limits.max_total_queued_bytes.",
               census.quota_bytes);
  sheet->Gauge("skeinmq_queue_quota_used_bytes",
               "What counts towards limits.max_total_queued_bytes; a large payload counts once.",
               census.quota_used_bytes);
  sheet->Gauge("skeinmq_connectors_quota_bytes", "The setting limits.max_total_connector_bytes.",
               census.connector_quota_bytes);
  sheet->Gauge("skeinmq_connectors_quota_used_bytes",
               "What counts towards it; 0 while it is unlimited.",
               census.connector_quota_used_bytes);
  Family dropping = sheet->Gauge(
      "skeinmq_client_dropped_messages",
      "Messages that a bound has cost a client; of the five that have lost most, and some in the "
      "last five minutes.");
  for (const shard::inspect::DroppingClient& client : census.dropping) {
    dropping.Set({{"client_id", client.client_id}, {"limit", std::string(client.limit)}},
                 client.dropped);
  }
  sheet->Gauge("skeinmq_queue_oldest_age_seconds",
               "How long the oldest of them has waited, about; at most since the start.",
               AgeInSeconds(census.queued_since, figures.now));
  AddFillingQueues(census, sheet);
  AddDeclaredQueues(census, figures.now, sheet);
  AddStreams(census, figures.now, sheet);
  AddUndeclared(census, sheet);
  sheet->Gauge("skeinmq_inflight_messages", "QoS 1 and 2 messages sent and not acknowledged.",
               census.inflight_messages);
  sheet->Gauge("skeinmq_retained_messages", "Retained messages; each node has them all.",
               figures.retained_messages);
  sheet->Gauge("skeinmq_retained_bytes", "Bytes of the retained messages.", figures.retained_bytes);
}

void AddTraffic(const ShardStats& totals, Sheet* sheet) {
  const std::array<const PacketCounters*, 2> packets = {&totals.packets_in, &totals.packets_out};
  SetBothWays(sheet->Counter("skeinmq_packets_total", "MQTT packets."), "packet", kPacketTypeLabels,
              1, [&](size_t way, size_t type) { return packets[way]->of_type(type); });
  SetBothWays(
      sheet->Counter("skeinmq_messages_total", "PUBLISH from clients (in) and to clients (out)."),
      "qos", kQosLabels, 0, [&](size_t way, size_t qos) { return packets[way]->publishes(qos); });
  sheet->Counter("skeinmq_bytes_total", "Bytes of MQTT from and to clients.")
      .Set({{"direction", "in"}}, totals.bytes_in)
      .Set({{"direction", "out"}}, totals.bytes_out);
  sheet->Counter("skeinmq_payload_bytes_total", "Bytes of payload in PUBLISH.")
      .Set({{"direction", "in"}}, totals.payload_in)
      .Set({{"direction", "out"}}, totals.payload_out);
  sheet->Counter("skeinmq_wills_sent_total", "Wills that were published.", totals.wills_sent);
  sheet->Gauge("skeinmq_scheduled_messages", "Messages that wait for their due time.",
               totals.scheduled_messages);
  sheet->Gauge("skeinmq_scheduled_bytes", "Bytes of those messages.", totals.scheduled_bytes);
  sheet->Counter("skeinmq_scheduled_total", "Messages with a due time, by what happened to them.")
      .Set({{"step", "accepted"}}, totals.scheduled_accepted)
      .Set({{"step", "replaced"}}, totals.scheduled_replaced)
      .Set({{"step", "published"}}, totals.scheduled_published);
  sheet->Counter("skeinmq_presence_unreported_total",
                 "Connections for which no presence event could be kept.",
                 totals.presence_unreported);
  sheet->Counter("skeinmq_qos0_queued_total", "QoS 0 messages that were put into a queue.",
                 totals.qos0_queued);
  SetEach(sheet->Counter("skeinmq_receipts_total", "Receipts that were issued."), "outcome",
          totals.receipts, kReceiptOutcomeNames);
  sheet->Counter("skeinmq_receipts_lost_total", "Receipts for which there was no room.",
                 totals.receipts_lost);
  sheet->Gauge("skeinmq_receipts_pending_bytes",
               "Receipts that have not reached their subscribers.", totals.receipts_pending_bytes);
  sheet->Counter("skeinmq_messages_withdrawn_total", "Messages that operators removed from queues.",
                 totals.messages_withdrawn);
  sheet->Counter("skeinmq_messages_redispatched_total",
                 "Messages of a member of a shared group that went to another one.",
                 totals.messages_redispatched);
  sheet->Counter("skeinmq_group_jobs_reclaimed_total",
                 "Messages that a shared group took back from a lagging or unsubscribed member.",
                 totals.jobs_reclaimed);
  sheet->Counter("skeinmq_group_jobs_rejected_total",
                 "Jobs that a worker answered with an error code.", totals.jobs_rejected);
  sheet->Counter("skeinmq_group_jobs_retried_total",
                 "Failed deliveries after which a declared queue tries the job again.",
                 totals.jobs_retried);
  sheet->Counter("skeinmq_group_dead_letters_total",
                 "Jobs that became dead letters of a declared queue.", totals.jobs_buried);
  sheet->Counter("skeinmq_trace_events_total", "Steps that were written down for traces.",
                 totals.trace_events);
  sheet->Counter("skeinmq_trace_events_lost_total",
                 "Steps that traces had to drop for newer ones, 10,000 each being kept.",
                 totals.trace_events_lost);
}

void AddRefusals(const ShardStats& totals, Sheet* sheet) {
  SetEach(sheet->Counter("skeinmq_messages_dropped_total",
                         "Messages that a subscriber did not get, or that were not retained."),
          "reason", totals.messages_dropped, kDropReasonNames);
  SetEach(sheet->Counter("skeinmq_limit_hits_total", "Times that a limit acted."), "limit",
          totals.limit_hits, kLimitNames);
  Family refusals = sheet->Counter("skeinmq_refusals_total",
                                   "Connections, subscriptions and publishes refused, by reason "
                                   "code; codes that did not occur are left out.");
  constexpr std::string_view kDigits = "0123456789abcdef";
  for (size_t code = 0; code < totals.refusals.size(); ++code) {
    if (totals.refusals[code].value() == 0) continue;
    refusals.Set({{"code", {'0', 'x', kDigits[code >> 4], kDigits[code & 15]}}},
                 totals.refusals[code]);
  }
  sheet->Counter("skeinmq_authorizations_total", "Answers of the access rules to clients.")
      .Set({{"action", "publish"}, {"result", "allow"}}, totals.publish_allowed[1])
      .Set({{"action", "publish"}, {"result", "deny"}}, totals.publish_allowed[0])
      .Set({{"action", "subscribe"}, {"result", "allow"}}, totals.subscribe_allowed[1])
      .Set({{"action", "subscribe"}, {"result", "deny"}}, totals.subscribe_allowed[0]);
  sheet->Counter("skeinmq_mailbox_full_total",
                 "Times that a full queue to another shard or node paused publishers.",
                 totals.mailbox_full);
}

void AddLatencies(const BrokerFigures& figures, Sheet* sheet) {
  const ShardStats& totals = figures.totals;
  Family acks =
      sheet->Histogram("skeinmq_publish_ack_seconds", "From a PUBLISH to its PUBACK or PUBREC.");
  for (const size_t qos : {size_t{1}, size_t{2}})
    acks.Set({{"qos", std::string(kQosLabels[qos])}}, totals.publish_ack[qos], kMicro);
  Family deliveries = sheet->Histogram("skeinmq_publish_deliver_seconds",
                                       "From a PUBLISH on any node to its delivery by this one.");
  for (size_t qos = 0; qos < kQosLabels.size(); ++qos)
    deliveries.Set({{"qos", std::string(kQosLabels[qos])}}, totals.publish_deliver[qos], kMicro);
  Family lag =
      sheet->Histogram("skeinmq_event_loop_lag_seconds",
                       "Duration of the turns of a shard's event loop; new input waits as long.");
  for (size_t shard = 0; shard < figures.shards.size(); ++shard)
    lag.Set({{"shard", std::to_string(shard)}}, figures.shards[shard]->loop_lag, kMicro);
}

void AddCluster(const BrokerFigures& figures, Sheet* sheet) {
  const ShardStats& totals = figures.totals;
  sheet
      ->Counter("skeinmq_client_id_claims_total",
                "Transient clients, by whether the owner of their client id answered in time.")
      .Set({{"result", "granted"}}, totals.claims_granted)
      .Set({{"result", "unconfirmed"}}, totals.claims_unconfirmed);
  sheet->Counter("skeinmq_failovers_total", "Partitions taken over from a node that failed.",
                 totals.failovers);
  sheet->Counter("skeinmq_copies_dropped_total",
                 "Copies that failed or were too slow to stay in sync.", totals.copies_dropped);
  sheet->Counter("skeinmq_copy_bytes_total", "Bytes sent to the copies of this node's partitions.")
      .Set({{"kind", "log"}}, totals.copied_frame_bytes)
      .Set({{"kind", "snapshot"}}, totals.copied_snapshot_bytes)
      .Set({{"kind", "payload"}}, totals.copied_payload_bytes);
  sheet->Counter("skeinmq_handovers_total", "Partitions handed over, or given up on.")
      .Set({{"direction", "in"}, {"result", "done"}}, totals.handovers_in)
      .Set({{"direction", "out"}, {"result", "done"}}, totals.handovers_out)
      .Set({{"direction", "out"}, {"result", "failed"}}, totals.handovers_failed);
  sheet
      ->Histogram("skeinmq_handover_seconds",
                  "How long publishers to a partition waited while it was handed over.")
      .Set({}, totals.handover, kMicro);
  Family lag = sheet->Gauge("skeinmq_feed_lag_changes",
                            "Changes of this node's routes that a peer has not applied yet.");
  for (const auto& [node, changes] : figures.census.lag) {
    const std::string peer = NameOfPeer(figures, node);
    if (!peer.empty()) lag.Set({{"peer", peer}}, changes);
  }
  sheet->Gauge("skeinmq_held_publishes",
               "Publishes that wait for sessions whose node cannot take them now.",
               totals.held_publishes);
  sheet->Gauge("skeinmq_outbox_messages", "Messages kept for sessions of offline nodes.",
               totals.outbox_messages);
  sheet->Gauge("skeinmq_outbox_bytes", "Bytes of the messages kept.", totals.outbox_bytes);
  const TimeMs since = totals.outbox_since.value();
  sheet->Gauge(
      "skeinmq_outbox_oldest_age_seconds",
      "How long messages have been kept without a break; at most since the start.",
      since == 0 ? 0 : static_cast<double>(std::max<TimeMs>(figures.now - since, 0)) * kMilli);
  sheet->Counter("skeinmq_outbox_stored_total", "Messages put into the outbox.",
                 totals.outbox_stored);
  sheet->Counter("skeinmq_outbox_sent_total", "Messages that left it: taken, or expired.",
                 totals.outbox_sent);
  sheet
      ->Counter("skeinmq_digest_divergences_total",
                "Times that another node's routes or retained messages were sent again.")
      .Set({{"kind", "routes"}}, totals.route_divergence)
      .Set({{"kind", "retained"}}, totals.retained_divergence);
  SetBothWays(sheet->Counter("skeinmq_forwarded_messages_total",
                             "Publishes from (in) and to (out) other nodes."),
              "qos", kQosLabels, 0, [&](size_t way, size_t qos) {
                return (way == 0 ? totals.forwarded_in : totals.forwarded_out)[qos].value();
              });
}

}  // namespace

void AddBroker(const BrokerFigures& figures, Sheet* sheet) {
  AddConnections(figures, sheet);
  AddSessions(figures, sheet);
  AddTraffic(figures.totals, sheet);
  AddRefusals(figures.totals, sheet);
  AddLatencies(figures, sheet);
  AddCluster(figures, sheet);
}

void AddCatalog(const catalog::Catalog& catalog, Sheet* sheet) {
  const catalog::Table table = catalog.table();
  const catalog::Revision own = table.revision();
  sheet->Gauge("skeinmq_catalog_revision", "Changes of the catalog that this node has applied.",
               own);
  sheet->Gauge("skeinmq_catalog_lag_revisions",
               "Changes that a linked node has, and this one lacks.",
               std::max(catalog.newest_revision(), own) - own);
  sheet->Gauge("skeinmq_catalog_gate_open",
               "1 while this node knows that it has every confirmed change of the catalog.",
               catalog.IsCurrent() ? 1 : 0);
  const auto by_kind = [&table](Family family,
                                uint64_t (catalog::Table::*figure)(EntryKind) const) {
    for (auto number = static_cast<int>(kFirstCatalogKind);
         number <= static_cast<int>(kLastCatalogKind); ++number) {
      const auto kind = static_cast<EntryKind>(number);
      family.Set({{"kind", std::string(NameOf(kind))}}, (table.*figure)(kind));
    }
  };
  by_kind(sheet->Gauge("skeinmq_catalog_entries", "Entries of the catalog."),
          &catalog::Table::count);
  by_kind(sheet->Gauge("skeinmq_catalog_bytes", "Their size in memory."), &catalog::Table::bytes);
}

}  // namespace skein::metrics
