// The port through which a shard makes durable sessions durable.
//
// Purpose: a durable session is a stream of records and the state that follows from applying them.
// A shard appends records while it works through a tick and commits once at its end; a promise to a
// client (PUBACK, SUBACK, CONNACK ...) that depends on a record is held back until durable() has
// reached the record's number. The messages a session waits for stay in the store: the shard knows
// only how many they are, and reads them a page at a time when a client comes for them.
// Thread: one instance a shard, confined to it. An implementation with threads of its own wakes the
// shard's loop when durable() moved or a page came. Sessions can be read at any time, also of a
// partition that the shard has just got. Errors: an implementation that cannot keep what it was
// given aborts the process; a retry would make the promise a lie.
#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "broker/base/entry_kind.h"
#include "broker/base/types.h"
#include "broker/base/will_login.h"
#include "broker/mqtt/message.h"
#include "broker/routing/subscription_table.h"
#include "broker/session/delivery.h"
#include "broker/session/last_seen.h"
#include "broker/session/lsn.h"
#include "broker/session/queue_budget.h"
#include "broker/session/streams.h"

namespace skein::replication {
class Logs;
}

namespace skein::session {

// A slice of the durable sessions: hash(client id) % partition count.
using PartitionId = uint32_t;

// In the place of a partition: entries that belong to this node alone. They are in no log that
// another node gets.
inline constexpr PartitionId kNodeEntries = 0xFFFF;

// Names a durable session in the store: its partition, and a number that is unique there and never
// used again.
struct SessionKey {
  PartitionId partition = 0;
  uint64_t number = 0;  // 0 = the store does not know the session
  auto operator<=>(const SessionKey&) const = default;
};

struct WillRecord {
  mqtt::MessagePtr message;
  uint32_t delay_seconds = 0;
  // Rules that came with the credentials had a say. They are not stored, see WillLogin.
  bool trusted = false;
  WillLoginPtr login = {};
};

// --- records -------------------------------------------------------------------------------------
// A client connected: creates the session if there is none. A will replaces the one before.
struct Connected {
  std::string_view client_id;
  uint32_t expiry_seconds = 0;
  uint8_t version = 4;
  std::optional<WillRecord> will;
  std::string user_name = {};  // see SessionImage
  uint64_t account = 0;        // the same
  std::shared_ptr<const LastSeen> last_seen = {};
  bool of_stream = false;
};

// The connection ended. The will, if still wanted, is due at will_due (kNever: not wanted).
struct Disconnected {
  TimeMs at = 0;
  uint32_t expiry_seconds = 0;
  TimeMs will_due = kNever;
  std::shared_ptr<const LastSeen> last_seen = {};
};
struct WillDone {};
// The session is over, with all that belongs to it.
struct Ended {};
struct Subscribed {
  std::string_view filter;  // as in SUBSCRIBE
  routing::SubscriptionOptions options;
  // See ReplayMark; none: its retained replay is over.
  std::optional<std::string> replay_after = {};
  std::string reader = {};  // EncodeStreamReader(); empty: it is none.
};
struct Unsubscribed {
  std::string_view filter;
};
// A message entered the session's queue; sequences ascend. packet_id: it was sent with it at once,
// 0 = it waits. qos is 1 for a QoS 0 message that waits behind a retained one of its topic.
struct Enqueued {
  uint64_t sequence = 0;
  mqtt::MessagePtr message;
  std::span<const uint32_t> subscription_ids;
  Qos qos = Qos::kAtLeastOnce;
  bool retain = false;
  PacketId packet_id = 0;
  routing::ShareRef share{};  // the shared group that it came through, if any
  uint32_t counted = 0;       // Delivery::cost; 0: that of the message
  bool of_queue = false;      // `share` is the group of a declared queue; the Journal sets it

