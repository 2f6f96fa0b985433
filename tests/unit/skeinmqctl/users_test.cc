// `skeinmqctl users`, `roles`, `passwd` and `import`.
#include "broker/admin/operations/users_bulk.h"
#include "tests/support/temp_folder.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

ops::Rule RuleToPublish(const std::string& topic) {
  return {.allow = ops::Texts{"publish", "retain", "will"}, .topics = {topic}};
}

ops::User UserWithRoles(const ops::Texts& roles) {
  ops::User user;
  user.name = "ann";
  user.roles = roles;
  user.passwords = {"salted"};
  user.revision = 7;
  return user;
}

ops::UserRole RoleWithRules(const std::vector<ops::Rule>& rules) {
  ops::UserRole role;
  role.name = "lamp";
  role.rules = rules;
  role.note = "kept";
  role.users = 2;
  role.revision = 5;
  return role;
}

ops::UserChangesDone UsersAdded(uint64_t count) {
  ops::UserChangesDone done;
  done.added = count;
  return done;
}

// The answers of release 25255be, which has no `room`.
void AnswerAsEmptyCluster(FakeNode* node) {
  node->Answer<ops::ListUsers>({ops::Users()});
  node->Answer<ops::ListRoles>({ops::Roles()});
}

TEST(UserCommandsTest, AddPrintsOnlyTheGeneratedPassword) {
  FakeNode node;
  ops::User added = UserWithRoles({"lamp"});
  added.password = "secret";
  added.warnings = ops::Texts{"wide"};
  const auto& asked = node.Answer<ops::CreateUser>({added});
  const CommandResult result = node.Run({"users", "add", "ann", "--role", "lamp"});
  EXPECT_EQ(result.out, "secret\n");
  EXPECT_EQ(result.err,
            "skeinmqctl: warning: wide\nuser 'ann' added; the password is shown only once\n");
  EXPECT_EQ(ops::Encode(asked.at(0).body), "{\"name\":\"ann\",\"roles\":[\"lamp\"]}\n");
}

TEST(UserCommandsTest, ListAndShowPrintTheUser) {
  FakeNode node;
  ops::Users page;
  page.users = {UserWithRoles({"lamp"})};
  page.users[0].rules = {{.deny = ops::Texts{"all"}, .topics = {"a"}, .literal = true}};
  const auto& asked = node.Answer<ops::ListUsers>({page});
  node.Answer<ops::GetUser>({page.users[0]});
  EXPECT_EQ(node.Run({"users", "list", "--role", "lamp"}).out,
            "USER  ROLES     CLIENT  PASSWORDS   DISABLED  SUPERUSER  NOTE\n"
            "ann   [\"lamp\"]  -       [\"salted\"]  no        no         \n");
  EXPECT_EQ(asked.at(0).parameters.role, "lamp");
  EXPECT_EQ(node.Run({"users", "show", "ann"}).out,
            "client_id  -\ndisabled   no\nname       ann\nnote       \npasswords  [\"salted\"]\n"
            "revision   7\nroles      [\"lamp\"]\nsuperuser  no\n\nrules:\n"
            "  - {\"deny\":[\"all\"],\"literal\":true,\"topics\":[\"a\"]}\n");
}

TEST(UserCommandsTest, SetNamesWhatTheUserLoses) {
  FakeNode node;
  node.Answer<ops::GetUser>({UserWithRoles({"lamp"})});
  node.Answer<ops::GetRole>({RoleWithRules({RuleToPublish("up")})});
  const auto& asked = node.Answer<ops::UpdateUser>({UserWithRoles({})});
  const CommandResult result = node.Run({"users", "set", "ann", "--no-roles"});
  EXPECT_EQ(result.out, "user 'ann' changed\n");
  EXPECT_THAT(result.err, testing::HasSubstr("on 'up'\n  the role 'lamp'\n"));
  EXPECT_THAT(result.err, testing::HasSubstr("the node's rules decide"));
  EXPECT_EQ(ops::Encode(asked.at(0).body), "{\"roles\":[]}\n");
  EXPECT_EQ(node.Run({"users", "set", "ann"}).code, kExitUsage);
}

TEST(UserCommandsTest, DisableAndEnableSendOnlyTheirField) {
  FakeNode node;
  const auto& asked = node.Answer<ops::UpdateUser>({UserWithRoles({})});
  EXPECT_EQ(node.Run({"users", "disable", "ann"}).out, "user 'ann' disabled\n");
  EXPECT_EQ(node.Run({"users", "enable", "ann", "--tenant", "t"}).out, "user 't:ann' enabled\n");
  EXPECT_EQ(ops::Encode(asked.at(0).body), "{\"disabled\":true}\n");
  EXPECT_EQ(ops::Encode(asked.at(1).body), "{\"disabled\":false}\n");
  EXPECT_EQ(asked.at(1).parameters.name, "t:ann");
}

