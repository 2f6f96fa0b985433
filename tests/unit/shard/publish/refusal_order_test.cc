// No message overtakes a refused one before the broker has told the publisher of the refusal.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

// The publisher has heard that "first" is refused. So "second" is refused too, but that answer
// still waits for the disk. The cause of the refusals is over.
class RefusalOrderTest : public testing::Test {
 protected:
  RefusalOrderTest() {
    Play(R"(
      s> connect id=@s1 keep expiry=1000 at=1
      s< connack
      s> subscribe 1 t q2
      s< suback 1 0x02
      p> connect id=@p0 keep expiry=1000 at=0
      p< connack
      hold disk
      p> publish 1 t first q2
    )");
    SetSubscriberLacksCopies(true);
    SyncEarlierRecords();
    Play("p> publish 2 t second q2\n p< pubrec 1 0x97");
    SetSubscriberLacksCopies(false);
  }

  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  // The publisher's shard notices it only after it has read the next packet.
  void SyncEarlierRecords() { transcript_.node().store(0).MakeDurable(); }

 private:
  void SetSubscriberLacksCopies(bool lacks) {
    Node& node = transcript_.node();
    node.core(0).state().cluster.SetStarved(node.PartitionOf(IdOf(1, "s")), lacks);
  }

  Transcript transcript_{{.nodes = 3}};
};

// Seed 63000223 of 63490e49's simulator.
TEST_F(RefusalOrderTest, APublisherThatReconnectsBeforeTheSecondRefusalKeepsItsOrder) {
  Play(R"(
    p> publish 3 t third q2
    p drops
    release disk
    p> connect id=@p0 keep expiry=1000 at=0
    p< connack present
    p> publish 2 t second q2 dup
    s< publish t second q2 #1
    p< pubrec 2
    p> publish 3 t third q2 dup
    s< publish t third q2 #2
    p< pubrec 3
  )");
}

TEST_F(RefusalOrderTest, RefusalsEndThoughThePublisherNeverPauses) {
  SyncEarlierRecords();
  Play(R"(
    p> publish 3 t third q2
    p< pubrec 2 0x97
    p< pubrec 3 0x97
    p> publish 4 t fourth q2
    release disk
    s< publish t fourth q2 #1
    p< pubrec 4
  )");
}

}  // namespace
}  // namespace skein::shard::publish
