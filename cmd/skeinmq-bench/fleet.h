// Many MQTT connections on one epoll loop, and the protocol every one of them speaks.
//
// The fleet connects, subscribes, answers QoS 1 and 2 on both sides, and tells its handler what is
// of interest. Output is gathered per connection and written once a turn. Whatever goes wrong on
// any connection (refused, closed, malformed, acknowledged out of order) ends the run: Turn()
// returns the error. One thread.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "cmd/skeinmq-bench/endpoint.h"
#include "cmd/skeinmq-bench/histogram.h"
#include "cmd/skeinmq-bench/options.h"
#include "cmd/skeinmq-bench/parser.h"
#include "cmd/skeinmq-bench/tls.h"
#include "cmd/skeinmq-bench/wire.h"

namespace skein::bench {

// The longest wait in a turn of those who have other things to do.
inline constexpr uint64_t kTurnNanos = 10'000'000;

enum class Role : uint8_t { kPublisher, kSubscriber, kIdle };

struct ClientSpec {
  Role role = Role::kIdle;
  uint32_t number = 0;  // among those of its role
  std::string filter;   // subscribed to before the client counts as ready; empty: nothing
  uint8_t qos = 0;      // of the subscription
  uint16_t keep_alive_s = 0;
  bool durable = false;  // the session outlives the connection
};

struct Client {
  enum class State : uint8_t {
    kNew,
    kConnecting,
    kConnackWait,
    kSubackWait,
    kReady,
    kLeaving,
    kClosed
  };

  ClientSpec spec;
  State state = State::kNew;
  bool dirty = false;           // is in the list of those to be written
  bool waits_for_room = false;  // EPOLLOUT is armed
  int fd = -1;
  TlsStream tls;
  uint64_t started_ns = 0;
  uint16_t receive_maximum = 65535;
  uint32_t received = 0;   // PUBRECs
  uint32_t completed = 0;  // PUBACKs or PUBCOMPs
  size_t out_at = 0;
  std::string out;
  Parser parser;

  size_t unwritten() const { return out.size() - out_at; }
};

// The packet id of a publisher's message `sequence`: acknowledgements must come in this order
// [MQTT-4.6.0-2, 4.6.0-3].
inline uint16_t PacketIdOf(uint32_t sequence) {
  return static_cast<uint16_t>(sequence % 65'535 + 1);
}

// The place of a client's node among so many. Publishers take the nodes in turn. So do subscribers,
// one further in each round: every node has its share of both, and each combination of a
// publisher's and its subscriber's node is as frequent as any other.
inline size_t NodeOf(Role role, uint32_t number, size_t nodes) {
  const size_t ahead = role == Role::kSubscriber ? number / nodes + 1 : 0;
  return (number + ahead) % nodes;
}

class FleetHandler {
 public:
  virtual ~FleetHandler() = default;
  virtual void OnReady(Client& client) {}
  // `now_ns`: when the bytes were read.
  virtual void OnDelivery(Client& client, const Delivery& delivery, uint64_t now_ns) {}
  // The oldest outstanding message of `client` has its PUBACK or PUBCOMP.
  virtual void OnAcknowledged(Client& client) {}
  // Everything written is with the kernel again.
  virtual void OnRoom(Client& client) {}
};

class Fleet {
 public:
  // `handler` outlives the fleet.
  Fleet(const Options& options, FleetHandler& handler);
  ~Fleet();
  Fleet(const Fleet&) = delete;
  Fleet& operator=(const Fleet&) = delete;

  // The address of a client never changes.
  Client& Add(ClientSpec spec);
  absl::Status Start(Client& client);

  // Writes what came up since the last turn, waits for events for at most `wait_ns` and handles
  // them.
  absl::Status Turn(uint64_t wait_ns);

  // `client` has something in `out`.
  void Touch(Client& client);

  // Says DISCONNECT; the client is closed when the broker has hung up, and can be started again.
  void Leave(Client& client);
  // Says DISCONNECT on every connection and closes it.
  void CloseAll();

  std::deque<Client>& clients() { return clients_; }
  // Counts each time that a client has become ready.
  size_t ready() const { return ready_; }
  size_t opening() const { return started_ - ready_; }
  size_t leaving() const { return leaving_; }
  // From connect() to CONNACK.
  const Histogram& connect_times() const { return connect_times_; }
  uint64_t pings_answered() const { return pings_answered_; }
  // Whether a delivery still waits for its delayed acknowledgement.
  bool owes_acks() const { return !delayed_acks_.empty(); }

 private:
  struct Sink;
  struct DelayedAck {
    uint64_t due_ns;
    Client* client;
    PacketType type;
    uint16_t packet_id;
  };

  const Endpoint& EndpointOf(const ClientSpec& spec) const {
    return options_.nodes[NodeOf(spec.role, spec.number, options_.nodes.size())];
  }
  // For errors: who it is, and which node it talks to.
  std::string NameOf(const Client& client) const;
  absl::Status HandleEvent(Client& client, uint32_t events);
  absl::Status FinishConnect(Client& client);
  absl::Status Read(Client& client);
  void HandlePacket(Client& client, uint8_t type, std::string_view body);
  void HandleConnack(Client& client, std::string_view body);
  void HandleSuback(Client& client, std::string_view body);
  void HandleAck(Client& client, uint8_t type, std::string_view body);
  void HandlePublish(Client& client, const Delivery& delivery, uint64_t now_ns);
  // Returns the time until the next one is due.
  uint64_t SendDueAcks();
  void BecomeReady(Client& client);
  static ssize_t Send(Client& client, std::string_view bytes);
  static void Close(Client& client);
  void Fail(const Client& client, std::string_view what);
  absl::Status Flush(Client& client);
  void Arm(Client& client, bool for_writing);

  const Options options_;
  FleetHandler& handler_;
  int epoll_fd_;
  TlsContext tls_;  // made by the first Start()
  std::deque<Client> clients_;
  std::vector<Client*> dirty_;
  std::deque<DelayedAck> delayed_acks_;  // oldest first; the broker's windows bound them
  std::string buffer_;
  Histogram connect_times_;
  size_t started_ = 0;
  size_t ready_ = 0;
  size_t leaving_ = 0;
  uint64_t pings_answered_ = 0;
  absl::Status failure_;  // found while parsing; reported by Turn()
};

}  // namespace skein::bench