TEST(UserCommandsTest, DeleteWaitsForSilentNodes) {
  FakeNode node;
  node.Answer<ops::DeleteUser>({{ops::DeletedEntry{{{"n2"}, 8}, true}, 202}});
  const auto& probes = node.Answer<ops::ChangeUsers>({UsersAdded(0)});
  const CommandResult result = node.Run({"users", "delete", "ann"});
  EXPECT_EQ(result.out, "user 'ann' deleted\n");
  EXPECT_THAT(result.err, testing::HasSubstr("waiting for the nodes [\"n2\"]"));
  EXPECT_EQ(probes.size(), 1U);
}

TEST(UserCommandsTest, RotateChangesOneUser) {
  FakeNode node;
  const auto& asked = node.Answer<ops::RotatePassword>({UserWithRoles({})});
  EXPECT_EQ(node.Run({"users", "rotate", "ann", "--finish"}).out,
            "user 'ann' has only its newest password now\n");
  EXPECT_TRUE(asked.at(0).body.finish);
}

TEST(UserCommandsTest, RotateFollowsThePagesOfARole) {
  FakeNode node;
  node.Answer<ops::ListRotations>({ops::Rotations()});
  const auto& asked = node.Answer<ops::ChangeRotations>(
      {ops::RoleRotationDone{{"more"}, {}, 1, 0, {{"ann", "one"}}},
       ops::RoleRotationDone{{}, {}, 1, 0, {{"bob", "two"}}}, ops::RoleRotationDone{{}, {}, 1, 3}});
  EXPECT_EQ(node.Run({"users", "rotate", "--role", "lamp", "--keep-old"}).out,
            "name,password\nann,one\nbob,two\n");
  EXPECT_EQ(asked.at(1).body.cursor.value_or(""), "more");
  const CommandResult open = node.Run({"users", "rotate", "--role", "lamp", "--finish", "--json"});
  EXPECT_EQ(open.out, "{\"changed\":1,\"skipped\":3}\n");
  EXPECT_EQ(open.code, kExitProblem);
}

TEST(UserCommandsTest, RotationsListsWhoMayUseTheOldPassword) {
  FakeNode node;
  node.Answer<ops::ListRotations>(
      {ops::Rotations{{}, {{"n2"}}, {{"ann", "old", 1, 0, "c1"}, {"bob", "new"}}}});
  const CommandResult result = node.Run({"users", "rotations"});
  EXPECT_EQ(result.out,
            "USER  USES  OLD-SESSIONS  OLD-CLIENT  OLD-LOGIN\n"
            "ann   old   1             c1          -\n"
            "password in use: 1 new, 1 old, 0 unknown\n");
  EXPECT_THAT(result.err, testing::HasSubstr("node \"n2\" does not answer"));
}

TEST(UserCommandsTest, GenerateSendsHashesAndPrintsPasswords) {
  FakeNode node;
  AnswerAsEmptyCluster(&node);
  const auto& asked = node.Answer<ops::ChangeUsers>({UsersAdded(0), UsersAdded(2)});
  EXPECT_THAT(node.Run({"users", "generate", "--count", "2"}).out,
              testing::MatchesRegex("name,password\ndevice-1,[^\n]+\ndevice-2,[^\n]+\n"));
  const auto sent = ops::FromJson<std::vector<ops::ExportedUser>>(asked.at(1).body.users->json());
  EXPECT_EQ(sent.value().at(1).password_hashes.size(), 1U);
}

TEST(UserCommandsTest, ImportTakesWhatExportPrints) {
  FakeNode node;
  AnswerAsEmptyCluster(&node);
  node.Answer<ops::ExportUsers>({ops::UserExport{{"more"}, {{"lamp", {}, ""}}},
                                 ops::UserExport{{}, {}, {{.name = "ann", .roles = {"lamp"}}}}});
  const auto& asked = node.Answer<ops::ChangeUsers>({UsersAdded(0), UsersAdded(0), UsersAdded(1)});
  const TempFolder folder;
  const std::string file = folder / "users.jsonl";
  node.Run({"users", "export", "--output", file});
  EXPECT_EQ(ReadAll(file),
            "{\"type\":\"role\",\"name\":\"lamp\",\"rules\":[],\"note\":\"\"}\n"
            "{\"name\":\"ann\",\"password_hashes\":[],\"roles\":[\"lamp\"]}\n");
  EXPECT_EQ(node.Run({"users", "import", file, "--dry-run", "--json"}).out,
            "{\"users\":1,\"existing\":0,\"roles\":1}\n");
  EXPECT_TRUE(asked.empty());
  EXPECT_EQ(node.Run({"users", "import", file}).out,
            "1 users added, 0 replaced, 0 kept as they were; 1 roles\n");
  EXPECT_EQ(asked.at(2).body.existing, "keep");
}

