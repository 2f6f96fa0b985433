// Tables as databases and spreadsheets export them.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/access/users/import/read.h"

namespace skein::users {
namespace {

using testing::HasSubstr;

constexpr char kAnnLogsIn[] = "the password of 'ann' matches";
const std::string kMd5OfAbc = "900150983cd24fb0d6963f7d28e17f72";

// The file's first error, or else what becomes of ann's login.
std::string LoginOfAnn(const std::string& text, const std::string& password = "pw",
                       const ImportSettings& settings = {}) {
  const Import import = ReadUsers({"f", text}, settings);
  if (import.error_count() > 0) return import.errors().front();
  const absl::StatusOr<std::string> login = import.TryLogin("ann", password);
  return login.value_or(std::string(login.status().message()));
}

ImportSettings HashedWith(const char* hash, const char* salt_position = "") {
  ImportSettings settings;
  settings.hash = hash;
  settings.salt_position = salt_position;
  return settings;
}

TEST(ExportedTablesTest, AHashInTheColumnPasswordNeverLogsIn) {
  const std::string object =
      R"({"username": "ann", "salt": "c", "password": ")" + kMd5OfAbc + "\"}";
  for (const std::string& text :
       {"id,username,password,salt,created\n1,ann," + kMd5OfAbc + ",c,NULL\n", "[" + object + "]",
        object}) {
    EXPECT_EQ(LoginOfAnn(text, "ab", HashedWith("md5", "suffix")), kAnnLogsIn) << text;
    EXPECT_THAT(LoginOfAnn(text, kMd5OfAbc, HashedWith("md5", "suffix")),
                HasSubstr("does not match"));
    EXPECT_THAT(LoginOfAnn(text, kMd5OfAbc), HasSubstr("salt"));
  }
  const std::string bcrypt = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW";
  EXPECT_EQ(LoginOfAnn("name,password\nann," + bcrypt, "U*U"), kAnnLogsIn);
  EXPECT_EQ(LoginOfAnn(R"({"name": "ann", "password": ")" + bcrypt + "\"}", "U*U"), kAnnLogsIn);
}

TEST(ExportedTablesTest, WhatLooksLikeAHashIsAPasswordOnlyOnRequest) {
  for (const std::string& value : {kMd5OfAbc, "md5" + kMd5OfAbc, "*" + kMd5OfAbc + "01234567",
                                   "PBKDF2$sha512$1000$x$" + kMd5OfAbc, "!$6$x$" + kMd5OfAbc,
                                   "{SSHA}" + kMd5OfAbc, std::string("kAFQmDzST7DWlj99KOF/cg==")}) {
    const std::string text = "name,password\nann," + value;
    EXPECT_THAT(LoginOfAnn(text, value), HasSubstr("give --hash plain")) << value;
    EXPECT_EQ(ReadUsers({"f", text}, HashedWith("plain")).users().at(0).password, value);
  }
  EXPECT_THAT(LoginOfAnn("name,password\nann,pw", "pw", HashedWith("", "suffix")),
              HasSubstr("need --hash"));
  EXPECT_THAT(LoginOfAnn("name,password\nann,pw", "pw", HashedWith("md5", "disable")),
              HasSubstr("are no md5 hash"));
}

TEST(ExportedTablesTest, EmptyCellsAndRuledLinesAreNoValues) {
  for (const char* const text :
       {"name,password,client_id,roles,superuser,namespace\nann,pw,NULL,NULL,NULL,NULL\n",
        "name\tpassword\tclient_id\tsalt\nann\tpw\t\\N\t\\N\n",
        " name | password | client_id\n------+----------+---\n ann  | pw | (null)\n(1 row)\n",
        "+---+---+\n| name | password |\n+---+---+\n| ann | pw |\n+---+---+\n1 row in set (0 sec)",
        R"([{"user_id": "ann", "password": "pw", "namespace": null, "created": 1}])"}) {
    EXPECT_EQ(LoginOfAnn(text), kAnnLogsIn) << text;
    EXPECT_TRUE(ReadUsers({"f", text}, {}).named_roles().empty());
  }
}

TEST(ExportedTablesTest, ALockedUserStaysLocked) {
  for (const char* const text :
       {"Username;Password;Enabled\nann;pw;FALSE\n", "name,password,is_active\nann,pw,NULL\n",
        "name,password,disabled,locked\nann,pw,f,t\n"})
    EXPECT_THAT(LoginOfAnn(text), HasSubstr("the user is disabled")) << text;
}

TEST(ExportedTablesTest, ADoubtfulCellIsRefusedWithLineAndCause) {
  for (const auto& [text, error] : std::vector<std::pair<std::string, std::string>>{
           {"'name','password'\n'ann','pw'", "f:1: the cells have single quotes"},
           {"```\nname,password\nann,pw\n```", "f:1: the file has Markdown's fences"},
           {"// old\n{\n\"clients\": []}", "f: line 1 is not JSON"},
           {"// old\n[{\"user_id\": \"ann\", \"password\": \"pw\"}]", "f: line 1 is not JSON"},
           {"name,password\nann,NULL", "f:2: the password is empty or NULL"},
           {"name,password\nann,\"NULL\"", "f:2: 'NULL' may stand for an empty cell"},
           {"name,password\nNULL,pw", "f:2: 'NULL' may stand for an empty cell"},
           {"name,password,client_id\nann,pw,nan", "f:2: 'nan' may stand for an empty cell"},
           {"name,password\nann,#NAME?", "f:2: '#NAME?' is a spreadsheet's error"},
           {"name,password\nann,pw\n#N/A,", "f:3: '#N/A' is a spreadsheet's error"},
           {"name;password;roles\nann;pw;#WERT!", "f:2: '#WERT!' is a spreadsheet's error"},
           {"name,password\nann,Err:509", "f:2: 'Err:509' is a spreadsheet's error"},
           {"name,password\nann,#Error", "f:2: '#Error' is a spreadsheet's error"},
           {"name,password\nann,BLOB", "f:2: 'BLOB' stands for a hidden"},
           {"name,password\nann,[BLOB - 64 B]", "f:2: '[BLOB - 64 B]' stands for a hidden"},
           {"name,password\nann,<binary data>", "f:2: '<binary data>' stands for a hidden"},
           {"name,password\nann,[REDACTED]", "f:2: '[REDACTED]' stands for a hidden"},
           {"name,password\nann,******", "f:2: '******' stands for a hidden"},
           {"name,password\nann,1.23e+14", "f:2: a spreadsheet has rounded"},
           {"name,password\nann,\\x7077", "f:2: a cell has PostgreSQL's form"},
           {"name\tpassword\nann\ta\\\\b", "f:2: a backslash may be a database's escape"},
           {"name,password,namespace\nann,pw,a+b", "f:2: tenant: 'a+b'; allowed"},
           {"id,name,password\npump-1,ann,pw", "f:2: the column 'id' holds no row number"},
           {R"([{"name": "ann", "password": 1234.50}])",
            "f:1: the field 'password': allowed: a text"},
           {R"([{"name": "ann", "password": "pw", "expires": 1}])",
            "f:1: the column 'expires' is unknown"},
       })
    EXPECT_THAT(LoginOfAnn(text), HasSubstr(error));
  EXPECT_EQ(LoginOfAnn(R"({"name": "ann", "password": "NULL"})", "NULL"), kAnnLogsIn);
}

}  // namespace
}  // namespace skein::users
