// The SQL that asks a database about logins, and what its result means.
//
// Purpose: joins the operator's `query` and `acl_query` into one statement, so both see the same
// snapshot. For each login it returns one row with two JSON arrays: the rows of either query. Names
// are always bound parameters. Each use of a placeholder is a parameter of its own, and so has its
// own type. Thread: immutable. Limits: the database cuts each array just beyond kMaxLoginBytes.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/access/auth/login_watch.h"
#include "broker/access/auth/password_check.h"
#include "broker/connectors/io/postgres_connection.h"
#include "broker/server/config/config.h"

namespace skein::logins {

inline constexpr size_t kMaxLoginBytes = 64 << 10;

// The values of the placeholders.
struct LoginNames {
  std::string user_name;
  std::string client_id;
  std::optional<std::string> cert_common_name;
  std::string tenant = {};  // of the listener
  std::optional<std::string> peerhost = {};
  std::optional<std::string> cert_subject = {};
};

struct LoginRow {
  const char* refusal = nullptr;  // auth::kUnknownUser if there is no row; static storage
  std::string detail = {};        // of the refusal
  // The readings of the row's hash, of which one must match. Empty with a refusal.
  std::vector<auth::StoredPassword> passwords = {};
  // Its user name is empty without the column `username`. With a refusal it has only the tenant.
  auth::Grant grant = {};
  auth::Fingerprint fingerprint = auth::kNotGranted;
};

class LoginQuery {
 public:
  using Query = connectors::PostgresConnection::Query;

  // acl_query may be empty. An error begins with the field.
  static absl::StatusOr<LoginQuery> Parse(const std::string& query, const std::string& acl_query);

  // The names as ForMany() takes them.
  static std::string QuestionOf(const LoginNames& names);

  // Without names, all parameters are NULL.
  Query ForOne(const LoginNames* names) const;
  // types: those of the parameters of ForOne(), as the server describes them.
  Query ForMany(std::span<const std::string> questions,
                const std::vector<std::string>& types) const;
  // An error means that the query is wrong, as with an unknown column. now: by the wall clock.
  absl::StatusOr<LoginRow> ReadRow(const std::string& rows, const std::string& rules,
                                   const config::Authenticator& given, TimeMs now) const;

  // True if `query` has ${username}.
  bool proves_user_name() const { return proves_user_name_; }
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  absl::Status AppendSubquery(const std::string& field, std::string_view sql,
                              std::span<const std::string_view> text_columns, size_t most_rows);

  std::vector<std::string> texts_ = {"SELECT "};  // before, between and after the placeholders
  std::vector<size_t> placeholders_;              // each a position in LoginNames
  bool proves_user_name_ = false;
  bool tests_tenant_ = false;
  std::vector<std::string> warnings_;
};

}  // namespace skein::logins
