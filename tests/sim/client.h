// A client of a simulated cluster: MQTT 5 as a careful device speaks it.
//
// Purpose: keeps its half of the session (what it sent and is not through, what it received and has
// not released) across connections, sends again what was not acknowledged, and writes everything
// into the books. It follows the standard; whatever the broker does wrong shows in the books.
// Thread: confined to the run.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/books.h"
#include "tests/support/server_packets.h"
#include "tests/unit/shard/harness.h"

namespace skein::sim {

// Whether the clients of a run seldom use QoS 2. An edge routes only QoS 1 publishes
// (docs/adr/0006), so an even mix hardly reaches that path.
inline bool MostlyQos1(uint64_t seed) {
  return seed % 19 > 14;
}

inline constexpr const char* kRetainedFilter = "r/+";
inline constexpr const char* kStatusWill = "gone";  // how a will below kStatusFilter begins
inline std::string StatusTopicOf(const std::string& client_id) {
  return "status/" + client_id;
}

class Client {
 public:
  // A message that is not acknowledged does not count as received.
  enum class Reaction : uint8_t { kAcknowledge, kReject, kIgnore };

  // For messages with QoS 1; null: it acknowledges all.
  std::function<Reaction(const testing_support::ServerPacket&)> react;
  bool trace = false;
  size_t payload_bytes = 0;  // what it publishes is padded to so many
  uint32_t session_expiry_s = UINT32_MAX;
  uint16_t window = 0;             // its Receive Maximum; 0: it names none
  std::optional<Qos> status_will;  // its will is a retained status with this QoS
  Client(shard::Node* node, Books* books, std::string id, int number, bool durable)
      : node_(*node), books_(*books), id_(std::move(id)), number_(number), durable_(durable) {}

  const std::string& id() const { return id_; }
  ShardId edge() const { return edge_; }  // where it has connected last
  int link() const { return link_; }
  bool durable() const { return durable_; }
  bool connected() const { return accepted_; }
  bool leaving() const { return leaving_; }
  bool connecting() const { return link_ >= 0 && !accepted_; }
  // Connections of before that this client has left open, and whether one still is.
  bool HasGhost() const;
  size_t unacknowledged() const { return sending_.size(); }
  size_t acknowledged() const { return acknowledged_; }
  size_t subacks() const { return subacks_; }
  bool awaits_suback() const { return !asked_.empty(); }
  // In the books. Needs connected().
  size_t session() const { return *session_; }
  bool IsSubscribed(const std::string& filter) const;
  // The broker has accepted its last publish.
  bool IsLastAccepted() const {
    return last_publication_ && books_.publication(*last_publication_).acknowledged != kNotYet;
  }
  bool HasSuback(const std::string& filter) const;

  // Opens a connection to a shard; one that is open is abandoned, not closed.
  void Connect(ShardId at, bool with_will);
  void Publish(const std::string& topic, Qos qos, bool retain, bool empty);
  // Only kRetainedFilter and kStatusFilter ask for retained messages.
  void Subscribe(const std::string& filter, Qos qos = Qos::kExactlyOnce);
  void Unsubscribe(const std::string& filter);
  // DISCONNECT 0x00. waits: for the broker to close the connection; else it does so at once.
  void Disconnect(bool waits);
  void DropLink();  // the network is gone
  // Reads what came. acknowledge: how many of the acknowledgements that it owes it sends.
  void Turn(size_t acknowledge);

 private:
  struct Sending {
    PacketId packet_id = 0;
    size_t publication = 0;
    bool released = false;  // PUBREL was sent
  };
  struct Asked {
    PacketId packet_id = 0;
    size_t subscription = 0;  // in the session's book
  };

  void Feed(const std::string& bytes) { node_.Feed(link_, bytes); }
  shard::NodeNumber EdgeNode() const {
    return static_cast<shard::NodeNumber>(edge_ * node_.nodes() / node_.shards());
  }
  void OnPacket(const testing_support::ServerPacket& packet);
  void OnConnack(const testing_support::ServerPacket& packet);
  void OnPublish(const testing_support::ServerPacket& packet);
  void OnAnswer(const testing_support::ServerPacket& packet);
  void SendAgain();
  void PublishOnReplacedLink();
  void OnClosed();
  PacketId NextId() { return next_id_ = static_cast<PacketId>(next_id_ % 60'000 + 1); }
  std::string Encode(const Sending& sending, bool dup) const;

  shard::Node& node_;
  Books& books_;
  const std::string id_;
  const int number_;
  const bool durable_;

  int link_ = -1;
  ShardId edge_ = 0;
  bool accepted_ = false;
  bool leaving_ = false;    // DISCONNECT was sent
  bool sent_away_ = false;  // the broker has sent one
  std::string unread_;      // a part of a packet
  std::vector<int> abandoned_;
  int replaced_ = -1;  // the last of them that had a CONNACK
  std::string last_topic_;
  std::optional<size_t> last_publication_;  // in the books
  std::optional<size_t> session_;           // in the books
  int connections_ = 0;
  int numbers_ = 0;
  size_t acknowledged_ = 0;
  size_t subacks_ = 0;
  PacketId next_id_ = 0;
  std::deque<Sending> sending_;
  std::deque<std::string> owed_;   // acknowledgements, encoded
  std::set<PacketId> unreleased_;  // received with QoS 2, no PUBREL yet
  std::vector<Asked> asked_;       // SUBSCRIBEs under way
};

}  // namespace skein::sim
