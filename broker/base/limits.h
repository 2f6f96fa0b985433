// Every bound of the broker, with its default.
//
// Purpose: one place that names how large any queue, table, window or packet may become. What
// happens at the bound stands beside it; each action is counted in base/stats.h. Keys in the
// configuration file carry the same names below `limits.`. Thread: a plain value, copied into each
// shard.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "broker/base/types.h"

namespace skein {

// Which message goes when a queue that drops is full. To name one is to choose dropping.
enum class QueueDrop : uint8_t {
  kDefault,  // the newest
  kNewest,   // the one that just came
  kOldest,   // the one that has waited longest and was not sent
};
inline constexpr auto kQueueDropWords =
    std::to_array<std::string_view>({"default", "newest", "oldest"});

// What a full queue does; see session/queue_policy.h.
enum class WhenFull : uint8_t {
  kDefault,
  kDrop,    // it loses messages
  kRefuse,  // the publishers of its topics are throttled, then refused (0x97)
};
inline constexpr auto kWhenFullWords =
    std::to_array<std::string_view>({"default", "drop", "refuse"});

struct Limits {
  // As max_queued_messages and max_queued_bytes: no bound.
  static constexpr uint32_t kAnyMessages = UINT32_MAX;
  static constexpr uint64_t kAnyBytes = uint64_t{1} << 40;

  // --- packets and connections
  // ----------------------------------------------------------------------------- Largest packet
  // accepted, fixed header included; bytes. Larger: DISCONNECT 0x95 (v5) or close.
  uint32_t max_packet_size = 16u << 20;
  // Largest CONNECT accepted, so that a stranger cannot make the broker keep more; bytes. Larger:
  // close.
  uint32_t max_connect_bytes = 64u << 10;
  // Bytes that a node keeps of all clients that have not logged in yet. Beyond: close.
  uint64_t max_handshake_bytes = 64u << 20;
  // Time from accept to a complete CONNECT; milliseconds. Later: close.
  TimeMs connect_timeout_ms = 60'000;
  // Time from the first byte of a later packet to its last; milliseconds. Later: DISCONNECT 0x8D.
  TimeMs packet_timeout_ms = 300'000;
  // Network connections a node; more are closed at accept.
  uint32_t max_connections = 1'000'000;
  // Keep alive the server imposes when the client asks for more, or for none; seconds, 0 = leave
  // the client's.
  uint16_t server_keep_alive = 0;
  // Bytes waiting in one connection's output. Beyond: QoS 0 is dropped, QoS 1/2 wait in the
  // session's queue.
  uint32_t max_output_bytes = 1u << 20;
  // QoS 1/2 PUBLISH a client may have unacknowledged towards us (Receive Maximum in CONNACK).
  // Beyond: 0x93 if so many QoS 2 handshakes are open. A burst of QoS 1 is slowed instead.
  uint16_t receive_maximum = 1024;
  // QoS 1/2 PUBLISH in flight towards a client, or its Receive Maximum if smaller. Beyond: wait in
  // the queue.
  uint16_t max_inflight = 256;
  // Length of a client id; bytes. Beyond: CONNACK 0x85.
  uint16_t max_client_id_bytes = 1'024;
  // Length of a user name; bytes. Beyond: CONNACK 0x86, and no authenticator is asked.
  uint16_t max_user_name_bytes = 1'024;
  // Topic aliases a client may set on its connection. Beyond: DISCONNECT 0x94.
  uint16_t topic_alias_maximum = 32;
  // Topic aliases we set towards a client that allows them. Beyond: full topic names.
  uint16_t topic_alias_maximum_out = 32;

  // --- topics and subscriptions
  // Bytes of a topic name, response topic or filter. Beyond: 0x90 for a PUBLISH or a will, 0x8F for
  // a SUBSCRIBE.
  uint16_t max_topic_bytes = 4'096;
  // Bytes of the properties of a PUBLISH, which each receiver's queue may have to copy. Beyond:
  // 0x95.
  uint32_t max_property_bytes = 1u << 20;
  // Levels in a topic name or filter. Beyond: as above.
  uint16_t max_topic_levels = 32;
  // '+' in a filter. Beyond: 0x8F.
  uint16_t max_filter_wildcards = 16;
  // Places of the index of wildcard filters that are visited for one PUBLISH. A topic of n levels
  // needs less than 2^(n+1) whatever the filters are, so those of up to 12 levels never reach the
  // default. Beyond: 0x97, and nobody gets the message. A client whose packets needed as many in a
  // row lets others go first.
  uint32_t max_match_steps = 10'000;
  // Bytes of the filters of one session. Beyond: SUBACK 0x97.
  uint32_t max_subscription_bytes = 2u << 20;
  // Subscriptions of one session. Beyond: SUBACK 0x97.
  uint32_t max_subscriptions_per_session = 10'000;
  // Subscriptions a node. Beyond: SUBACK 0x97.
  uint64_t max_subscriptions = 50'000'000;

