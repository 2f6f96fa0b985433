#include "broker/admin/tenants/cursor_seal.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <memory>
#include <vector>

#include "absl/strings/escaping.h"

namespace skein::admin {
namespace {

constexpr int kSealNonceBytes = 12;
constexpr int kSealTagBytes = 16;
constexpr size_t kSealHeadBytes = kSealNonceBytes + kSealTagBytes;
constexpr size_t kSealPaddingBytes = 256;

}  // namespace

CursorSeal::CursorSeal() : has_key_(RAND_bytes(key_.data(), kKeyBytes) == 1) {}

bool CursorSeal::Crypt(bool seals, const std::string& tenant, std::string* bytes) const {
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> owned(EVP_CIPHER_CTX_new(),
                                                                              EVP_CIPHER_CTX_free);
  EVP_CIPHER_CTX* const cipher = owned.get();
  if (!has_key_ || cipher == nullptr || bytes->size() <= kSealHeadBytes) return false;
  const std::vector<unsigned char> owner(tenant.begin(), tenant.end());
  std::vector<unsigned char> all(bytes->begin(), bytes->end());
  unsigned char* const tag = &all[kSealNonceBytes];
  unsigned char* const text = &all[kSealHeadBytes];
  int written = 0;
  const bool done =
      (!seals || RAND_bytes(all.data(), kSealNonceBytes) == 1) &&
      EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), nullptr, key_.data(), all.data(),
                        seals ? 1 : 0) == 1 &&
      EVP_CipherUpdate(cipher, nullptr, &written, owner.data(), static_cast<int>(owner.size())) ==
          1 &&
      EVP_CipherUpdate(cipher, text, &written, text,
                       static_cast<int>(all.size() - kSealHeadBytes)) == 1 &&
      (seals || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, kSealTagBytes, tag) == 1) &&
      EVP_CipherFinal_ex(cipher, text, &written) == 1 &&
      (!seals || EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, kSealTagBytes, tag) == 1);
  bytes->assign(all.begin(), all.end());
  return done;
}

std::optional<std::string> CursorSeal::Seal(const std::string& tenant, std::string cursor) const {
  cursor.resize(((cursor.size() / kSealPaddingBytes) + 1) * kSealPaddingBytes);
  cursor.insert(0, kSealHeadBytes, '\0');
  if (!Crypt(/*seals=*/true, tenant, &cursor)) return std::nullopt;
  return absl::WebSafeBase64Escape(cursor);
}

std::optional<std::string> CursorSeal::Open(const std::string& tenant,
                                            const std::string& sealed) const {
  std::string bytes;
  if (!absl::WebSafeBase64Unescape(sealed, &bytes) || !Crypt(/*seals=*/false, tenant, &bytes))
    return std::nullopt;
  return bytes.substr(kSealHeadBytes, bytes.find('\0', kSealHeadBytes) - kSealHeadBytes);
}

}  // namespace skein::admin
