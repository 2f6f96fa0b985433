// The port through which operators see and steer a node's connectors.
//
// Thread: any. Errors: NotFound: no connector of that name runs on this node; FailedPrecondition:
// the order makes no sense now; Unavailable: try again.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/connectors/delivery.h"
#include "broker/connectors/notice.h"
#include "broker/connectors/spec.h"

namespace skein::connectors {

enum class State : uint8_t {
  kElsewhere,  // this node does not serve its partition
  kStarting,
  kRunning,
  kRetrying,  // the target is unreachable or overloaded
  kFailing,   // an operator has to act
  kPaused,
};
inline constexpr std::array<std::string_view, 6> kStateNames = {"elsewhere", "starting", "running",
                                                                "retrying",  "failing",  "paused"};

struct Status {
  std::string name;
  Type type = Type::kMqtt;
  std::string target;  // without secrets
  State state = State::kElsewhere;
  TimeMs since = 0;
  std::string error;  // the last one
  TimeMs error_at = 0;
  Tally tally = {};  // on this node, since the connector was configured
  uint64_t queued_messages = 0;
  uint64_t queued_bytes = 0;
  uint64_t dead_letters = 0;
  TimeMs oldest_ms = 0;         // the age of the oldest message that is not through
  TimeMs next_due_at = kNever;  // see SessionFacts::due_at
  std::string notice = {};      // the last one
  TimeMs notice_at = 0;
  std::array<uint64_t, kNoticeNames.size()> notices = {};  // by kind, counted as the tally is
  // From its Spec.
  std::vector<std::string> topics = {};
  std::string sql = {};
  std::string table = {};
  bool queue_qos0 = false;
  uint32_t delay_ms = 0;
  std::string select = {};
  Lines publish_to = {};
  bool subscribed = false;  // here, and all nodes know its routes
  bool untried = false;     // it is running, but its target has not been asked yet
};

// What a connector that is running has to tell all the same; empty: nothing.
inline std::string_view WarningOf(const Status& status) {
  // A statement may leave out many messages on purpose, but hardly so many, or all.
  const uint64_t unusual = status.tally.rows == 0 ? 1 : 10'000;
  if (status.type != Type::kPostgres || status.tally.sent_without_rows < unusual) return {};
  return "the statement writes no rows; check it with `skeinmqctl connectors try`";
}

// What has become of a message that was tried.
struct Trial {
  Result result;
  std::optional<uint64_t> rows = {};     // of a database
  std::optional<std::string> body = {};  // that a webhook would send, or a rule's rows
  std::vector<std::string> warnings = {};
};

enum class Order : uint8_t { kPause, kResume, kSkip, kReplay, kDrop, kCopy };

// One dead letter, as the connector's second session stores it.
struct StoredLetter {
  uint64_t sequence = 0;
  mqtt::MessagePtr message;
};

class Control {
 public:
  virtual ~Control() = default;

  // All that are configured, by name.
  virtual std::vector<Status> List() const = 0;
  // Returns how many dead letters it is about.
  virtual absl::StatusOr<uint64_t> Carry(const std::string& name, Order order) = 0;
  // kReplay or kDrop for one letter. The connector can only remove a letter that is sent to it, so
  // the caller withdraws the letter afterwards, in case it still waits.
  virtual absl::Status CarryOne(const std::string& name, Order order,
                                const StoredLetter& letter) = 0;
  // On this node, wherever the connector runs. The target keeps nothing of it.
  virtual absl::StatusOr<Trial> Try(const std::string& name, mqtt::MessagePtr message) = 0;
};

}  // namespace skein::connectors
