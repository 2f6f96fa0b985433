// How every connector reads a payload as text or as JSON.
//
// Purpose: templates, webhooks and databases agree on what a device has sent, whatever its firmware
// has put around the text. Thread: pure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace skein::connectors {

// Returns the payload without a byte order mark and without the NULs that end a C string. After a
// JSON object or array, the rest of the buffer is ignored, too. A binary payload is returned whole.
std::string_view PayloadText(std::string_view payload);

// Returns true if the first character after any blanks opens a JSON object or list.
bool BeginsLikeJson(std::string_view text);

// Replaces each character that is not UTF-8 with U+FFFD.
std::string WithBadUtf8Replaced(std::string_view text);

// Returns valid JSON if `text` is a JSON object or list whose only faults are single characters:
// those, halves of surrogate pairs, and control characters in texts.
std::optional<std::string> RepairedJson(std::string_view text);

struct Payload {
  static Payload Read(std::string_view bytes);

  // Returns the cause if the text begins like a JSON object or a list of objects, but is no JSON.
  absl::Status CheckObject() const;

  std::string_view bytes;
  std::string_view text;  // see PayloadText()
  bool is_json = false;   // `text` is exactly one JSON value
  bool decoded = false;   // a format or RepairedJson() has made `text` of the bytes
  std::shared_ptr<const std::string> repaired = nullptr;  // owns `text` in the latter case
};

// Databases cannot store U+0000 in text. This function replaces it with U+FFFD.
std::string WithNulReplaced(std::string_view text);

// Does the same to the escapes in valid JSON. It also writes other \u escapes as UTF-8, because
// PostgreSQL refuses them in a database whose encoding is SQL_ASCII.
std::string JsonForDatabase(std::string_view json);

}  // namespace skein::connectors
