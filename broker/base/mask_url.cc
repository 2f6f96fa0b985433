#include "broker/base/mask_url.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "broker/base/absl_view.h"

namespace skein {

std::string MaskUrl(std::string_view url) {
  constexpr std::string_view kMask = "***";
  const size_t scheme = url.find("://");
  const size_t start = scheme == url.npos ? 0 : scheme + 3;
  std::string masked(url.substr(0, start));
  // A password may have any character, written as it should be or not: the last '@' counts.
  const size_t at = url.rfind('@');
  const bool has_user = at != url.npos && at >= start;
  if (has_user) masked += kMask;
  const std::string_view rest = url.substr(has_user ? at : start);
  const size_t query = std::min(rest.size(), rest.find_first_of("?#"));
  masked += rest.substr(0, query);
  if (query < rest.size()) (masked += rest[query]) += kMask;
  return masked;
}

std::string MaskUrlAndPath(std::string_view url) {
  const size_t scheme = url.find("://");
  if (scheme == url.npos || !absl::StartsWithIgnoreCase(AsAbsl(url), "http")) return MaskUrl(url);
  // An '@' behind the first '/' is in the path or in a password: what follows may be no host.
  const size_t at = url.rfind('@');
  if (at != url.npos && at > url.find('/', scheme + 3))
    return std::string(url.substr(0, scheme + 3)) + "***";
  std::string masked = MaskUrl(url);
  const size_t path = masked.find('/', scheme + 3);
  if (path == masked.npos) return masked;
  const size_t length = std::min(masked.size(), masked.find_first_of("?#", path)) - path - 1;
  return length == 0 ? masked : masked.replace(path + 1, length, "***");
}

}  // namespace skein
