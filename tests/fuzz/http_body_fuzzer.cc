// Where the body of a request ends, on every HTTP port.
//
// The input is the request. Its body is the same however it arrives, and is within its limit.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "broker/base/check.h"
#include "broker/net/http_body.h"

namespace skein::net {
namespace {

constexpr uint32_t kMaxFuzzedBytes = 300;

void CheckFraming(std::string_view input) {
  const size_t head_bytes = HttpHeadSize(input);
  HttpHead head;
  if (head_bytes == 0 || !ParseHttpHead(input.substr(0, head_bytes), &head).empty()) return;
  input.remove_prefix(head_bytes);
  HttpBody whole(head);
  whole.SetLimit(kMaxFuzzedBytes, "allowed");
  HttpBody cut = whole;
  const size_t taken = whole.Read(input);
  for (size_t at = 0; at < input.size(); ++at)
    SKEIN_CHECK(cut.Read(input.substr(at, 1)) == (at < taken ? 1U : 0U));
  SKEIN_CHECK(cut.complete() == whole.complete());
  SKEIN_CHECK(cut.flaw().value_or(HttpBody::Flaw()).why ==
              whole.flaw().value_or(HttpBody::Flaw()).why);
  SKEIN_CHECK(taken == input.size() || whole.complete() || whole.flaw());
  SKEIN_CHECK(whole.received_bytes() <= kMaxFuzzedBytes);
  SKEIN_CHECK(whole.flaw() || whole.announced_bytes() <= kMaxFuzzedBytes);
  SKEIN_CHECK(cut.Take() == whole.Take());
}

}  // namespace
}  // namespace skein::net

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  skein::net::CheckFraming({reinterpret_cast<const char*>(data), size});
  return 0;
}
