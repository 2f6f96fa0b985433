#include "broker/admin/http/gzip.h"

#include <zlib.h>

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "broker/base/absl_view.h"

namespace skein::admin {

bool TakesGzip(std::string_view accept) {
  for (const auto part : absl::StrSplit(AsAbsl(accept), ',')) {
    const std::pair<absl::string_view, absl::string_view> split =
        absl::StrSplit(part, absl::MaxSplits(';', 1));
    const absl::string_view coding = absl::StripAsciiWhitespace(split.first);
    if (!absl::EqualsIgnoreCase(coding, "gzip") && coding != "*") continue;
    const std::pair<absl::string_view, absl::string_view> weight =
        absl::StrSplit(split.second, absl::MaxSplits('=', 1));
    double quality = 1;
    if (absl::StripAsciiWhitespace(weight.first) == "q" &&
        (!absl::SimpleAtod(weight.second, &quality) || quality <= 0))
      return false;
    return true;
  }
  return false;
}

std::string Gzip(std::string_view text) {
  constexpr int kGzipFrame = 16 + MAX_WBITS;
  constexpr int kMemoryLevel = 8;
  z_stream stream{};
  if (deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kGzipFrame, kMemoryLevel,
                   Z_DEFAULT_STRATEGY) != Z_OK)
    return {};
  std::string packed(deflateBound(&stream, text.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(text.data()));
  stream.avail_in = static_cast<uInt>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_out = static_cast<uInt>(packed.size());
  const bool whole = deflate(&stream, Z_FINISH) == Z_STREAM_END;
  packed.resize(whole ? stream.total_out : 0);
  deflateEnd(&stream);
  return packed;
}

}  // namespace skein::admin
