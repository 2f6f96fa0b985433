#include "broker/base/large_payload.h"

#include <openssl/evp.h>

#include "broker/base/check.h"

namespace skein {

LargePayload::LargePayload(std::string bytes, const PayloadId& id) : bytes_(std::move(bytes)) {
  std::call_once(named_, [&] { id_ = id; });
}

const PayloadId& LargePayload::id() const {
  std::call_once(named_, [this] {
    auto* const digest = reinterpret_cast<unsigned char*>(id_.digest.data());
    const int hashed =
        EVP_Digest(bytes_.data(), bytes_.size(), digest, nullptr, EVP_sha256(), nullptr);
    SKEIN_CHECK(hashed == 1) << "OpenSSL has no SHA-256";
    id_.size = static_cast<uint32_t>(bytes_.size());
  });
  return id_;
}

}  // namespace skein
