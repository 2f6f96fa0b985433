// Who would be given a message that is published now, and why somebody would not.
//
// Purpose: the shard's part of the answer to "why did this message not arrive?": its subscribers
// to the topic, what would become of the message on the way to each, and which rule or limit
// decides. Nothing is published, counted or changed: it sees the state as const. Thread: the
// shard's, slice by slice; the result on any, after the last. Limits: `limit` receivers, looked at
// in one slice; more are said to exist. What changes meanwhile is not in it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/base/types.h"
#include "broker/mqtt/message.h"
#include "broker/routing/subscription_table.h"
#include "broker/rules/checks.h"
#include "broker/session/session.h"
#include "broker/shard/topology/mail.h"
#include "broker/shard/topology/retained_store.h"

namespace skein::shard {
struct ShardState;
}

namespace skein::shard::inspect {

struct ExplainQuery {
  std::string topic;
  std::string publisher;  // a client id; empty: not asked about
  std::string user_name;  // that the publisher logs in with; empty: that of its session
  Qos qos = Qos::kAtLeastOnce;
  bool retain = false;
  uint32_t payload_bytes = 0;
  size_t limit = 100;  // receivers of a shard
  // What only one node of the cluster is to say, by its first shard: what waits for nodes that
  // cannot be reached, and whether something is retained.
  bool as_publisher = false;
  // The client is judged only as a subscriber, and `topic` may be a filter.
  bool subscribes = false;
  std::optional<std::string> payload = {};  // for checks and rules, which the admin API runs
};

enum class Would : uint8_t { kDeliver, kQueue, kDrop };
inline constexpr std::array<std::string_view, 3> kWouldNames = {"deliver", "queue", "drop"};

struct ExplainRow {
  std::string client_id;       // empty: whoever has subscribed on a node that cannot be reached
  NodeNumber node = 0;         // where the session is; kNoNode: nobody knows
  std::string filter;          // without "$share/NAME/"
  Qos qos = Qos::kAtMostOnce;  // granted
  std::string share;           // the group's name; one of its members is given the message
  std::string strategy;        // by which that is picked
  bool connected = false;
  bool durable = false;
  Would would = Would::kDeliver;
  std::string why;
  std::string rule;                  // that lets it receive, or does not; empty: there are no rules
  NodeNumber edge = kNoNode;         // where the client is connected
  NodeNumber owner = kNoNode;        // of its client id
  std::string connector_state = {};  // empty: the receiver is no connector
  uint64_t dead_letters = 0;         // of that connector
  std::optional<bool> receipt = {};  // it would give one; nothing: the message gets no receipts
  bool operator==(const ExplainRow&) const = default;
};

// Whether the client may publish, or may subscribe.
struct ExplainPublisher {
  bool known = false;  // it has a session here
  bool connected = false;
  bool allowed = false;
  std::string rule;
  std::string why;
  std::string client_id = {};
  std::string user_name = {};  // that it was judged with; empty: none
  bool undecided = false;      // denied as an anonymous client, and its user is not known
  bool subscribed = false;     // its session has this very filter

  // Of the answers of several shards, the one with the highest rank counts.
  int rank() const { return known ? 3 : !user_name.empty() ? 2 : undecided ? 0 : 1; }
};

struct Explanation {
  ExplainPublisher publisher;
  ExplainPublisher subscriber;
  std::vector<ExplainRow> rows;
  bool truncated = false;  // there are more
  bool retained = false;
  std::vector<std::string> stamps = {};  // the names of their user properties
  rules::Checks checks = {};
};

class Explain {
 public:
  explicit Explain(ExplainQuery query) : query_(std::move(query)) {}

  // True: that was all.
  bool Step(const ShardState& state);

  Explanation Take() { return std::move(result_); }

 private:
  bool Speaks(const ShardState& state) const;
  void JudgeClient(const ShardState& state);
  // unknown: nothing is known about the client but its id.
  void JudgePublish(const ShardState& state, const auth::Principal& client, bool unknown);
  void JudgeSubscribe(const ShardState& state, const auth::Principal& client, bool unknown);
  void Receivers(const ShardState& state);
  void AddStreams(const ShardState& state);
  void OutOfReach(const ShardState& state);
  bool Retained(const ShardState& state);
  void Add(const ShardState& state, const routing::Subscriber& subscriber,
           const routing::SharedGroup* group);
  void Judge(const ShardState& state, const routing::Subscriber& subscriber, ExplainRow* row);
  void JudgeConnector(const ShardState& state, const session::Session& queue, ExplainRow* row);
  static void JudgeMember(const ShardState& state, const routing::Subscriber& member,
                          const routing::SharedGroup& group, ExplainRow* row);
  void Away(const ShardState& state, std::string_view filter, uint32_t partition);
  // For a message that would wait until the receiver's node is back.
  void JudgeHeld(const ShardState& state, ExplainRow* row) const;
  // The publisher's, without its own messages.
  bool IsOwn(const ShardState& state, const routing::Subscriber& subscriber) const;
  bool Full() {
    result_.truncated |= result_.rows.size() >= query_.limit;
    return result_.rows.size() >= query_.limit;
  }

  // What a session's plain subscriptions add up to.
  struct Merged {
    Qos qos = Qos::kAtMostOnce;
    size_t subscriptions = 0;
  };

  const ExplainQuery query_;
  absl::flat_hash_map<SessionSlot, Merged> merged_;
  bool began_ = false;
  mqtt::MessagePtr message_;  // as it would be
  std::unique_ptr<RetainedReader> reader_;
  Explanation result_;
};

}  // namespace skein::shard::inspect
