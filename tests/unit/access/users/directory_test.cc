// Logins of built-in users against a catalog whose keeper the test plays.
#include "broker/access/users/directory.h"

#include <gtest/gtest.h>

#include "broker/access/auth/principal.h"
#include "broker/access/users/authenticators.h"

namespace skein::users {
namespace {

using auth::Decision;
using mqtt::ReasonCode;
using State = auth::Standing::State;

auth::Rule PublishRule(bool allow, const std::string& filter) {
  auth::Rule rule;
  rule.allow = allow;
  rule.actions = auth::kPublish;
  rule.filters = {filter};
  return rule;
}

TEST(StoredRoleTest, ARuleWithGroupsHasTheBytesOfClusterVersion3) {
  const std::string stored = "\x0a\x08\x10\x10\x4a\x04jobs";
  const Role role = DecodeRole("reader", stored).value_or(Role());
  EXPECT_EQ(role.rules.at(0).groups, std::vector<std::string>{"jobs"});
  EXPECT_EQ(Encode(role), stored);
}

class DirectoryTest : public testing::Test {
 protected:
  DirectoryTest() {
    catalog_.Attach([this] { return now_; }, [] {});
    catalog_.SetCurrentUntil(kNever);
    directory_.OnChange([this] { ++rechecks_; });
  }

  absl::Status Commit(const catalog::Change& change) {
    const catalog::Plan plan = PlanBatch({{change}}, catalog_.table(), catalog_.validators(), 1);
    if (plan.refusal) return plan.refusal->status;
    catalog_.Publish(plan.after, plan.writes);
    return absl::OkStatus();
  }
  void Put(const User& user) {
    ASSERT_TRUE(Commit({EntryKind::kUser, user.name, Encode(user)}).ok());
  }
  void Put(const Role& role) {
    ASSERT_TRUE(Commit({EntryKind::kRole, role.name, Encode(role)}).ok());
  }
  void Delete(const std::string& name) { ASSERT_TRUE(Commit({EntryKind::kUser, name}).ok()); }
  static User Device(const std::string& name) { return {name, {*auth::QuickHash("secret")}}; }

  Decision LogIn(const char* name, const LoginOptions& options = {}) {
    auth::ConnectRequest request;
    request.user_name = name;
    request.password = "secret";
    return MakePasswordLogin(&directory_, options, {nullptr, nullptr, 0, ""})
        ->Begin(request, later_, nullptr);
  }
  State StateOf(const auth::Grant& grant) {
    return directory_.StandingOf(grant.user_name, "id", grant.account).state;
  }

