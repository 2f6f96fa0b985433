// Users and roles on their way from a file into the catalog.
//
// Purpose: what every reader of a format fills, so that a file is judged whole before anything is
// written. A reader never widens rights: a rule that it cannot translate narrows the rights, and is
// listed in notes(). Thread: a value. Limits: a user takes about 250 bytes; kMostErrors errors are
// kept, all are counted. Errors: "FILE:LINE: cause", in errors().
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/access/users/user.h"

namespace skein::users {

enum class ImportFormat : uint8_t { kPasswd, kDynsec, kEmqx, kCsv, kJsonl };

// The words that the settings accept. The formats are in the order of ImportFormat.
inline const std::vector<std::string> kImportFormats = {"passwd", "dynsec", "emqx", "csv", "jsonl"};
inline const std::vector<std::string> kImportHashes = {"plain",  "md5",    "sha",   "sha256",
                                                       "sha512", "pbkdf2", "bcrypt"};
inline const std::vector<std::string> kImportMacs = {"md5",    "sha",    "sha224",
                                                     "sha256", "sha384", "sha512"};
inline const std::vector<std::string> kSaltPositions = {"prefix", "suffix", "disable"};

std::optional<ImportFormat> ParseImportFormat(const std::string& word);

struct SourceFile {
  std::string name;
  std::string text;  // as DecodeText() gives it
};

struct ImportSettings {
  // Where the users of a table get their passwords.
  enum class Passwords : uint8_t { kInFile, kGenerated, kNone };
  // A shorter password in the clear gets a slow hash, whatever `device_secrets` says.
  static constexpr size_t kShortestDeviceSecret = 16;

  std::optional<ImportFormat> format;  // none: detected from the text
  Passwords passwords = Passwords::kInFile;
  bool device_secrets = false;     // passwords in the clear are random: a quick hash is enough
  std::vector<std::string> roles;  // for all users, after their own
  bool tie_client_id = false;      // a user without a client id is tied to its name
  std::vector<std::string> ignored_columns;  // titles of table columns that are left out
  std::string tenant;                        // of all users; empty: as the file says
  bool allow_no_tenant = false;  // users without a tenant are meant to be outside all tenants
  // EMQX's password_hash_algorithm, which its rows do not name.
  std::string hash;
  std::string salt_position;
  std::string mac;
  uint32_t iterations = 0;
  std::vector<SourceFile> emqx_rules;
  size_t max_bytes = SIZE_MAX;   // of memory for the users
  bool tie_certificate = false;  // a user without a certificate is tied to that with its name
};

struct ImportedUser {
  std::string name;
  std::string value;     // Encode()
  std::string password;  // in the clear, not hashed yet; empty: `value` is complete
  size_t line = 0;
};

class Import {
 public:
  static constexpr size_t kMostErrors = 50;
  static constexpr size_t kMostNotes = 10'000;

  Import(std::string file, ImportSettings settings)
      : file_(std::move(file)), settings_(std::move(settings)) {}

  // --- for readers; line 0: of the whole file
  const ImportSettings& settings() const { return settings_; }
  void AddUser(size_t line, User user, std::string password = {});
  // The file has a column for tenants, so a user without one has an empty cell.
  void set_has_tenant_column() { has_tenant_column_ = true; }
  // The file is an export, which leaves a tenant out only if the user has none.
  void set_exported() { settings_.allow_no_tenant = true; }
  // Refuses each user without a tenant, unless the settings allow such users.
  void RequireTenants();
  void AddRole(size_t line, Role role);
  void Refuse(size_t line, const std::string& why) { RefuseAt(PlaceOf(line), why); }
  void RefuseAt(const std::string& place, const std::string& why);
  // Something is imported with fewer rights, or not at all.
  void Note(size_t line, const std::string& what) { NoteAt(PlaceOf(line), what); }
  void NoteAt(const std::string& place, const std::string& what);
  // Sorts the users by name, which is the order that the catalog takes fastest.
  void Finish();
  // Leaves the import without roles. Each user gets the rules of the roles in `names` as its own.
  // The other roles must exist in the cluster.
  void InlineRoles(const std::set<std::string>& names);

  // --- the result
  // Returns the user with its password hash. A password in the clear is hashed now, which may be
  // slow. Returns nullopt if hashing fails.
  std::optional<User> Complete(const ImportedUser& user) const;
  bool NeedsSlowHash(const ImportedUser& user) const;
  size_t CountSlowHashes() const;
  const ImportedUser* Find(const std::string& name) const;
  // Tries a login against the imported users. Both the result and the error are a sentence.
  absl::StatusOr<std::string> TryLogin(const std::string& name, const std::string& password) const;

  const std::vector<ImportedUser>& users() const { return users_; }
  const std::map<std::string, Role>& roles() const { return roles_; }
  // The roles that users name, and the first line that does.
  const std::map<std::string, size_t>& named_roles() const { return named_roles_; }
  // The same for tenants.
  const std::map<std::string, size_t>& named_tenants() const { return named_tenants_; }
  bool has_tenant_column() const { return has_tenant_column_; }
  const std::vector<std::string>& errors() const { return errors_; }
  size_t error_count() const { return error_count_; }
  const std::vector<std::string>& notes() const { return notes_; }

 private:
  std::string PlaceOf(size_t line) const;
  absl::Status InlineRolesOf(const std::set<std::string>& names, User* user) const;
  // Returns false, and refuses the file, if the users now exceed ImportSettings::max_bytes.
  bool CountBytes(size_t line, size_t bytes);

  std::string file_;
  ImportSettings settings_;
  std::vector<ImportedUser> users_;
  size_t user_bytes_ = 0;
  std::map<std::string, Role> roles_;
  std::map<std::string, size_t> named_roles_;
  std::map<std::string, size_t> named_tenants_;
  bool has_tenant_column_ = false;
  std::vector<std::string> errors_;
  size_t error_count_ = 0;
  std::vector<std::string> notes_;
};

}  // namespace skein::users
