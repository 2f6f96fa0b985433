#include "broker/base/strong_hash.h"

#include <openssl/evp.h>

#include <array>
#include <cstddef>
#include <memory>

#include "broker/base/check.h"

namespace skein {

uint64_t StrongHash(std::string_view bytes) {
  // Fetching the algorithm takes a lock, and longer than the hash.
  static const EVP_MD* const kSha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  // So does making a context.
  thread_local const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> kContext(
      EVP_MD_CTX_new(), &EVP_MD_CTX_free);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  const bool hashed = EVP_DigestInit_ex2(kContext.get(), kSha256, nullptr) == 1 &&
                      EVP_DigestUpdate(kContext.get(), bytes.data(), bytes.size()) == 1 &&
                      EVP_DigestFinal_ex(kContext.get(), digest.data(), nullptr) == 1;
  SKEIN_CHECK(hashed) << "OpenSSL has no SHA-256";
  uint64_t first = 0;
  for (size_t i = 0; i < sizeof first; ++i)
    first = first << 8 | digest[i];
  return first;
}

}  // namespace skein
