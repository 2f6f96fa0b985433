// One direction of a bridge: from the source broker to the destination, with the same packet ids.
//
// Purpose: PUBLISH and PUBREL go one way, PUBACK, PUBREC and PUBCOMP come back, so the two brokers
// do the handshake with each other and QoS 2 is exactly once as long as both keep their session.
// All that is held here the source sends again on its next connection. Thread: pure. Limits: the
// destination's Receive Maximum; one message at a time after a failure, until one gets through.
#pragma once

#include <bitset>
#include <deque>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "broker/connectors/bridge_routes.h"
#include "broker/connectors/local_sessions.h"

namespace skein::connectors {

class Flow {
 public:
  Flow(const Spec& spec, bool inbound, Client* remote, LocalSessions* local, BridgeRoutes* routes)
      : inbound_(inbound),
        passes_retain_(inbound || spec.outgoing_retain),
        source_(inbound ? *remote : local->queue()),
        destination_(inbound ? local->queue() : *remote),
        local_(*local),
        routes_(*routes),
        window_(spec.window),
        refusals_(inbound ? UINT32_MAX : spec.max_refusals) {}

  // From the source.
  void OnPublish(Delivery delivery);
  void OnPubrel(PacketId id);
  // From the destination.
  void OnAnswer(const mqtt::Ack& ack);
  // To a destination that is ready. publishing: false: it only finishes handshakes. True: it has
  // filled the destination's output, and has more.
  bool Send(TimeMs now, bool publishing);

  // All that is unanswered goes again on the next connection.
  // reason: of its DISCONNECT, if any.
  void OnDestinationLost(mqtt::ReasonCode reason);
  // The source has a new session, and will not release what the old one has left.
  void ReleaseAll();
  // The source may connect again when this is not busy(): no answer may reach another connection.
  void OnSourceLost();
  // While the destination is not connected.
  bool Skip();

  bool busy() const { return answered_ < sent_ || awaited_pubcomps_ > 0; }
  bool in_handshakes() const { return !releases_.empty(); }
  // Messages wait, and none has got through since the destination was lost.
  bool stuck() const { return probing_ && !entries_.empty(); }
  size_t bytes() const { return bytes_; }
  TimeMs oldest() const {
    return entries_.empty() ? kNever : entries_.front().delivery.message->received_at();
  }

 private:
  enum class State : uint8_t { kWaiting, kSent, kBurying, kDone };
  struct Entry {
    Delivery delivery;
    absl::StatusOr<mqtt::MessagePtr> mapped;
    State state = State::kWaiting;
  };
  // The second half of QoS 2.
  enum class Release : uint8_t { kAwaited, kDue, kSent };

  Entry& At(uint64_t ordinal) { return entries_[ordinal - answered_]; }
  // Of QoS 0 beyond kMaxHeldQos0Bytes.
  void OnExcess(Delivery delivery);
  void Add(Delivery delivery);
  void SendReleases();
  void SendEntry(uint64_t ordinal, TimeMs now);
  void OnRefused(uint64_t ordinal, mqtt::ReasonCode reason);
  void Pass(uint64_t ordinal);
  void Bury(uint64_t ordinal, std::string_view why);
  // The source is answered in the order in which it has published [MQTT-4.6.0-2].
  void Finish(uint64_t ordinal);

  const bool inbound_;
  const bool passes_retain_;
  Client& source_;
  Client& destination_;
  LocalSessions& local_;
  BridgeRoutes& routes_;
  const uint16_t window_;
  Refusals refusals_;
  std::deque<Entry> entries_;
  size_t bytes_ = 0;
  uint64_t answered_ = 0;                               // the ordinal of the first entry
  uint64_t sent_ = 0;                                   // of the next one to look at
  absl::flat_hash_map<PacketId, uint64_t> unanswered_;  // their ordinals
  // Ordinals of the retained messages that OnExcess() took and that may still wait, by topic.
  absl::flat_hash_map<std::string, uint64_t> excess_;
  absl::flat_hash_map<PacketId, Release> releases_;
  std::deque<PacketId> pubrels_;  // in the source's order; the first awaited_pubcomps_ are sent
  size_t awaited_pubcomps_ = 0;
  std::bitset<65'536> open_;   // ids of the entries
  std::bitset<65'536> clean_;  // ids under which the destination has no older QoS 2 message
  bool probing_ = false;
  uint64_t forwarded_ = 0;  // on this connection of the destination
};

}  // namespace skein::connectors
