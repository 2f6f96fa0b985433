#include "broker/net/tls_anchors.h"

#include <openssl/sha.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <string>

namespace skein::net {
namespace {

// The first eight bytes of the SHA-256, with the lowest two bits cleared.
uint64_t ShortDigest(const void* bytes, size_t size) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(static_cast<const unsigned char*>(bytes), size, digest.data());
  uint64_t number = 0;
  for (size_t i = 0; i < sizeof(number); ++i)
    number = (number << 8) | digest[i];
  return number & ~uint64_t{3};
}

X509* FindIssuer(std::span<const X509Ptr> trusted, X509* certificate) {
  const auto issuer = std::ranges::find_if(trusted, [certificate](const X509Ptr& each) {
    return X509_check_issued(each.get(), certificate) == X509_V_OK;
  });
  return issuer == trusted.end() ? nullptr : issuer->get();
}

}  // namespace

uint64_t AnchorOfKey(std::string_view identity, std::string_view key) {
  const std::string text = std::string(identity).append(1, '\0').append(key);
  return ShortDigest(text.data(), text.size()) | 1;
}

// A renewed authority keeps its key.
uint64_t AnchorOfAuthority(const X509* authority) {
  const ASN1_BIT_STRING* const key = X509_get0_pubkey_bitstr(authority);
  return ShortDigest(ASN1_STRING_get0_data(key), static_cast<size_t>(ASN1_STRING_length(key))) | 2;
}

const X509* FindRoot(std::span<const X509Ptr> trusted, X509* own, STACK_OF(X509) * chain) {
  X509* root = FindIssuer(trusted, own);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    if (X509* const issuer = FindIssuer(trusted, sk_X509_value(chain, i))) root = issuer;
  }
  // Authorities that have signed each other form a circle.
  for (size_t left = trusted.size(); root != nullptr && left > 0; --left) {
    X509* const issuer = FindIssuer(trusted, root);
    if (issuer == nullptr || issuer == root) break;
    root = issuer;
  }
  return root;
}

}  // namespace skein::net
