// A session belongs to the user that began it, not to whoever knows its client id.
#include <gtest/gtest.h>

#include "tests/unit/shard/three_nodes.h"
#include "tests/unit/shard/transcript.h"

namespace skein::shard::clients {
namespace {

constexpr const char* kAnnIsAway = R"(
  a> connect id=x user=ann keep expiry=100 will=gone:ann willdelay=50
  a< connack
  a> subscribe 1 mail q1
  a< suback 1 0x01
  a drops
  p> connect user=root
  p< connack
  p> subscribe 1 gone
  p< suback 1 0x00
  p> publish 1 mail secret q1
  p< puback 1
)";

constexpr const char* kNobodyElseGetsIt = R"(
  b> connect id=x user=bob keep expiry=100
  b< connack 0x85
  b< closed
  b> connect id=x user=bob
  b< connack 0x85
  b< closed
  b> connect id=x keep expiry=100
  b< connack 0x85
  b< closed
  b> connect v311 id=x user=bob keep
  b< connack 0x02
  b< closed
)";

constexpr const char* kAnnGetsIt = R"(
  a> connect id=x user=ann keep expiry=100
  a< connack present
  a< publish mail secret q1 #1
)";

TEST(SessionUserTest, AnotherUserDoesNotGetTheSession) {
  Transcript t;
  t.Play(kAnnIsAway);
  t.Play(kNobodyElseGetsIt);
  t.Play(kAnnGetsIt);
}

TEST(SessionUserTest, TheUserIsKnownAfterARestart) {
  Transcript t;
  t.Play(kAnnIsAway);
  t.Play("crash");
  t.Play(kNobodyElseGetsIt);
  t.Play(kAnnGetsIt);
}

// The next client gets the id, and nothing of the session.
TEST(SessionUserTest, ARemovedUserHoldsNoClientId) {
  for (const NodeOptions& options : {NodeOptions(), ThreeNodes()}) {
    for (const std::string session : {"", " keep", " keep expiry=100"}) {
      Transcript t(options);
      t.Play(R"(
        a> connect id=x user=ann keep expiry=100
        a< connack
        a> subscribe 1 mail q1
        a< suback 1 0x01
        a drops
        p> connect user=root
        p< connack
        p> publish 1 mail secret q1
        p< puback 1
        crash
      )");
      t.node().authenticator().removed_user = "ann";
      t.Play("b> connect id=x user=bob" + session + "\nb< connack");
      EXPECT_EQ(t.node().session("x")->subscriptions.size(), 0u);
    }
  }
}

TEST(SessionUserTest, AConnectedClientIsNotDisturbed) {
  Transcript t;
  t.Play(R"(
    a> connect user=ann id=x
    a< connack
    b> connect user=bob id=x
    b< connack 0x85
    b< closed
    a> ping
    a< pingresp
    c> connect user=ann id=x
    a< disconnect 0x8e
    a< closed
    c< connack
  )");
}

TEST(SessionUserTest, ItsWillIsSentAllTheSame) {
  Transcript t;
  t.Play(kAnnIsAway);
  t.Play(kNobodyElseGetsIt);
  t.Play("wait 51000\np< publish gone ann");
}

TEST(SessionUserTest, AnAnonymousClientsSessionIsAnybodys) {
  Transcript t;
  t.Play(R"(
    a> connect id=x keep expiry=100
    a< connack
    b> connect id=x user=bob keep expiry=100
    a< disconnect 0x8e
    a< closed
    b< connack present
    c> connect id=x user=ann keep expiry=100
    c< connack 0x85
    c< closed
  )");
}

TEST(SessionUserTest, AfterItsEndTheClientIdIsFree) {
  Transcript t;
  t.Play(kAnnIsAway);
  t.Play(R"(
    wait 101000
    p< publish gone ann
    b> connect id=x user=bob keep expiry=100
    b< connack
  )");
}

TEST(SessionUserTest, TheUserMovesAlong) {
  Transcript t(ThreeNodes());
  const auto at = [](std::string script) {
    for (size_t i; (i = script.find("id=x")) != std::string::npos;)
      script.replace(i, 4, "id=@x1");
    return Script(script);
  };
  t.Play(at(kAnnIsAway));
  t.Play(Script("give @x1 2"));
  EXPECT_EQ(t.node().OwnerOf(PartitionOf(shard::IdOf(1, "x"), 256)), 2u);
  t.Play(at(kNobodyElseGetsIt));
  t.Play(at(kAnnGetsIt));
}

}  // namespace
}  // namespace skein::shard::clients
