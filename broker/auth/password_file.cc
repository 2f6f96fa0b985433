#include "broker/auth/password_file.h"

#include <openssl/crypto.h>

#include <openssl/sha.h>
#include <array>
#include <chrono>
#include <filesystem>
#include <utility>

#include "broker/auth/user_lines.h"
#include "broker/base/base64.h"
#include "broker/base/octets.h"
#include "broker/base/read_file.h"

namespace skein::auth {
namespace {

TimeMs SteadyNow() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
}

// A folder with a file for each user, as the lines of a password file. The passwords lie there in
// the clear: a slow hash would protect nothing.
absl::StatusOr<std::string> ReadPasswordFolder(const std::string& folder, Remarks* remarks) {
  std::string lines;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(folder, error)) {
    const std::string user = entry.path().filename();
    if (user.starts_with('.')) continue;
    const absl::StatusOr<std::string> password = ReadLine(entry.path(), remarks);
    if (!password.ok()) return password.status();
    if (password->empty()) continue;  // that user cannot log in; the others can
    const std::string salt = (user + std::string(12, '/')).substr(0, 12);
    const std::string salted = *password + salt;
    std::string hash(SHA512_DIGEST_LENGTH, '\0');
    SHA512(reinterpret_cast<const unsigned char*>(salted.data()), salted.size(),
           reinterpret_cast<unsigned char*>(hash.data()));
    lines += user + ":$6$" + Base64(salt) + "$" + Base64(hash) + "\n";
  }
  if (error) return absl::UnavailableError(folder + ": cannot be read: " + error.message());
  return lines;
}

}  // namespace

absl::StatusOr<std::shared_ptr<PasswordFile>> PasswordFile::Load(const PasswordFileOptions& options,
                                                                 WorkerPool* pool,
                                                                 PasswordMemory* memory,
                                                                 Remarks* remarks) {
  std::error_code error;
  const absl::StatusOr<std::string> text = std::filesystem::is_directory(options.file, error)
                                               ? ReadPasswordFolder(options.file, remarks)
                                               : ReadText(options.file, kLargestUserFile, remarks);
  if (!text.ok()) return text.status();
  return Parse(options, *text, pool, memory, remarks);
}

absl::StatusOr<std::shared_ptr<PasswordFile>> PasswordFile::Parse(
    const PasswordFileOptions& options, std::string_view text, WorkerPool* pool,
    PasswordMemory* memory, Remarks* remarks) {
  std::shared_ptr<PasswordFile> made(new PasswordFile(options, pool, memory));
  made->self_ = made;
  std::array<size_t, PasswordHash::kKinds> counts{};
  size_t most = 0;
  const auto take = [&](std::string_view user, std::string_view rest) -> const char* {
    rest = rest.substr(0, rest.find(':'));  // as mosquitto does
    const std::optional<PasswordHash> hash = PasswordHash::Parse(rest);
    if (!hash.has_value())
      return "the password is not hashed as $argon2id$, $7$ or $6$; use skeinmqctl passwd";
    const std::string_view known = made->Keep(rest);
    if (!made->users_.insert_or_assign(made->Keep(user), known).second)
      return "this user is given twice; a node takes the last line";
    // What most users have, so that somebody unknown does not stand out.
    const auto kind = static_cast<size_t>(hash->kind());
    if (++counts[kind] > most) {
      most = counts[kind];
      made->decoy_ = known;
    }
    return nullptr;
  };
  const absl::Status read =
      ForEachUser(options.file, text, "not of the form user:hash", take, remarks);
  if (!read.ok()) return read;
  // Only wrong lines: it is another kind of file, and must not replace the users in force.
  if (remarks != nullptr && made->users_.empty()) return Parse(options, text, pool, memory);
  return made;
}

std::string_view PasswordFile::Keep(std::string_view text) {
  char* const copy = static_cast<char*>(texts_.allocate(text.size(), 1));
  return {copy, text.copy(copy, text.size())};
}

std::optional<bool> PasswordFile::Remembered(const std::string& key) {
  const TimeMs now = SteadyNow();
  if (memory_->good.Find(key, now).has_value()) return true;
  if (memory_->bad.Find(key, now).has_value()) return false;
  return std::nullopt;
}

void PasswordFile::Remember(const std::string& key, bool good) {
  if (options_.remember_seconds <= 0) return;
  AnswerCache& cache = good ? memory_->good : memory_->bad;
  cache.Keep(key, Decision::Ignore(), SteadyNow() + TimeMs{options_.remember_seconds} * 1'000);
}

Decision PasswordFile::Verdict(bool good, std::string_view user, uint64_t proof) {
  if (!good) {
    return Decision::Deny(mqtt::ReasonCode::kBadUserNameOrPassword,
                          "password file: wrong user name or password");
  }
  Grant grant;
  grant.user_name = user;
  grant.proof = proof;
  return Decision::Allow(std::move(grant));
}

bool PasswordFile::StillHolds(std::string_view, std::string_view user_name, uint64_t proof) {
  const auto found = users_.find(user_name);
  return found != users_.end() && ProofOf(found->second) == proof;
}

bool PasswordFile::IsRemoved(std::string_view user_name, bool) {
  return !users_.contains(user_name);
}

Decision PasswordFile::Begin(const ConnectRequest& request, const Done& done,
                             std::unique_ptr<Exchange>*) {
  if (!request.method.empty() || request.user_name.value_or("").empty()) return Decision::Ignore();
  const std::string name(*request.user_name);
  const std::string_view given = request.password.value_or("");
  const auto found = users_.find(name);
  const bool known = found != users_.end();
  // No password is not the empty password, of which a file may have a hash.
  const bool may = known && request.password.has_value();
  const Decision otherwise =
      options_.unknown_user_denied || known ? Verdict(false, name, 0) : Decision::Ignore();
  const std::string_view stored = known ? found->second : decoy_;
  std::optional<PasswordHash> hash = PasswordHash::Parse(stored);
  if (!hash.has_value()) return otherwise;  // the file has no users
  const uint64_t proof = ProofOf(stored);
  const Decision allowed = Verdict(true, name, proof);
  if (hash->quick()) return hash->Verify(given) && may ? allowed : otherwise;
  const std::string key = memory_->good.KeyOf(
      {name, given, std::to_string(proof), request.password.has_value() ? "given" : ""});
  if (const std::optional<bool> good = Remembered(key)) return *good ? allowed : otherwise;
  WorkerPool::Job job;
  job.run = [self = self_.lock(), hash = *std::move(hash), may, key, allowed, otherwise, done,
             password = std::string(given)]() mutable {
    // It may have come several times at once.
    std::optional<bool> good = self->Remembered(key);
    if (!good.has_value()) {
      good = hash.Verify(password) && may;
      self->Remember(key, *good);
    }
    OPENSSL_cleanse(password.data(), password.size());
    done(*good ? allowed : otherwise);
  };
  job.refuse = [done] {
    done(Decision::Deny(mqtt::ReasonCode::kServerBusy, "password file: too many logins at once"));
  };
  pool_->Post(std::move(job), {SourceOf(request.address), memory_->good.Knows(key)});
  return Decision::Pending();
}

}  // namespace skein::auth
