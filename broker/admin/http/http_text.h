// Requests and answers of the admin listener as the text that is sent.
//
// Purpose: reads the head of a request and refuses what this listener never takes: bodies that are
// packed or in parts. Nothing here looks at a body. Thread: pure. Limits: those
// below. Errors: an answer that says what is wrong.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "broker/admin/http/http.h"
#include "broker/net/http_body.h"

namespace skein::admin {

inline constexpr size_t kMaxHeadBytes = kMaxBearerBytes + (16 << 10);
inline constexpr size_t kMaxTargetBytes = 8 << 10;
inline constexpr size_t kMaxPathBytes = 2 << 10;
inline constexpr size_t kMaxBodyBytes = 64 << 10;
inline constexpr size_t kMaxUserBodyBytes = 1 << 20;  // of users, roles and their batches
inline constexpr size_t kMaxTrialBodyBytes = 256 << 10;
inline constexpr size_t kMaxDefinitionBodyBytes = 2 << 20;  // a document, as a JSON string
inline constexpr size_t kMaxImportBodyBytes = 4 << 20;
// Of POST /api/v1/publish: 16 MiB in Base64, and its topic and properties.
inline constexpr size_t kMaxPublishBodyBytes = 22 << 20;

struct RequestHead {
  Request request;          // without its body
  net::HttpBody body;       // with the limit of the path
  bool asks_first = false;  // the body comes when the client was told to go on (100-continue)
  std::optional<Response> refusal;
};

// text: a whole head, with the blank line that ends it. A path below base_path, such as "/mq",
// loses that part; other paths stay as they are.
RequestHead ReadRequestHead(std::string_view text, std::string_view base_path = {});

// The status line and the headers. The body follows, unless the request was HEAD.
std::string FormatHead(const Response& response);

std::string_view BytesOf(const Response& response);

}  // namespace skein::admin
