// Who may ask about built-in users, and how the nodes' uses of passwords merge.
#include <gmock/gmock.h>

#include "absl/strings/str_cat.h"
#include "broker/access/users/directory.h"
#include "broker/admin/api.h"
#include "broker/admin/users/user_values.h"
#include "tests/unit/admin/fakes.h"

namespace skein::admin {
namespace {

class UserRoutesTest : public testing::Test {
 protected:
  UserRoutesTest() {
    catalog_.Attach([] { return TimeMs{1}; }, [] {});
    catalog_.SetCurrentUntil(kNever);
    const catalog::Plan plan = PlanBatch({{{EntryKind::kUser, "ann", users::Encode(ann_)}}},
                                         catalog_.table(), catalog_.validators(), 1);
    catalog_.Publish(plan.after, plan.writes);
    clients_.answer = absl::OkStatus();
  }

  // A node's answer about one of ann's passwords, the newest first.
  std::string UseOfPassword(size_t index, int sessions, int login_at) const {
    return absl::StrCat(R"([["ann",)", users::DigestOf(ann_.passwords[index]), ",", sessions,
                        R"(,"c1",)", login_at, "]]\n");
  }
  Response Ask(const Request& request) {
    const Router::Found found = api_.router().Find(request.method, request.path, request.from_node);
    return found.route->handle(request, found.values);
  }
  ops::Rotations RotationsWith(const PeerAnswers& answers) {
    peers_.answers = answers;
    return ops::Decode<ops::Rotations>(Ask(ops::RequestOf<ops::ListRotations>()).body).value();
  }

  const users::User ann_{"ann", {*auth::QuickHash("new"), *auth::QuickHash("old")}};
  catalog::Catalog catalog_;
  users::Directory users_{&catalog_, {}};
  FakeClients clients_;
  FakePeers peers_;
  NullLogger log_;
  Api api_{{.clients = &clients_, .peers = &peers_, .log = &log_, .users = &users_}};
};

TEST_F(UserRoutesTest, TheUsesOfAllNodesAreAdded) {
  const ops::Rotations rotations = RotationsWith({{{"b", {200, UseOfPassword(1, 2, 5)}},
                                                   {"c", {200, UseOfPassword(1, 1, 9)}},
                                                   {"d", {200, UseOfPassword(0, 4, 20)}}},
                                                  {}});
  const ops::OpenRotation& row = rotations.users.at(0);
  EXPECT_EQ(row.uses, "old");
  EXPECT_EQ(row.old_sessions, 3U);
  EXPECT_EQ(row.new_sessions, 4U);
  EXPECT_EQ(row.old_login_at.value().ms, 9);
  EXPECT_THAT(peers_.asked.at(0).body, testing::StartsWith(R"([["ann",)"));
}

TEST_F(UserRoutesTest, AnOlderNodeLeavesThePasswordInUseUnknown) {
  const PeerAnswer current{"b", {200, UseOfPassword(0, 1, 5)}};
  EXPECT_EQ(RotationsWith({{current}, {}}).users.at(0).uses, "new");
  const ops::Rotations mixed =
      RotationsWith({{current, {"c", Fail(404, "there is nothing here")}}, {}});
  EXPECT_EQ(mixed.users.at(0).uses, "unknown");
  EXPECT_EQ(mixed.silent_nodes, ops::Texts{"c"});
}

TEST_F(UserRoutesTest, ANodeIsAnsweredWithTheRowsOfItsQuestion) {
  Request question = ops::RequestOf<ops::CountPasswordUses>();
  question.from_node = true;
  question.body = UseOfPassword(0, 0, 0);
  users_.rotation_logins().Record({"ann", users::DigestOf(ann_.passwords[0])}, 7);
  EXPECT_EQ(Ask(question).body, UseOfPassword(0, 0, 7));
  question.body = "{}";
  EXPECT_EQ(Ask(question).status, 400);
}

TEST_F(UserRoutesTest, TenantsGetNoRolesAndTheUsersTokenGetsNoHashes) {
  int seen = 0;
  for (const Route& route : api_.router().routes()) {
    const std::string_view path = route.path;
    if (route.between_nodes) continue;
    if (!path.starts_with("/api/v1/user") && !path.starts_with("/api/v1/roles")) continue;
    ++seen;
    EXPECT_EQ(route.for_users, path != "/api/v1/user-export") << path;
    const bool imports = path == "/api/v1/user-import" || path == "/api/v1/user-changes";
    EXPECT_EQ(route.for_tenants, imports || path.starts_with("/api/v1/users")) << path;
    EXPECT_EQ(route.writes_catalog, route.method != "GET") << path;
    EXPECT_EQ(route.role == Role::kRead, route.method == "GET" && route.for_users) << path;
  }
  EXPECT_EQ(seen, 15);
}

TEST(UserValuesTest, NullClearsAFieldAndAnAbsentOneStays) {
  users::User user{.name = "ann", .client_id = "c1", .roles = {"r"}, .note = "n"};
  const auto fields = ops::Decode<ops::UserFields>(R"({"client_id":null,"roles":"one"})");
  ASSERT_TRUE(ApplyFields(fields.value(), &user).ok());
  EXPECT_EQ(ops::Encode(ExportOf(user)),
            R"({"name":"ann","password_hashes":[],"roles":["one"],"note":"n"})"
            "\n");
}

TEST(UserValuesTest, TheDocumentNamesEachKindOfHash) {
  ASSERT_EQ(std::size(ops::kHashKinds), auth::PasswordHash::kKinds);
  for (size_t kind = 0; kind < auth::PasswordHash::kKinds; ++kind)
    EXPECT_EQ(ops::kHashKinds[kind], auth::NameOf(static_cast<auth::PasswordHash::Kind>(kind)));
}

}  // namespace
}  // namespace skein::admin
