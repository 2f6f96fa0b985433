#include "broker/access/auth/password_file.h"

#include <openssl/sha.h>

#include <array>
#include <filesystem>
#include <utility>

#include "broker/access/auth/user_lines.h"
#include "broker/base/base64.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"

namespace skein::auth {
namespace {

// A folder with a file for each user, as the lines of a password file. The passwords lie there in
// the clear: a slow hash would protect nothing.
absl::StatusOr<std::string> ReadPasswordFolder(const std::string& folder, Remarks* remarks) {
  std::string lines;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(folder, error)) {
    const std::string user = entry.path().filename();
    if (user.starts_with('.')) continue;
    ASSIGN_OR_RETURN(const std::string password, ReadLine(entry.path(), remarks));
    if (password.empty()) continue;  // that user cannot log in; the others can
    const std::string salt = (user + std::string(12, '/')).substr(0, 12);
    const std::string salted = password + salt;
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
  ASSIGN_OR_RETURN(const auto text, std::filesystem::is_directory(options.file, error)
                                        ? ReadPasswordFolder(options.file, remarks)
                                        : ReadText(options.file, kLargestUserFile));
  return Parse(options, text, pool, memory, remarks);
}

absl::StatusOr<std::shared_ptr<PasswordFile>> PasswordFile::Parse(
    const PasswordFileOptions& options, std::string_view text, WorkerPool* pool,
    PasswordMemory* memory, Remarks* remarks) {
  std::shared_ptr<PasswordFile> made(new PasswordFile(options, pool, memory));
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
  RETURN_IF_ERROR(ForEachUser(options.file, text, "not of the form user:hash", take, remarks));
  // Only wrong lines: it is another kind of file, and must not replace the users in force.
  if (remarks != nullptr && made->users_.empty()) return Parse(options, text, pool, memory);
  return made;
}

std::string_view PasswordFile::Keep(std::string_view text) {
  char* const copy = static_cast<char*>(texts_.allocate(text.size(), 1));
  return {copy, text.copy(copy, text.size())};
}

bool PasswordFile::StillHolds(std::string_view, std::string_view user_name, uint64_t proof) {
  const auto found = users_.find(user_name);
  return found != users_.end() && ProofOf(found->second) == proof;
}

void PasswordFile::ForEachEntry(const VisitEntry& visit) const {
  for (const auto& [user_name, text] : users_)
    visit(user_name, ProofOf(text));
}

bool PasswordFile::IsRemoved(std::string_view user_name, bool) {
  return !users_.contains(user_name);
}

Decision PasswordFile::Begin(const ConnectRequest& request, const Done& done,
                             std::unique_ptr<Exchange>*) {
  if (!request.method.empty() || request.user_name.value_or("").empty()) return Decision::Ignore();
  const auto found = users_.find(*request.user_name);
  const bool known = found != users_.end();
  const std::string_view text = known ? found->second : decoy_;
  std::vector<StoredPassword> stored;  // none: the file has no users
  if (std::optional<PasswordHash> hash = PasswordHash::Parse(text))
    stored.push_back({*std::move(hash), ProofOf(text), !known});
  const auto decide = [name = std::string(*request.user_name),
                       denies = known || options_.unknown_user_denied](uint64_t proof) {
    if (proof != 0) return Decision::Allow({.user_name = name, .proof = proof});
    if (!denies) return Decision::Ignore();
    return Decision::Deny(mqtt::ReasonCode::kBadUserNameOrPassword,
                          "password file: wrong user name or password");
  };
  return check_.Run(request, std::move(stored), decide, done);
}

}  // namespace skein::auth
