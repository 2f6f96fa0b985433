#include "broker/access/auth/scram_credential.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/base/absl_view.h"
#include "broker/base/base64.h"
#include "broker/base/octets.h"
#include "broker/base/typed_text.h"

namespace skein::auth {
namespace {

constexpr std::string_view kPrefix = "SCRAM-SHA-256$";

bool ReadKey(std::string_view text, ScramKey* key) {
  const std::optional<std::string> bytes = StrictBase64(text);
  if (!bytes.has_value() || bytes->size() != key->size()) return false;
  std::copy(bytes->begin(), bytes->end(), key->begin());
  return true;
}

// Digits only: no sign, no space.
bool ReadIterations(std::string_view text, uint32_t* number) {
  return text.size() <= 8 && ParseDigits(text) && absl::SimpleAtoi(AsAbsl(text), number) &&
         *number >= ScramCredential::kMinIterations && *number <= ScramCredential::kMaxIterations;
}

}  // namespace

ScramKey ScramHmac(std::string_view key, std::string_view text) {
  ScramKey out{};
  unsigned int size = 0;
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), Octets(text), text.size(),
       out.data(), &size);
  return out;
}

std::optional<ScramCredential> ScramCredential::Parse(std::string_view text) {
  if (!text.starts_with(kPrefix)) return std::nullopt;
  text.remove_prefix(kPrefix.size());
  // Without a separator the later fields are empty, which no key is.
  const std::string_view iterations = TakeField(&text, ':');
  const std::string_view salt = TakeField(&text, '$');
  const std::string_view stored = TakeField(&text, ':');

  ScramCredential credential;
  const std::optional<std::string> salt_bytes = StrictBase64(salt);
  if (!ReadIterations(iterations, &credential.iterations) || !salt_bytes.has_value() ||
      salt_bytes->size() < kMinSaltBytes || salt_bytes->size() > kMaxSaltBytes ||
      !ReadKey(stored, &credential.stored_key) || !ReadKey(text, &credential.server_key))
    return std::nullopt;
  credential.salt = *salt_bytes;
  return credential;
}

std::optional<ScramCredential> ScramCredential::Make(std::string_view password,
                                                     uint32_t iterations) {
  std::string salt(kSaltBytes, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(salt.data()), static_cast<int>(salt.size())) != 1)
    return std::nullopt;
  return Derive(password, salt, iterations);
}

std::optional<ScramCredential> ScramCredential::Derive(std::string_view password,
                                                       std::string_view salt, uint32_t iterations) {
  if (!ScramPasswordFits(password) || iterations < kMinIterations || iterations > kMaxIterations ||
      salt.size() < kMinSaltBytes || salt.size() > kMaxSaltBytes)
    return std::nullopt;
  ScramKey salted{};
  if (PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), Octets(salt),
                        static_cast<int>(salt.size()), static_cast<int>(iterations), EVP_sha256(),
                        static_cast<int>(salted.size()), salted.data()) != 1)
    return std::nullopt;
  ScramCredential credential;
  credential.iterations = iterations;
  credential.salt = salt;
  ScramKey client_key = ScramHmac(AsText(salted), "Client Key");
  credential.server_key = ScramHmac(AsText(salted), "Server Key");
  const bool hashed = EVP_Digest(client_key.data(), client_key.size(), credential.stored_key.data(),
                                 nullptr, EVP_sha256(), nullptr) == 1;
  OPENSSL_cleanse(salted.data(), salted.size());
  OPENSSL_cleanse(client_key.data(), client_key.size());
  if (!hashed) return std::nullopt;
  return credential;
}

std::string ScramCredential::ToString() const {
  std::string text(kPrefix);
  absl::StrAppend(&text, iterations, ":", Base64(salt), "$", Base64(AsText(stored_key)), ":",
                  Base64(AsText(server_key)));
  return text;
}

bool ScramPasswordFits(std::string_view password) {
  return !password.empty() && password.size() <= 1'024 &&
         std::all_of(password.begin(), password.end(), [](char c) { return c >= ' ' && c <= '~'; });
}

}  // namespace skein::auth