  uint64_t cost() const { return counted != 0 ? counted : message->cost(); }
};
// It was sent with this packet id. Messages are sent in the order of their sequences.
struct Sent {
  uint64_t sequence = 0;
  PacketId packet_id = 0;
  // The record is repeated when a job's delivery has failed.
  uint32_t delivery = 0;  // the number of the next one
};
// PUBREC came for it.
struct Released {
  uint64_t sequence = 0;
};
// Its handshake is over, or it was dropped (expired, too large): it leaves the queue. cost: as the
// message counted in the queue.
struct Completed {
  uint64_t sequence = 0;
  uint64_t cost = 0;
};
// All waiting messages with a lower sequence leave the queue, but for those that were sent: the
// queue was full. cost: what they counted, or an estimate.
struct DroppedOldest {
  uint64_t below = 0;
  uint64_t messages = 0;
  uint64_t cost = 0;
};
// A stream's message loses its content. It still counts as one message of the queue, without bytes,
// but no page shows it. The fields are those of its StoredDelivery.
struct Erased {
  uint64_t sequence = 0;
  uint64_t cost = 0;
  std::string_view topic;
  uint64_t body = 0;
};
// The packet id of the next message to the client; see packet_ids.h.
struct NextPacketId {
  PacketId packet_id = 0;
};
// QoS 2 PUBLISH taken from the client, not yet released; and released by PUBREL. once: names the
// message to other nodes, however often it is sent; 0: it went to none. It is odd where it was
// taken, and what goes to sessions of that node is safe; even where the session has moved to since.
struct InboundTaken {
  PacketId packet_id = 0;
  uint64_t once = 0;
  bool operator==(const InboundTaken&) const = default;
};
struct InboundReleased {
  PacketId packet_id = 0;
};

// State of the broker itself, by kind and key within the partition; it belongs to no session, so
// SessionKey::number is 0. Entries that are appended one after the other reach a copy together or
// not at all.
struct PutEntry {
  EntryKind kind = EntryKind::kOnline;
  std::string_view key;
  std::string_view value;
  mqtt::MessagePtr message = {};  // of a will, or a scheduled one
  uint64_t revision = 0;          // these two: see catalog::Entry
  uint64_t created = 0;
};
struct EraseEntry {
  EntryKind kind = EntryKind::kOnline;
  std::string_view key;
};

using RecordBody = std::variant<Connected, Disconnected, WillDone, Ended, Subscribed, Unsubscribed,
                                Enqueued, Sent, Released, Completed, DroppedOldest, InboundTaken,
                                InboundReleased, PutEntry, EraseEntry, NextPacketId, Erased>;

// --- the state that follows ----------------------------------------------------------------------
// A retained replay that is not over.
struct ReplayMark {
  std::string filter;
  std::string after;  // the session has the topics up to this one; empty: none
};

// What the store tells of a session. Its queue stays there.
struct SessionImage {
  SessionKey key;
  std::string client_id;
  // Whose session it is, and whose rights count for its will; empty: an anonymous client's, which
  // is anybody's.
  std::string user_name;
  uint64_t account = 0;  // auth::Account::id of a built-in user; 0: it is none
  uint32_t expiry_seconds = 0;
  uint8_t version = 4;
  bool of_stream = false;
  TimeMs disconnected_at = kNever;  // kNever: it was connected when the records end
  PackedLastSeen last_seen;         // of the last Connected or Disconnected, if it had one
  std::optional<WillRecord> will;
  TimeMs will_due = kNever;
  absl::InlinedVector<std::pair<std::string, routing::SubscriptionOptions>, 1> subscriptions;
  std::vector<ReplayMark> replays;
  std::vector<StreamReader> readers;
  std::vector<InboundTaken> inbound;
  // The queue, sent and waiting: from which sequence on, the highest so far, how many, what they
  // cost. last_sent: no waiting message has a lower sequence; 0 = none was sent.
  uint64_t first_sequence = 1;
  uint64_t last_sequence = 0;
  uint64_t last_sent = 0;
  uint64_t queued_messages = 0;
  uint64_t queued_bytes = 0;
  PacketId next_packet_id = 0;          // of the last NextPacketId; 0: there was none
  uint32_t sent_messages = 0;           // of queued_messages
  uint32_t released_messages = 0;       // of sent_messages
  std::vector<QueuedPayload> payloads;  // those that the store keeps once, in order
};

// One message of a page.
struct StoredDelivery {
  uint64_t sequence = 0;
  mqtt::MessagePtr message;  // null once released
  std::vector<uint32_t> subscription_ids;
  Qos qos = Qos::kAtLeastOnce;
  bool retain = false;
  PacketId packet_id = 0;  // 0 = not sent yet
  bool released = false;
  uint64_t cost = 0;
  routing::ShareRef share;
  uint32_t delivery = 0;  // see Sent
  bool of_queue = false;  // see Enqueued
  uint64_t body = 0;      // the store's number of a body that the entry shares; 0: none
};

// Narrows a read of a stream. A page that is not the last one may be empty.
struct StreamRange {
  uint64_t below = 0;       // 0: the queue is no stream
  std::string filter = {};  // the store may leave out the messages that do not match; empty: none
  bool backwards = false;   // the newest first; QueuePage::next is then the next `below`
  std::vector<uint64_t> only = {};  // of scheduled messages: just those with these numbers
};

// Asks for the messages of a queue from a sequence on, in ascending order. The number 0 of a
// partition names its entries of the kind kScheduled, whose keys are the sequences.
struct QueueRead {
  SessionKey key;
  uint64_t token = 0;  // of the asker; comes back with the page
  uint64_t from = 1;
  uint32_t max_messages = 0;
  uint64_t max_bytes = 0;  // at least one message is given
  Lsn after = {};          // the page shows all of this shard's records up to here
  StreamRange range = {};
};

struct QueuePage {
  SessionKey key;
  uint64_t token = 0;
  std::vector<StoredDelivery> entries;
  uint64_t next = 1;  // where the next page begins
  bool end = false;   // nothing was stored from `next` on
};

struct EntryName {
  EntryKind kind = EntryKind::kOnline;
  std::string key = {};
  auto operator<=>(const EntryName&) const = default;
};

// What the last PutEntry of that name has said.
struct StoredEntry {
  EntryName name;
  std::string value;
  mqtt::MessagePtr message;
  uint64_t revision = 0;
  uint64_t created = 0;
};

// Asks for the entries of a partition, or of kNodeEntries, in the order of their names.
struct EntryRead {
  static constexpr size_t kPageBytes = 256 * 1'024;  // about; at least one entry is given

