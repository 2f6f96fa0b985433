// EMQX's POST /api/v5/publish and /api/v5/publish/bulk.
//
// Purpose: reads their JSON, and gives their statuses and bodies. Thread: pure. Limits:
// kMaxBulkMessages. Errors: InvalidArgument names the field.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "broker/server/http_listener/publish_call.h"

namespace skein::http {

inline constexpr size_t kMaxBulkMessages = 1'000;

absl::StatusOr<PublishCall> ReadEmqxCall(Route route, std::string_view body);

// reasons: of the acknowledgement of each message.
Response EmqxResponse(Route route, std::span<const Publication> messages,
                      std::span<const mqtt::ReasonCode> reasons);

}  // namespace skein::http
