// The head of an HTTP/1 request (RFC 9112): its first line and its headers.
//
// Purpose: cuts a head into its parts, for every HTTP port; what they mean is for
// the caller. Strict: no folded lines, no blanks before a colon, no control characters. Thread:
// pure; the parts point into the text. Limits: kMaxHttpHeaders; the caller bounds the text. Errors:
// what is wrong, as text.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace skein::net {

inline constexpr size_t kMaxHttpHeaders = 64;

struct HttpHead {
  std::string_view method;
  std::string_view target;
  std::string_view version;                                            // "HTTP/1.1"
  std::vector<std::pair<std::string_view, std::string_view>> headers;  // names as they were sent
};

// Bytes of the head at the beginning of `text`, with the blank line that ends it; 0: it goes on.
// Looks from `seen` on: bytes that were there the last time.
size_t HttpHeadSize(std::string_view text, size_t seen = 0);

// `text`: as many bytes as HttpHeadSize() has found. Returns what is wrong with it, in static
// storage; empty: nothing.
std::string_view ParseHttpHead(std::string_view text, HttpHead* head);

// A load balancer asks for "/" unless it is told otherwise. A node that takes no clients does not
// accept the connection, so every listener that speaks HTTP answers this with status 200.
bool IsHealthCheck(const HttpHead& head);

// The characters of a header's name, and those that no value may have.
bool IsHttpTokenChar(char c);
bool IsHttpControl(char c);

// Without the blanks and tabs around it.
std::string_view TrimBlanks(std::string_view text);

// Names of headers and most of their values are of any case.
bool EqualsIgnoringCase(std::string_view a, std::string_view b);

// "%2F" -> "/". A percent sign that is none stays.
std::string DecodePercent(std::string_view text);

}  // namespace skein::net
