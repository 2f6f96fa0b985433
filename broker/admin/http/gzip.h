// Answers in fewer bytes, for clients that take them.
//
// Purpose: lists and metrics are text of much repetition. Thread: pure. Requests are never
// unpacked.
#pragma once

#include <string>
#include <string_view>

namespace skein::admin {

// accept: an Accept-Encoding header. "gzip;q=0" says no, "*" says yes.
bool TakesGzip(std::string_view accept);

// Fast rather than small. Empty: there is no memory.
std::string Gzip(std::string_view text);

}  // namespace skein::admin
