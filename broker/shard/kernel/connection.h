// The protocol side of one network connection.
//
// Purpose: what belongs to the connection and not to the session: version, keep alive, topic
// aliases, packet limits, a partial packet, output waiting to be written, replies waiting for their
// promise. It holds the descriptor as a number only; reading and writing is the shard runner's.
// Owner and thread: ConnectionTable of one shard. An idle connection owns no buffers. A feature
// keeps its own data in a PerConnection, unless each packet needs it.
// Limits: Limits (packet size, output bytes, aliases).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/access/auth/authenticator.h"
#include "broker/base/timer_wheel.h"
#include "broker/base/types.h"
#include "broker/mqtt/constants.h"
#include "broker/mqtt/out_queue.h"
#include "broker/shard/kernel/replies.h"
#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/shard_address.h"

namespace skein::shard {

using ConnectionSlot = uint32_t;

struct TopicAliases {
  std::vector<std::string> inbound;                     // index alias - 1; empty = not set
  absl::flat_hash_map<std::string, uint16_t> outbound;  // topics we gave an alias
};

// A conversation that has not come to a verdict: the CONNECT waits in `packet`, or a connected
// client re-authenticates.
struct AuthState {
  std::unique_ptr<auth::Exchange> exchange;
  std::string packet;  // the whole CONNECT, views into it are made again for each step
  std::string method;
  std::unique_ptr<auth::Decision> login;   // the verdict, while the CONNECT waits for its client id
  std::optional<ClaimAnswer::Kind> claim;  // what the owner of that has answered
  auth::Waiter::Token waits = auth::Waiter::NewToken();
  bool pending = false;  // the authenticator has the word, or the CONNECT waits
  bool reauthenticating = false;
  bool awaits_will = false;  // the owner has answered kWillUnderWay
};

// What this client was allowed to publish to last.
struct AllowedPublish {
  std::string topic;
  uint32_t epoch = 0;  // of the rules
  bool retain = false;
};

// What has passed through one connection; "in" is from the client. Bytes are those of MQTT packets.
struct Traffic {
  uint64_t messages_in = 0;
  uint64_t messages_out = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
};

struct Connection {
  enum class State : uint8_t {
    kFree,
    kAwaitConnect,    // nothing accepted yet
    kAuthenticating,  // CONNECT is here, the verdict is not
    kConnecting,      // session attached, CONNACK waits for its promise
    kServing,
    kSentAway,   // was told to go, and keeps its session: its DISCONNECT may be under way
    kMoved,      // leaves for another shard, the descriptor stays open
    kLingering,  // last bytes are on their way, then the write side shuts; what arrives is thrown
                 // away
    kDead,       // to be closed by the runner at the end of the tick
  };
  static constexpr uint8_t kTimerKind = 0;

  explicit Connection(ConnectionSlot s) : timer(kTimerKind, s), slot(s) {}

  bool open() const { return state != State::kFree && state < State::kSentAway; }
  // What its client sends is still looked at.
  bool heard() const { return state != State::kFree && state < State::kMoved; }
  bool v5() const { return version == mqtt::ProtocolVersion::k5; }
  // A PUBLISH that cannot be taken now gets a reason code; else it ends the connection.
  bool hears_refusals() const { return v5() && !bridge && !half_delivered; }
  // A new message is sent only while fewer than so many are in flight.
  uint16_t send_window() const { return paused ? 0 : receive_maximum; }

  mqtt::OutQueue out;
  Traffic traffic;
  TimerEntry timer;
  TimeMs last_activity = 0;
  TimeMs connected_at = 0;     // when its CONNECT was accepted
  std::string partial;         // an incomplete packet
  TimeMs part_until = kNever;  // when that has to be whole
  // The same while it counts: a client whose packets wait for the broker's own sake is not late.
  TimeMs part_due() const { return partial.empty() || read_paused ? kNever : part_until; }
  std::unique_ptr<HeldReplies> held;
  std::unique_ptr<TopicAliases> aliases;
  std::unique_ptr<AuthState> auth;
  std::unique_ptr<AllowedPublish> allowed_publish;

  // Lingering: the client may see the end of its connection when this record is durable.
  session::Lsn linger_until = {};

  int fd = -1;
  ConnectionSlot slot;
  uint32_t generation = 0;
  SessionSlot session = kNoSession;
  uint32_t maximum_packet_size = mqtt::kMaxPacketBytes;  // towards the client
  uint32_t partial_size = 0;       // bytes the partial packet will have, 0 = not known yet
  uint16_t keep_alive = 0;         // seconds
  NodeNumber slow_node = kNoNode;  // that its last packet made mail for
  uint32_t waiting_sends = 0;      // messages in flight that wait for the store before they go out
  uint16_t receive_maximum = 0;    // towards the client
  uint16_t topic_alias_maximum_out = 0;
  uint16_t listener = 0;
  ShardAddress edge;  // where the client is connected, if that is another node
  State state = State::kFree;
  mqtt::ProtocolVersion version = mqtt::ProtocolVersion::k311;
  bool bridge = false;    // see mqtt::Connect
  bool internal = false;  // of a connector
  bool problem_information : 1 = true;
  bool anonymous : 1 = false;        // let in by allow_anonymous; its session may have no Principal
  bool edge_lost : 1 = false;        // it ends because the link to `edge` has
  bool may_linger : 1 = true;        // false: it is closed as soon as its refusal is written
  bool mounts_response : 1 = false;  // see ListenerInfo::mounts_response_topic
  bool paused : 1 = false;           // before a planned move, see Dismissals
  bool awaits_answers : 1 = false;   // its next packet does, see TopicQuestions
  bool output_held : 1 = false;      // its messages wait, see Session::demoted
  bool rights_changed : 1 = false;   // so its edge has to return its permit
  bool unwatched : 1 = false;        // runner: the socket was reset while it awaited answers
  bool http : 1 = false;             // see ListenerInfo::http
  bool asks_about_topics = false;    // as its session does
  bool resumes = false;              // the client has had its CONNACK, see Resumption
  // A PUBLISH was refused and the client may not know yet. It would repeat that one after a
  // reconnect, so those that come meanwhile are refused, too. Those under way already are not.
  bool refusing = false;
  // Subscribers may have a PUBLISH that cannot be acknowledged. After a reason code the client
  // would send it as a new message, and they would have it twice.
  bool half_delivered = false;
  uint8_t queued_behind =
      0;  // messages that had to wait since it was last in ConnectionTable::behind
  uint8_t prefix_bytes = 0;               // of its tenant's topics; 0: it has no tenant
  uint8_t fixed_topic_bytes = UINT8_MAX;  // of a connector; see session::kTopicsBelowProperty
  bool overflowed = false;                // is in ConnectionTable::overflowed
  bool dirty = false;                     // is in ConnectionTable::dirty
  bool read_paused = false;               // the runner must not read
  bool waiting = false;      // is in a list of connections whose held replies are looked at
  bool write_shut = false;   // runner: lingering has shut the write side
  bool write_armed = false;  // runner: waits for writability
  bool handshaking = false;  // runner: counts among its listener's handshakes
  bool read_again = false;   // runner: its transport holds input that no event will announce
  bool read_armed = true;    // runner: waits for readability
};

}  // namespace skein::shard
