// Messages from the broker to one client: the in-flight window and the queue behind it.
//
// Purpose: QoS 1 and 2 towards a subscriber. Messages enter in order, leave in order, keep their
// packet id until the handshake is over, and are sent again in the same order when the client
// returns [MQTT-4.4.0-1] [MQTT-4.6.0-1]. Owner and thread: its session, confined to the session's
// shard. Pure: no clock, no output; the caller sends what it returns. Limits: Session::Room(); the
// window is what the client and the operator allow, whichever is smaller. A message that is never
// acknowledged takes one place of the window and one packet id, and holds up no other message.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/base/ring.h"
#include "broker/base/types.h"
#include "broker/mqtt/constants.h"
#include "broker/session/delivery.h"
#include "broker/session/qos0_buffer.h"
#include "broker/session/queue_budget.h"

namespace skein::session {

class TenantPortions;

// A delivery whose handshake is over.
struct Finished {
  uint64_t sequence = 0;
  Lsn lsn = {};
  uint32_t cost = 0;
  uint64_t ticket = 0;  // see InFlight
};

class Outbound {
 public:
  enum class State : uint8_t {
    kDone,       // handshake over; a gap in the window
    kPublished,  // PUBLISH sent, PUBACK or PUBREC awaited
    kReleased,   // PUBREL sent, PUBCOMP awaited; the message itself is no longer needed
  };
  struct InFlight {
    Delivery delivery;
    PacketId id = 0;
    State state = State::kDone;
    bool outstanding = false;     // it counts against the Receive Maximum of this connection
    uint32_t retained_topic = 0;  // kReleased: the TopicHash() of a message that was retained
    uint64_t ticket = 0;          // by which the shard times its PUBACK; 0: it does not

    // Returns false if this answer is the client's protocol error. A PUBREC may be repeated.
    bool Accepts(mqtt::PacketType answer) const {
      if (answer == mqtt::PacketType::kPubcomp) return state == State::kReleased;
      return delivery.qos ==
             (answer == mqtt::PacketType::kPuback ? Qos::kAtLeastOnce : Qos::kExactlyOnce);
    }
    // From now on only PUBCOMP is awaited.
    void Release();
  };

  // budget: counts what is held here; outlives it. Null: nobody counts.
  explicit Outbound(QueueBudget* budget, PacketId next_id = 1)
      : budget_(budget), next_id_(next_id) {}
  ~Outbound() { Uncount(bytes_); }
  Outbound(const Outbound&) = delete;
  void SetBudget(QueueBudget* budget) {
    if (budget_ != nullptr) budget_->Subtract(bytes_);
    budget->Add(bytes_);
    budget_ = budget;
  }

  // portions: count the messages that wait here and have a Delivery::portion.
  void SetPortions(TenantPortions* portions) { portions_ = portions; }
  // Of all messages that wait or are in flight.
  uint64_t bytes() const { return bytes_; }

  // --- the window ---
  size_t in_flight() const { return unfinished_; }
  // A new message may be sent: all older ones have been, and the window has room.
  bool WindowOpen(size_t window) const {
    return outstanding_ < window && next_to_send_ == End() && unfinished_ < kMostInFlight;
  }
  // Assigns a packet id and puts the message in flight. Needs WindowOpen().
  InFlight& Send(Delivery delivery);
  // The packet id of the next message, unless that id is in flight.
  PacketId next_id() const { return next_id_; }
  void SetNextId(PacketId id);
  // The packet id of the newest message in flight.
  PacketId last_id() const { return window_[window_.size() - 1].id; }

  // When the client last completed a handshake, or a message entered the empty window.
  TimeMs moved_at() const { return std::max(moved_at_, acked_at_); }
  void NoteMove(TimeMs now) { moved_at_ = now; }
  TimeMs acked_at() const { return acked_at_; }
  void NoteAck(TimeMs now) { acked_at_ = now; }

  // The last job that was sent alone, see shard/groups/job_window.h.
  struct Suspect {
    TimeMs alone_until = 0;
    PacketId id = 0;         // 0: there was none
    bool is_newest = false;  // no job was sent after it
    bool is_last_delivery = false;
    uint32_t credit = 0;  // so many further suspects need not run alone on this connection
  };
  Suspect suspect;

  // What is in flight with this packet id, null if nothing.
  InFlight* Find(PacketId id);
  const InFlight* Find(PacketId id) const { return const_cast<Outbound*>(this)->Find(id); }
  // The next one to send again, in the order of first sending; null when there is none or the
  // window is full.
  InFlight* NextToResend(size_t window);
  // Its delivery, whatever the window; it stays the next one.
  const Delivery* PeekResend() const;
  // Ends a handshake that is complete or cannot go on.
  Finished Discard(InFlight* entry) { return Finish(entry); }
  // Puts back what was in flight on an earlier connection, to be sent again; ids in the order they
  // were sent, before anything new is sent.
  void Restore(Delivery delivery, PacketId id, State state);

  // A retained message of the topic is in flight with at least this QoS.
  bool RetainedInFlight(std::string_view topic, Qos least) const;
  // The TopicHash() of each.
  std::vector<uint32_t> RetainedTopicsInFlight() const;
  // How many messages have left the queue and the buffer for the client.
  uint64_t sent() const { return End() + unbuffered_; }