  PartitionId partition = 0;
  EntryName from = {};
  EntryKind last = kLastCatalogKind;
  Lsn after = {};  // the page shows all of this shard's records up to here
};

struct EntryPage {
  PartitionId partition = 0;
  std::vector<StoredEntry> entries;
  std::optional<EntryName> next;  // where the next page begins; none: this is the last one
};

// Asks for the sessions of a partition from a number on (SessionKey::number), in ascending order.
struct SessionRead {
  PartitionId partition = 0;
  uint64_t from = 0;
  uint32_t max_sessions = 0;
  Lsn after = {};  // the page shows all of this shard's records up to here
  // The page with the last session also has the entries of the partition's clients, from here on.
  std::optional<EntryName> entries_from = {};
};

struct SessionPage {
  PartitionId partition = 0;
  std::vector<SessionImage> sessions;
  uint64_t next = 0;  // where the next page begins
  bool end = false;   // there was no session from `next` on
  // No session of the partition has had a higher number; may be 0 but on the first and last page.
  uint64_t highest = 0;
  EntryPage entries;
};

class SessionStore {
 public:
  virtual ~SessionStore() = default;

  // Adds a record to the open batch, returns its number. Views in `body` need to live only during
  // the call. All records between two Commit() become durable together or not at all.
  virtual Lsn Append(const SessionKey& key, const RecordBody& body) = 0;

  // What is retained under the message's topic changed (RetainedStore knows how).
  virtual Lsn AppendRetained(const mqtt::MessagePtr& message) = 0;

  // Uses up a number, as a cancelled record does. Returns that number.
  virtual Lsn Skip() = 0;

  // The Enqueued record with this number need not be written any more: its subscriber has
  // acknowledged. False: too late, it is being written or has been; append Completed then.
  virtual bool Cancel(Lsn lsn) = 0;
  // Counts such a record that was never appended.
  virtual void CountSpared() {}

  // Closes the batch and starts to make it durable.
  virtual void Commit() = 0;
  // A commit is durable only after a write, so it pays to defer a record that may become needless.
  virtual bool waits_for_disk() const { return false; }

  // All records up to this one are durable, or were cancelled.
  virtual Lsn durable() const = 0;

  // New durable work should be refused: the disk is nearly full.
  virtual bool full() const = 0;

  // A large payload that is enqueued now is kept once, however many queues have it.
  virtual bool shares_payloads() const { return false; }

  // Asks for a page. It comes by TakePages(), any time later. A read without `after` waits for no
  // other read.
  virtual void ReadQueue(const QueueRead& request) = 0;

  // Appends the pages that have come since.
  virtual void TakePages(std::vector<QueuePage>* pages) = 0;

  // Asks for sessions; they come by TakeSessions(), any time later. The requests of a shard are
  // answered in their order.
  virtual void ReadSessions(const SessionRead& request) = 0;

  // Appends the pages that have come since.
  virtual void TakeSessions(std::vector<SessionPage>* pages) = 0;

  // The same for entries.
  virtual void ReadEntries(const EntryRead& request) = 0;
  virtual void TakeEntries(std::vector<EntryPage>* pages) = 0;

  // Its other side, for who keeps partitions on several nodes; null: it has none.
  virtual replication::Logs* logs() { return nullptr; }
};

}  // namespace skein::session
