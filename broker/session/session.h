// The MQTT session behind a client id.
//
// Purpose: what outlives a network connection: subscriptions, both directions' handshakes, the
// queue, the will, the expiry interval. A session is durable when it is to survive its connection
// (expiry > 0, or clean session 0 in 3.x): then it is also recorded through SessionStore. A
// transient one dies with its connection. Owner and thread: its shard's SessionTable; confined to
// the shard. Pure: decisions come back as values. Limits: Limits (subscriptions, queue, window).
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "broker/access/tenants/names.h"
#include "broker/base/limits.h"
#include "broker/base/queue_rule.h"
#include "broker/base/timer_wheel.h"
#include "broker/base/types.h"
#include "broker/routing/fullness.h"
#include "broker/routing/subscription_table.h"
#include "broker/session/connector_ids.h"
#include "broker/session/inbound.h"
#include "broker/session/outbound.h"
#include "broker/session/queue_cursor.h"
#include "broker/session/queue_ids.h"
#include "broker/session/queue_notes.h"
#include "broker/session/store.h"

namespace skein::auth {
struct Principal;
}  // namespace skein::auth

namespace skein::session {

class QueuePayloads;

inline constexpr uint32_t kExpiryNever =
    UINT32_MAX;  // Session Expiry Interval 0xFFFFFFFF [MQTT-3.1.2.11.2]

// A will as the client gave it; the message is stamped anew when it is published.
struct Will {
  mqtt::MessagePtr message;
  uint32_t delay_seconds = 0;
  bool trusted = false;  // see WillRecord
  WillLoginPtr login = {};
  uint64_t watch = 0;  // 0: no shard watches its login, see WillLogins. It is not stored.
  uint16_t watch_shard = 0;
};

// The part of a durable session's queue that is in the store only. While the session is offline
// that is all of it, sent and waiting; a client that comes back is given it a page at a time.
struct StoredQueue {
  uint64_t messages = 0;
  uint64_t bytes = 0;
  QueueCursor cursor;   // of the client's pages
  uint64_t oldest = 1;  // no waiting message has a lower sequence
  Lsn last_lsn = {};    // of the newest record about it
  TimeMs since = 0;     // about when its oldest message came; not earlier than the broker's start

  Lsn removed_lsn = {};  // of the newest record about it that added no message
  uint32_t holes = 0;    // gaps that were made between its waiting messages
  // Whether QueueNotes::expiry covers it: not when it was loaded, until it has been read.
  enum class Expiries : uint8_t { kKnown, kUnknown, kNoneAtHead };
  Expiries expiries = Expiries::kKnown;
  uint16_t moving =
      0;              // groups whose messages leave it in order: its client is given none meanwhile
  uint32_t sent = 0;  // of `messages`, those that are in flight, or that a queue has lent
  uint32_t released = 0;  // of `sent`, those that only await PUBCOMP
};

// Whether a session may hold one more message; else the bound that says no.
enum class Room : uint8_t {
  kFree,
  kFull,               // max_queued_messages
  kFullBytes,          // max_queued_bytes
  kFullUser,           // max_user_queued_percent
  kFullConnector,      // max_connector_queued_bytes
  kFullTotal,          // max_total_queued_bytes: the publisher is to be told
  kGivesWay,           // max_total_queued_bytes: QueueNotes::cap
  kFullMemory,         // max_session_memory: the connection is to be closed
  kFullTenant,         // the tenant's max_queued_bytes: QueueNotes::tenant_cap
  kConnectorGivesWay,  // max_total_connector_bytes: QueueNotes::cap
};

// The bound is set for this queue, and is no quota that other queues share.
inline bool IsOwnBound(Room bound) {
  return bound == Room::kFull || bound == Room::kFullBytes || bound == Room::kFullConnector;
}

// The bounds of one queue, and what happens at them.
struct QueueBounds {
  uint64_t messages = 0;
  uint64_t bytes = 0;
  Room bytes_bound = Room::kFullBytes;  // which one that is
  bool drops_oldest = false;
  bool refuses = false;  // nothing is dropped

  // The newest message may wait even if messages in flight, which cannot be dropped, fill `bytes`.
  bool keeps_newest() const { return drops_oldest && !refuses && IsOwnBound(bytes_bound); }
};

class Session {
 public:
  // Index of the connection that serves the session, in its shard.
  using ConnectionSlot = uint32_t;
  static constexpr ConnectionSlot kOffline = UINT32_MAX;

  // token: unique on the node, marks this session's publishes for No Local.
  Session(std::string client_id, SessionSlot slot, uint64_t token);
  ~Session();

  static constexpr uint8_t kTimerKind = 1;
  // A queue that refuses takes so much beyond its bounds: publishers are refused where they are
  // connected, and what they sent before they knew has reached other subscribers.
  static constexpr uint64_t kUnderWayMessages = 65'536;
  static constexpr uint64_t kUnderWayBytes = uint64_t{64} << 20;

  const std::string& client_id() const { return client_id_; }
  // The same for a client id on every node; never 0.
  uint32_t client_hash() const { return client_hash_; }
  static uint32_t HashOf(std::string_view client_id);
  SessionSlot slot() const { return slot_; }
  uint64_t token() const { return token_; }

