// Clients of one node whose session lives on another.
//
// Purpose: at the edge, where the client is connected, a Relay moves bytes between the network
// connection and the peer; at the owner, a RelayTransport makes them look like a connection. The
// protocol is spoken by the owner alone. Thread: confined to the shard. Limits: kRelayWindow bytes
// each way are under way, fewer from a client that has not logged in, to the owner as many as came
// with RelayOpen if these are more; the sender then waits for credit, so a client that does not
// read holds up itself only. A peer that sends more than it may, or gives more credit than there
// can be, breaks the protocol. The owner uses less of its credit while many clients get much at
// once: see RelayRoom.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <variant>

#include "broker/net/transport.h"
#include "broker/topology/mail.h"
#include "broker/topology/peers.h"

namespace skein::shard::clients {

inline constexpr uint64_t kRelayWindow = 256 * 1024;
inline constexpr uint64_t kRelayLoginWindow = 16 * 1024;
// An edge gives credit back when the client has taken so much.
inline constexpr uint64_t kRelayStep = kRelayWindow / 4;

// What the relayed clients of one shard and one edge may copy together. Without it, one large
// message for thousands of them would be in memory a window for each, at both ends.
struct RelayRoom {
  static constexpr uint64_t kTurnBytes = 512 * 1024;
  static constexpr uint64_t kSpareBytes = 2 * 1024 * 1024;
  // A write of less needs no room in the turn.
  static constexpr uint64_t kSmallWrite = 8 * 1024;

  uint64_t turn = kTurnBytes;    // left in this turn
  uint64_t spare = kSpareBytes;  // for what clients have under way beyond kRelayStep each
};

using RelayMail = std::variant<RelayOpen, RelayData, RelayCredit, RelayEnd>;

// Mail of a relay is for RelayedClients at the owner, or else for Relays at the edge.
inline bool IsForOwner(const RelayMail& mail) {
  if (const auto* data = std::get_if<RelayData>(&mail)) return data->to_owner;
  if (const auto* credit = std::get_if<RelayCredit>(&mail)) return credit->to_owner;
  if (const auto* end = std::get_if<RelayEnd>(&mail)) return end->to_owner;
  return std::get<RelayOpen>(mail).returned_after == 0;
}

// Bytes that come in at one end and go at the other.
class RelayBuffer {
 public:
  size_t size() const { return bytes_.size() - gone_; }
  bool empty() const { return size() == 0; }
  char* data() { return bytes_.data() + gone_; }
  void Append(std::string_view more) {
    // Thousands of slow clients each have one: it takes little more than what waits.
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
  static constexpr size_t kKept = 4'096;  // memory of a connection at rest

  std::string bytes_;
  size_t gone_ = 0;
};

// At the edge.
struct Relay {
  uint64_t id = 0;  // generation and slot
  int fd = -1;
  std::unique_ptr<net::Transport> transport;  // null: plain TCP
  uint16_t listener = 0;
  ShardAddress owner;  // where the session is
  std::string user_name;
  uint64_t proof = 0;              // see auth::Grant
  RelayBuffer out;                 // for the client
  uint64_t window = kRelayWindow;  // the most that credit can be
  uint64_t credit = 0;             // bytes that may still go to the owner
  uint64_t earned = 0;             // bytes for the client that are gone, and not told yet
  uint64_t sent = 0;               // bytes that have gone to the owner
  bool ending = false;             // the owner has finished
  bool shut = false;               // and the client has been told
  bool left = false;               // the client has closed, and the owner has yet to answer that
  bool read_armed = true;
  bool write_armed = false;
};

// At the owner. The descriptor of its connection is -1.
class RelayTransport final : public net::Transport {
 public:
  RelayTransport(RelayOpen* open, ShardAddress edge,
                 std::shared_ptr<RelayRoom> room = std::make_shared<RelayRoom>())
      : room_(std::move(room)),
        relay_(open->relay),
        edge_(edge),
        peer_(open->peer),
        listener_(std::move(open->listener)),
        certificate_(std::move(open->certificate)),
        window_(std::max<uint64_t>(kRelayLoginWindow, open->unread.size())),
        received_(open->unread.size()) {
    in_.Append(open->unread);
  }
  ~RelayTransport() override { SetCredit(kRelayWindow); }

  // From the edge. False: more than it may send.
  bool Feed(std::string_view bytes) {
    if (bytes.size() > window_ - std::min<uint64_t>(window_, in_.size())) return false;
    in_.Append(bytes);
    received_ += bytes.size();
    return true;
  }
  // The client has closed; what it has sent is read first.
  void EndInput() { ended_ = true; }
  // False: more than there can be.
  bool AddCredit(uint64_t bytes) {
    if (bytes > kRelayWindow - credit_) return false;
    SetCredit(credit_ + bytes);
    return true;
  }
  // The client has logged in.
  void WidenWindow() {
    const uint64_t wide = std::max(window_, kRelayWindow);
    consumed_ += wide - std::exchange(window_, wide);
  }
  // For the edge: what is to be sent now.
  std::string TakeOutput() { return std::exchange(out_, {}); }
  // The same of credit; none until a quarter of the window is used.
  uint64_t TakeConsumed() { return consumed_ < window_ / 4 ? 0 : std::exchange(consumed_, 0); }
  bool TakeShutdown() { return std::exchange(shut_, false); }
  // True once when a write has found no room in the turn; again only after EndWait().
  bool BeginWait() { return std::exchange(starved_, false) && !std::exchange(waiting_, true); }
  void EndWait() { waiting_ = false; }

  uint64_t relay() const { return relay_; }
  uint64_t received() const { return received_; }
  uint64_t window() const { return window_; }
  std::string_view unread() { return {in_.data(), in_.size()}; }
  ShardAddress edge() const { return edge_; }
  const std::string& listener() const { return listener_; }  // its name at the edge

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
  std::string_view failure() const override { return {}; }

 private:
  uint64_t BeyondStep() const { return std::max(kRelayWindow - credit_, kRelayStep) - kRelayStep; }
  void SetCredit(uint64_t credit) {
    room_->spare += BeyondStep();
    credit_ = credit;
    room_->spare -= BeyondStep();
  }

  const std::shared_ptr<RelayRoom> room_;
  const uint64_t relay_;
  const ShardAddress edge_;
  const net::PeerAddress peer_;
  const std::string listener_;
  const std::unique_ptr<CertificateIdentity> certificate_;
  uint64_t window_;  // what may be under way from the client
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
