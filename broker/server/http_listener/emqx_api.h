// EMQX's POST /api/v5/publish and /api/v5/publish/bulk.
//
// Purpose: reads their JSON, and gives their statuses and bodies. Thread: pure. Limits:
// kMaxBulkMessages. Errors: InvalidArgument names the field.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "broker/base/json_reader.h"
#include "broker/server/http_listener/publish_call.h"

namespace skein::http {

inline constexpr size_t kMaxBulkMessages = 1'000;

class EmqxCallReader {
 public:
  // `body` outlives the reader.
  EmqxCallReader(Route route, std::string_view body)
      : route_(route), json_(body, {.subject = "the body", .max_values = 50 * kMaxBulkMessages}) {}

  // Returns nothing if `budget` ends before the body does; see SlicedJsonReader::Read().
  std::optional<absl::StatusOr<PublishCall>> Read(int64_t* budget);
  size_t bytes() const { return json_.bytes(); }

 private:
  const Route route_;
  SlicedJsonReader json_;
  PublishCall call_;
};

// reasons: of the acknowledgement of each message.
Response EmqxResponse(Route route, std::span<const Publication> messages,
                      std::span<const mqtt::ReasonCode> reasons);

}  // namespace skein::http