  TimeMs now_ = 1;
  int rechecks_ = 0;
  std::optional<Decision> answer_;
  const auth::Done later_ = [this](Decision decision) { answer_ = std::move(decision); };
  catalog::Catalog catalog_;
  Directory directory_{&catalog_, {.max_users = 3}};
};

TEST_F(DirectoryTest, AClosedGateNeitherAdmitsNorPassesOn) {
  Put(Device("ann"));
  catalog_.SetCurrentUntil(0);
  for (const char* const name : {"ann", "unknown"}) {
    EXPECT_EQ(LogIn(name, {.unknown_user_denied = false}).kind, Decision::Kind::kPending);
    now_ += catalog::Catalog::kAwaitMs;
    catalog_.AnswerWaiters();
    EXPECT_EQ(std::exchange(answer_, {}).value().reason, ReasonCode::kServerUnavailable);
  }
  EXPECT_EQ(LogIn("ann", {.serves_when_unsure = true}).kind, Decision::Kind::kAllow);
}

TEST_F(DirectoryTest, ALoginThatWaitedIsDecidedByTheTableThatOpensTheGate) {
  Put(Device("ann"));
  catalog_.SetCurrentUntil(0);
  LogIn("ann");
  Delete("ann");
  catalog_.SetCurrentUntil(kNever);
  catalog_.AnswerWaiters();
  EXPECT_EQ(answer_.value().reason, ReasonCode::kBadUserNameOrPassword);
}

TEST_F(DirectoryTest, AnOwnerThatIsBehindWaitsForTheRevisionOfARelayedLogin) {
  Put(Role{"r", {PublishRule(true, "a")}});
  Decision login = Decision::Allow({"ann", "id"});
  login.grant.account = {2, 2};
  EXPECT_EQ(directory_.Confirm(login, later_).kind, Decision::Kind::kPending);
  Put(User{.name = "ann", .roles = {"r"}});
  catalog_.AnswerWaiters();
  ASSERT_EQ(answer_.value().kind, Decision::Kind::kAllow);
  EXPECT_EQ(answer_->grant.rules->Check({}, auth::kPublish, "a").source, "role r, rule 1");
}

TEST_F(DirectoryTest, ANameThatIsUsedAgainIsAnotherUser) {
  const User ann = Device("ann");
  Put(ann);
  const auth::Grant first = LogIn("ann").grant;
  Delete("ann");
  Put(ann);
  EXPECT_EQ(StateOf(first), State::kDeleted);
  EXPECT_EQ(StateOf(LogIn("ann").grant), State::kUnchanged);
}

TEST_F(DirectoryTest, ASessionFromTheDiskIsNotJudgedByAnOlderTable) {
  EXPECT_EQ(directory_.StandingOf("ann", "id", {2}).state, State::kUnchanged);
  Put(Device("a"));
  Put(Device("b"));
  EXPECT_EQ(directory_.StandingOf("ann", "id", {2}).state, State::kDeleted);
}

TEST_F(DirectoryTest, AReplacedTableCountsEvenWithALowerRevision) {
  Put(Device("bob"));
  const catalog::Table older = catalog_.table();
  Put(Device("ann"));
  const auth::Grant grant = LogIn("ann").grant;
  catalog_.Replace(older);
  EXPECT_EQ(StateOf(grant), State::kDeleted);
  Put(User{"certificate"});
  EXPECT_EQ(directory_.census().UsersByHash(), (Census::ByHash{1, 0, 0, 0, 0, 0, 0, 1}));
}

TEST_F(DirectoryTest, NewUsersStartNoWalkOverTheSessions) {
  Put(Role{"r"});
  Put(Device("ann"));
  EXPECT_EQ(rechecks_, 0);
  Put(Role{"r"});
  Delete("ann");
  EXPECT_EQ(rechecks_, 2);
}

TEST_F(DirectoryTest, OwnRulesComeFirstAndRolesAreCompiledOnce) {
  Put(Role{"first", {PublishRule(false, "a/secret")}});
  Put(Role{"second", {PublishRule(true, "a/#")}});
  for (const char* const name : {"ann", "bob"})
    Put(User{.name = name, .roles = {"first", "second"}});
  Put(User{.name = "eve", .rules = {PublishRule(true, "a/secret")}, .roles = {"first", "second"}});
  const auth::RulesPtr rules = directory_.RightsOf("ann")->rules;
  EXPECT_EQ(rules, directory_.RightsOf("bob")->rules);
  EXPECT_FALSE(rules->Find({}, auth::kPublish, "a/secret")->allowed);
  EXPECT_FALSE(rules->Find({}, auth::kPublish, "b")->allowed);
  const auth::RulesPtr own = directory_.RightsOf("eve")->rules;
  EXPECT_EQ(own->Find({}, auth::kPublish, "a/secret")->source, "user eve, rule 1");
  EXPECT_EQ(own->Find({}, auth::kPublish, "a/b")->source, "role second, rule 1");
  EXPECT_EQ(directory_.census().UsersOfRole("first"), 3);
  EXPECT_TRUE(absl::IsResourceExhausted(Commit({EntryKind::kUser, "x", Encode(Device("x"))})));
}

TEST_F(DirectoryTest, RightsSaySinceWhenAllPasswordsAreNew) {
  User ann = Device("ann");
  Put(ann);
  now_ = 50;
  ann.passwords.insert(ann.passwords.begin(), *auth::QuickHash("new"));
  Put(ann);
  EXPECT_EQ(directory_.RightsOf("ann")->passwords_since, 0);
  now_ = 90;
  ann.passwords.pop_back();
  Put(ann);
  EXPECT_EQ(directory_.RightsOf("ann")->passwords_since, 50);
  catalog_.SetCurrentUntil(0);  // it learns of this one late
  Put(Device("ann"));
  EXPECT_EQ(directory_.RightsOf("ann")->passwords_since, 0);
}

TEST_F(DirectoryTest, UnknownNamesGetTheKindsOfHashesThatUsersHave) {
  Put(Device("quick"));
  Put(User{"slow",
           {*auth::PasswordHash::Parse("$pbkdf2$md5$9$c2FsdA==$AAAAAAAAAAAAAAAAAAAAAA==")}});
  int slow = 0;
  for (int i = 0; i < 1'000; ++i) {
    const bool quick = directory_.DecoyFor(std::to_string(i))->quick();
    EXPECT_EQ(directory_.DecoyFor(std::to_string(i))->quick(), quick);
    slow += quick ? 0 : 1;
  }
  EXPECT_NEAR(slow, 500, 150);
}

TEST_F(DirectoryTest, ATenantsHashIsTheDecoyOnlyInsideIt) {
  directory_.tenants().Configure({.root = "tenants", .of_listeners = {"acme"}});
  Put(Device("quick"));
  User slow{"acme:slow",
            {*auth::PasswordHash::Parse("$pbkdf2$md5$9$c2FsdA==$AAAAAAAAAAAAAAAAAAAAAA==")}};
  slow.tenant = "acme";
  Put(slow);
  for (int i = 0; i < 20; ++i) {
    EXPECT_FALSE(directory_.DecoyFor("acme:" + std::to_string(i))->quick());
    EXPECT_TRUE(directory_.DecoyFor("invented:" + std::to_string(i))->quick());
    EXPECT_TRUE(directory_.DecoyFor(std::to_string(i))->quick());
  }
  Delete("acme:slow");
  EXPECT_TRUE(directory_.DecoyFor("acme:0")->quick());
}

TEST_F(DirectoryTest, TheDecoysPasswordOpensNothing) {
  Put(Device("ann"));
  Put(User{"certificate"});
  EXPECT_EQ(LogIn("unknown").kind, Decision::Kind::kDeny);
  EXPECT_EQ(LogIn("certificate").kind, Decision::Kind::kDeny);
}

// What cluster version 2 has stored stays readable.
TEST(UserBytesTest, AreThoseOfClusterVersionTwo) {
  const std::string bytes(
      "\x0a\x19\x08\x04\x10\x01\x2a\x01s\x32\x10"
      "0123456789abcdef\x12\x01r\x1a\x07\x08\x01\x10\x01\x1a\x01t\x22\x02id\x28\x01\x30\x01\x3a\x01"
      "n");
  const User user = DecodeUser("ann", bytes).value();
  EXPECT_EQ(user.passwords.at(0).ToText(), "$salted$md5$suffix$cw==$MDEyMzQ1Njc4OWFiY2RlZg==");
  EXPECT_EQ(user.rules.at(0).filters, std::vector<std::string>{"t"});
  EXPECT_TRUE(user.superuser && user.disabled && user.client_id == "id");
  EXPECT_EQ(Encode(user), bytes);
}

}  // namespace
}  // namespace skein::users
