// Clients of one node whose session lives on another.
//
// Purpose: at the edge, where the client is connected, a Relay moves bytes between the network
// connection and the peer. At the owner, a RelayTransport makes the bytes look like a connection.
// The owner speaks MQTT, except for the publishes that EdgeRouter takes. Thread: confined to the
// shard. Limits: kRelayWindow bytes are in flight each way, and kRelayLoginWindow from a client
// that has not logged in. A larger RelayOpen widens the window towards the owner. A sender without
// credit waits, so a client that does not read delays only itself. A peer that exceeds its credit,
// or grants more than the window, breaks the protocol. The owner uses less of its credit while many
// clients get much at once: see RelayRoom.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "broker/access/tenants/tenant.h"
#include "broker/base/ring.h"
#include "broker/mqtt/packet_ends.h"
#include "broker/net/transport.h"
#include "broker/shard/kernel/connection_table.h"
#include "broker/shard/topology/mail.h"

namespace skein::shard::clients {

inline constexpr uint64_t kRelayWindow = 256 * 1024;
inline constexpr uint64_t kRelayLoginWindow = 16 * 1024;
// An edge returns credit each time it has written this many bytes to the client.
inline constexpr uint64_t kRelayStep = kRelayWindow / 4;

// The output budget that one shard's relayed clients from one edge share. Without it, one large
// message for thousands of clients would take a window of memory for each, at both ends.
struct RelayRoom {
  static constexpr uint64_t kTurnBytes = 512 * 1024;
  static constexpr uint64_t kSpareBytes = 2 * 1024 * 1024;
  // A smaller write does not count against `turn`.
  static constexpr uint64_t kSmallWrite = 8 * 1024;

  uint64_t turn = kTurnBytes;    // left in this turn
  uint64_t spare = kSpareBytes;  // for bytes in flight beyond kRelayStep a client
};

using RelayMail =
    std::variant<RelayOpen, RelayData, RelayCredit, RelayEnd, RelayPermit, RelayTraffic>;

// Mail of a relay is for RelayedClients at the owner, or else for Relays at the edge.
inline bool IsForOwner(const RelayMail& mail) {
  if (const auto* data = std::get_if<RelayData>(&mail)) return data->to_owner;
  if (const auto* credit = std::get_if<RelayCredit>(&mail)) return credit->to_owner;
  if (const auto* end = std::get_if<RelayEnd>(&mail)) return end->to_owner;
  if (const auto* open = std::get_if<RelayOpen>(&mail)) return open->returned_after == 0;
  if (const auto* permit = std::get_if<RelayPermit>(&mail)) return permit->returned;
  return std::holds_alternative<RelayTraffic>(mail);
}

// A FIFO buffer of bytes.
class RelayBuffer {
 public:
  size_t size() const { return bytes_.size() - gone_; }
  bool empty() const { return size() == 0; }
  std::string_view view() const { return std::string_view(bytes_).substr(gone_); }
  char* data() { return bytes_.data() + gone_; }
  void Append(std::string_view more) {
    // Grows by only a quarter, because thousands of slow clients may each have a buffer.
    if (bytes_.size() + more.size() > bytes_.capacity()) {
      std::string larger;
      larger.reserve(size() + size() / 4 + more.size());
      bytes_.swap(larger.append(bytes_, gone_));
      gone_ = 0;
    }
    bytes_.append(more);
  }
  void Consume(size_t count) {
    gone_ += count;
    if (gone_ < bytes_.size()) return;
    bytes_.clear();
    gone_ = 0;
    if (bytes_.capacity() > kKept) bytes_.shrink_to_fit();
  }

 private:
  static constexpr size_t kKept = 4'096;  // capacity that an idle connection keeps

  std::string bytes_;
  size_t gone_ = 0;
};

// What EdgeRouter keeps of a client, from its first permit on.
struct Bypass {
  static constexpr size_t kMostTopics = 32;  // that the edge remembers as permitted

  enum class State : uint8_t {
    kRelaying,  // all bytes go to the owner
    kRouting,   // the permit is in force
    kDraining,  // it has ended, but routed publishes still wait for answers
  };
  // A QoS 1 PUBLISH that the edge has routed and not acknowledged.
  struct Routed {
    enum class Answer : uint8_t { kNone, kSafe, kRefused };

    uint32_t serial = 0;
    uint32_t bytes = 0;
    size_t topic_hash = 0;
    PacketId packet_id = 0;
    bool matched = false;
    Answer answer = Answer::kNone;
    int64_t since = 0;  // in microseconds; 0: it is not timed
  };