  bool of_connector() const { return IsConnectorId(client_id_); }
  bool of_queue() const { return IsQueueId(client_id_); }
  bool of_dead_letters() const { return IsDeadLettersId(client_id_); }
  bool of_client() const { return !of_connector() && !of_queue() && !of_stream; }
  bool connected() const { return connection != kOffline; }
  bool durable() const { return expiry_seconds > 0; }

  // The directions exist from their first QoS 1/2 message on, so that an idle session stays small.
  Outbound& outbound();
  Inbound& inbound();
  Outbound* outbound_if_any() { return outbound_.get(); }
  const Outbound* outbound_if_any() const { return outbound_.get(); }
  Inbound* inbound_if_any() { return inbound_.get(); }
  const Inbound* inbound_if_any() const { return inbound_.get(); }
  // About when the oldest message that waits came; kNever: none waits.
  TimeMs queued_since() const {
    if (outbound_ != nullptr && !outbound_->queue_empty())
      return outbound_->front().message->received_at();
    return stored.messages > (of_queue() ? stored.sent : 0) ? stored.since : kNever;
  }
  bool has_queued() const {
    return stored.messages > 0 || (outbound_ != nullptr && !outbound_->queue_empty());
  }
  // What may go to the client without waiting: nothing does, and the window is open in messages
  // and in bytes.
  [[gnu::always_inline]] bool SendsAtOnce(size_t window, const Limits& limits) const {
    if (stored.messages > 0 || outbound_ == nullptr) return stored.messages == 0 && window > 0;
    return outbound_->queue_empty() && outbound_->WindowOpen(window) &&
           outbound_->bytes() < WindowBytes(limits);
  }
  // Bytes in flight at which no more is sent.
  uint64_t WindowBytes(const Limits& limits) const {
    return std::min(MaxQueuedBytes(limits), limits.max_session_memory);
  }
  // Of what waits; the bytes also of what is in flight.
  uint64_t waiting_messages() const {
    return stored.messages + (outbound_ == nullptr ? 0 : outbound_->queued());
  }
  // Without the stored messages that are in flight. QueueBounds::messages bounds this number.
  uint64_t unsent_messages() const {
    return waiting_messages() - std::min<uint64_t>(stored.sent, stored.messages);
  }
  // As operators see them: the jobs that a queue has lent do not wait.
  uint64_t listed_messages() const { return of_queue() ? unsent_messages() : waiting_messages(); }
  uint64_t held_bytes() const {
    return stored.bytes + (outbound_ == nullptr ? 0 : outbound_->bytes());
  }
  QueueBounds Bounds(const Limits& limits) const;
  bool RefusesAtQuota(const Limits& limits) const;
  // A message that meets this bound is refused to its publisher; else a message is dropped.
  bool Refuses(Room bound, const Limits& limits) const;
  // Whether a message of `cost` bytes may wait. With the message itself, a large payload that a
  // quota counts already needs no room there.
  Room RoomFor(uint64_t cost, const Limits& limits, const mqtt::Message* message = nullptr) const;
  // The same for one that would be sent at once. It is kFree unless over_budget().
  Room RoomToSend(const mqtt::Message& message, const Limits& limits) const;
  [[gnu::always_inline]] bool over_budget() const {
    return budget_ != nullptr &&
           (budget_->may_exceed() ||
            (budget_->whole != nullptr && budget_->whole->used > budget_->whole->heavy_maximum()));
  }
  // The queues of its user have reached Limits::UserQueuedBytes().
  bool over_user_share() const {
    return budget_ != nullptr && budget_->account != nullptr &&
           budget_->charged() >= budget_->limit();
  }
  // Forgets what was in memory: the store has it.
  void DropOutbound() {
    next_packet_id_ = next_packet_id();
    outbound_.reset();
  }
  // Packet ids count through all connections of the session; see packet_ids.h.
  PacketId next_packet_id() const {
    return outbound_ == nullptr ? next_packet_id_ : outbound_->next_id();
  }
  void SetNextPacketId(PacketId id);

  // Bytes that are in the store only.
  void CountStored(uint64_t bytes) {
    stored.bytes += bytes;
    if (budget_ != nullptr) budget_->Add(bytes);
  }
  void UncountStored(uint64_t bytes) {
    stored.bytes -= bytes;
    if (budget_ != nullptr) budget_->Subtract(bytes);
  }
  // Large payloads that the store keeps once; see QueuePayloads.
  void AddPayload(const QueuedPayload& payload);
  // Returns false if that message has none.
  bool RemovePayload(uint64_t sequence);
  bool has_payloads() const { return payloads_ != nullptr; }
  const QueuePayloads* payloads() const { return payloads_.get(); }
  // held_bytes(), but of a payload that several queues hold only this queue's part.
  uint64_t weight() const;
  // About what the oldest waiting message of the store costs. Needs one.
  uint64_t OldestStoredCost() const;

