#include "broker/server/config/limit_keys.h"

namespace skein::config {
namespace {

constexpr uint64_t kMany = 1'000'000'000'000;
// The largest packet that MQTT can express: a remaining length of 268,435,455 and a 5-byte header.
constexpr uint64_t kLargestPacket = 268'435'460;

constexpr Field kLimitKeys[] = {
    Number<&Limits::max_packet_size>(
        "limits.max_packet_size", Unit::kBytes, {64, kLargestPacket},
        "Largest packet accepted. Larger: DISCONNECT 0x95, or the connection is closed."),
    Number<&Limits::max_connect_bytes>("limits.max_connect_bytes", Unit::kBytes,
                                       {64, kLargestPacket},
                                       "Largest CONNECT accepted. Larger: closed."),
    Number<&Limits::max_handshake_bytes>(
        "limits.max_handshake_bytes", Unit::kBytes, {kKiB, kTiB},
        "Bytes that the node keeps of all clients that have not logged in yet. Beyond: closed."),
    Number<&Limits::connect_timeout_ms>("limits.connect_timeout_ms", Unit::kMilliseconds,
                                        {10, 3'600'000},
                                        "From accept to a complete CONNECT. Later: closed."),
    Number<&Limits::packet_timeout_ms>(
        "limits.packet_timeout_ms", Unit::kMilliseconds, {10, 86'400'000},
        "From the first byte of a later packet to its last. Later: DISCONNECT 0x8D."),
    Number<&Limits::max_connections>(
        "limits.max_connections", Unit::kCount, {1, UINT32_MAX},
        "Network connections of the node, or as many as it may open "
        "files for. More: closed at accept; but while one user has most of them, other users may "
        "have an eighth more, and that user gets CONNACK 0x97.")
        .Reloads(),
    Number<&Limits::server_keep_alive>(
        "limits.server_keep_alive", Unit::kSeconds, {0, UINT16_MAX},
        "Keep alive imposed on a client that asks for more or for none; 0 leaves the client's."),
    Number<&Limits::max_output_bytes>("limits.max_output_bytes", Unit::kBytes, {4 * kKiB, kGiB},
                                      "Output waiting for one connection. Beyond: QoS 1 and 2 wait "
                                      "in the queue. As much QoS 0 again waits, and 4MiB more if "
                                      "this is at least 1MiB; or 32 times as much in messages "
                                      "above 64 KiB. The rest is dropped.")
        .Reloads(),
    Number<&Limits::receive_maximum>(
        "limits.receive_maximum", Unit::kCount, {1, UINT16_MAX},
        "The Receive Maximum that MQTT 5 clients are told. Beyond: DISCONNECT 0x93 for QoS 2. A "
        "burst of QoS 1 is throttled once 4,096 acknowledgements wait."),
    Number<&Limits::max_inflight>("limits.max_inflight", Unit::kCount, {1, UINT16_MAX},
                                  "QoS 1 and 2 PUBLISH in flight to one client, or its Receive "
                                  "Maximum if smaller. Beyond: they wait in the queue.")
        .Reloads(),
    Number<&Limits::max_client_id_bytes>("limits.max_client_id_bytes", Unit::kCount,
                                         {23, UINT16_MAX},
                                         "Length of a client id in bytes. Beyond: CONNACK 0x85."),
    Number<&Limits::max_user_name_bytes>(
        "limits.max_user_name_bytes", Unit::kCount, {1, UINT16_MAX},
        "Length of a user name in bytes. Beyond: CONNACK 0x86, and no authenticator is asked."),
    Number<&Limits::topic_alias_maximum>(
        "limits.topic_alias_maximum", Unit::kCount, {0, UINT16_MAX},
        "Topic aliases a client may set. Beyond: DISCONNECT 0x94."),
    Number<&Limits::topic_alias_maximum_out>(
        "limits.topic_alias_maximum_out", Unit::kCount, {0, UINT16_MAX},
        "Topic aliases set towards a client that allows them. Beyond: full topic names."),
    Number<&Limits::max_topic_bytes>("limits.max_topic_bytes", Unit::kBytes, {64, UINT16_MAX},
                                     "Bytes of a topic name, response topic or filter. Beyond: "
                                     "0x90 for PUBLISH and wills, 0x8F for SUBSCRIBE."),
    Number<&Limits::max_property_bytes>(
        "limits.max_property_bytes", Unit::kBytes, {1'024, 256 << 20},
        "Bytes of the properties of a PUBLISH. Beyond: DISCONNECT 0x95."),
    Number<&Limits::max_topic_levels>("limits.max_topic_levels", Unit::kCount, {1, UINT16_MAX},
                                      "Levels in a topic name or filter. Beyond: as above."),
    Number<&Limits::max_filter_wildcards>("limits.max_filter_wildcards", Unit::kCount,
                                          {1, UINT16_MAX}, "`+` in a filter. Beyond: 0x8F."),
    Number<&Limits::max_match_steps>(
        "limits.max_match_steps", Unit::kCount, {100, 1'000'000'000},
        "Steps to find the wildcard subscriptions that match one PUBLISH. Only hostile filters "
        "need as many. Beyond: 0x97, and the message is not delivered."),
    Number<&Limits::max_subscription_bytes>(
        "limits.max_subscription_bytes", Unit::kBytes, {kKiB, kGiB},
        "Bytes of the filters of one session. Beyond: SUBACK 0x97."),
    Number<&Limits::max_subscriptions_per_session>(
        "limits.max_subscriptions_per_session", Unit::kCount, {1, UINT32_MAX},
        "Subscriptions of one session. Beyond: SUBACK 0x97.")
        .Reloads(),
    Number<&Limits::max_subscriptions>("limits.max_subscriptions", Unit::kCount, {1, kMany},
                                       "Subscriptions of the node. Beyond: SUBACK 0x97.")
        .Reloads(),
    Number<&Limits::max_sessions>(
        "limits.max_sessions", Unit::kCount, {1, kMany},
        "Sessions of the node, connected or not. Beyond: CONNACK 0x97 for new ones.")
        .Reloads(),
    Number<&Limits::max_session_expiry>(
        "limits.max_session_expiry", Unit::kSeconds, {0, UINT32_MAX},
        "Longest Session Expiry Interval granted. A longer wish is cut, and CONNACK says so.")
        .OrUnlimited(),
    Number<&Limits::max_queued_messages>(
        "limits.max_queued_messages", Unit::kCount, {1, Limits::kAnyMessages},
        "Messages waiting for one session. Beyond: limits.queue_drop says which one is dropped.")
        .OrUnlimited()
        .Reloads(),
    Word<&Limits::queue_drop>(
        "limits.queue_drop", kQueueDropWords,
        "Which message a full queue drops; default: the newest. With another value, clients' "
        "sessions drop instead of refusing.")
        .Reloads(),
    Number<&Limits::queue_page_messages>("limits.queue_page_messages", Unit::kCount, {1, 1'000'000},
                                         "A durable session's messages that are kept in memory for "
                                         "a connected client. Beyond: they stay in the store."),
    Number<&Limits::queue_page_bytes>("limits.queue_page_bytes", Unit::kBytes, {kKiB, kGiB},
                                      "The same in bytes."),
    Number<&Limits::max_waiting_records>(
        "limits.max_waiting_records", Unit::kCount, {1'000, 100'000'000},
        "Records of one shard (a durable message a session is one) that wait for the disk. Beyond: "
        "the shard stops reading from its clients until some are durable."),
    Number<&Limits::max_waiting_bytes>(
        "limits.max_waiting_bytes", Unit::kBytes, {kMiB, kTiB},
        "Bytes of messages of one shard that wait for the disk. Beyond: the same. As many may wait "
        "for other shards and nodes; beyond that a client publishes one message at a time."),
    Number<&Limits::max_loop_lag_ms>("limits.max_loop_lag_ms", Unit::kMilliseconds, {10, 3'600'000},
                                     "A turn of a shard's loop that takes longer is an overload. "
                                     "Then: new connections are closed at accept."),
    Number<&Limits::max_queued_bytes>(
        "limits.max_queued_bytes", Unit::kBytes, {kKiB, Limits::kAnyBytes},
        "Bytes of messages that one session waits for or has not acknowledged. Beyond: "
        "limits.queue_drop says which one is dropped.")
        .OrUnlimited()
        .Reloads(),
    Number<&Limits::max_session_memory>(
        "limits.max_session_memory", Unit::kBytes, {kKiB, kTiB},
        "Bytes of messages in flight to one client; and in the queue of a clean session while "
        "limits.max_queued_bytes is unlimited. Beyond: such a client is disconnected (0x97)."),
    Number<&Limits::max_total_queued_bytes>(
        "limits.max_total_queued_bytes", Unit::kBytes, {kMiB, kTiB},
        "The node's quota: bytes of the messages of all of its durable sessions and declared "
        "queues. Near it: the largest queue of the user who holds most is full.")
        .Usually("3/8 of the disk, divided by the copies")
        .Reloads(),
    Word<&Limits::when_node_full>(
        "limits.when_node_full", kWhenFullWords,
        "What a full queue does. default: it refuses its publishers (0x97), but a queue with a "
        "queue_drop and a session with a bound drop messages. drop: every queue drops. refuse: as "
        "default, but at the node's quota every queue refuses.")
        .Reloads(),
    Number<&Limits::max_user_queued_percent>(
        "limits.max_user_queued_percent", Unit::kCount, {1, 100},
        "How much of the quota the sessions of one user may have, "
        "in percent. Beyond: its queues are full.")
        .Reloads(),
    Number<&Limits::max_connector_queued_bytes>(
        "limits.max_connector_queued_bytes", Unit::kBytes, {kKiB, kTiB},
        "Bytes in the queue of one connector, and as many of its dead letters; no limit of "
        "clients' queues holds for them. Beyond: the queue is full, and dead letters are dropped.")
        .Usually("`4GiB`, or the connectors' quota if that is more")
        .OrUnlimited()
        .Reloads(),
    Number<&Limits::max_total_connector_bytes>(
        "limits.max_total_connector_bytes", Unit::kBytes, {kMiB, Limits::kAnyBytes},
        "The connectors' quota: bytes in the queues and dead letters of all connectors and rules "
        "that the node runs. Near it: the largest of these queues is full.")
        .Usually("1/8 of the disk, divided by the copies")
        .OrUnlimited()
        .Reloads(),
    Number<&Config::max_users>("limits.max_users", Unit::kCount, {0, 10'000'000'000},
                               "Built-in users of the cluster, and as many roles; 0: one for each "
                               "KiB of the node's memory, and at least 2 million. Beyond: adding "
                               "one gets status 409. The same on all nodes.")
        .Reloads(),
    Number<&Config::max_user_bytes>(
        "limits.max_user_bytes", Unit::kBytes, {0, kTiB},
        "Memory that built-in users and roles take on each node; 0: an eighth of the node's "
        "memory, and at least 512 MiB. Beyond: adding one gets status 409; deleting and disabling "
        "still work.")
        .Reloads(),
    Number<&Limits::max_client_memory>(
        "limits.max_client_memory", Unit::kBytes, {0, 1024 * kTiB},
        "Memory that clients use on the node, whatever for; 0: half of the memory that the process "
        "may have. Beyond: no new clients, then no slow readers, then no publishes (0x97).")
        .Reloads(),
    Number<&Limits::max_last_seen_bytes>(
        "limits.max_last_seen_bytes", Unit::kBytes, {0, kTiB},
        "Memory for when clients without a session were last seen. Beyond: the oldest entry goes."),
    Number<&Limits::hold_ms>(
        "limits.hold_ms", Unit::kMilliseconds, {0, 3'600'000},
        "How long a publish of QoS 1 or 2 waits in memory for durable sessions whose node cannot "
        "take it. Then it goes to the disk of the publisher's node and is acknowledged."),
    Number<&Limits::max_held_bytes>(
        "limits.max_held_bytes", Unit::kBytes, {0, kTiB},
        "Bytes of such publishes. Beyond: they go to the disk at once."),
    Number<&Limits::max_outbox_bytes>(
        "limits.max_outbox_bytes", Unit::kBytes, {kMiB, kTiB},
        "Bytes of messages kept for durable sessions of nodes that cannot be reached. Beyond: "
        "their publishers are refused (0x97).")
        .Usually("1/8 of the disk, divided by the copies")
        .Reloads(),
    Number<&Limits::max_catch_up_bytes>(
        "limits.max_catch_up_bytes", Unit::kBytes, {16 * kMiB, kTiB},
        "Memory for the log frames that copies on offline nodes have missed. Beyond: the partition "
        "that has missed most is copied whole when its node is back."),
    Number<&Limits::max_retained_messages>(
        "limits.max_retained_messages", Unit::kCount, {0, kMany},
        "Retained messages of the node. Beyond: delivered but not retained, 0x97 for QoS 1 and 2. "
        "While one user has most of them, other users may retain an eighth more. If not set, it "
        "grows with limits.max_client_memory on a node with data_dir.")
        .Reloads(),
    Number<&Limits::max_retained_bytes>(
        "limits.max_retained_bytes", Unit::kBytes, {0, kTiB},
        "Bytes of retained messages of the node, topics and "
        "properties included. Beyond: as above. If not set, it grows to an eighth of the disk.")
        .Reloads(),
    Number<&Limits::fanout_slice>(
        "limits.fanout_slice", Unit::kCount, {1, 1'000'000},
        "Subscribers served of one publish before a shard turns to other work."),
    Number<&Limits::retained_slice>(
        "limits.retained_slice", Unit::kCount, {1, 1'000'000},
        "Retained topics examined for new subscriptions before a shard turns to other work."),
    Number<&Limits::read_slice_bytes>(
        "limits.read_slice_bytes", Unit::kBytes, {kKiB, 64 * kMiB},
        "Bytes read from one connection before a shard turns to the next."),
};

}  // namespace

std::span<const Field> LimitKeys() {
  return kLimitKeys;
}

}  // namespace skein::config