TEST(RoleCommandsTest, ListShowAndDeleteNameTheRole) {
  FakeNode node;
  node.Answer<ops::ListRoles>({ops::Roles{{}, {RoleWithRules({})}}});
  node.Answer<ops::GetRole>({RoleWithRules({})});
  node.Answer<ops::DeleteRole>({ops::DeletedEntry()});
  EXPECT_EQ(node.Run({"roles", "list"}).out, "ROLE  USERS  NOTE\nlamp  2      kept\n");
  EXPECT_EQ(node.Run({"roles", "show", "lamp"}).out,
            "name      lamp\nnote      kept\nrevision  5\nusers     2\n");
  EXPECT_EQ(node.Run({"roles", "delete", "lamp"}).out, "role 'lamp' deleted\n");
}

TEST(RoleCommandsTest, AddNeverReplaces) {
  FakeNode node;
  node.Answer<ops::GetRole>({admin::Fail(404, "there is none"), RoleWithRules({})});
  const auto& asked = node.Answer<ops::PutRole>({RoleWithRules({})});
  EXPECT_EQ(node.Run({"roles", "add", "lamp", "--no-rules"}).out, "role 'lamp' added\n");
  EXPECT_EQ(asked.at(0).if_match, "0");
  EXPECT_EQ(node.Run({"roles", "add", "lamp", "--no-rules"}).code, kExitRefused);
}

TEST(RoleCommandsTest, SetAndItsDryRunNameTheLostRights) {
  FakeNode node;
  node.Answer<ops::GetRole>({RoleWithRules({RuleToPublish("up")})});
  const auto& asked = node.Answer<ops::PutRole>({RoleWithRules({})});
  EXPECT_THAT(node.Run({"roles", "set", "lamp", "--no-rules", "--dry-run"}).out,
              testing::StartsWith("dry run: role 'lamp', with 2 users, would lose:\n"));
  EXPECT_TRUE(asked.empty());
  EXPECT_THAT(node.Run({"roles", "set", "lamp", "--no-rules"}).err, testing::HasSubstr("on 'up'"));
}

TEST(RoleCommandsTest, GrantReadsAgainAfterAConflictAndRevokeKeepsTheNote) {
  FakeNode node;
  node.Answer<ops::GetRole>({RoleWithRules({RuleToPublish("up")})});
  const auto& asked = node.Answer<ops::PutRole>({admin::Fail(412, "changed"), RoleWithRules({})});
  EXPECT_EQ(node.Run({"roles", "grant", "lamp", "--publish", "on"}).out,
            "role 'lamp': granted to 2 users\n");
  EXPECT_EQ(asked.at(1).if_match, "5");
  EXPECT_EQ(ops::Encode(asked.at(1).body.rules),
            ops::Encode(std::vector{RuleToPublish("up"), RuleToPublish("on")}));
  EXPECT_EQ(node.Run({"roles", "revoke", "lamp", "--publish", "up"}).code, kExitOk);
  EXPECT_EQ(ops::Encode(asked.at(2).body), "{\"rules\":[],\"note\":\"kept\"}\n");
}

TEST(UserFileCommandsTest, PasswdAddsChecksAndRemovesAUser) {
  const TempFolder folder;
  const std::string file = folder / "passwd";
  FakeNode node;
  EXPECT_EQ(node.Run({"passwd", file, "ann", "--generate"}).err, "user 'ann' added\n");
  EXPECT_EQ(node.Run({"passwd", file, "--check"}).out, file + ": 1 user\n");
  EXPECT_EQ(node.Run({"passwd", file, "ann", "--delete"}).out, "user 'ann' removed\n");
  EXPECT_EQ(ReadAll(file), "");
}

TEST(UserFileCommandsTest, ImportTranslatesAMosquittoConf) {
  const TempFolder folder;
  WriteAll(folder / "mosquitto.conf", "listener 1884\nallow_anonymous true\n");
  const CommandResult result = FakeNode().Run({"import", folder / "mosquitto.conf"});
  EXPECT_EQ(result.code, kExitOk);
  EXPECT_THAT(result.out, testing::HasSubstr("1884"));
}

}  // namespace
}  // namespace skein::ctl