  // --- QoS 0 ---
  // In the buffer, or in the window.
  bool has_qos0() const { return qos0_ > 0; }
  void Buffer(Delivery delivery);
  Qos0Buffer::Bytes buffered() const {
    return buffer_ == nullptr ? Qos0Buffer::Bytes() : buffer_->bytes();
  }
  // Null: it is empty.
  std::unique_ptr<Qos0Buffer> TakeBuffer();
  // A delivery that is in the window, or about to be, goes out with QoS 0. Nobody acknowledges it:
  // it stays while an older message of its topic may be sent again, and then follows that message.
  void LowerToQos0(Delivery* delivery);
  // Finishes the QoS 0 entries that need not stay. unwritten: so many of the newest entries are not
  // in the output yet.
  std::vector<Finished> FinishQos0(size_t unwritten);

  // --- the queue behind it ---
  bool queue_empty() const { return queue_.empty(); }
  size_t queued() const { return queue_.size(); }
  uint64_t queued_bytes() const { return queued_bytes_; }
  void Enqueue(Delivery delivery);
  const Delivery& front() const { return queue_[0]; }
  Delivery TakeFront();
  Delivery TakeBack();
  // Returns nothing if no message with this sequence waits here.
  std::optional<Delivery> Take(uint64_t sequence);

  // --- what other clients may have ---
  // Takes out what waits and came through the shared group, the oldest `most` of it.
  std::vector<Delivery> TakeWaiting(std::string_view group, size_t most = SIZE_MAX);
  // The session is over: takes out what waits and came through any group, and of QoS 1 also what
  // was sent. In order.
  std::vector<Delivery> TakeShared();

  // Each message that is in flight (with its packet id) or waits (0), in order, until `visit` says
  // false.
  template <typename F>
  void ForEach(F visit) const {
    for (size_t i = 0; i < window_.size(); ++i) {
      if (window_[i].state != State::kDone && !visit(window_[i].delivery, window_[i].id)) return;
    }
    for (size_t i = 0; i < queue_.size(); ++i) {
      if (!visit(queue_[i], PacketId{0})) return;
    }
  }

  // The messages of the shared group `from` become those of `to`.
  void Regroup(std::string_view from, const routing::ShareRef& to) {
    for (size_t i = 0; i < window_.size(); ++i) {
      if (window_[i].delivery.share.text() == from) window_[i].delivery.share = to;
    }
    for (size_t i = 0; i < queue_.size(); ++i) {
      if (queue_[i].share.text() == from) queue_[i].share = to;
    }
  }

  // No message is in that portion any more. The caller empties the portion.
  void ForgetPortion(uint16_t portion) {
    for (size_t i = 0; i < window_.size(); ++i) {
      if (window_[i].delivery.portion == portion) window_[i].delivery.portion = 0;
    }
    for (size_t i = 0; i < queue_.size(); ++i) {
      if (queue_[i].portion == portion) queue_[i].portion = 0;
    }
  }

  // What window and queue hold together.
  struct Contents {
    uint64_t messages = 0;
    uint64_t bytes = 0;
    uint32_t released = 0;
    uint64_t first_sequence = 0;  // 0 = there is nothing
    uint64_t first_waiting = 0;   // the queue's first, 0 = it is empty
  };
  Contents contents() const;
  // Aborts if the counts differ from the messages, or stored messages are out of order.
  void CheckInvariants(bool recorded) const;

 private:
  using Ordinals = absl::flat_hash_map<PacketId, uint64_t>;

  // Together they are fewer than all packet ids, so consecutive ids in the window are distinct.
  static constexpr size_t kMostInFlight = 65'000;
  static constexpr size_t kMostGaps = 512;

  uint64_t End() const { return first_ + window_.size(); }
  size_t gaps() const { return window_.size() - unfinished_; }
  // Returns true if the ids in the window count up to next_id_ without a break.
  bool IdsAreConsecutive() const;
  // Moves next_id_ to an id that is not in flight, and enters it into ordinals_.
  void ReserveFreeId();
  void ReleaseId(PacketId id);
  // Returns the index in window_ by ordinals_, or the window's size if the id is not in flight.
  size_t LookUp(PacketId id) const;
  void CloseGaps();
  void BuildOrdinals();
  // Of the first `written` entries, returns those of QoS 0 that need not stay.
  std::vector<InFlight*> ReviewQos0(size_t written);
  Finished Finish(InFlight* entry);
  void Count(uint64_t bytes) {
    bytes_ += bytes;
    if (budget_ != nullptr) budget_->Add(bytes);
  }
  void Uncount(uint64_t bytes) {
    bytes_ -= bytes;
    if (budget_ != nullptr) budget_->Subtract(bytes);
  }
  template <typename Pick>
  void TakeQueued(Pick pick, std::vector<Delivery>* taken);

  Ring<InFlight> window_;  // in the order of sending; the first one is not kDone
  // Of the unfinished entries. Null while the ids in the window are consecutive, as is usual.
  std::unique_ptr<Ordinals> ordinals_;
  Ring<Delivery> queue_;
  std::unique_ptr<Qos0Buffer> buffer_;
  QueueBudget* budget_;
  TenantPortions* portions_ = nullptr;
  uint64_t bytes_ = 0;
  uint64_t queued_bytes_ = 0;
  uint64_t first_ = 0;         // ordinal of the window's first entry
  uint64_t next_to_send_ = 0;  // ordinal: entries before it were sent on this connection
  uint64_t unbuffered_ = 0;
  TimeMs moved_at_ = 0;
  TimeMs acked_at_ = 0;
  uint32_t qos0_ = 0;
  uint32_t unfinished_ = 0;
  uint32_t outstanding_ = 0;  // see InFlight
  PacketId next_id_;
  bool review_qos0_ = false;  // ReviewQos0() may have a new result
};

}  // namespace skein::session
