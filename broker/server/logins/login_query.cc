#include "broker/server/logins/login_query.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/substitute.h"
#include "broker/access/auth/claim_rules.h"
#include "broker/access/auth/foreign_hashes.h"
#include "broker/access/auth/http_backend.h"
#include "broker/base/json_reader.h"
#include "broker/base/json_text.h"
#include "broker/base/status.h"
#include "broker/base/typed_text.h"
#include "broker/mqtt/utf8.h"

namespace skein::logins {
namespace {

using auth::PasswordHash;
using config::RowHash;
using config::SaltPosition;
using nlohmann::json;

constexpr std::string_view kLoginColumns[] = {"password_hash", "salt", "username", "expire_at",
                                              "padded_salt"};
constexpr std::string_view kRuleColumns[] = {"permission", "action", "topic",
                                             "qos",        "retain", "shared"};
constexpr std::string_view kLoginTexts[] = {"password_hash", "salt",   "username",
                                            "client_id",     "tenant", "is_superuser"};
constexpr std::string_view kRuleTexts[] = {"permission", "action", "topic", "qos", "retain"};
constexpr std::array<std::string_view, 6> kPlaceholders = {
    "${username}", "${clientid}", "${cert_common_name}",
    "${tenant}",   "${peerhost}", "${cert_subject}"};

using Values = std::array<std::optional<std::string>, kPlaceholders.size()>;

Values ValuesOf(const LoginNames& names) {
  return {names.user_name, names.client_id, names.cert_common_name,
          names.tenant,    names.peerhost,  names.cert_subject};
}

// SQL for skeinmq_row as JSON, without the blanks that pad a column of the type char(n). A cast to
// text removes only those. A column that the row lacks is found in skeinmq_absent.
std::string UnpaddedRow(std::span<const std::string_view> columns) {
  std::vector<std::string> absent;
  std::vector<std::string> cuts;
  for (const std::string_view each : columns) {
    const std::string column(each);
    const std::string if_padded =
        absl::Substitute("CASE WHEN ascii(right(concat($0), 1)) = 32", column);
    absent.push_back("NULL::text AS " + column);
    cuts.push_back(absl::Substitute("'$0', $1 THEN $0::text END", column, if_padded));
    if (column == "salt") cuts.push_back("'padded_salt', " + if_padded + " THEN concat(salt) END");
  }
  // The first test spares most rows the rest, which takes several times as long.
  return absl::StrCat(
      "CASE WHEN strpos(to_json(skeinmq_row)::text, ' \"') = 0 THEN to_json(skeinmq_row) ELSE "
      "(SELECT CASE WHEN skeinmq_cut = '{}' THEN to_json(skeinmq_row) ELSE (to_jsonb(skeinmq_row) "
      "|| skeinmq_cut)::json END FROM (SELECT ",
      absl::StrJoin(absent, ", "),
      ") skeinmq_absent, LATERAL (SELECT jsonb_strip_nulls(jsonb_build_object(",
      absl::StrJoin(cuts, ", "),
      ")) AS skeinmq_cut FROM (SELECT skeinmq_row.*) skeinmq_own) skeinmq_cuts) END");
}

// A quoted text, a quoted name, a placeholder, or else one character.
std::string_view FirstToken(std::string_view sql) {
  const char closing = sql.starts_with("${") ? '}' : sql[0];
  if (!sql.starts_with("${") && closing != '\'' && closing != '"') return sql.substr(0, 1);
  return sql.substr(0, std::min(sql.find(closing, 1), sql.size()) + 1);
}

absl::Status CheckColumns(const json& row, const json& rules, bool needs_user_name,
                          bool needs_tenant) {
  const auto wrong = [](const auto&... words) {
    return absl::FailedPreconditionError(absl::StrCat(words...));
  };
  if (!row.contains("password_hash")) return wrong("query: the column password_hash is missing");
  for (const auto& [name, value] : row.items()) {
    if (std::ranges::count(kLoginColumns, name) + std::ranges::count(auth::kGrantFields, name) == 0)
      return wrong("query: the column '", name, "' is unknown; test it in WHERE, or leave it out");
  }
  if (needs_user_name && !row.contains("username"))
    return wrong("query: without ${username} it needs the column username");
  if (needs_tenant && !row.contains("tenant"))
    return wrong("query: for several tenants, without ${tenant} it needs the column tenant");
  if (row.contains("acl") && !rules.is_null())
    return wrong("query: the column acl and acl_query exclude each other");
  if (rules.empty()) return absl::OkStatus();
  for (const auto& [name, value] : rules[0].items()) {
    if (std::ranges::count(kRuleColumns, name) == 0)
      return wrong("acl_query: the column '", name, "' is unknown; test it in WHERE");
  }
  for (const char* name : {"permission", "action", "topic"}) {
    if (!rules[0].contains(name)) return wrong("acl_query: the column ", name, " is missing");
  }
  return absl::OkStatus();
}

// limit: see PasswordHash::Parse().
std::optional<PasswordHash> HashOf(const std::string& text, std::string salt,
                                   const config::Authenticator& given, std::string* limit) {
  if (given.salt_position == SaltPosition::kDisable) salt.clear();
  const bool prefix = given.salt_position == SaltPosition::kPrefix;
  if (given.hash == RowHash::kPlain) {  // EMQX stores the password joined with its salt
    if (text.size() <= salt.size() || !(prefix ? text.starts_with(salt) : text.ends_with(salt)))
      return std::nullopt;
    return auth::QuickHash(text.substr(prefix ? salt.size() : 0, text.size() - salt.size()));
  }
  if (text.find('$') != std::string::npos) return PasswordHash::Parse(text, limit);
  const auto digest = auth::ParseDigest(config::kRowHashes[static_cast<size_t>(given.hash)]);
  if (!digest) return PasswordHash::FromParts({.kind = PasswordHash::Kind::kCrypt, .hash = text});
  if (text.size() % 2 != 0 || !std::ranges::all_of(text, absl::ascii_isxdigit)) return std::nullopt;
  return PasswordHash::FromParts({PasswordHash::Kind::kSalted, *digest, 0, prefix, std::move(salt),
                                  absl::HexStringToBytes(text)});
}

// A row does not say whether its salt was hashed with its padding, nor how it is encoded.
std::vector<auth::StoredPassword> PasswordsOf(const json& row, const config::Authenticator& given,
                                              std::string* limit) {
  std::vector<auth::StoredPassword> passwords;
  const bool plain = given.hash == RowHash::kPlain;
  const auto add = [&](const std::string& text, const std::string& salt) {
    std::optional<PasswordHash> hash = HashOf(text, salt, given, limit);
    if (!hash) return;
    const uint64_t digest =
        auth::ProofOf(plain ? absl::StrCat(salt.size(), " ", text) : hash->ToText());
    if (passwords.empty() || passwords.back().digest != digest)
      passwords.push_back({*std::move(hash), digest});
  };
  if (row.contains("salt") && !row["salt"].is_string()) return passwords;
  const std::string text = TextMember(row, "password_hash");
  add(text, TextMember(row, "salt"));
  if (row.contains("padded_salt")) add(text, TextMember(row, "padded_salt"));
  if (const auto other = auth::WithSaltAsText(text); other && !plain) add(*other, "");
  return passwords;
}

void EraseNulls(json* object, std::initializer_list<const char*> names) {
  for (const char* name : names) {
    if (object->value(name, json()).is_null()) object->erase(name);
  }
}

// Gives the row the form of a web server's answer.
json AsAnswer(json row, json rules) {
  for (json& rule : rules)
    EraseNulls(&rule, {"qos", "retain", "shared"});
  if (!rules.is_null()) row["acl"] = std::move(rules);
  if (const auto acl = row.find("acl"); acl != row.end()) {
    if (acl->is_string()) *acl = ReadJson(acl->get<std::string>()).value_or(*acl);
    if (acl->is_null()) *acl = json::array();
  }
  EraseNulls(&row, {"is_superuser", "client_id", "expire_at", "salt"});
  if (row.contains("is_superuser")) row["is_superuser"] = auth::AsBoolean(row["is_superuser"]);
  if (const json expiry = row.value("expire_at", json()); expiry.is_number() && expiry < 0)
    row["expire_at"] = 0;
  row["result"] = "allow";
  return row;
}

LoginRow ReadGrant(const json& answer, const config::Authenticator& given, TimeMs now) {
  const std::string user_name = TextMember(answer, "username");
  std::string limit;
  std::vector<auth::StoredPassword> passwords = PasswordsOf(answer, given, &limit);
  if (passwords.empty() && !limit.empty()) return {"postgres: password_hash is too costly", limit};
  if (passwords.empty()) return {"postgres: password_hash is NULL or unreadable; check `hash`"};
  if (answer.contains("username") && user_name.empty())
    return {"postgres: the column username is empty or no text"};
  absl::StatusOr<auth::Decision> decision = auth::ReadAnswer(answer, user_name);
  if (!decision.ok()) {
    return {absl::IsPermissionDenied(decision.status())
                ? "postgres: a rule is not understood"
                : "postgres: a column has a wrong type or value",
            std::string(decision.status().message())};
  }
  if (decision->grant.expires_at <= now) return {"postgres: expire_at has passed"};
  const std::string identity = absl::StrCat(passwords.front().digest, " ", user_name);
  return {.passwords = std::move(passwords),
          .grant = std::move(decision->grant),
          .fingerprint = auth::FingerprintOf(answer, identity)};
}

}  // namespace

absl::Status LoginQuery::AppendSubquery(const std::string& field, std::string_view sql,
                                        std::span<const std::string_view> text_columns,
                                        size_t most_rows) {
  const auto wrong = [&](const std::string& why) {
    return absl::InvalidArgumentError(
        absl::StrCat(field, ": ", why,
                     "; allowed: one SELECT with ${username}, ${clientid}, ${cert_common_name}, "
                     "${cert_subject}, "
                     "${peerhost} or ${tenant}"));
  };
  if (!mqtt::IsUtf8(sql)) return wrong("it is not UTF-8");
  texts_.back() += absl::StrCat("(SELECT left(coalesce(json_agg(", UnpaddedRow(text_columns),
                                ")::text, '[]'), ", kMaxLoginBytes + 1, ") FROM (SELECT * FROM (");
  while (!sql.empty()) {
    const size_t blanks = connectors::SkipToToken(sql, 0);
    const std::string token(blanks > 0 ? " " : FirstToken(sql));
    sql.remove_prefix(blanks > 0 ? blanks : token.size());
    const auto* const known = std::ranges::find(kPlaceholders, token);
    const auto is_quoted = [&](std::string_view each) {
      return token.substr(1, token.size() - 2) == each;
    };
    if (known != kPlaceholders.end()) {
      placeholders_.push_back(static_cast<size_t>(known - kPlaceholders.begin()));
      texts_.emplace_back();
    } else if (std::ranges::any_of(kPlaceholders, is_quoted)) {
      return wrong("remove the quotes of " + token);
    } else if (token.starts_with("${") || token == "'%u'" || token == "'%c'") {
      return wrong("unknown placeholder " + token);
    } else if (token == "$" && sql.find_first_of("123456789") == 0) {
      return wrong("it has a numbered parameter");
    } else if (token != ";") {
      texts_.back() += token;
    } else if (connectors::SkipToToken(sql, 0) < sql.size()) {
      return wrong("it has several statements");
    }
  }
  texts_.back() += absl::StrCat(") skeinmq_all LIMIT ", most_rows + 1, ") skeinmq_row)");
  return placeholders_.empty() ? wrong("it has no placeholder") : absl::OkStatus();
}

absl::StatusOr<LoginQuery> LoginQuery::Parse(const std::string& query,
                                             const std::string& acl_query) {
  LoginQuery made;
  RETURN_IF_ERROR(made.AppendSubquery("query", query, kLoginTexts, 1));
  made.proves_user_name_ = std::ranges::count(made.placeholders_, 0) > 0;
  made.tests_tenant_ = std::ranges::count(made.placeholders_, 3) > 0;
  made.texts_.back() += acl_query.empty() ? ", ''" : ", ";
  if (acl_query.empty()) return made;
  RETURN_IF_ERROR(made.AppendSubquery("acl_query", acl_query, kRuleTexts, auth::kMaxClaimRules));
  if (!connectors::Mentions(made.texts_.back(), "order by"))
    made.warnings_.emplace_back("acl_query has no ORDER BY, but the first rule that fits decides");
  return made;
}

std::string LoginQuery::QuestionOf(const LoginNames& names) {
  json question = json::array();
  for (const std::optional<std::string>& value : ValuesOf(names))
    question.push_back(value ? json(*value) : json());
  return JsonText(question);
}

LoginQuery::Query LoginQuery::ForOne(const LoginNames* names) const {
  const Values values = names == nullptr ? Values() : ValuesOf(*names);
  Query query{texts_[0]};
  for (size_t i = 0; i < placeholders_.size(); ++i) {
    absl::StrAppend(&query.sql, "($", i + 1, ")", texts_[i + 1]);
    query.parameters.push_back(values[placeholders_[i]]);
  }
  return query;
}

LoginQuery::Query LoginQuery::ForMany(std::span<const std::string> questions,
                                      const std::vector<std::string>& types) const {
  Query query{texts_[0], {absl::StrCat("[", absl::StrJoin(questions, ","), "]")}};
  for (size_t i = 0; i < placeholders_.size() && i < types.size(); ++i) {
    absl::StrAppend(&query.sql, "((skeinmq_names->>", placeholders_[i], ")::", types[i], ")",
                    texts_[i + 1]);
  }
  query.sql +=
      " FROM jsonb_array_elements($1::jsonb) WITH ORDINALITY skeinmq_batch (skeinmq_names, "
      "skeinmq_place) ORDER BY skeinmq_place";
  return query;
}

absl::StatusOr<LoginRow> LoginQuery::ReadRow(const std::string& rows, const std::string& rules,
                                             const config::Authenticator& given, TimeMs now) const {
  if (rows == "[]") return LoginRow{auth::kUnknownUser};
  if (rows.size() + rules.size() > kMaxLoginBytes)
    return LoginRow{"postgres: the row and its rules have more than 64 KiB"};
  ASSIGN_OR_RETURN(json found, ReadJson(rows, {"the result of query"}));
  ASSIGN_OR_RETURN(json acl, ReadJson(rules.empty() ? "null" : rules, {"the result of acl_query"}));
  if (!found.is_array() || found.empty() || !(acl.is_array() || acl.is_null()))
    return absl::FailedPreconditionError("the result is no list of rows");
  RETURN_IF_ERROR(
      CheckColumns(found[0], acl, !proves_user_name_, given.serves_tenants && !tests_tenant_));
  if (found.size() > 1) return LoginRow{"postgres: the query returns more than one row"};
  if (acl.size() > auth::kMaxClaimRules) return LoginRow{"postgres: more than 1,000 rules"};
  const json answer = AsAnswer(std::move(found[0]), std::move(acl));
  LoginRow row = ReadGrant(answer, given, now);
  row.grant.tenant = TextMember(answer, "tenant");
  return row;
}

}  // namespace skein::logins
