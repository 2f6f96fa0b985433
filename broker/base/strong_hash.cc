#include "broker/base/strong_hash.h"

#include <openssl/evp.h>

#include <array>
#include <cstddef>

#include "broker/base/check.h"

namespace skein {

uint64_t StrongHash(std::string_view bytes) {
  // Fetching the algorithm takes a lock, and longer than the hash.
  static const EVP_MD* const kSha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  const int hashed =
      EVP_Digest(bytes.data(), bytes.size(), digest.data(), nullptr, kSha256, nullptr);
  SKEIN_CHECK(hashed == 1) << "OpenSSL has no SHA-256";
  uint64_t first = 0;
  for (size_t i = 0; i < sizeof first; ++i)
    first = first << 8 | digest[i];
  return first;
}

}  // namespace skein
