#include "broker/net/http_head.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"

namespace skein::net {
namespace {

constexpr std::string_view kLineEnd = "\r\n";
constexpr std::string_view kHeadEnd = "\r\n\r\n";

bool IsToken(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, IsHttpTokenChar);
}

bool HasControls(std::string_view text) {
  return std::ranges::any_of(text, IsHttpControl);
}

bool ParseRequestLine(std::string_view line, HttpHead* head) {
  const size_t first = line.find(' ');
  const size_t last = line.rfind(' ');
  if (first == line.npos || last == first) return false;
  head->method = line.substr(0, first);
  head->target = line.substr(first + 1, last - first - 1);
  head->version = line.substr(last + 1);
  return IsToken(head->method) && !head->target.empty() &&
         head->target.find_first_of(" \t") == head->target.npos &&
         head->version.starts_with("HTTP/1.") && head->version.size() == 8;
}

}  // namespace

size_t HttpHeadSize(std::string_view text, size_t seen) {
  const size_t end = text.find(kHeadEnd, seen - std::min(seen, kHeadEnd.size() - 1));
  return end == text.npos ? 0 : end + kHeadEnd.size();
}

std::string_view ParseHttpHead(std::string_view text, HttpHead* head) {
  const std::string_view first = text.substr(0, text.find(kLineEnd));
  if (HasControls(first) || !ParseRequestLine(first, head)) return "http: not an HTTP/1 request";
  text.remove_prefix(first.size() + kLineEnd.size());
  while (!text.starts_with(kLineEnd)) {
    const std::string_view line = text.substr(0, text.find(kLineEnd));
    if (HasControls(line)) return "http: a control character in a header";
    const size_t colon = line.find(':');
    if (colon == line.npos || !IsToken(line.substr(0, colon)))
      return "http: a header line is malformed";
    if (head->headers.size() == kMaxHttpHeaders) return "http: too many headers";
    head->headers.emplace_back(line.substr(0, colon), TrimBlanks(line.substr(colon + 1)));
    text.remove_prefix(line.size() + kLineEnd.size());
  }
  return {};
}

bool IsHealthCheck(const HttpHead& head) {
  const auto of_websocket = [](const auto& header) {
    return EqualsIgnoringCase(header.first, "Sec-WebSocket-Key");
  };
  return head.target == "/" && std::ranges::none_of(head.headers, of_websocket) &&
         (head.method == "GET" || head.method == "HEAD" || head.method == "OPTIONS");
}

bool IsHttpTokenChar(char c) {
  return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
         std::string_view("!#$%&'*+-.^_`|~").find(c) != std::string_view::npos;
}

bool IsHttpControl(char c) {
  return (static_cast<unsigned char>(c) < ' ' && c != '\t') || c == '\x7f';
}

std::string_view TrimBlanks(std::string_view text) {
  const size_t begin = text.find_first_not_of(" \t");
  if (begin == text.npos) return {};
  return text.substr(begin, text.find_last_not_of(" \t") - begin + 1);
}

bool EqualsIgnoringCase(std::string_view a, std::string_view b) {
  return absl::EqualsIgnoreCase({a.data(), a.size()}, {b.data(), b.size()});
}

std::string DecodePercent(std::string_view text) {
  std::string decoded;
  for (size_t i = 0; i < text.size(); ++i) {
    const bool escape = text[i] == '%' && i + 2 < text.size() &&
                        absl::ascii_isxdigit(text[i + 1]) && absl::ascii_isxdigit(text[i + 2]);
    decoded += escape ? absl::HexStringToBytes({&text[i + 1], 2})[0] : text[i];
    if (escape) i += 2;
  }
  return decoded;
}

}  // namespace skein::net