  // Packets for the owner that wait until the routed publishes are answered.
  struct Blocked {
    size_t bytes = 0;
    bool holds_qos0 = false;      // QoS 0 must not overtake one of them
    bool follows_routed = false;  // one of them has the topic and QoS of a routed publish
  };

  size_t input_bytes() const { return kept.size() + partial.size(); }
  size_t memory() const {
    size_t bytes = sizeof(Bypass) + input_bytes() + (routed.size() * sizeof(Routed));
    for (const std::string& topic : topics)
      bytes += topic.size();
    return bytes;
  }
  mqtt::ProtocolVersion version() const {
    return permit.v5 ? mqtt::ProtocolVersion::k5 : mqtt::ProtocolVersion::k311;
  }

  State state = State::kRelaying;
  bool listed = false;  // for the next report
  uint32_t epoch = 0;   // of the EdgeRouter, when `topics` were permitted
  session::PartitionId partition = 0;
  mqtt::PacketEnds output;
  Ring<Routed> routed;
  RelayBuffer kept;     // the packets of `routed`, and then the blocked ones
  RelayBuffer partial;  // the beginning of a packet
  Blocked blocked;
  RelayTraffic unreported;
  RelayPermit permit;
  std::shared_ptr<const tenants::Tenant> tenant;  // null: the client has none
  tenants::Tenant::Counters* tenant_counters = nullptr;
  std::vector<std::string> topics;
};

// At the edge.
struct Relay {
  enum class ClientSide : uint8_t {
    kConnected,
    kReset,    // it takes no more output, but input that is kHeldBack is still read
    kLeaving,  // it has closed; the owner hears of that when has_routed() is false
    kLeft,     // the owner has yet to answer
  };
  enum class Input : uint8_t {
    kOpen,
    kHeldBack,  // routed publishes have filled the window, and the socket was not empty since
    kEnded,     // read to its end; the owner hears of that when has_routed() is false
    kComplete,  // the owner knows
  };
  enum class OwnerSide : uint8_t {
    kServing,
    kReturning,  // it is asked to return the client again when has_routed() is false
    kFinished,   // its last output is being written
    kShut,       // and the socket's write side is shut down
  };

  bool left() const { return client_side != ClientSide::kConnected; }
  bool ending() const { return owner_side >= OwnerSide::kFinished; }
  uint32_t slot() const { return static_cast<uint32_t>(id); }
  // Bytes that may be read from the client. What the edge keeps may still have to go to the owner.
  uint64_t readable() const { return credit - (bypass == nullptr ? 0 : bypass->input_bytes()); }
  bool reads() const { return input <= Input::kHeldBack && readable() > 0; }
  bool has_routed() const { return bypass != nullptr && !bypass->routed.empty(); }

  uint64_t id = 0;  // generation and slot
  int fd = -1;
  std::unique_ptr<net::Transport> transport;  // null: plain TCP
  uint16_t listener = 0;
  ShardAddress owner;  // where the session is
  TimeMs started_at = 0;
  std::string user_name;
  uint64_t proof = 0;              // see auth::Grant
  RelayBuffer out;                 // for the client
  uint64_t window = kRelayWindow;  // the upper limit of `credit`
  uint64_t credit = 0;             // bytes that may still go to the owner
  uint64_t earned = 0;             // bytes written to the client and not yet credited
  uint64_t sent = 0;               // bytes that have gone to the owner
  uint64_t connect_bytes = 0;      // the first of them
  uint64_t inserted = 0;  // bytes of `out` that the edge has added, and that earn no credit
  std::unique_ptr<Bypass> bypass;
  std::shared_ptr<const auth::WatchedLogin> watched;
  TimeMs expires_at = kNever;  // of the watched login, as its owner knows it
  ClientSide client_side = ClientSide::kConnected;
  OwnerSide owner_side = OwnerSide::kServing;
  Input input = Input::kOpen;
  bool answered = false;  // the owner has sent bytes for the client
  bool read_armed = true;
  bool write_armed = false;
};

// At the owner. The descriptor of its connection is -1.
class RelayTransport final : public RelayedTransport {
 public:
  RelayTransport(RelayOpen* open, ShardAddress edge,
                 std::shared_ptr<RelayRoom> room = std::make_shared<RelayRoom>())
      : room_(std::move(room)),
        edge_(edge),
        peer_(open->peer),
        certificate_(std::move(open->certificate)),
        anchor_(open->anchor),
        window_(std::max<uint64_t>(kRelayLoginWindow, open->unread.size())),
        received_(open->unread.size()) {
    relay_id = open->relay;
    edge_listener = std::move(open->listener);
    in_.Append(open->unread);
  }
  ~RelayTransport() override { SetCredit(kRelayWindow); }

