// Texts with values of a message in them: "sensors.${topic[2]}".
//
// Purpose: topics, keys, headers and payloads; docs/connectors.md lists the values. A value that is
// missing and has no default is an error, never an empty text. Thread: a Template on any; Values on
// one. Limits: JSON nested deeper than kMaxJsonDepth counts as text.
#pragma once

#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/base/json_reader.h"
#include "broker/connectors/delivery.h"
#include "broker/connectors/line_protocol.h"

namespace skein::connectors {

// Of a payload that values are looked up in: parsed, it takes up to thirty times as much.
inline constexpr size_t kMaxJsonBytes = 1u << 20;

// 32 hexadecimal digits, the same in each repetition of a message. Of one connector they rise with
// the time of receipt, and then with the place in the queue.
std::string IdOf(const Delivery& delivery);
// The first one of that name.
std::optional<std::string_view> UserProperty(const mqtt::Message& message, std::string_view name);
// In quotes; bytes that are no UTF-8 are replaced.
std::string JsonString(std::string_view text);

// What templates ask of one message. The payload is parsed once, if at all.
class Values {
 public:
  explicit Values(const Delivery& delivery) : delivery_(delivery) {}

  const Delivery& delivery() const { return delivery_; }
  // path: names and indexes. Null: there is nothing.
  const nlohmann::json* Find(const std::vector<std::string>& path);
  // After Find(): the limit that has kept the payload from being read; empty: none.
  const std::string& limit() const { return limit_; }

 private:
  const Delivery& delivery_;
  std::shared_ptr<nlohmann::json> json_;
  std::string limit_;
};

class Template {
 public:
  // INVALID_ARGUMENT names the column.
  static absl::StatusOr<Template> Parse(std::string_view text);

  // NOT_FOUND names the value that the message lacks, INVALID_ARGUMENT one that does not fit its
  // encoding.
  absl::StatusOr<std::string> Render(Values* values) const;
  bool constant() const { return slots_.empty(); }
  bool names_origin() const;
  // For `format: lines`: no message can change what the lines of this template consist of. They are
  // JSON if it begins with '{', else line protocol. INVALID_ARGUMENT names value and remedy.
  absl::Status CheckForLines() const;

 private:
  enum class Encoding : uint8_t { kNone, kJson, kBase64, kHex, kTag, kQuoted, kNumber, kBool };
  struct Slot {
    std::string before;
    std::string text;  // "payload.a[0]"
    std::string name;  // "payload"
    std::vector<std::string> path;
    size_t level = 0;  // of the topic, from 1
    std::optional<std::string> fallback;
    Encoding encoding = Encoding::kNone;
  };

  static bool ParseSlot(std::string_view text, Slot* slot);
  static std::optional<std::string> TextOf(const Slot& slot, const Delivery& delivery);
  static absl::StatusOr<std::string> Fill(const Slot& slot, Values* values);
  static absl::StatusOr<std::string> Encode(const Slot& slot, std::string text);
  // What is wrong with the slot at that place of a line; null: nothing.
  static const char* ObjectionInLine(const Slot& slot, const LinePlace& place);
  static const char* ObjectionInJson(const Slot& slot, bool in_quotes);

  std::vector<Slot> slots_;
  std::string rest_;
};

}  // namespace skein::connectors
