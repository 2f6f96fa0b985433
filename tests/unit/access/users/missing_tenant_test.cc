// An import puts a user outside all tenants only if that is meant.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_join.h"
#include "broker/access/users/import/preview.h"
#include "broker/access/users/import/read.h"

namespace skein::users {
namespace {

using testing::HasSubstr;

class MissingTenantTest : public testing::Test {
 protected:
  MissingTenantTest() {
    cluster_.room = {UINT64_MAX, UINT64_MAX, UINT64_MAX};
    cluster_.has_tenants = cluster_.creates_tenants = true;
    cluster_.tenants = {{"acme", {}}, {"Site/a", {}}, {"old", {.deleting = true}}};
  }

  // Returns the errors, or else the users' names and the warnings.
  std::string ResultOf(const std::string& text) const {
    Import import = ReadUsers({"f", text}, settings_);
    const Remarks remarks = CheckImport(cluster_, /*overwrite=*/false, &import);
    if (import.error_count() > 0) return absl::StrJoin(import.errors(), "\n");
    std::string names;
    for (const ImportedUser& user : import.users())
      names += user.name + ";";
    return names + absl::StrJoin(remarks.warnings, "\n");
  }

  Preview cluster_;
  ImportSettings settings_;
};

TEST_F(MissingTenantTest, AMixedFileNeedsTheFlagInEveryFormat) {
  cluster_.has_tenants = false;
  const std::string table = "name,password,tenant\nann,pw,acme\nbob,pw";
  const std::string ann = R"({"name": "ann", "password": "pw", "tenant": "acme"})";
  for (const std::string& text :
       {table, table + ",", table + ", ", table + ",NULL", table + R"(,\N)", table + R"(,"")",
        "[\n" + ann + ",\n" + R"({"name": "bob", "password": "pw", "namespace": null}])",
        "[\n" + ann + ",\n" + R"({"name": "bob", "password": "pw"}])",
        ann + "\n\n" + R"({"name": "bob", "password_hashes": []})"}) {
    settings_.allow_no_tenant = false;
    EXPECT_THAT(ResultOf(text), HasSubstr("f:3: the user 'bob' has no tenant")) << text;
    settings_.allow_no_tenant = true;
    EXPECT_EQ(ResultOf(text), "acme:ann;bob;") << text;
  }
  EXPECT_THAT(ResultOf(table + ",nan"), HasSubstr("may stand for an empty cell"));
}

TEST_F(MissingTenantTest, AnExportNeedsNoFlag) {
  const std::string text = R"({"name":"acme:ann","tenant":"acme","password_hashes":[]}
                              {"name":"backend","password_hashes":[]}
                              )";
  EXPECT_EQ(ResultOf(text), "acme:ann;backend;");
  EXPECT_THAT(ResultOf(text + R"({"name":"acme:bob","password_hashes":[]})"),
              HasSubstr("needs the tenant 'acme'"));
}

TEST_F(MissingTenantTest, AFileWithoutTenantsIsJudgedByTheCluster) {
  EXPECT_THAT(ResultOf("name,password,mountpoint\nbob,pw,"), HasSubstr("'bob' has no tenant"));
  EXPECT_THAT(ResultOf("name,password\nbob,pw"), HasSubstr("bob;1 users have no tenant"));
  cluster_.has_tenants = false;
  EXPECT_EQ(ResultOf("name,password,mountpoint\nbob,pw,"), "bob;");
}

TEST_F(MissingTenantTest, AnImportForOneTenantStaysInIt) {
  settings_.tenant = "acme";
  EXPECT_EQ(ResultOf("name,password,tenant\nacme:ann,pw,\nbob,pw,"), "acme:ann;acme:bob;");
  EXPECT_EQ(ResultOf(R"({"clients": [{"username": "ann"}]})"), "acme:ann;");
  EXPECT_THAT(ResultOf("name,password,tenant\nann,pw,globex"), HasSubstr("is for 'acme'"));
}

TEST_F(MissingTenantTest, ATenantMustExistOrBePossible) {
  const std::string table = "name,password,tenant\nann,pw,";
  EXPECT_EQ(ResultOf(table + "Site/a"), "Site/a:ann;");
  EXPECT_EQ(ResultOf(table + "new"), "new:ann;");
  EXPECT_THAT(ResultOf(table + "old"), HasSubstr("is being deleted"));
  for (const char* const name : {"Acme", "a/b", ".."})
    EXPECT_THAT(ResultOf(table + name), HasSubstr("allowed for a new one")) << name;
  cluster_.creates_tenants = false;
  EXPECT_THAT(ResultOf(table + "new"), HasSubstr("f:2: there is no tenant 'new'"));
}

TEST_F(MissingTenantTest, NoMessageAdvisesToIgnoreAColumnOfTenants) {
  const std::string error = ResultOf("name,password,Tenant ID\nann,pw,acme");
  EXPECT_THAT(error, HasSubstr("rename it to 'tenant'"));
  EXPECT_THAT(error, testing::Not(HasSubstr("--ignore-column")));
  EXPECT_THAT(ResultOf("name,password,org\nann,pw,acme"), HasSubstr("tenant (or namespace"));
}

TEST_F(MissingTenantTest, EmqxDenialsReachTheirUserOrStopTheImport) {
  const auto deny = [this](const std::string& whom) {
    const std::string rule = R"({"permission": "deny", "action": "all", "topic": "keys"})";
    settings_.emqx_rules = {{"r", "[{" + whom + R"(, "rules": [)" + rule + "]}]"}};
  };
  for (const char* const whom :
       {R"("username": "ann")", R"("username": "ann ", "namespace": "acme")",
        R"("username": "ann", "namespace": "acme ")"}) {
    deny(whom);
    EXPECT_THAT(ResultOf("name,password,namespace\nann,pw,acme"), HasSubstr("r:1: ")) << whom;
  }
  settings_.tenant = "acme";
  for (const char* const whom :
       {R"("username": "ann")", R"("username": "ann", "namespace": "acme")"}) {
    deny(whom);
    const Import import = ReadUsers({"f", "name,password\nann,pw"}, settings_);
    EXPECT_TRUE(HasOwnRules(import.users().at(0).value)) << whom;
  }
}

}  // namespace
}  // namespace skein::users
