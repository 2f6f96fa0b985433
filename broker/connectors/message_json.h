// A batch as the JSON array that webhooks and databases get.
//
// Purpose: the elements that docs/webhooks.md describes. A payload is embedded unchanged only if it
// is exactly one JSON value, so it cannot add or change fields. Thread: pure.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "broker/connectors/delivery.h"
#include "broker/rules/payload.h"

namespace skein::connectors {

class MessageArray {
 public:
  struct Options {
    bool origin = false;     // client_id and username
    bool for_jsonb = false;  // see JsonForDatabase()
    bool bytes = false;      // adds the field `bytes` with the payload in base64
  };

  explicit MessageArray(const Options& options) : options_(options) {}

  // `payload` is used instead of the message's own payload.
  void Add(const Delivery& delivery, const Payload& payload);
  std::string Finish() && { return std::move(text_ += ']'); }

 private:
  void AddPayload(const Payload& payload);
  void AddProperties(const mqtt::Message& message);
  // Adds nothing if the value is empty.
  void AddText(const char* name, std::string_view value);

  const Options options_;
  std::string text_ = "[";
};

}  // namespace skein::connectors
