// An owner that sends a snapshot while its disk is slow. Each node has one shard.
#include <gtest/gtest.h>

#include "tests/unit/shard/held_mail.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::partition {
namespace {

TEST(SnapshotSenderTest, APartIsReadOnceAndWaitsUntilTheNewEpochIsOnDisk) {
  Transcript test({.nodes = 3});
  Node& node = test.node();
  const session::PartitionId partition = node.PartitionOf(IdOf(1, "s"));
  test.Play(Script("s> connect id=@s1 keep expiry=1000 at=1\n s< connack\n wait 1000"));
  node.Want(partition, {1, 2});
  node.Settle();  // the owner learns that node 2 needs a snapshot
  ASSERT_EQ(node.store(1).snapshot_reads(), 0U);

  HeldMail parts(&node);
  parts.HoldFor<CopiedState>(2);
  test.Play(Script("hold disk\n take @s1 1\n wait 100\n wait 100"));
  EXPECT_EQ(node.store(1).snapshot_reads(), 1U);
  EXPECT_EQ(parts.size(), 0U);

  test.Play("release disk");
  parts.Deliver();
  test.Play("wait 100\n wait 100\n wait 100");
  EXPECT_TRUE(node.HasCopy(partition, 2));
}

}  // namespace
}  // namespace skein::shard::partition
