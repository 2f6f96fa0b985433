// A message in the hands of a connector, and what may become of it. Thread: values.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "broker/mqtt/message.h"
#include "broker/rules/formats/decoding.h"

namespace skein::connectors {

struct RowSource;

struct Delivery {
  mqtt::MessagePtr message;  // with the QoS and the RETAIN flag that it came with
  PacketId packet_id = 0;
  bool dup = false;
  uint64_t sequence = 0;     // with the time of receipt it names the message, also in a repetition
  bool inbound = false;      // it is for this broker
  bool replayed = false;     // it has been a dead letter
  bool singled_out = false;  // it has failed, and the target has taken others meanwhile
  uint64_t id_salt = 0;      // sets its id apart from those of other connectors, see IdOf()

  uint64_t doubted_since = 0;  // the number of a request, see Blame::Doubt(); 0: not in doubt

  uint32_t row = 0;                        // from 1, if a Rule has made it
  std::shared_ptr<RowSource> source = {};  // see Selection
  // While it is with a target that reads JSON. Null: its topic has no format.
  std::shared_ptr<const rules::Decoded> decoded = {};
};

// In the order of how much an operator has to care.
enum class Verdict : uint8_t {
  kDone,
  kInvalid,    // this message cannot be put as the target needs it
  kRefused,    // the target says that this message is wrong, or one that was sent with it
  kLater,      // the target is unreachable or overloaded
  kBadTarget,  // the target refuses the connector; everything waits until that is mended
};

struct Result {
  Verdict verdict = Verdict::kDone;
  std::string why = {};  // for operators; no secrets
  TimeMs retry_after_ms = 0;
  uint64_t rows = 0;       // that a database has written for the whole batch; in one of its results
  bool ambiguous = false;  // kLater or kBadTarget, but a message may be the cause: see Blame
  bool no_effect = false;  // kDone, but nothing was written, so the target may still be broken
  bool named = false;      // kRefused, and the answer names this very message
  bool vague = false;      // kRefused, but some targets give this answer in an outage, too

  bool ok() const { return verdict == Verdict::kDone; }
};

inline bool MayBeCausedByMessage(const Result& result) {
  return result.verdict == Verdict::kRefused || result.ambiguous;
}

enum class Outcome : uint8_t {
  kSent,      // the target has it
  kReceived,  // this broker has it
  kRetried,
  kDead,
  kDropped,  // QoS 0 that found no room
  kExpired,
  // By a bridge: it fits no pattern, has come round, or the other side retains it. By a rule: no
  // row, or a row for a deleted tenant.
  kFiltered,
};
inline constexpr std::array<std::string_view, 7> kOutcomeNames = {
    "sent", "received", "retried", "dead", "dropped", "expired", "filtered"};

struct Tally : std::array<uint64_t, kOutcomeNames.size()> {
  uint64_t Of(Outcome outcome) const { return (*this)[static_cast<size_t>(outcome)]; }
  void Add(Outcome outcome, uint64_t n = 1) { (*this)[static_cast<size_t>(outcome)] += n; }
  // For each message that is sent.
  void AddRows(uint64_t written) {
    rows += written;
    sent_without_rows = written > 0 ? 0 : sent_without_rows + 1;
  }

  uint64_t rows = 0;
  uint64_t sent_without_rows = 0;  // since the last row
};

// Of messages that a connector holds in memory for one direction. Beyond it the source is not read.
inline constexpr size_t kMaxHeldBytes = 64u << 20;
// Beyond it QoS 0 is dropped.
inline constexpr size_t kMaxHeldQos0Bytes = kMaxHeldBytes / 2;
// Up to here a bridge still takes the newest retained QoS 0 message of each topic.
inline constexpr size_t kMaxHeldRetainedBytes = kMaxHeldBytes / 4 * 3;

}  // namespace skein::connectors
