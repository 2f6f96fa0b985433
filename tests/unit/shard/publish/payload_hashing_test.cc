// A large payload gets its SHA-256 only when it is stored.
#include <gtest/gtest.h>

#include <string>
#include <variant>

#include "broker/base/large_payload.h"
#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::publish {
namespace {

// Two subscribers on another node have just answered promptly.
class PayloadHashingTest : public ::testing::Test {
 protected:
  PayloadHashingTest() {
    Play("p> connect id=@p0 at=0\np< connack");
    for (const char* const script : {"a> connect id=@a1 keep expiry=100 at=1\na< connack\na> "
                                     "subscribe 1 t q1\na< suback 1 0x01",
                                     "b> connect id=@b1 keep expiry=100 at=1\nb< connack\nb> "
                                     "subscribe 1 t q1\nb< suback 1 0x01"})
      Play(script);
    Play(R"(
      p> publish 1 t m q1
      a< publish t m q1 #1
      b< publish t m q1 #1
      p< puback 1
      a> puback 1
      b> puback 1
    )");
    node().on_mail = [this](ShardId /*from*/, ShardId /*to*/, Mail* mail) {
      if (const auto* const publish = std::get_if<ForwardedPublish>(mail))
        payload_ = publish->message->large_payload();
      return true;
    };
    Play(R"(
      p> publish 2 t bytes:65536 q1
      a< publish t bytes:65536 q1 #2
      b< publish t bytes:65536 q1 #2
    )");
  }
  void Play(const std::string& script) { transcript_.Play(Script(script)); }
  Node& node() { return transcript_.node(); }
  bool is_hashed() const { return payload_->named(); }
  uint64_t CountedPayloads() {
    return node().core(1).state().quota.budgets.all().counted() / 65'536;
  }

 private:
  LargePayloadPtr payload_;
  Transcript transcript_{{.nodes = 3, .limits = {.ack_wait_ms = 5}}};
};

TEST_F(PayloadHashingTest, PromptSubscribersSpareTheHash) {
  EXPECT_EQ(CountedPayloads(), 1U);
  Play("a> puback 2\nb> puback 2\np< puback 2");
  EXPECT_FALSE(is_hashed());
  EXPECT_EQ(CountedPayloads(), 0U);
}

TEST_F(PayloadHashingTest, ALateSubscribersPayloadIsHashedAndCountsOnce) {
  Play("wait 100\np< puback 2");
  EXPECT_TRUE(is_hashed());
  EXPECT_EQ(CountedPayloads(), 1U);
  Play("a> puback 2\nb> puback 2");
  EXPECT_EQ(CountedPayloads(), 0U);
}

}  // namespace
}  // namespace skein::shard::publish