  // Who counts what it holds from now on; at first nobody does.
  void SetBudget(std::shared_ptr<QueueBudget> budget);
  // What it holds counts towards the node's quota, which is not that of connectors.
  bool budgeted() const { return budget_ != nullptr && !budget_->of_connectors; }
  const QueueBudget& budget() const { return *budget_; }  // needs budgeted()

  QueueNotes& notes();
  const QueueNotes* notes_if_any() const { return notes_.get(); }
  std::span<const StreamReader> readers() const {
    return notes_ == nullptr ? std::span<const StreamReader>() : notes_->readers;
  }
  // Null: no other tenant's message has waited here.
  TenantPortions* portions() const { return notes_ == nullptr ? nullptr : notes_->portions.get(); }

  // The number of the next delivery of a durable session.
  uint64_t NextSequence() { return ++last_sequence_; }
  uint64_t last_sequence() const { return last_sequence_; }
  void RestoreSequence(uint64_t sequence) { last_sequence_ = std::max(last_sequence_, sequence); }

  // When the session must be looked at next while it is offline: the earlier of will and expiry;
  // kNever if neither.
  TimeMs NextDeadline() const;

  TimerEntry& timer() { return timer_; }

  using Subscriptions = absl::flat_hash_map<routing::FilterId, routing::SubscriptionHandle>;
  Subscriptions subscriptions;
  uint32_t subscription_bytes = 0;  // of their filters

  ConnectionSlot connection = kOffline;
  uint32_t expiry_seconds = 0;
  uint32_t match_position = 0;  // scratch of the matcher, see shard/matcher.h
  uint64_t match_stamp = 0;
  TimeMs connected_at = 0;     // its last connection began then, or earlier
  TimeMs expires_at = kNever;  // while offline
  TimeMs will_due = kNever;    // while offline, or kNever
  std::unique_ptr<Will> will;
  PackedLastSeen last_seen;  // empty while it is connected
  uint8_t version = 4;
  // Its messages are asked about one by one (broker/shard/kernel/access.h).
  bool check_each = false;
  bool asks_about_topics = false;  // its principal has answers
  // Restored, and its client has not been back: what it may do is not known.
  bool rules_unknown = false;
  // It is or was a member of shared groups.
  bool shares = false;
  // It has had no room for a while, so its groups prefer other members (groups::Backlog).
  bool lagging = false;
  bool awaits_room : 1 = false;       // see jobs::JobPuller
  bool had_retry : 1 = false;         // see groups/job_window.h
  bool had_replay : 1 = false;        // see retained::OutdatedTopics
  bool hid_own_retained : 1 = false;  // No Local has kept its retained message from it
  bool demoted : 1 = false;           // its filters lack answers, see TopicQuestions::OnDemoted()
  bool of_stream : 1 = false;         // see streams::Keeper, which keeps its bounds
  routing::Fullness fullness = routing::Fullness::kNone;  // as its routes say
  bool in_review = false;                                 // see ShardState::Review()
  uint32_t access_epoch = 0;  // of the rules its subscriptions were judged with
  uint32_t tenant = 0;        // its number in tenants::Seats; 0: it has none
  // Who the client is; null: anonymous. Stays while the session is offline.
  std::shared_ptr<const auth::Principal> principal;
  // Whose session it is; empty: an anonymous client's, which is anybody's.
  std::string_view user_name() const;
  std::string_view tenant_name() const {
    return tenant == 0 ? std::string_view() : tenants::TenantOfId(client_id_);
  }
  std::string_view holder() const { return tenants::HolderOf(client_id_, user_name()); }
  SessionKey key;  // number 0: the store does not know it
  StoredQueue stored;
  const QueueRule* rule = nullptr;  // one of ShardState::queue_rules; null: none matches
  PacketId recorded_packet_id = 1;  // next_packet_id() as the store has it

  bool recorded() const { return key.number != 0; }
  bool queues_qos0() const { return recorded() && rule != nullptr && rule->queues_qos0(); }

 private:
  uint64_t MaxQueuedBytes(const Limits& limits) const {
    return rule != nullptr && rule->max_queued_bytes != 0 ? rule->max_queued_bytes
                                                          : limits.max_queued_bytes;
  }

  PacketId next_packet_id_ = 1;  // while outbound_ is null
  std::string client_id_;
  std::shared_ptr<QueueBudget> budget_;
  std::unique_ptr<Outbound> outbound_;
  std::unique_ptr<QueuePayloads> payloads_;  // null: there are none
  std::unique_ptr<Inbound> inbound_;
  std::unique_ptr<QueueNotes> notes_;
  TimerEntry timer_;
  uint64_t token_;
  uint64_t last_sequence_ = 0;
  SessionSlot slot_;
  uint32_t client_hash_;
};

// When a session that goes offline at `now` expires.
TimeMs ExpiryDeadline(TimeMs now, uint32_t expiry_seconds);

// When its will is due: after the delay, or when the session ends if that is earlier [MQTT-3.1.2-8]
// [MQTT-3.1.3-9].
TimeMs WillDeadline(TimeMs now, uint32_t delay_seconds, uint32_t expiry_seconds);

}  // namespace skein::session
