// The clients of one shard, for operators.
//
// Purpose: goes through the shard's sessions and keeps those that are wanted: the first `limit` by
// client id, by queue or by traffic. First only who they are, then the rows of those that
// are left. Thread: the shard's, slice by slice; the result on any, after the last. Limits: `limit`
// rows; kSlice sessions or kRowsASlice rows a slice. Who comes or goes meanwhile may be in it or
// not.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "broker/base/types.h"
#include "broker/routing/subscription_table.h"
#include "broker/session/last_seen.h"
#include "broker/shard/inspect/client_search.h"
#include "broker/shard/kernel/connection.h"
#include "broker/shard/kernel/session_table.h"
#include "broker/shard/replication/partition_row.h"

namespace skein::shard {
struct ShardState;
}

namespace skein::shard::inspect {

// All but kClientId put the largest first, and leave out the clients with 0.
enum class ClientOrder : uint8_t { kClientId, kQueued, kTraffic, kMessagesIn, kMessagesOut };
inline constexpr auto kClientOrderNames = std::to_array<std::string_view>(
    {"client_id", "queued", "traffic", "messages_in", "messages_out"});

// Clients are listed by this number, the smallest first, and then by client id.
uint64_t RankIn(ClientOrder order, uint64_t queued_messages, const Traffic& traffic);

// When the session's client went offline. kNever: it is connected, the session has no client, or
// the time is not known.
TimeMs OfflineSince(const session::Session& session);

struct ClientQuery {
  // A session is listed if both are true.
  bool Wants(const session::Session& session, const ShardState& state) const;
  // Tests `search` and `address`. Adds to *cost if it has to ask a socket for its address.
  bool Finds(const session::Session& session, const ShardState& state, size_t* cost) const;

  std::string
      prefix;  // of the client id; connectors and declared queues need one, or the order by queue
  std::optional<ClientSearch> search;  // in client id, user name and address
  std::optional<ClientSearch> address;
  std::optional<std::string> user_name;
  std::optional<std::string> listener;
  std::optional<bool> connected;
  std::optional<NodeNumber> node;  // only who is connected there
  std::string after;               // only greater client ids
  ClientOrder order = ClientOrder::kClientId;
  size_t limit = 100;
  std::optional<TimeMs> offline_for = {};  // at least; see OfflineSince()
  bool by_last_connection = false;         // `listener` and `node` also select offline clients
};

struct ClientRow {
  std::string client_id;
  bool connected = false;
  NodeNumber node = kNoNode;  // where it is connected
  NodeNumber owner = 0;       // of its client id
  std::string listener;
  uint8_t version = 4;
  std::string user_name;
  std::string address;
  TimeMs connected_at = 0;
  bool durable = false;
  uint32_t expiry_seconds = 0;
  uint16_t keep_alive = 0;
  uint64_t subscriptions = 0;
  uint64_t queued_messages = 0;
  uint64_t queued_bytes = 0;
  TimeMs queued_since = kNever;
  bool queue_qos0 = false;
  uint64_t inflight = 0;
  uint64_t dropped_messages = 0;               // see QueueNotes
  std::optional<session::LastSeen> last_seen;  // of an offline client
  // Of a declared queue: what its workers subscribe to, without a tenant and inside its tenant.
  std::string worker_filter;
  std::string tenant_worker_filter;
  // Of the current connection.
  Traffic traffic;
  TimeMs last_packet_at = 0;
  std::string
      last_topic;  // that the access rules let it publish to; empty: none, or no rules apply
};

struct ClientList {
  std::vector<ClientRow> rows;
  bool more = false;
};

ClientRow RowOf(const session::Session& session, const ShardState& state);

// Visits the sessions that a page may need, slice by slice; some of them twice.
//
// A first page looks at all sessions. Each later page puts a part of them into the table's order,
// and reads only its own rows of what is ordered. So all pages together cost a few full passes.
class SessionWalk {
 public:
  static constexpr size_t kOrderedASlice = 500;
  static constexpr size_t kPagesToOrder = 8;

  // from: the least client id of the page; empty: it is the first.
  explicit SessionWalk(std::string from) : from_(std::move(from)), in_order_(!from_.empty()) {}

  // visit: returns its cost, as `slice` counts. full: the page has its rows and one more, so
  // greater client ids are of no use. Returns true when that was all.
  bool Step(const SessionTable& table, size_t slice, const bool& full,
            absl::FunctionRef<size_t(const session::Session&)> visit);

 private:
  const std::string from_;
  bool in_order_;
  size_t ordered_here_ = 0;          // slots
  std::optional<std::string> next_;  // in the order; none: that has not begun
  size_t slot_ = 0;                  // those below it are covered by the order, or were visited
};

class ClientScan {
 public:
  static constexpr size_t kSlice = 4'000;
  static constexpr size_t kRowsASlice = 100;

  explicit ClientScan(ClientQuery query) : query_(std::move(query)), walk_(query_.after) {}

  // True: that was all.
  bool Step(const ShardState& state);

  ClientList Take() { return std::move(list_); }

 private:
  // RankIn(), then the client id.
  using Key = std::pair<uint64_t, std::string>;

  // Returns its cost, as kSlice counts.
  size_t Visit(const session::Session& session, const ShardState& state);

  const ClientQuery query_;
  SessionWalk walk_;
  std::map<Key, SessionRef> found_;
  bool found_all_ = false;
  ClientList list_;
};

// --- one client, and subscriptions

struct SubscriptionRow {
  std::string client_id;
  std::string filter;  // with "$share/NAME/"
  routing::SubscriptionOptions options;
};

struct SubscriptionQuery {
  std::optional<std::string> client_id;
  std::optional<std::string> filter;  // this very one
  // Only what comes after this client id and filter.
  std::pair<std::string, std::string> after;
  size_t limit = 100;
};

struct SubscriptionList {
  std::vector<SubscriptionRow> rows;
  bool more = false;
};

// As ClientScan, by client id and filter.
class SubscriptionScan {
 public:
  static constexpr size_t kSlice = 2'000;  // subscriptions, but always all of one session

  explicit SubscriptionScan(SubscriptionQuery query)
      : query_(std::move(query)), walk_(query_.after.first) {}

  bool Step(const ShardState& state);

  SubscriptionList Take();

 private:
  using Key = std::pair<std::string, std::string>;

  size_t Look(const session::Session& session, const ShardState& state);
  void Add(const session::Session& session, std::string_view filter,
           const routing::SubscriptionOptions& options);

  const SubscriptionQuery query_;
  SessionWalk walk_;
  bool more_ = false;
  std::map<Key, routing::SubscriptionOptions> found_;
};

}  // namespace skein::shard::inspect
