// Users and roles as the admin API and the imports read them.
//
// A digit in front chooses the reader: 0 to 4 an import of that format, 5 one that finds the
// format, 6 EMQX's rules, 7 the body of a batch, 8 that of a user, 9 that of a role. What a reader
// takes is valid as stored, and the JSON of a role is taken again. The JSON reader agrees with the
// library.
#include <cstdint>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <string_view>

#include "broker/access/users/import/read.h"
#include "broker/access/users/user_json.h"
#include "broker/admin/users/user_batch.h"
#include "broker/admin/users/user_values.h"
#include "broker/base/check.h"
#include "broker/base/json_reader.h"
#include "broker/base/typed_text.h"

namespace skein::users {
namespace {

enum Reader : uint8_t { kAnyImport = 5, kEmqxRules, kBatch, kUser, kRole, kReaders };

void CheckStoredUser(const std::string& name, const std::string& value) {
  const User user = DecodeUser(name, value).value();
  SKEIN_CHECK(Check(user).ok());
  SKEIN_CHECK(TiedIdOf(value) == user.client_id && HasOwnRules(value) == !user.rules.empty());
}

void FuzzImport(uint8_t reader, const std::string& bytes) {
  const absl::StatusOr<std::string> text = DecodeText("f", bytes);
  if (!text.ok()) return;
  ImportSettings settings;
  SourceFile file{"f", *text};
  if (reader < kAnyImport) settings.format = static_cast<ImportFormat>(reader);
  if (reader == kEmqxRules) {
    settings.emqx_rules = {file};
    file.text = "user_id,password,client_id\na,b,c\n";
  }
  const Import import = ReadUsers(file, settings);
  for (const std::string& error : import.errors())
    SKEIN_CHECK(error.starts_with("f:"));
  if (import.error_count() > 0) return;
  std::set<std::string_view> ids;
  for (const ImportedUser& user : import.users()) {
    CheckStoredUser(user.name, user.value);
    SKEIN_CHECK(TiedIdOf(user.value).empty() || ids.insert(TiedIdOf(user.value)).second);
  }
  for (const auto& [name, role] : import.roles())
    SKEIN_CHECK(Check(role).ok());
}

void FuzzBatch(const ops::UserChanges& body) {
  const auto batch =
      admin::UserBatch::Read(body, /*tenant=*/"", [](const User&) { return std::string(); });
  admin::UserWriter::Plan plan;
  ops::UserChangesDone answer;
  if (!batch.ok() || !batch->Plan({}, &plan, &answer).ok()) return;
  for (const catalog::Change& change : plan.batch.changes) {
    if (change.kind == EntryKind::kUser && change.value) CheckStoredUser(change.key, *change.value);
  }
}

void FuzzUser(const ops::NewUser& body) {
  User user{.name = body.name, .tenant = body.tenant.value_or("")};
  if (!admin::ApplyFields(body, &user).ok()) return;
  CheckStoredUser(user.name, Encode(user));
}

void FuzzRole(const ops::RoleFields& body) {
  Role role{"r"};
  if (!admin::ApplyFields(body, &role).ok()) return;
  Role again;
  SKEIN_CHECK(ReadRole(ops::ToAny(admin::ExportOf(role)).json(), {"name"}, &again).ok());
  SKEIN_CHECK(again.rules.size() == role.rules.size());
}

template <class Op>
void FuzzBodyOf(const std::string& bytes, void (*fuzz)(const typename Op::Body&)) {
  admin::Request request;
  request.body = bytes;
  if (typename Op::Body body; ops::ReadBody(ops::SignatureOf<Op>(), request, &body).ok())
    fuzz(body);
}

void FuzzBody(uint8_t reader, const std::string& bytes) {
  if (const absl::StatusOr<nlohmann::json> json = ReadJson(bytes); json.ok()) {
    SKEIN_CHECK(*json == nlohmann::json::parse(bytes, nullptr, false));
  }
  if (reader == kBatch) FuzzBodyOf<ops::ChangeUsers>(bytes, FuzzBatch);
  if (reader == kUser) FuzzBodyOf<ops::CreateUser>(bytes, FuzzUser);
  if (reader == kRole) FuzzBodyOf<ops::PutRole>(bytes, FuzzRole);
}

}  // namespace
}  // namespace skein::users

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace users = skein::users;
  if (size == 0) return 0;
  const auto reader = static_cast<uint8_t>(static_cast<uint8_t>(data[0] - '0') % users::kReaders);
  const std::string rest(data + 1, data + size);
  reader < users::kBatch ? users::FuzzImport(reader, rest) : users::FuzzBody(reader, rest);
  return 0;
}
