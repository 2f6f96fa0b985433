// `skeinmqctl backup` and `skeinmqctl restore`.
#include "broker/admin/operations/backups.h"

#include "tests/support/temp_folder.h"
#include "tests/unit/skeinmqctl/fake_node.h"

namespace skein::ctl {
namespace {

ops::Backup BackupOfOneNode() {
  return {.nodes = {{{"n1"}, {true, "/b", 5, ops::Map<uint64_t>{{"FORMAT", 5}}}}}};
}

TEST(BackupCommandsTest, ABackupOnTheNodesTellsItsWarning) {
  FakeNode node;
  ops::Backup backup = BackupOfOneNode();
  backup.warning = "partitions were moving";
  const auto& asked = node.Answer<ops::CreateBackup>({backup});
  const CommandResult result = node.Run({"backup", "monday"});
  EXPECT_EQ(asked.at(0).body.name, "monday");
  EXPECT_EQ(result.out,
            "NODE  DONE  BYTES  PATH  ERROR\n"
            "n1    yes   5      /b    -\n");
  EXPECT_EQ(result.err, "skeinmqctl: warning: partitions were moving\n");
}

TEST(BackupCommandsTest, AFetchedBackupIsRestored) {
  const TempFolder folder;
  FakeNode node;
  const auto& made = node.Answer<ops::CreateBackup>({BackupOfOneNode()});
  const auto& read =
      node.Answer<ops::ReadBackup>({admin::Response{200, "abc"}, admin::Response{200, "de"}});
  const auto& removed = node.Answer<ops::DeleteBackup>({ops::Backup{}});
  EXPECT_EQ(node.Run({"backup", "monday", "--to", folder.path()}).out,
            "n1: 5 bytes\n" + folder / "monday\n");
  EXPECT_TRUE(made.at(0).body.temporary);
  EXPECT_EQ(read.at(1).parameters.offset, 3U);
  EXPECT_EQ(removed.at(0).parameters.name, made[0].body.name);

  const std::vector<std::string> restore = {"restore", "--from",     folder / "monday", "--node",
                                            "n1",      "--data-dir", folder / "data"};
  EXPECT_EQ(node.Run(restore).code, kExitOk);
  EXPECT_EQ(ReadAll(folder / "data/FORMAT"), "abcde");
  EXPECT_THAT(node.Run(restore).err, testing::HasSubstr("has data"));
}

TEST(BackupCommandsTest, ABackupWithoutFilesIsNotUnderstood) {
  const TempFolder folder;
  FakeNode node;
  node.Answer<ops::CreateBackup>({ops::Backup{.nodes = {{{"n1"}, {true}}}}});
  EXPECT_THAT(node.Run({"backup", "--to", folder.path()}).err,
              testing::HasSubstr("is this a SkeinMQ node?"));
}

}  // namespace
}  // namespace skein::ctl
