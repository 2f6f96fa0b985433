// The commands that ask no node: store, contexts, completion and sleep.
#include <cstdlib>

#include "tests/unit/skeinmqctl/fake_node.h"
#include "tests/unit/storage/rocksdb/temp_database.h"

namespace skein::ctl {
namespace {

using ::testing::HasSubstr;

TEST(LocalCommandsTest, AnEmptyStoreIsInspectedVerifiedAndExported) {
  const TempFolder folder;
  ASSERT_TRUE(storage::Database::Open(storage::OptionsFor(folder.path())).ok());
  const auto run = [&folder](const char* verb) {
    return FakeNode().Run({"store", verb, "--data-dir", folder.path()});
  };
  EXPECT_THAT(run("inspect").out, HasSubstr("partitions       4\n"));
  EXPECT_THAT(run("verify").out, HasSubstr("0 retained messages: sound\n"));
  EXPECT_EQ(run("export").code, kExitOk);
  WriteAll(folder / "FORMAT", "damaged");
  for (const char* verb : {"inspect", "verify", "export"})
    EXPECT_EQ(run(verb).code, kExitProblem) << verb;
}

TEST(LocalCommandsTest, CompletionKnowsTheCommands) {
  EXPECT_THAT(FakeNode().Run({"completion", "bash"}).out, HasSubstr("revoke-token"));
  EXPECT_EQ(FakeNode().Run({"completion", "other"}).code, kExitUsage);
}

TEST(LocalCommandsTest, SleepTakesSeconds) {
  EXPECT_EQ(FakeNode().Run({"sleep", "0"}).code, kExitOk);
  EXPECT_EQ(FakeNode().Run({"sleep", "soon"}).code, kExitUsage);
}

class ContextCommandsTest : public testing::Test {
 protected:
  static constexpr char kVariable[] = "XDG_CONFIG_HOME";

  ContextCommandsTest() {
    if (const char* const value = std::getenv(kVariable)) before_ = value;
    setenv(kVariable, folder_.path().c_str(), 1);
  }
  ~ContextCommandsTest() override {
    before_ ? setenv(kVariable, before_->c_str(), 1) : unsetenv(kVariable);
  }

  const TempFolder folder_;
  std::optional<std::string> before_;
  FakeNode node_;
};

TEST_F(ContextCommandsTest, AContextIsAddedUsedAndDeleted) {
  EXPECT_EQ(node_.Run({"contexts", "add", "prod"}).out, "context 'prod' added\n");
  EXPECT_EQ(node_.Run({"contexts", "add", "prod"}).code, kExitUsage);
  EXPECT_EQ(node_.Run({"contexts", "set", "prod", "--tenant", "acme"}).code, kExitOk);
  EXPECT_EQ(node_.Run({"contexts", "use", "prod"}).code, kExitOk);
  EXPECT_EQ(node_.Run({"contexts", "list"}).out,
            "CONTEXT  CURRENT  TENANT  SERVER\n"
            "prod     yes      acme    http://node\n");
  EXPECT_THAT(node_.Run({"contexts", "show", "prod"}).out, HasSubstr("tenant      acme\n"));
  EXPECT_EQ(node_.Run({"contexts", "reset"}).out, "no context is current\n");
  EXPECT_EQ(node_.Run({"contexts", "delete", "prod"}).code, kExitOk);
  EXPECT_EQ(node_.Run({"contexts", "list", "--json"}).out, "{\"contexts\":[]}\n");
}

}  // namespace
}  // namespace skein::ctl
