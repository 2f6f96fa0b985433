#include "broker/admin/sign_in/token.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/admin/http/http.h"
#include "broker/base/absl_view.h"
#include "broker/base/octets.h"
#include "broker/base/read_file.h"
#include "broker/base/typed_text.h"

namespace skein::admin {
namespace {

constexpr size_t kShortest = 16;
constexpr std::string_view kScheme = "bearer ";

using Hash = std::array<unsigned char, SHA256_DIGEST_LENGTH>;

// Equal lengths, whatever was sent.
Hash HashOf(std::string_view text) {
  Hash hash;
  SHA256(Octets(text), text.size(), hash.data());
  return hash;
}

}  // namespace

absl::StatusOr<std::string> ReadToken(const std::string& file) {
  const absl::StatusOr<std::string> text = skein::ReadText(file);
  if (!text.ok()) return text.status();
  return ParseToken(file, *text);
}

absl::StatusOr<std::string> ParseToken(const std::string& source, std::string_view text) {
  std::string_view lines = WithoutBlanks(text);
  const std::string token(WithoutBlanks(TakeLine(&lines)));
  const bool good =
      std::all_of(token.begin(), token.end(), [](unsigned char c) { return std::isgraph(c) != 0; });
  if (!good || token.size() < kShortest || token.size() > kMaxBearerBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat(source, ": its first line is no token: ", kShortest, " to ", kMaxBearerBytes,
                     " printable characters without blanks; try `openssl rand -hex 32`"));
  }
  return token;
}

std::string_view BearerOf(std::string_view authorization) {
  if (!absl::StartsWithIgnoreCase(AsAbsl(authorization), AsAbsl(kScheme))) return {};
  return authorization.substr(kScheme.size());
}

bool ShowsToken(std::string_view authorization, std::string_view token) {
  const std::string_view bearer = BearerOf(authorization);
  if (bearer.empty()) return false;
  const Hash shown = HashOf(bearer);
  const Hash wanted = HashOf(token);
  return CRYPTO_memcmp(shown.data(), wanted.data(), wanted.size()) == 0;
}

}  // namespace skein::admin
