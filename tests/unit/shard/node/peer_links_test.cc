// Mail of shards over real connections, without gRPC.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/shard/clients/event_tag.h"
#include "broker/shard/kernel/state.h"
#include "broker/shard/node/peer_links.h"
#include "cluster/link/route_queues.h"
#include "cluster/wire/records.h"
#include "storage/memory/session_store.h"

namespace skein::shard {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr uint32_t kEpoch = 3;

// What a shard says of its links.
class Notes final : public Peers {
 public:
  void Encode(std::vector<Mail>* mail, ShardAddress to, TimeMs now, SharedMessages* shared,
              std::string* out) override {
    for (Mail& each : *mail)
      cluster::EncodeRecord(&each, to.shard(), now, shared, out);
    mail->clear();
  }
  void EncodeEnd(std::string* out) override { cluster::EncodeEndOfTurn(out); }
  Decoded Decode(std::string_view record, NodeNumber from, TimeMs now, SharedMessages* shared,
                 ShardId* to, Mail* mail, std::string* why) override {
    return cluster::DecodeRecord(record, from, kMaxPartitions, now, shared, to, mail, why);
  }
  void OnEnded(NodeNumber, uint32_t epoch, bool orderly, std::string) override {
    EXPECT_EQ(epoch, kEpoch);
    ended.emplace_back(orderly ? "finished" : "broken");
  }
  void Refuse(NodeNumber, uint32_t epoch, std::string why) override {
    EXPECT_EQ(epoch, kEpoch);
    ended.push_back(std::move(why));
  }
  void CountBytes(NodeNumber, uint64_t in, uint64_t out) override {
    bytes_in += in;
    bytes_out += out;
  }

  std::vector<std::string> ended;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
};

// A shard with nothing but its links: shard `id` of two.
class Side {
 public:
  Side(NodeNumber node, ShardId id)
      : state_(OptionsOf(node, id), PortsOf(), 1'000),
        loop_(std::move(*net::EventLoop::Create())),
        links_(state_.services, loop_.get(), &notes,
               {[this](ShardAddress from, Mail* mail) { Take(from, mail); },
                [this](ShardId to, PassedMail event) { Pass(to, std::move(event)); },
                [this] { return behind; }}) {
    links_.OnUp(Other(), kEpoch, routes);
    state_.cluster.PeerUp(Other(), 2);
  }

  void Connect(int fd, ShardId number) {
    links_.OnConnection(Other(), kEpoch, {net::Fd(fd), nullptr, number});
  }
  void Send(ShardId to, Mail mail) {
    std::vector<Mail> one;
    one.push_back(std::move(mail));
    links_.Send({Other(), to}, &one);
  }
  // False: nothing has happened.
  bool Turn() {
    links_.Flush();
    links_.ReadAgain();
    if (std::exchange(woken, false)) links_.OnRoutes(Other());
    const auto events = loop_->Wait(0);
    for (const auto& event : events)
      links_.OnEvent(clients::IdOf(event.tag), event.events);
    return !events.empty();
  }
  NodeNumber Other() const { return state_.env.options.node == 0 ? 1 : 0; }
  PeerLinks& links() { return links_; }
  ShardState& state() { return state_; }

  Notes notes;
  bool woken = false;  // for routes that have arrived
  const std::shared_ptr<cluster::RouteQueues> routes = std::make_shared<cluster::RouteQueues>(
      2, 2, cluster::RouteQueues::Hooks{[] {}, [this](ShardId) { woken = true; }});
  bool behind = false;
  std::vector<std::string> got;     // payloads for this shard
  std::vector<std::string> passed;  // "SHARD:PAYLOAD" for others

 private:
  static ShardOptions OptionsOf(NodeNumber node, ShardId id) {
    ShardOptions options;
    options.id = id;
    options.count = 2;
    options.node = node;
    options.members = {0, 1};
    options.table.assign(kMaxPartitions, {1, 0});
    return options;
  }
  Ports PortsOf() {
    Ports ports;
    ports.stats = &stats_;
    ports.store = &store_;
    return ports;
  }
  void Take(ShardAddress from, const Mail* mail) {
    EXPECT_EQ(from.node(), Other());
    if (const auto* route = std::get_if<RouteChange>(mail)) return got.push_back(route->filter);
    got.emplace_back(std::get<ForwardedPublish>(*mail).message->payload());
  }
  void Pass(ShardId to, PassedMail event) {
    EXPECT_EQ(event.epoch, kEpoch);
    for (const Mail& mail : event.mail) {
      passed.push_back(std::to_string(to) + ":" +
                       std::string(std::get<ForwardedPublish>(mail).message->payload()));
    }
  }

  ShardStats stats_;
  storage::MemorySessionStore store_;
  ShardState state_;
  const std::unique_ptr<net::EventLoop> loop_;
  PeerLinks links_;
};

Mail Publish(std::string_view payload) {
  mqtt::Message::Init init;
  init.topic = "t";
  init.payload = payload;
  ForwardedPublish publish;
  publish.message = mqtt::Message::Make(init);
  return publish;
}

class PeerLinksTest : public testing::Test {
 protected:
  void SetUp() override {
    int fds[2];
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
    a_.Connect(fds[0], 0);
    b_.Connect(fds[1], 0);
  }
  void Run() {
    for (int quiet = 0; quiet < 3; ++quiet) {
      for (Side* const side : {&a_, &b_})
        if (side->Turn()) quiet = 0;
    }
  }

