#include "broker/access/auth/password_hash.h"

#include <argon2.h>
#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <bit>
#include <memory>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "broker/access/auth/foreign_hashes.h"
#include "broker/base/absl_view.h"
#include "broker/base/base64.h"
#include "broker/base/octets.h"
#include "broker/base/typed_text.h"

namespace skein::auth {
namespace {

using HashKind = PasswordHash::Kind;
using HashParts = PasswordHash::Parts;

constexpr std::array<std::string_view, PasswordHash::kKinds> kHashNames = {
    "sha512", "pbkdf2", "argon2id", "bcrypt", "salted", "scrypt", "crypt"};
constexpr std::array<const char*, PasswordHash::kDigests> kDigestNames = {
    "sha512", "md5", "sha1", "sha224", "sha256", "sha384"};

constexpr size_t kSha512Bytes = 64;
constexpr size_t kQuickSaltBytes = 12;  // as mosquitto has it
constexpr size_t kMaxSaltBytes = 1'024;
constexpr size_t kSaltBytes = 16;
constexpr size_t kHashBytes = 32;
constexpr size_t kMinSaltBytes = 8;  // libargon2's own
constexpr size_t kMinHashBytes = 16;
constexpr char kBcryptOfSha256[] = "bcrypt_sha256$";

// One measure of the work that a hash asks for.
struct Cost {
  const char* unit;
  uint64_t amount;
  uint64_t limit;
};
// Nothing: the hash is malformed.
using Costs = std::optional<std::vector<Cost>>;

Costs CostsIf(bool sound, std::vector<Cost> costs = {}) {
  return sound ? Costs(std::move(costs)) : std::nullopt;
}

bool Same(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

// Base64 without padding, of at least that many bytes: what argon2id_verify() will take.
bool IsUnpadded(const std::string& text, size_t min_bytes) {
  const auto bytes = StrictBase64(text + std::string((4 - text.size() % 4) % 4, '='));
  return bytes.has_value() && bytes->size() >= min_bytes && text.back() != '=';
}

// "$argon2id$v=19$m=19456,t=2,p=1$salt$hash", or the same with argon2i.
Costs CostsOfArgon2(const std::vector<std::string>& parts) {
  if (parts.size() != 6 || !parts[0].empty() || (parts[1] != "argon2id" && parts[1] != "argon2i") ||
      parts[2] != "v=19")
    return std::nullopt;
  uint32_t memory = 0;
  uint32_t passes = 0;
  uint32_t lanes = 0;
  // Written again it must be the same: no signs, spaces or leading zeros.
  if (std::sscanf(parts[3].c_str(), "m=%9u,t=%9u,p=%9u", &memory, &passes, &lanes) != 3 ||
      absl::StrCat("m=", memory, ",t=", passes, ",p=", lanes) != parts[3])
    return std::nullopt;
  return CostsIf(lanes >= 1 && memory / 8 >= lanes && passes >= 1 &&
                     IsUnpadded(parts[4], kMinSaltBytes) && IsUnpadded(parts[5], kMinHashBytes),
                 {{"KiB of memory", memory, PasswordHash::kMaxMemoryKib},
                  {"KiB times passes", uint64_t{memory} * passes, PasswordHash::kMaxWorkKib},
                  {"lanes", lanes, PasswordHash::kMaxLanes}});
}

// The alphabet of crypt(3).
bool IsCryptText(std::string_view text, size_t size) {
  return text.size() == size && std::ranges::all_of(text, [](unsigned char c) {
           return absl::ascii_isalnum(c) || c == '.' || c == '/';
         });
}

// "$2b$10$" and 53 characters of salt and hash.
Costs CostsOfBcrypt(const std::vector<std::string>& parts) {
  uint32_t cost = 0;
  const bool sound = parts.size() == 4 && parts[0].empty() &&
                     (parts[1] == "2a" || parts[1] == "2b" || parts[1] == "2y") &&
                     IsCryptText(parts[2], 2) && absl::SimpleAtoi(parts[2], &cost) && cost >= 4 &&
                     IsCryptText(parts[3], 53);
  return CostsIf(sound, {{"as its cost", cost, PasswordHash::kMaxBcryptCost}});
}

// Four characters of rounds, the least significant first; then salt and hash.
Costs CostsOfExtendedDes(const std::string& text) {
  constexpr std::string_view kDigits =
      "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
  if (!IsCryptText(text, 19)) return std::nullopt;
  uint64_t rounds = 0;
  for (size_t i = 4; i > 0; --i)
    rounds = (rounds * kDigits.size()) + kDigits.find(text[i - 1]);
  return CostsIf(rounds > 0, {{"rounds", rounds, PasswordHash::kMaxCryptRounds}});
}

// "$1$salt$hash"; "$5$" and "$6$" may have "rounds=N$" before the salt. DES has no '$'.
Costs CostsOfCrypt(const std::vector<std::string>& parts) {
  if (parts.size() == 1 && parts[0].starts_with('_')) return CostsOfExtendedDes(parts[0].substr(1));
  if (parts.size() == 1) return CostsIf(IsCryptText(parts[0], 13));
  uint64_t rounds = 0;
  const bool counted = parts.size() == 5 && parts[1] != "1" && parts[2].starts_with("rounds=") &&
                       absl::SimpleAtoi(parts[2].substr(7), &rounds);
  if (!parts[0].empty() || (parts.size() != 4 && !counted)) return std::nullopt;
  const std::string& salt = parts[parts.size() - 2];
  const std::string& hash = parts.back();
  const size_t size = parts[1] == "1" ? 22 : parts[1] == "5" ? 43 : parts[1] == "6" ? 86 : 0;
  // The last character of SHA-512 tells this form from mosquitto's without padding.
  return CostsIf(size > 0 && IsCryptText(hash, size) && IsCryptText(salt, salt.size()) &&
                     salt.size() <= 16 && (parts[1] != "6" || hash.back() <= '1'),
                 {{"rounds", rounds, PasswordHash::kMaxCryptRounds}});
}

struct Scrypt {
  uint32_t blocks = 0;  // N
  uint32_t block_size = 0;
  uint32_t passes = 0;
  std::string salt;
  std::string hash;
};

// "$scrypt$N$r$p$salt$hash"
std::optional<Scrypt> ReadScrypt(const std::vector<std::string>& parts) {
  Scrypt read;
  if (parts.size() != 7 || !parts[0].empty() || parts[1] != "scrypt" ||
      !absl::SimpleAtoi(parts[2], &read.blocks) || !absl::SimpleAtoi(parts[3], &read.block_size) ||
      !absl::SimpleAtoi(parts[4], &read.passes) || !absl::Base64Unescape(parts[5], &read.salt) ||
      !absl::Base64Unescape(parts[6], &read.hash))
    return std::nullopt;
  return read;
}

Costs CostsOfScrypt(const std::optional<Scrypt>& read) {
  if (!read) return std::nullopt;
  const uint64_t memory = (uint64_t{read->blocks} * read->block_size + 7) / 8;
  return CostsIf(read->blocks > 1 && std::has_single_bit(read->blocks) && read->block_size > 0 &&
                     read->passes > 0 && read->hash.size() >= kMinHashBytes &&
                     std::max(read->salt.size(), read->hash.size()) <= kMaxSaltBytes,
                 {{"KiB of memory", memory, PasswordHash::kMaxMemoryKib},
                  {"as its block size", read->block_size, 1'024},
                  {"passes", read->passes, PasswordHash::kMaxLanes},
                  {"KiB times passes", memory * read->passes, PasswordHash::kMaxWorkKib}});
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

// Each block of PBKDF2's result takes all iterations.
uint64_t AllIterations(const HashParts& parts) {
  const auto size = static_cast<size_t>(EVP_MD_get_size(AlgorithmOf(parts.digest)));
  return uint64_t{parts.iterations} * ((parts.hash.size() + size - 1) / size);
}

Costs CostsOf(const HashParts& parts) {
  if (static_cast<size_t>(parts.digest) >= PasswordHash::kDigests) return std::nullopt;
  const EVP_MD* const algorithm = AlgorithmOf(parts.digest);
  if (algorithm == nullptr || parts.salt.size() > kMaxSaltBytes) return std::nullopt;
  const auto size = static_cast<size_t>(EVP_MD_get_size(algorithm));
  switch (parts.kind) {
    case HashKind::kSha512:
      return CostsIf(!parts.salt.empty() && !parts.salt_first && size == kSha512Bytes &&
                     parts.hash.size() == size);
    case HashKind::kSalted:
      return CostsIf(parts.hash.size() == size);
    case HashKind::kPbkdf2:
      return CostsIf(parts.hash.size() >= kMinHashBytes && parts.iterations >= 1 &&
                         parts.hash.size() <= kMaxSaltBytes,
                     {{"iterations", AllIterations(parts), PasswordHash::kMaxIterations}});
    case HashKind::kArgon2id:
      return CostsOfArgon2(absl::StrSplit(parts.hash, '$'));
    case HashKind::kBcrypt:
      return CostsOfBcrypt(absl::StrSplit(parts.hash, '$'));
    case HashKind::kScrypt:
      return CostsOfScrypt(ReadScrypt(absl::StrSplit(parts.hash, '$')));
    case HashKind::kCrypt:
      return CostsOfCrypt(absl::StrSplit(parts.hash, '$'));
  }
  return std::nullopt;
}

// The kinds that keep the whole text.
std::optional<HashKind> KindOfWholeText(const std::vector<std::string>& fields) {
  if (fields[1].starts_with("argon2")) return HashKind::kArgon2id;
  if (fields[1].starts_with('2')) return HashKind::kBcrypt;
  if (fields[1] == "scrypt") return HashKind::kScrypt;
  return CostsOfCrypt(fields) ? std::optional(HashKind::kCrypt) : std::nullopt;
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

bool VerifyScrypt(const Scrypt& stored, std::string_view password) {
  constexpr uint64_t kMaxBytes = uint64_t{PasswordHash::kMaxMemoryKib} * 2 * 1'024;
  std::string made(stored.hash.size(), '\0');
  return EVP_PBE_scrypt(password.data(), password.size(), Octets(stored.salt), stored.salt.size(),
                        stored.blocks, stored.block_size, stored.passes, kMaxBytes,
                        reinterpret_cast<unsigned char*>(made.data()), made.size()) == 1 &&
         Same(made, stored.hash);
}

bool VerifyCrypt(const std::string& hash, std::string_view password) {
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

std::optional<PasswordHash> PasswordHash::FromParts(Parts parts, std::string* limit) {
  const Costs costs = CostsOf(parts);
  if (!costs) return std::nullopt;
  for (const Cost& cost : *costs) {
    if (cost.amount <= cost.limit) continue;
    if (limit != nullptr) {
      *limit = absl::StrCat("the ", AsAbsl(NameOf(parts.kind)), " hash has ", cost.amount, " ",
                            cost.unit, "; the limit is ", cost.limit);
    }
    return std::nullopt;
  }
  return PasswordHash(std::move(parts));
}

std::optional<PasswordHash> PasswordHash::Parse(std::string_view text, std::string* limit) {
  if (text.starts_with(kBcryptOfSha256)) {
    text.remove_prefix(std::string_view(kBcryptOfSha256).size());
    return FromParts({Kind::kBcrypt, Digest::kSha256, 0, false, "", std::string(text)}, limit);
  }
  const std::string own = InOwnSpelling(text);
  const std::vector<std::string> fields = absl::StrSplit(own, '$');
  if (fields.size() < 4 || !fields[0].empty()) return std::nullopt;
  if (const std::optional<Kind> kind = KindOfWholeText(fields))
    return FromParts({.kind = *kind, .hash = own}, limit);
  Parts parts;
  if (!ReadParameters(fields, &parts) ||
      !absl::Base64Unescape(fields[fields.size() - 2], &parts.salt) ||
      !absl::Base64Unescape(fields.back(), &parts.hash))
    return std::nullopt;
  if (fields[1] == "7" && (parts.salt.empty() || parts.hash.size() != kSha512Bytes))
    return std::nullopt;
  return FromParts(std::move(parts), limit);
}

std::string PasswordHash::ToText() const {
  if (kind() == Kind::kBcrypt && parts_.digest == Digest::kSha256)
    return kBcryptOfSha256 + parts_.hash;
  if (!quick() && kind() != Kind::kPbkdf2) return parts_.hash;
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
  if (kind() == Kind::kScrypt)
    return VerifyScrypt(*ReadScrypt(absl::StrSplit(parts_.hash, '$')), password);
  if (kind() == Kind::kArgon2id) {
    const argon2_type type = parts_.hash.starts_with("$argon2id$") ? Argon2_id : Argon2_i;
    return argon2_verify(parts_.hash.c_str(), password.data(), password.size(), type) == ARGON2_OK;
  }
  if (parts_.digest != Digest::kSha256) return VerifyCrypt(parts_.hash, password);
  const std::string digest = SaltedDigest(parts_, password);
  return !digest.empty() && VerifyCrypt(parts_.hash, absl::BytesToHexString(digest));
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
