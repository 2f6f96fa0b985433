#include "broker/access/users/import/columns.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"

namespace skein::users {
namespace {

// Titles in lower case, without what is neither letter nor digit.
constexpr std::pair<std::string_view, TableColumn> kColumnTitles[] = {
    {"name", kNameColumn},           {"userid", kNameColumn},
    {"username", kNameColumn},       {"user", kNameColumn},
    {"password", kPasswordColumn},   {"passwordhash", kHashColumn},
    {"salt", kSaltColumn},           {"clientid", kClientIdColumn},
    {"superuser", kSuperuserColumn}, {"issuperuser", kSuperuserColumn},
    {"roles", kRolesColumn},         {"role", kRolesColumn},
    {"disabled", kDisabledColumn},   {"isdisabled", kDisabledColumn},
    {"locked", kLockedColumn},       {"islocked", kLockedColumn},
    {"blocked", kLockedColumn},      {"isblocked", kLockedColumn},
    {"enabled", kEnabledColumn},     {"isenabled", kEnabledColumn},
    {"active", kEnabledColumn},      {"isactive", kEnabledColumn},
    {"note", kNoteColumn},           {"namespace", kTenantColumn},
    {"mountpoint", kTenantColumn},   {"tenant", kTenantColumn},
    {"id", kRowNumberColumn}};
constexpr std::string_view kDescriptiveTitles[] = {
    "building",   "city",         "comment",     "comments",     "company",    "contact",
    "country",    "created",      "createdat",   "customer",     "department", "description",
    "devicename", "devicetype",   "displayname", "email",        "firmware",   "firstname",
    "floor",      "fullname",     "iccid",       "imei",         "label",      "lastname",
    "latitude",   "location",     "longitude",   "manufacturer", "model",      "notes",
    "owner",      "phone",        "place",       "remark",       "remarks",    "room",
    "serial",     "serialnumber", "site",        "updated",      "updatedat",  "vendor"};

std::string PlainTitle(std::string title) {
  absl::AsciiStrToLower(&title);
  std::erase_if(title, [](unsigned char c) { return !absl::ascii_isalnum(c); });
  return title;
}

}  // namespace

TableColumn ColumnOf(const std::string& written) {
  const std::string title = PlainTitle(written);
  for (const auto& [known, column] : kColumnTitles) {
    if (title == known) return column;
  }
  return kNoColumn;
}

bool MayNameTenant(const std::string& title) {
  const std::string plain = PlainTitle(title);
  return std::ranges::any_of(kColumnTitles, [&](const auto& known) {
    return known.second == kTenantColumn && plain.find(known.first) != plain.npos;
  });
}

bool IsDescriptive(const std::string& title) {
  return std::ranges::count(kDescriptiveTitles, PlainTitle(title)) > 0;
}

}  // namespace skein::users
