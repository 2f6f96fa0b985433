// Texts with values of a message in them: "sensors.${topic[2]}".
//
// Purpose: topics, keys, headers and payloads; docs/connectors.md lists the values. A value that is
// missing and has no default is an error, never an empty text. Thread: a Template on any; Values on
// one. Limits: values are looked up in JSON of up to kMaxJsonBytes and kMaxJsonDepth.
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
#include "broker/connectors/placeholder.h"

namespace skein::connectors {

// Of a payload that values are looked up in: parsed, it takes up to thirty times as much.
inline constexpr size_t kMaxJsonBytes = 1u << 20;

// 32 hexadecimal digits, the same in each repetition of a message. Of one connector they rise with
// the time of receipt, and then with the place in the queue. A row adds "-" and its number.
std::string IdOf(const Delivery& delivery);
// When the broker received the message with that id.
std::optional<TimeMs> TimeOfId(std::string_view id);
// The first one of that name.
std::optional<std::string_view> UserProperty(const mqtt::Message& message, std::string_view name);

// What templates ask of one message. The payload is parsed once, if at all.
class Values {
 public:
  // A tombstone has no payload to read, so it lacks each value of the payload.
  explicit Values(const Delivery& delivery, bool tombstone = false)
      : delivery_(delivery), tombstone_(tombstone) {}

  const Delivery& delivery() const { return delivery_; }
  // path: names and indexes. Returns null if the payload lacks that value, and an error if the
  // payload cannot be read.
  absl::StatusOr<const nlohmann::json*> Find(const std::vector<std::string>& path);

 private:
  const Delivery& delivery_;
  const bool tombstone_;
  std::shared_ptr<nlohmann::json> json_;
};

class Template {
 public:
  // INVALID_ARGUMENT names the column.
  static absl::StatusOr<Template> Parse(std::string_view text);

  // NOT_FOUND names the value that the message lacks, INVALID_ARGUMENT one that does not fit its
  // encoding.
  absl::StatusOr<std::string> Render(Values* values) const;
  // For `format: lines`. In line protocol, an empty default leaves its tag or field out.
  absl::StatusOr<std::string> RenderLines(Values* values) const;
  bool is_line_protocol() const { return line_protocol_; }
  bool constant() const { return slots_.empty(); }
  bool names_origin() const;
  bool reads_fields() const;  // of the payload
  // For `format: lines`: no message can change what the lines of this template consist of. They are
  // JSON if it begins with '{', else line protocol. INVALID_ARGUMENT names value and remedy.
  absl::Status CheckForLines() const;
  // What passes CheckForLines(), but loses points.
  std::vector<std::string> WarningsForLines() const;

 private:
  using Encoding = Placeholder::Encoding;
  struct Slot : Placeholder {
    std::string before;
    bool integer_field = false;  // of line protocol: the suffix `i` or `u` follows
  };

  void MarkIntegerFields();
  bool IsJsonObject() const;
  // The template's text with a harmless value in each slot.
  std::string Sample() const;
  static std::optional<std::string> TextOf(const Slot& slot, const Delivery& delivery);
  static absl::StatusOr<std::string> Fill(const Slot& slot, Values* values);
  // What is wrong with the slot at that place of a line; null: nothing.
  static const char* ObjectionInLine(const Slot& slot, const LinePlace& place);
  static const char* ObjectionInJson(const Slot& slot, bool in_quotes);

  std::vector<Slot> slots_;
  std::string rest_;
  bool line_protocol_ = false;
};

}  // namespace skein::connectors
