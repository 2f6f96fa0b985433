#include "broker/server/http_listener/messages.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/base/absl_view.h"
#include "broker/base/base64.h"
#include "broker/base/json_text.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/utf8.h"
#include "broker/net/http_head.h"
#include "broker/net/http_host.h"

namespace skein::http {
namespace {

using mqtt::ReasonCode;

constexpr std::pair<int, absl::string_view> kStatusTexts[] = {
    {200, "OK"},
    {202, "Accepted"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {408, "Request Timeout"},
    {413, "Content Too Large"},
    {415, "Unsupported Media Type"},
    {429, "Too Many Requests"},
    {431, "Request Header Fields Too Large"},
    {502, "Bad Gateway"},
    {503, "Service Unavailable"},
    {504, "Gateway Timeout"}};

int HttpStatusOf(ReasonCode reason) {
  switch (reason) {
    case ReasonCode::kMalformedPacket:
    case ReasonCode::kProtocolError:
    case ReasonCode::kTopicFilterInvalid:
    case ReasonCode::kTopicNameInvalid:
    case ReasonCode::kPayloadFormatInvalid:
      return 400;
    case ReasonCode::kNotAuthorized:
      return 403;
    case ReasonCode::kPacketTooLarge:
      return 413;
    case ReasonCode::kMessageRateTooHigh:
    case ReasonCode::kQuotaExceeded:
    case ReasonCode::kConnectionRateExceeded:
      return 429;
    default:
      return 503;
  }
}

// The headers that may come only once.
struct SingleHeaders {
  std::optional<std::string_view>* Find(std::string_view name) {
    if (net::EqualsIgnoringCase(name, "Content-Type")) return &type;
    if (net::EqualsIgnoringCase(name, "Authorization")) return &authorization;
    if (net::EqualsIgnoringCase(name, "Host")) return &host;
    return net::EqualsIgnoringCase(name, "Origin") ? &origin : nullptr;
  }

  std::optional<std::string_view> type, authorization, host, origin;
};

std::optional<Response> ReadOtherHeader(std::string_view name, std::string_view value, Head* head) {
  const auto is = [name](std::string_view known) { return net::EqualsIgnoringCase(name, known); };
  if (is("Content-Encoding") && !net::EqualsIgnoringCase(value, "identity"))
    return Refusal(head->route, 415, "a body is published as it is; omit Content-Encoding");
  if (is("X-Forwarded-For")) head->forwarded_for.append(",").append(value);
  if (is("Expect")) head->asks_first = net::EqualsIgnoringCase(value, "100-continue");
  while (is("Connection") && !value.empty())
    head->closes |= net::EqualsIgnoringCase(net::TrimBlanks(TakeField(&value, ',')), "close");
  return std::nullopt;
}

bool ReadCredentials(std::string_view authorization, Head* head) {
  const std::string_view scheme = TakeField(&authorization, ' ');
  const std::string_view value = net::TrimBlanks(authorization);
  if (net::EqualsIgnoringCase(scheme, "Bearer")) {
    head->password = value;
    return !value.empty();
  }
  const std::string pair = StrictBase64(value).value_or("");
  const size_t colon = pair.find(':');
  if (!net::EqualsIgnoringCase(scheme, "Basic") || colon == pair.npos) return false;
  // Basic has no room for the colon in the name of a tenant's user.
  head->user_name = absl::StrReplaceAll(pair.substr(0, colon), {{"%3A", ":"}, {"%3a", ":"}});
  head->password = pair.substr(colon + 1);
  return mqtt::IsUtf8(*head->user_name);
}

std::optional<Response> ReadHeaders(const net::HttpHead& parts, const ListenerOptions& options,
                                    Head* head) {
  SingleHeaders once;
  for (const auto& [name, value] : parts.headers) {
    if (auto* const field = once.Find(name)) {
      if (field->has_value())
        return Refusal(head->route, 400, std::string(name) + " is given twice");
      *field = value;
    } else if (auto refusal = ReadOtherHeader(name, value, head)) {
      return refusal;
    }
  }
  if (once.origin && (once.origin == "*" || std::ranges::count(options.origins, *once.origin) == 0))
    return Refusal(head->route, 403, "the listener's `origins` does not name this web page");
  // A page sends no Origin when it reads from its own name.
  if (head->reads && options.trusts_local && !net::NamesThisMachine(once.host.value_or("")))
    return Refusal(head->route, 403, "this listener needs no login, so Host must be this machine");
  head->origin = once.origin.value_or("");
  head->content_type = once.type.value_or("");
  head->body = net::HttpBody(parts);
  head->body.SetLimit(mqtt::kMaxVarint, "allowed by MQTT");
  if (const auto& flaw = head->body.flaw()) return Refusal(head->route, *flaw);
  if (once.authorization && !ReadCredentials(*once.authorization, head))
    return Refusal(head->route, 401, "Authorization: Basic with user and password, or Bearer");
  return std::nullopt;
}

std::optional<Route> RouteOfPath(std::string_view path) {
  if (path.starts_with(kTopicsPath)) return Route::kTopics;
  if (path == "/api/v5/publish") return Route::kEmqxPublish;
  if (path == "/api/v5/publish/bulk") return Route::kEmqxBulk;
  return std::nullopt;
}

Response WithReason(Route route, int status, ReasonCode reason, const std::string& why) {
  const char* const key = route == Route::kTopics ? "error" : "message";
  return {status, JsonText(nlohmann::json{{key, why}, {"reason_code", static_cast<int>(reason)}})};
}

}  // namespace

Head ReadHead(std::string_view text, const ListenerOptions& options) {
  Head head;
  net::HttpHead parts;
  if (const std::string_view flaw = net::ParseHttpHead(text, &parts); !flaw.empty()) {
    head.answer = Refusal(head.route, 400, flaw);
    return head;
  }
  const std::optional<Route> route = RouteOfPath(parts.target.substr(0, parts.target.find('?')));
  head.route = route.value_or(Route::kTopics);
  head.target = parts.target;
  head.closes = parts.version == "HTTP/1.0";
  head.wants_body = parts.method != "HEAD";
  head.reads = route == Route::kTopics && (parts.method == "GET" || !head.wants_body);
  head.answer = ReadHeaders(parts, options, &head);
  if (head.answer) return head;
  if (net::IsHealthCheck(parts) || (route && parts.method == "OPTIONS")) {
    head.answer = Response{.body = "{}"};
  } else if (!route) {
    head.answer = Refusal(head.route, 404, "no such path; use /topics/TOPIC or /api/v5/publish");
  } else if (parts.method != "POST" && !head.reads) {
    head.answer = Refusal(head.route, 405, "only POST publishes");
  }
  return head;
}

Response Refusal(Route route, int status, std::string_view why) {
  if (route == Route::kTopics) return {status, JsonText(nlohmann::json{{"error", why}})};
  const char* const code = status == 401  ? "BAD_API_KEY_OR_SECRET"
                           : status < 500 ? "BAD_REQUEST"
                                          : "SERVICE_UNAVAILABLE";
  return {status, JsonText(nlohmann::json{{"code", code}, {"message", why}})};
}

Response Refusal(Route route, const net::HttpBody::Flaw& flaw) {
  return Refusal(route, route == Route::kTopics ? flaw.status : 400, flaw.why);
}

Response RefusalOf(Route route, ReasonCode reason, std::string_view what) {
  int status = HttpStatusOf(reason);
  if (route != Route::kTopics && (status == 413 || status == 429))
    status = status == 413 ? 400 : 503;
  return WithReason(route, status, reason,
                    absl::StrCat(AsAbsl(what), ": ", AsAbsl(mqtt::ReasonCodeName(reason))));
}

Response RefusalOfLogin(const Head& request, ReasonCode reason) {
  const Route route = request.route;
  if (reason == ReasonCode::kClientIdentifierNotValid)
    return WithReason(route, 403, reason, "these credentials fix a client id; use another user");
  if (reason != ReasonCode::kNotAuthorized && reason != ReasonCode::kBadUserNameOrPassword)
    return RefusalOf(route, reason, "the login is refused");
  const bool more_colons = request.user_name && request.password->find(':') != std::string::npos;
  return Refusal(route, 401,
                 absl::StrCat("the login is refused: ", AsAbsl(mqtt::ReasonCodeName(reason)),
                              more_colons ? "; write a colon in a user name as %3A" : ""));
}

void AppendResponse(const Head& request, const Response& response, std::string* out) {
  const auto* const text =
      std::ranges::find(kStatusTexts, response.status, &std::pair<int, absl::string_view>::first);
  // A device chooses the content type of its reply.
  const bool typed = !response.content_type.empty() &&
                     std::ranges::all_of(response.content_type, absl::ascii_isprint);
  absl::StrAppend(
      out, "HTTP/1.1 ", response.status, " ", text->second,
      "\r\nContent-Type: ", typed ? response.content_type.c_str() : "application/octet-stream",
      "\r\nContent-Length: ",
      response.message ? response.message->payload().size() : response.body.size(), "\r\n");
  if (request.closes) out->append("Connection: close\r\n");
  if (response.status == 401) out->append("WWW-Authenticate: Basic realm=\"SkeinMQ\"\r\n");
  if (response.status == 405)
    out->append(request.route == Route::kTopics ? "Allow: GET, HEAD, POST\r\n" : "Allow: POST\r\n");
  // No cache may keep a value, and no browser may run or embed what a device has published.
  if (request.reads)
    out->append(
        "Cache-Control: no-store\r\nContent-Security-Policy: sandbox\r\n"
        "Cross-Origin-Resource-Policy: same-origin\r\nX-Content-Type-Options: nosniff\r\n");
  if (!request.origin.empty())
    absl::StrAppend(out, "Access-Control-Allow-Origin: ", request.origin,
                    "\r\nAccess-Control-Allow-Headers: Authorization, Content-Type\r\n"
                    "Access-Control-Max-Age: 600\r\nVary: Origin\r\n");
  out->append("\r\n");
  if (request.wants_body) out->append(response.body);
}

}  // namespace skein::http
