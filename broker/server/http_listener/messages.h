// The heads of requests and the responses of an http:// listener.
//
// Purpose: refuses what the listener never takes, before anybody logs in. Thread: pure. Limits:
// kMaxHeadBytes. Errors: a Response that names the cause.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/address_range.h"
#include "broker/mqtt/constants.h"
#include "broker/mqtt/message.h"
#include "broker/net/http_body.h"

namespace skein::http {

inline constexpr size_t kMaxHeadBytes = 32 << 10;
inline constexpr std::string_view kTopicsPath = "/topics/";

struct ListenerOptions {
  std::vector<std::string> origins = {};          // web pages that may ask; "*" names none
  std::vector<AddressRange> forwarded_from = {};  // proxies whose X-Forwarded-For counts
  bool trusts_local = false;                      // see config::Listener
};

enum class Route : uint8_t { kTopics, kEmqxPublish, kEmqxBulk };

struct Response {
  int status = 200;
  std::string body = {};
  std::string content_type = "application/json";
  mqtt::MessagePtr message = {};  // if it is set, its payload is the body, and is not copied
};

struct Head {
  Route route = Route::kTopics;
  std::string target = {};
  std::string content_type = {};
  std::string origin = {};  // only one that is allowed
  std::string forwarded_for = {};
  std::optional<std::string> user_name = {};
  std::optional<std::string> password = {};  // or a bearer token
  net::HttpBody body = {};
  bool reads = false;                   // GET or HEAD
  bool wants_body = true;               // not HEAD
  bool asks_first = false;              // Expect: 100-continue
  bool closes = false;                  // the connection ends after the response
  std::optional<Response> answer = {};  // a refusal, or the answer to a preflight or health check
};

// text: a whole head, with the blank line that ends it.
Head ReadHead(std::string_view text, const ListenerOptions& options);

// An error in the JSON of the route.
Response Refusal(Route route, int status, std::string_view why);
Response Refusal(Route route, const net::HttpBody::Flaw& flaw);
// The same for the reason code of a PUBACK, SUBACK or DISCONNECT. what: the request that failed.
Response RefusalOf(Route route, mqtt::ReasonCode reason, std::string_view what);
Response RefusalOfLogin(const Head& request, mqtt::ReasonCode reason);

// Appends all but the payload of Response::message.
void AppendResponse(const Head& request, const Response& response, std::string* out);

}  // namespace skein::http
