#include "broker/net/websocket_handshake.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/base/typed_text.h"
#include "broker/net/http_head.h"

namespace skein::net {
namespace {

constexpr char kGuid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";  // RFC 6455 1.3

// `list` is separated by commas.
bool HasElement(std::string_view list, std::string_view wanted) {
  while (!list.empty()) {
    if (EqualsIgnoringCase(TrimBlanks(TakeField(&list, ',')), wanted)) return true;
  }
  return false;
}

struct Request {
  std::string_view target;
  std::optional<std::string_view> host, key, version, origin;
  std::string upgrade, connection, protocols, forwarded_for;  // may come in several lines
};

struct Refusal {
  const char* status;  // "400 Bad Request"; null: none
  std::string_view why;
  const char* extra = "";  // header lines
};

constexpr Refusal kNone{nullptr, {}};
constexpr Refusal Bad(std::string_view why) {
  return {"400 Bad Request", why};
}

void Append(std::string_view value, std::string* list) {
  if (!list->empty()) list->append(",");
  list->append(value);
}

Refusal TakeHeader(std::string_view name, std::string_view value, Request* request) {
  const auto is = [&](std::string_view wanted) { return EqualsIgnoringCase(name, wanted); };
  const auto once = [&](std::optional<std::string_view>* field) {
    if (field->has_value()) return Bad("websocket: a header is given twice");
    *field = value;
    return kNone;
  };
  if (is("Host")) return once(&request->host);
  if (is("Sec-WebSocket-Key")) return once(&request->key);
  if (is("Sec-WebSocket-Version")) return once(&request->version);
  if (is("Origin")) return once(&request->origin);
  if (is("X-Forwarded-For")) Append(value, &request->forwarded_for);
  if (is("Upgrade")) Append(value, &request->upgrade);
  if (is("Connection")) Append(value, &request->connection);
  if (is("Sec-WebSocket-Protocol")) Append(value, &request->protocols);
  if (is("Content-Length") && value != "0") return Bad("websocket: the request has a body");
  if (is("Transfer-Encoding")) return Bad("websocket: the request has a body");
  return kNone;
}

Refusal ReadHead(std::string_view text, Request* request) {
  HttpHead head;
  if (const std::string_view wrong = ParseHttpHead(text, &head); !wrong.empty()) return Bad(wrong);
  if (IsHealthCheck(head)) return {"200 OK", {}};
  if (head.method != "GET")
    return {"405 Method Not Allowed", "websocket: the method is not GET (RFC 6455 4.1)",
            "Allow: GET\r\n"};
  if (head.version != "HTTP/1.1")
    return {"505 HTTP Version Not Supported", "websocket: not HTTP/1.1 (RFC 6455 4.1)"};
  request->target = head.target;
  for (const auto& [name, value] : head.headers) {
    if (const Refusal refusal = TakeHeader(name, value, request); refusal.status != nullptr)
      return refusal;
  }
  return kNone;
}

Refusal JudgeRequest(const Request& request, const WebSocketOptions& options) {
  if (!request.host.has_value()) return Bad("websocket: no Host header (RFC 6455 4.1)");
  if (!HasElement(request.upgrade, "websocket") || !HasElement(request.connection, "Upgrade")) {
    return {"426 Upgrade Required", "websocket: the request does not ask for an upgrade",
            "Upgrade: websocket\r\n"};
  }
  if (request.version != "13") {
    return {"426 Upgrade Required", "websocket: not version 13 (RFC 6455 4.4)",
            "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"};
  }
  std::string key;
  if (!request.key.has_value() || !absl::Base64Unescape(AsAbsl(*request.key), &key) ||
      key.size() != 16)
    return Bad("websocket: bad Sec-WebSocket-Key (RFC 6455 4.1)");
  const std::string_view path = request.target.substr(0, request.target.find('?'));
  if (!options.paths.empty() &&
      std::find(options.paths.begin(), options.paths.end(), path) == options.paths.end())
    return {"404 Not Found", "websocket: no such path"};
  const bool any =
      std::find(options.origins.begin(), options.origins.end(), "*") != options.origins.end();
  if (request.origin.has_value() && !any &&
      std::find(options.origins.begin(), options.origins.end(), *request.origin) ==
          options.origins.end())
    return {"403 Forbidden", "websocket: the origin is not on the list"};
  return kNone;
}

// The first of ours that is offered; empty: none.
std::string_view ChooseProtocol(std::string_view offered) {
  while (!offered.empty()) {
    const std::string_view element = TrimBlanks(TakeField(&offered, ','));
    if (element == "mqtt" || element == "mqttv3.1") return element;
  }
  return {};
}

std::string AcceptKey(std::string_view key) {
  const std::string text = absl::StrCat(AsAbsl(key), kGuid);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int size = 0;
  EVP_Digest(text.data(), text.size(), digest.data(), &size, EVP_sha1(), nullptr);
  return absl::Base64Escape(absl::string_view(reinterpret_cast<const char*>(digest.data()), size));
}

}  // namespace

UpgradeResult JudgeUpgrade(std::string_view head, const WebSocketOptions& options) {
  UpgradeResult result;
  Request request;
  Refusal refusal = kNone;
  std::string_view protocol;
  const size_t size = HttpHeadSize(head);
  if (size == 0 || size > kMaxRequestBytes) {
    if (size == 0 && head.size() < kMaxRequestBytes) return result;
    refusal = {"431 Request Header Fields Too Large", "websocket: the request is too long"};
  } else {
    result.size = size;
    refusal = ReadHead(head.substr(0, size), &request);
    result.forwarded_for = request.forwarded_for;
    if (refusal.status == nullptr) refusal = JudgeRequest(request, options);
    if (refusal.status == nullptr) {
      protocol = ChooseProtocol(request.protocols);
      if (protocol.empty()) refusal = Bad("[MQTT-6.0.0-3] the subprotocol mqtt is not offered");
    }
  }
  if (refusal.status != nullptr) {
    result.status = UpgradeResult::Status::kRefuse;
    result.failure = refusal.why;
    result.answer = absl::StrCat("HTTP/1.1 ", refusal.status, "\r\n", refusal.extra,
                                 "Content-Length: 0\r\nConnection: close\r\n\r\n");
    return result;
  }
  result.status = UpgradeResult::Status::kAccept;
  result.answer = absl::StrCat(
      "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
      "Sec-WebSocket-Accept: ",
      AcceptKey(*request.key), "\r\nSec-WebSocket-Protocol: ", AsAbsl(protocol), "\r\n\r\n");
  return result;
}

}  // namespace skein::net