  // All routes that a_ has sent reach b_.
  void CarryRoutes() {
    a_.Turn();
    while (a_.routes->Unsent(0) > 0) {
      for (RouteBatch& batch : a_.routes->NextFrame())
        EXPECT_TRUE(b_.routes->Add(std::move(batch)));
    }
  }
  static Mail Route(std::string filter) {
    return RouteChange{1, kNoPartition, 1, std::move(filter)};
  }

  Side a_{0, 0};
  Side b_{1, 0};
};

TEST_F(PeerLinksTest, MailArrivesInOrderWhateverItsSize) {
  std::vector<std::string> sent;
  for (size_t i = 0; i < 600; ++i) {
    sent.push_back(std::to_string(i) + std::string(i % 50 == 7 ? 300'000 : i * 37 % 5'000, 'x'));
    a_.Send(0, Publish(sent.back()));
    b_.Send(0, Publish(std::to_string(i)));
    if (i % 3 == 0) a_.Turn();
    if (i % 100 == 0) b_.Turn();
  }
  Run();
  EXPECT_EQ(b_.got, sent);
  EXPECT_EQ(a_.got.size(), 600u);
  EXPECT_EQ(a_.notes.bytes_out, b_.notes.bytes_in);
  EXPECT_THAT(a_.notes.ended, IsEmpty());
}

TEST_F(PeerLinksTest, WhatIsForAnotherShardIsPassedOn) {
  a_.Send(1, Publish("one"));
  a_.Send(0, Publish("two"));
  a_.Send(1, Publish("three"));
  Run();
  EXPECT_THAT(b_.got, ElementsAre("two"));
  EXPECT_THAT(b_.passed, ElementsAre("1:one", "1:three"));
}

TEST_F(PeerLinksTest, AMessageForSeveralShardsCrossesOnce) {
  constexpr size_t kSize = 100'000;
  for (int turn = 0; turn < 2; ++turn) {
    const Mail one = Publish(std::string(kSize, 'x'));
    const Mail two = Publish(std::string(kSize, 'y'));
    for (const ShardId to : {0, 1}) {
      for (const Mail* mail : {&one, &two}) {
        ForwardedPublish copy;
        copy.message = std::get<ForwardedPublish>(*mail).message;
        copy.token = AnswerToken{to};
        a_.Send(to, std::move(copy));
      }
    }
    Run();
  }
  EXPECT_EQ(b_.got.size(), 4u);
  EXPECT_EQ(b_.passed.size(), 4u);
  EXPECT_EQ(b_.got[1], std::string(kSize, 'y'));
  EXPECT_EQ(b_.passed[2], "1:" + std::string(kSize, 'x'));
  EXPECT_LT(b_.notes.bytes_in, 4 * kSize + 1'000);
}

TEST_F(PeerLinksTest, ANodeThatDoesNotReadIsSlowUntilItDoes) {
  const std::string large(100'000, 'x');
  for (int i = 0; i < 40; ++i)
    a_.Send(0, Publish(large));
  a_.Turn();
  EXPECT_TRUE(a_.state().cluster.IsSlow(1));
  Run();
  EXPECT_FALSE(a_.state().cluster.IsSlow(1));
  EXPECT_EQ(b_.got.size(), 40u);
}

TEST_F(PeerLinksTest, NothingIsReadWhileAShardIsBehind) {
  b_.behind = true;
  a_.Send(0, Publish("x"));
  Run();
  EXPECT_THAT(b_.got, IsEmpty());
  EXPECT_TRUE(b_.links().has_unread());
  b_.behind = false;
  Run();
  EXPECT_THAT(b_.got, ElementsAre("x"));
}

TEST_F(PeerLinksTest, WhatMakesNoSenseIsTheLast) {
  a_.Send(0, Publish("before"));
  a_.Send(5, Publish("for nobody"));
  a_.Send(0, Publish("after"));
  Run();
  EXPECT_THAT(b_.got, ElementsAre("before"));
  EXPECT_THAT(b_.notes.ended, ElementsAre("mail for a shard that there is not"));
}

TEST_F(PeerLinksTest, AfterTheLastMailALinkIsFinished) {
  a_.Send(0, Publish(std::string(2'000'000, 'x')));
  for (int i = 0; i < 3; ++i)
    EXPECT_FALSE(a_.links().Finish());
  while (b_.notes.ended.empty()) {
    Run();
    a_.links().Finish();
  }
  EXPECT_EQ(b_.got.size(), 1u);
  EXPECT_THAT(b_.notes.ended, ElementsAre("finished"));
  b_.links().OnDown(0);
  Run();
  EXPECT_THAT(a_.notes.ended, ElementsAre("finished"));
  a_.links().OnDown(1);
  EXPECT_TRUE(a_.links().Finish());
}

TEST_F(PeerLinksTest, MailForAllShardsWaitsForTheRoutesBeforeItWithoutSpinning) {
  a_.Send(0, Publish("before"));
  a_.Send(0, Route("answer"));
  a_.Send(1, Publish("request"));
  Run();
  a_.Send(0, Publish("later"));
  Run();
  EXPECT_THAT(b_.got, ElementsAre("before"));
  EXPECT_THAT(b_.passed, IsEmpty());
  EXPECT_FALSE(b_.links().has_unread());
  CarryRoutes();
  Run();
  EXPECT_THAT(b_.got, ElementsAre("before", "answer", "later"));
  EXPECT_THAT(b_.passed, ElementsAre("1:request"));
}

TEST_F(PeerLinksTest, RoutesWaitForTheMailBeforeThem) {
  a_.Send(0, Publish("before"));
  a_.Send(0, Route("route"));
  CarryRoutes();
  Run();
  EXPECT_THAT(b_.got, ElementsAre("before", "route"));
}

TEST_F(PeerLinksTest, AWholeTableTakesSeveralTurns) {
  std::vector<Mail> table;
  for (int i = 0; i < 30'000; ++i)
    table.push_back(Route("devices/" + std::to_string(i)));
  a_.links().Send({1, 0}, &table);
  CarryRoutes();
  b_.Turn();
  EXPECT_LT(b_.got.size(), 10'000u);
  while (b_.links().has_unread())
    b_.Turn();
  EXPECT_EQ(b_.got.size(), 30'000u);
}

TEST_F(PeerLinksTest, NoMailIsTakenWhileTooManyRoutesAreUnsent) {
  std::vector<RouteBatch> backlog(1, {.bytes = PeerLinks::kMostUnsentRoutes});
  a_.routes->Send(&backlog);
  a_.Send(0, Route("route"));
  a_.Turn();
  std::vector<Mail> mail;
  mail.push_back(Publish("left"));
  a_.links().Send({1, 0}, &mail);
  a_.routes->NextFrame();
  a_.links().Send({1, 1}, &mail);
  EXPECT_EQ(mail.size(), 1u) << "nor later in the turn, when it would overtake";
  a_.Turn();
  a_.links().Send({1, 0}, &mail);
  EXPECT_THAT(mail, IsEmpty());
}

TEST_F(PeerLinksTest, ALinkIsFinishedOnlyWhenItsLastRoutesHaveArrived) {
  a_.Send(0, Route("route"));
  a_.Send(0, Publish("last"));
  a_.Turn();
  a_.links().Finish();
  a_.Send(0, Publish("too late"));
  Run();
  EXPECT_THAT(a_.notes.ended, IsEmpty());
  EXPECT_THAT(b_.notes.ended, IsEmpty());
  CarryRoutes();
  Run();
  EXPECT_THAT(b_.got, ElementsAre("route", "last"));
  EXPECT_THAT(b_.notes.ended, ElementsAre("finished"));
}

TEST_F(PeerLinksTest, AnotherLifeOfALinkHearsNothingOfThisOne) {
  a_.Send(0, Publish("lost"));
  a_.links().OnDown(1);
  EXPECT_FALSE(a_.links().IsCurrent(1, kEpoch));
  a_.Send(0, Publish("to nobody"));
  a_.links().OnUp(1, kEpoch + 1, a_.routes);
  a_.Connect(-1, 0);  // of the life before
  Run();
  EXPECT_THAT(b_.got, IsEmpty());
}

}  // namespace
}  // namespace skein::shard
