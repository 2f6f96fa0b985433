// The device "d" is connected to node 0 and has its session on node 1. Its subscriber "s" is on
// node 2. Each node has one shard.
#pragma once

#include <gtest/gtest.h>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {

// The owner has routed the device's first message.
class RelayedDevice {
 public:
  static constexpr int kSubscriberLink = 0;
  static constexpr int kDeviceLink = 1;

  explicit RelayedDevice(const NodeOptions& options = {.nodes = 3},
                         std::shared_ptr<const auth::AccessRules> rules = nullptr)
      : transcript_(options) {
    node().SetRules(std::move(rules));
    Play(R"(
      s> connect keep expiry=100 at=2 id=@s2
      s< connack
      s> subscribe 1 t/# q1
      s< suback 1 0x01
      d> connect keep expiry=100 keepalive=2 at=0 id=@d1 will=t/will:gone
      d< connack
      d> publish 1 t/a first q1
      s< publish t/a first q1 #1
      d< puback 1
    )");
  }

  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  uint64_t routed() { return node().stats(0).routed_at_edge.value(); }
  // Leaves a routed message waiting for the subscriber's disk.
  void PublishWhileTheDiskIsHeld() {
    Play(R"(
      hold disk
      d> publish 2 t/a second q1
      s< publish t/a second q1 #2
    )");
    EXPECT_EQ(routed(), 1U);
  }

 private:
  Transcript transcript_;
};

}  // namespace skein::shard::clients
