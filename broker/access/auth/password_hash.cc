#include "broker/access/auth/password_hash.h"

#include <argon2.h>
#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <memory>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/base/absl_view.h"
#include "broker/base/base64.h"
#include "broker/base/octets.h"
#include "broker/base/typed_text.h"

namespace skein::auth {
namespace {

using HashKind = PasswordHash::Kind;
using HashParts = PasswordHash::Parts;

constexpr std::array<std::string_view, PasswordHash::kKinds> kHashNames = {
    "sha512", "pbkdf2", "argon2id", "bcrypt", "salted"};
constexpr std::array<const char*, PasswordHash::kDigests> kDigestNames = {
    "sha512", "md5", "sha1", "sha224", "sha256", "sha384"};

constexpr size_t kSha512Bytes = 64;
constexpr size_t kQuickSaltBytes = 12;  // as mosquitto has it
constexpr size_t kMaxSaltBytes = 1'024;
constexpr size_t kSaltBytes = 16;
constexpr size_t kHashBytes = 32;
constexpr size_t kMinSaltBytes = 8;  // libargon2's own
constexpr size_t kMinHashBytes = 16;

bool Same(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

// Base64 without padding, of at least that many bytes: what argon2id_verify() will take.
bool IsUnpadded(const std::string& text, size_t min_bytes) {
  const auto bytes = StrictBase64(text + std::string((4 - text.size() % 4) % 4, '='));
  return bytes.has_value() && bytes->size() >= min_bytes && text.back() != '=';
}

// "$argon2id$v=19$m=19456,t=2,p=1$salt$hash" within the limits.
bool IsArgon2id(const std::vector<std::string>& parts) {
  if (parts.size() != 6 || parts[1] != "argon2id" || parts[2] != "v=19") return false;
  uint32_t memory = 0;
  uint32_t passes = 0;
  uint32_t lanes = 0;
  // Written again it must be the same: no signs, spaces or leading zeros.
  if (std::sscanf(parts[3].c_str(), "m=%9u,t=%9u,p=%9u", &memory, &passes, &lanes) != 3 ||
      absl::StrCat("m=", memory, ",t=", passes, ",p=", lanes) != parts[3])
    return false;
  return lanes >= 1 && lanes <= PasswordHash::kMaxLanes && memory >= 8 * lanes &&
         memory <= PasswordHash::kMaxMemoryKib && passes >= 1 &&
         uint64_t{memory} * passes <= PasswordHash::kMaxWorkKib &&
         IsUnpadded(parts[4], kMinSaltBytes) && IsUnpadded(parts[5], kMinHashBytes);
}

// "$2b$10$" and 53 characters of salt and hash.
bool IsBcrypt(const std::vector<std::string>& parts) {
  const auto is_letter = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '/';
  };
  uint32_t cost = 0;
  return parts.size() == 4 && (parts[1] == "2a" || parts[1] == "2b" || parts[1] == "2y") &&
         parts[2].size() == 2 && std::all_of(parts[2].begin(), parts[2].end(), is_letter) &&
         absl::SimpleAtoi(parts[2], &cost) && cost >= 4 && cost <= PasswordHash::kMaxBcryptCost &&
         parts[3].size() == 53 && std::all_of(parts[3].begin(), parts[3].end(), is_letter);
}

// Fetched once: OpenSSL would look for it under a lock at each login. Null: it is not offered.
const EVP_MD* AlgorithmOf(PasswordHash::Digest digest) {
  static const std::array<const EVP_MD*, PasswordHash::kDigests> all = [] {
    std::array<const EVP_MD*, PasswordHash::kDigests> fetched{};
    for (size_t i = 0; i < fetched.size(); ++i)
      fetched[i] = EVP_MD_fetch(nullptr, kDigestNames[i], nullptr);
    return fetched;
  }();
  return all[static_cast<size_t>(digest)];
}

bool IsSound(const HashParts& parts) {
  if (static_cast<size_t>(parts.digest) >= PasswordHash::kDigests) return false;
  const EVP_MD* const algorithm = AlgorithmOf(parts.digest);
  if (algorithm == nullptr || parts.salt.size() > kMaxSaltBytes) return false;
  const auto size = static_cast<size_t>(EVP_MD_get_size(algorithm));
  switch (parts.kind) {
    case HashKind::kSha512:
      return !parts.salt.empty() && !parts.salt_first && size == kSha512Bytes &&
             parts.hash.size() == size;
    case HashKind::kSalted:
      return parts.hash.size() == size;
    case HashKind::kPbkdf2:  // each block of the result takes all iterations
      return parts.hash.size() >= kMinHashBytes && parts.iterations >= 1 &&
             parts.hash.size() <= kMaxSaltBytes &&
             uint64_t{parts.iterations} * ((parts.hash.size() + size - 1) / size) <=
                 PasswordHash::kMaxIterations;
    case HashKind::kArgon2id:
      return parts.hash.starts_with('$') && IsArgon2id(absl::StrSplit(parts.hash, '$'));
    case HashKind::kBcrypt:
      return parts.hash.starts_with('$') && IsBcrypt(absl::StrSplit(parts.hash, '$'));
  }
  return false;
}

// The fields between the format's name and the salt. False: they are not those of a format.
bool ReadParameters(const std::vector<std::string>& fields, HashParts* parts) {
  const std::string& format = fields[1];
  if (format == "6") return fields.size() == 4;
  if (format == "7") {
    parts->kind = HashKind::kPbkdf2;
    return fields.size() == 5 && absl::SimpleAtoi(fields[2], &parts->iterations);
  }
  const std::optional<PasswordHash::Digest> digest = ParseDigest(fields[2]);
  if (fields.size() != 6 || !digest.has_value()) return false;
  parts->digest = *digest;
  parts->kind = format == "salted" ? HashKind::kSalted : HashKind::kPbkdf2;
  parts->salt_first = fields[3] == "prefix";
  if (format == "salted") return parts->salt_first || fields[3] == "suffix";
  return format == "pbkdf2" && absl::SimpleAtoi(fields[3], &parts->iterations);
}

// Of kSha512 and kSalted. Empty: it failed.
std::string SaltedDigest(const HashParts& parts, std::string_view password) {
  std::string salted(password);
  salted.insert(parts.salt_first ? 0 : salted.size(), parts.salt);
  std::string made(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  const int result =
      EVP_Digest(salted.data(), salted.size(), reinterpret_cast<unsigned char*>(made.data()), &size,
                 AlgorithmOf(parts.digest), nullptr);
  OPENSSL_cleanse(salted.data(), salted.size());
  made.resize(result == 1 ? size : 0);
  return made;
}

bool VerifyPbkdf2(const HashParts& parts, std::string_view password) {
  std::string made(parts.hash.size(), '\0');
  return PKCS5_PBKDF2_HMAC(password.data(), static_cast<int>(password.size()), Octets(parts.salt),
                           static_cast<int>(parts.salt.size()), static_cast<int>(parts.iterations),
                           AlgorithmOf(parts.digest), static_cast<int>(made.size()),
                           reinterpret_cast<unsigned char*>(made.data())) == 1 &&
         Same(made, parts.hash);
}

bool VerifyBcrypt(const std::string& hash, std::string_view password) {
  if (password.find('\0') != password.npos) return false;  // libcrypt would stop reading there
  std::string text(password);
  const auto work = std::make_unique<crypt_data>();
  const char* const made = crypt_rn(text.c_str(), hash.c_str(), work.get(), sizeof(crypt_data));
  OPENSSL_cleanse(text.data(), text.size());
  return made != nullptr && Same(made, hash);
}

}  // namespace

std::string_view NameOf(PasswordHash::Kind kind) {
  return kHashNames[static_cast<size_t>(kind)];
}

std::optional<PasswordHash::Digest> ParseDigest(std::string_view name) {
  return ParseEnum<PasswordHash::Digest>(name, kDigestNames);
}

std::optional<PasswordHash> PasswordHash::FromParts(Parts parts) {
  if (!IsSound(parts)) return std::nullopt;
  return PasswordHash(std::move(parts));
}

std::optional<PasswordHash> PasswordHash::Parse(std::string_view text) {
  const std::vector<std::string> fields = absl::StrSplit(AsAbsl(text), '$');
  if (fields.size() < 4 || !fields[0].empty()) return std::nullopt;
  Parts parts;
  if (fields[1] == "argon2id" || fields[1].starts_with('2')) {
    parts.kind = fields[1] == "argon2id" ? Kind::kArgon2id : Kind::kBcrypt;
    parts.hash = text;
    return FromParts(std::move(parts));
  }
  if (!ReadParameters(fields, &parts) ||
      !absl::Base64Unescape(fields[fields.size() - 2], &parts.salt) ||
      !absl::Base64Unescape(fields.back(), &parts.hash))
    return std::nullopt;
  if (fields[1] == "7" && (parts.salt.empty() || parts.hash.size() != kSha512Bytes))
    return std::nullopt;
  return FromParts(std::move(parts));
}

std::string PasswordHash::ToText() const {
  if (kind() == Kind::kArgon2id || kind() == Kind::kBcrypt) return parts_.hash;
  const std::string rest = absl::StrCat("$", Base64(parts_.salt), "$", Base64(parts_.hash));
  const char* const digest = kDigestNames[static_cast<size_t>(parts_.digest)];
  if (kind() == Kind::kSha512) return "$6" + rest;
  if (kind() == Kind::kSalted)
    return absl::StrCat("$salted$", digest, parts_.salt_first ? "$prefix" : "$suffix", rest);
  if (parts_.digest == Digest::kSha512 && parts_.hash.size() == kSha512Bytes &&
      !parts_.salt.empty())
    return absl::StrCat("$7$", parts_.iterations, rest);
  return absl::StrCat("$pbkdf2$", digest, "$", parts_.iterations, rest);
}

std::optional<std::string> PasswordHash::Make(std::string_view password) {
  std::array<unsigned char, kSaltBytes> salt;
  if (RAND_bytes(salt.data(), salt.size()) != 1) return std::nullopt;
  std::array<char, 256> text{};
  const int result =
      argon2id_hash_encoded(kPasses, kMemoryKib, 1, password.data(), password.size(), salt.data(),
                            salt.size(), kHashBytes, text.data(), text.size());
  if (result != ARGON2_OK) return std::nullopt;
  return std::string(text.data());
}

bool PasswordHash::Verify(std::string_view password) const {
  if (quick()) return Same(SaltedDigest(parts_, password), parts_.hash);
  if (kind() == Kind::kPbkdf2) return VerifyPbkdf2(parts_, password);
  if (kind() == Kind::kBcrypt) return VerifyBcrypt(parts_.hash, password);
  return argon2id_verify(parts_.hash.c_str(), password.data(), password.size()) == ARGON2_OK;
}

std::optional<PasswordHash> QuickHash(std::string_view password) {
  HashParts parts;
  parts.salt.resize(kQuickSaltBytes);
  if (RAND_bytes(reinterpret_cast<unsigned char*>(parts.salt.data()), kQuickSaltBytes) != 1)
    return std::nullopt;
  parts.hash = SaltedDigest(parts, password);
  return PasswordHash::FromParts(std::move(parts));
}

std::optional<GeneratedPassword> GeneratePassword() {
  // Letters and digits survive shells, URLs and spreadsheets; none of these looks like another.
  constexpr std::string_view kLetters = "abcdefghijkmnpqrstuvwxyz23456789";
  std::array<unsigned char, 26> random;  // five bits of each
  if (RAND_bytes(random.data(), random.size()) != 1) return std::nullopt;
  std::string password;
  for (const unsigned char byte : random)
    password += kLetters[byte % kLetters.size()];
  std::optional<PasswordHash> hash = QuickHash(password);
  if (!hash.has_value()) return std::nullopt;
  return GeneratedPassword{std::move(password), *std::move(hash)};
}

}  // namespace skein::auth
