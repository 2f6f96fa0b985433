// Passwords as they are kept: hashed.
//
// Purpose: verifies a password against a stored hash, and makes new ones. As text, with salt and
// hash in base64:
//   $argon2id$v=19$...                     made for chosen passwords
//   $6$salt$hash                           SHA-512 of password and salt; made for generated ones
//   $7$iterations$salt$hash                mosquitto's PBKDF2-HMAC-SHA-512
//   $pbkdf2$DIGEST$iterations$salt$hash    the others are only verified: they come from imports
//   $salted$DIGEST$prefix$salt$hash        or suffix: where the salt stands
//   $2a$, $2b$, $2y$                       bcrypt
//   $scrypt$N$r$p$salt$hash
//   $1$, $5$, $6$                          crypt(3), whose base64 differs from that of mosquitto
//   bcrypt_sha256$$2b$                     Django's bcrypt of the password's SHA-256
// foreign_hashes.h has other spellings of these. Thread: any; Verify() takes milliseconds unless
// quick(): not on a shard. Limits: kMax... below, so that a hash cannot keep a thread busy for more
// than a few seconds. Comparison takes the same time wherever they differ.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace skein::auth {

class PasswordHash {
 public:
  static constexpr uint32_t kMaxMemoryKib = 1u << 18;  // argon2id, scrypt
  // Memory times passes, which is what argon2id costs: 64 MiB and four passes, or 256 MiB and one.
  static constexpr uint64_t kMaxWorkKib = 1u << 18;
  static constexpr uint32_t kMaxLanes = 16;
  static constexpr uint32_t kMaxIterations = 5'000'000;  // PBKDF2
  static constexpr uint32_t kMaxCryptRounds = 1'000'000;
  static constexpr uint32_t kMaxBcryptCost = 14;
  // What new hashes cost: argon2id, 19 MiB, two passes, one lane (the OWASP's advice).
  static constexpr uint32_t kMemoryKib = 19 * 1024;
  static constexpr uint32_t kPasses = 2;

  // The numbers of both are stored.
  enum class Kind : uint8_t { kSha512, kPbkdf2, kArgon2id, kBcrypt, kSalted, kScrypt, kCrypt };
  static constexpr size_t kKinds = 7;
  enum class Digest : uint8_t { kSha512, kMd5, kSha1, kSha224, kSha256, kSha384 };
  static constexpr size_t kDigests = 6;

  struct Parts {
    Kind kind = Kind::kSha512;
    Digest digest = Digest::kSha512;  // kPbkdf2, kSalted; kSha256 with kBcrypt: as Django
    uint32_t iterations = 0;          // kPbkdf2
    bool salt_first = false;          // kSalted
    std::string salt = {};
    std::string hash = {};  // kArgon2id, kBcrypt, kScrypt, kCrypt: the whole text
  };

  // Nothing: not one of the formats, or beyond the limits. In the latter case *limit names the
  // hash's cost and the limit.
  static std::optional<PasswordHash> Parse(std::string_view text, std::string* limit = nullptr);
  static std::optional<PasswordHash> FromParts(Parts parts, std::string* limit = nullptr);

  // A new hash with a random salt. Nothing: no memory or no random numbers.
  static std::optional<std::string> Make(std::string_view password);

  bool Verify(std::string_view password) const;

  // What Parse() takes.
  std::string ToText() const;
  const Parts& parts() const { return parts_; }
  Kind kind() const { return parts_.kind; }
  // Cheap enough for a shard.
  bool quick() const { return kind() == Kind::kSha512 || kind() == Kind::kSalted; }

 private:
  explicit PasswordHash(Parts parts) : parts_(std::move(parts)) {}

  Parts parts_;
};

// For a text that Parse() refuses.
inline constexpr char kNoKnownHash[] =
    "not a hash of a known form ($argon2id$, $6$ and $7$ of mosquitto, $2b$, $pbkdf2$, $salted$, "
    "those of Django and Werkzeug), or one that takes seconds to check";

// "sha512", "pbkdf2", "argon2id", "bcrypt", "salted", "scrypt", "crypt".
std::string_view NameOf(PasswordHash::Kind kind);
// "md5", "sha1", "sha224", "sha256", "sha384", "sha512".
std::optional<PasswordHash::Digest> ParseDigest(std::string_view name);

// 130 random bits as 26 letters and digits. Nobody can try them all, so a quick hash is enough.
struct GeneratedPassword {
  std::string password;
  PasswordHash hash;
};
// Nothing: no random numbers.
std::optional<GeneratedPassword> GeneratePassword();
// The quick hash of a password that is random already.
std::optional<PasswordHash> QuickHash(std::string_view password);

}  // namespace skein::auth