  // --- sessions and queues
  // --------------------------------------------------------------------------------- Sessions a
  // node, connected or not. Beyond: CONNACK 0x97 for new ones.
  uint64_t max_sessions = 10'000'000;
  // Longest Session Expiry Interval granted; seconds, 0xFFFFFFFF = any. A longer wish is cut and
  // said in CONNACK.
  uint32_t max_session_expiry = UINT32_MAX;
  // Messages waiting in one session's queue. Beyond: what queue_drop says, counted.
  uint32_t max_queued_messages = kAnyMessages;
  QueueDrop queue_drop = QueueDrop::kDefault;
  // Bytes of messages that one session waits for or has not acknowledged. Beyond: as above.
  uint64_t max_queued_bytes = kAnyBytes;
  // Bytes of messages in memory for one session. Beyond: no more are sent until some are
  // acknowledged; a transient session without a max_queued_bytes loses its connection (0x97).
  uint64_t max_session_memory = 64u << 20;
  // Bytes of the messages of all durable sessions of a node: what is on its disk. Near it: the
  // largest queue of the user who holds most is full.
  uint64_t max_total_queued_bytes = uint64_t{4} << 30;
  WhenFull when_node_full = WhenFull::kDefault;
  // How much of that the sessions of one user may have; percent. Beyond: its queues are full.
  uint32_t max_user_queued_percent = 100;
  // Bytes in the queue of one connector, and as many of its dead letters; no bound of clients'
  // queues holds for them. Beyond: the queue is full, and dead letters are dropped.
  uint64_t max_connector_queued_bytes = uint64_t{4} << 30;
  // Bytes in the queues and dead letters of all connectors of a node. Near it: the largest is
  // full.
  uint64_t max_total_connector_bytes = kAnyBytes;
  // Memory that clients use on a node, whatever for; bytes, 0 = half of what the process may have.
  // Beyond: shard/memory_watch.h.
  uint64_t max_client_memory = 0;
  // Memory a node for when and where clients without a session were last seen; at most a sixteenth
  // of max_client_memory. Beyond: the client that left first is forgotten.
  uint64_t max_last_seen_bytes = 32u << 20;

  // A durable session's messages that are kept in memory for a connected client, and that are read
  // at once from the store; what is beyond stays in the store.
  uint32_t queue_page_messages = 256;
  uint64_t queue_page_bytes = 256u << 10;

  // A turn of a shard's loop that takes longer; milliseconds. Then new connections are closed at
  // accept until it is faster.
  uint32_t max_loop_lag_ms = 1'000;
  // Records of one shard (a durable message a session is one) that wait for the disk. Beyond: the
  // shard reads no more from its clients until some are durable.
  uint32_t max_waiting_records = 100'000;
  // Bytes of the messages in those records. Beyond: the same. Also of the messages that other
  // shards and nodes have not answered for. Beyond: a client publishes one message at a time.
  uint64_t max_waiting_bytes = 32u << 20;
  // How long records wait for the PUBACK of a subscriber that answers so fast, which spares their
  // write; milliseconds. 0: they never wait.
  uint32_t ack_wait_ms = 3;

  // How long a publish waits in memory, unacknowledged, for durable sessions whose node cannot take
  // it; milliseconds. Then it goes to the disk of the publisher's node and is acknowledged.
  uint32_t hold_ms = 15'000;
  // Bytes of such publishes. Beyond: they go to the disk at once, or a shard without a partition
  // refuses them.
  uint64_t max_held_bytes = 64u << 20;
  // Bytes of messages a node keeps for durable sessions on nodes that cannot be reached. Beyond:
  // their publishers are refused (0x97).
  uint64_t max_outbox_bytes = uint64_t{4} << 30;
  // Memory for the frames that copies on offline nodes have missed. Beyond: they get snapshots.
  uint64_t max_catch_up_bytes = 128u << 20;
  // The limit of that name is not configured, and follows from the disk (config/disk_quotas.h).
  bool derives_total_queued_bytes = false;
  bool derives_connector_queued_bytes = false;
  bool derives_total_connector_bytes = false;
  bool derives_outbox_bytes = false;

  // --- retained messages
  // ----------------------------------------------------------------------------------- Retained
  // messages a node. Beyond: the message is delivered but not retained: 0x97 for QoS 1/2.
  uint64_t max_retained_messages = 1'000'000;
  // Bytes of retained messages a node, topics and properties included. Beyond: as above.
  uint64_t max_retained_bytes = uint64_t{1} << 30;
  // The limit above is not configured, and grows with the node's memory or disk. Nodes may differ
  // in size, so it binds only the node's own publishers.
  bool derives_retained_messages = false;
  bool derives_retained_bytes = false;

  // --- fairness
  // --------------------------------------------------------------------------------------------
  // Subscribers served of one publish before the shard turns to other work.
  uint32_t fanout_slice = 1'000;
  // Retained topics examined for all new subscriptions before the shard turns to other work.
  uint32_t retained_slice = 2'000;
  // Bytes read from one connection before the shard turns to the next.
  uint32_t read_slice_bytes = 256u << 10;

  // Bytes that the sessions of one user may have on a node. UINT64_MAX: only the quota binds them.
  uint64_t UserQueuedBytes() const {
    if (max_user_queued_percent == 100) return UINT64_MAX;
    return max_total_queued_bytes / 100 * max_user_queued_percent;
  }

  bool operator==(const Limits&) const = default;
};

}  // namespace skein