  // Adds bytes from the edge. Returns false if they exceed the window.
  bool Feed(std::string_view bytes) {
    if (bytes.size() > window_ - std::min<uint64_t>(window_, in_.size())) return false;
    in_.Append(bytes);
    received_ += bytes.size();
    return true;
  }
  // The client has closed; what it has sent is read first.
  void EndInput() { ended_ = true; }
  // Returns false if the credit would exceed the window.
  bool AddCredit(uint64_t bytes) {
    if (bytes > kRelayWindow - credit_) return false;
    SetCredit(credit_ + bytes);
    return true;
  }
  // Call when the client has logged in.
  void WidenWindow() {
    const uint64_t wide = std::max(window_, kRelayWindow);
    consumed_ += wide - std::exchange(window_, wide);
  }
  // Returns the bytes to send to the edge now.
  std::string TakeOutput() { return std::exchange(out_, {}); }
  // Returns the credit to send to the edge now: 0 until a quarter of the window is used.
  uint64_t TakeConsumed() { return consumed_ < window_ / 4 ? 0 : std::exchange(consumed_, 0); }
  bool TakeShutdown() { return std::exchange(shut_, false); }
  // Returns true if a write found RelayRoom::turn used up, but only once until EndWait().
  bool BeginWait() { return std::exchange(starved_, false) && !std::exchange(waiting_, true); }
  void EndWait() { waiting_ = false; }

  uint64_t relay() const { return relay_id; }
  uint64_t received() const { return received_; }
  uint64_t window() const { return window_; }
  std::string_view unread() { return {in_.data(), in_.size()}; }
  ShardAddress edge() const { return edge_; }

  net::IoResult Read(char* buffer, size_t size) override {
    const size_t bytes = std::min(size, in_.size());
    if (bytes == 0) return {ended_ ? net::IoStatus::kClosed : net::IoStatus::kWouldBlock};
    std::memcpy(buffer, in_.data(), bytes);
    in_.Consume(bytes);
    consumed_ += bytes;
    return {net::IoStatus::kOk, bytes};
  }
  net::IoResult Write(const iovec* parts, int count) override {
    uint64_t wanted = 0;
    for (int i = 0; i < count; ++i)
      wanted += parts[i].iov_len;
    const uint64_t unused = kRelayStep - std::min(kRelayStep, kRelayWindow - credit_);
    const uint64_t taken = std::min({wanted, credit_, unused + room_->spare});
    if (taken == 0) return {net::IoStatus::kWouldBlock};
    if (wanted >= RelayRoom::kSmallWrite) {
      starved_ = room_->turn == 0;
      if (starved_) return {net::IoStatus::kWouldBlock};
      room_->turn -= std::min(room_->turn, taken);
    }
    for (uint64_t left = taken; left > 0; ++parts) {
      const size_t bytes = std::min<uint64_t>(parts->iov_len, left);
      out_.append(static_cast<const char*>(parts->iov_base), bytes);
      left -= bytes;
    }
    SetCredit(credit_ - taken);
    return {net::IoStatus::kOk, taken};
  }
  net::IoResult Flush() override { return {net::IoStatus::kOk}; }
  bool wants_write() const override { return false; }
  bool has_input() const override { return !in_.empty() || ended_; }
  bool handshaking() const override { return false; }
  void Shutdown() override { shut_ = true; }
  const net::PeerAddress* peer() const override { return &peer_; }
  const CertificateIdentity* certificate() const override { return certificate_.get(); }
  uint64_t anchor() const override { return anchor_; }
  std::string_view failure() const override { return {}; }

 private:
  uint64_t BeyondStep() const { return std::max(kRelayWindow - credit_, kRelayStep) - kRelayStep; }
  void SetCredit(uint64_t credit) {
    room_->spare += BeyondStep();
    credit_ = credit;
    room_->spare -= BeyondStep();
  }

  const std::shared_ptr<RelayRoom> room_;
  const ShardAddress edge_;
  const net::PeerAddress peer_;
  const std::unique_ptr<CertificateIdentity> certificate_;
  const uint64_t anchor_;
  uint64_t window_;  // bytes that may be in flight from the client
  uint64_t received_;
  bool ended_ = false;
  RelayBuffer in_;
  std::string out_;
  uint64_t credit_ = kRelayWindow;
  uint64_t consumed_ = 0;
  bool starved_ = false;
  bool waiting_ = false;
  bool shut_ = false;
};

}  // namespace skein::shard::clients
