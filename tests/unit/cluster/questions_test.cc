// Two nodes ask each other over real connections.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <semaphore>
#include <thread>

#include "broker/net/clock.h"
#include "broker/net/listener.h"
#include "cluster/coordinator/cluster_state.h"
#include "cluster/link/door.h"
#include "cluster/link/peer_net.h"
#include "cluster/link/question_desk.h"
#include "cluster/link/seeds.h"
#include "cluster/link/stream.h"
#include "cluster/upgrade/old_peers.h"
#include "tests/unit/cluster/memory_store.h"

namespace skein::cluster {
namespace {

std::string FreeAddress() {
  const auto listener = net::Listener::Bind({"127.0.0.1", 0});
  return "127.0.0.1:" + std::to_string(listener->endpoint().port);
}

// Counts the ends of attempts to make a link.
class LinkLog : public Logger {
 public:
  std::atomic<int> made{0};
  std::atomic<int> failed{0};

 protected:
  void Write(LogLevel, std::string_view event, std::initializer_list<LogField>) override {
    if (event == "peer.up") ++made;
    if (event == "peer.unreachable") ++failed;
  }
};

class QuestionsTest : public testing::Test {
 protected:
  QuestionsTest() : members_{{"a", FreeAddress(), 0}, {"b", FreeAddress(), 1}} {}

  std::unique_ptr<PeerNet> Start(shard::NodeNumber self, admin::Handler answer) {
    PeerNetOptions options;
    options.members = members_;
    options.self = self;
    options.listen = members_[self].address;
    options.advertise = options.listen;
    options.peer_domain = peer_domain_;
    options.log = &log_;
    options.clock = [this] { return clock_.Now(); };
    options.deliver = [](ShardId, shard::PeerEvent) {};
    options.answer = std::move(answer);
    auto net = std::make_unique<PeerNet>(std::move(options));
    EXPECT_TRUE(net->Start().ok());
    return net;
  }
  static void AwaitLink(const PeerNet& net) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (net.Linked().empty() && std::chrono::steady_clock::now() < deadline)
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    ASSERT_FALSE(net.Linked().empty());
  }

  const net::Clock clock_;
  LinkLog log_;
  std::vector<Member> members_;
  std::string peer_domain_;
};

admin::Response Echo(const admin::Request& request) {
  std::string body = request.peer + "|" + request.who + "|" + request.method + "|" + request.path;
  for (const auto& [name, value] : request.query)
    body += "|" + name + "=" + value;
  EXPECT_TRUE(request.from_node);
  return {201, body + "|" + request.body, {}};
}

TEST_F(QuestionsTest, APeerOfProtocol3IsFoundAndNoOther) {
  const auto b = Start(1, Echo);  // it knows of no other, so it opens no stream to them
  // It refuses as 43dda70 does, which looks for the cluster's name in the question.
  const auto old = ServeStreams(
      {}, nullptr,
      {[](const auto&, const auto&) { return "cluster '' instead of 'skeinmq'"; }, {}});
  auto listener = net::Listener::Bind({"127.0.0.1", 0});
  members_.push_back({"old", "127.0.0.1:" + std::to_string(listener->endpoint().port), 2});
  members_.push_back({"offline", FreeAddress(), 3});
  Door door(*std::move(listener), *net::EventLoop::Create(),
            {[&old](net::Fd fd) { old->Adopt(std::move(fd)); }, {}});
  PeerNetOptions options;
  options.members = members_;
  std::vector<std::string> found;
  for (int tries = 0; tries < 60 && found.empty(); ++tries)  // each has a second
    found = FindOldPeers(options, "a");
  EXPECT_THAT(found, testing::ElementsAre("old"));
  door.Stop();
  old->Shutdown();
}

ClusterState StateWithMembers(const std::vector<Member>& members, uint32_t cluster_version) {
  ClusterState state{.id = "x", .version = 1, .cluster_version = cluster_version};
  state.rows.resize(1);
  for (const Member& member : members)
    state.nodes[member.node] = {member.number, member.address, 1, 1, NodeStatus::kActive};
  return state;
}

TEST_F(QuestionsTest, APeerIsOldIfItsStatusHasNoCurrentClusterVersion) {
  const std::pair<const char*, bool> cases[] = {
      {"{}", true}, {R"({"cluster_version": 4})", true}, {R"({"cluster_version": 5})", false}};
  std::atomic<const char*> status;
  const auto b = Start(1, [&status](const auto&) { return admin::Response{200, status.load()}; });
  MemoryState state;
  MemoryStore store(&state);
  ASSERT_TRUE(store.Swap("", Format(StateWithMembers(members_, 4))).ok());
  for (const auto& [text, old] : cases) {
    status = text;
    EXPECT_EQ(FindOldMembers({}, "a", "/no/such/folder", &store).value().size(), old ? 1U : 0U)
        << text;
  }
}

TEST_F(QuestionsTest, AMemberThatTellsNoVersionIsAsOldAsTheStateOfItsCluster) {
  const auto b = Start(1, [](const auto&) { return admin::Response{503, "{}"}; });
  for (const uint32_t version : {4U, 5U}) {
    MemoryState state;
    MemoryStore store(&state);
    ASSERT_TRUE(store.Swap("", Format(StateWithMembers(members_, version))).ok());
    for (const char* const self : {"a", "no-member"}) {
      EXPECT_EQ(FindOldMembers({}, self, "/no/such/folder", &store).value().size(),
                version == 4 ? 1U : 0U)
          << self;
    }
  }
}

TEST_F(QuestionsTest, ASeedCountsIfANodeListensThere) {
  const auto b = Start(1, Echo);
  std::vector<std::string> found;
  for (int tries = 0; tries < 60 && found.empty(); ++tries)  // each has a second
    found = FindRunningNodes({members_[0].address, members_[1].address})->running;
  EXPECT_THAT(found, testing::ElementsAre(members_[1].address));
}

TEST(SeedsTest, OneThatDoesNotAnswerIsNotTakenForAbsent) {
  // A listener whose queue is full drops packets, as a firewall does.
  const net::Fd listener(::socket(AF_INET, SOCK_STREAM, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof address;
  ASSERT_EQ(::bind(listener.get(), reinterpret_cast<sockaddr*>(&address), length), 0);
  ASSERT_EQ(::listen(listener.get(), 0), 0);
  ASSERT_EQ(::getsockname(listener.get(), reinterpret_cast<sockaddr*>(&address), &length), 0);
  const std::string seed = net::PeerAddress(address).ToString();
  std::vector<std::string> silent;
  for (int tries = 0; tries < 20 && silent.empty(); ++tries)  // each stays in the queue
    silent = FindRunningNodes({seed})->silent;
  EXPECT_THAT(silent, testing::ElementsAre(seed));
}

TEST_F(QuestionsTest, APeerWithAnOutdatedAddressIsFoundByNameAndKeepsThatLink) {
  members_[1].node = "127";  // with the domain it is an address, which needs no resolver
  const auto b = Start(1, Echo);
  const std::vector<Member> current = members_;
  peer_domain_ = members_[1].address.substr(4);
  members_[1].address = FreeAddress();
  const auto a = Start(0, Echo);
  AwaitLink(*a);
  const TimeMs up_since = a->Links().front().up_since;
  a->SetMembers(current);
  while (a->Figures().empty() || a->Figures().front().member != current[1])
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  EXPECT_TRUE(a->Links().front().up);
  EXPECT_EQ(a->Links().front().up_since, up_since);
}

TEST_F(QuestionsTest, ANodeThatStopsTakesNoNewLink) {
  const auto b = Start(1, Echo);
  const auto a = Start(0, Echo);
  while (log_.made < 2)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  log_.failed = 0;
  b->BeginStop();
  a->End(1);
  while (log_.made == 2 && log_.failed == 0)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  EXPECT_EQ(log_.made, 2);
}

// A node that joins is a member just before it listens.
TEST_F(QuestionsTest, TheFirstFailedDialsRaiseNoWarning) {
  const TimeMs started_at = clock_.Now();
  const auto a = Start(0, Echo);
  while (log_.failed == 0)
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  EXPECT_GE(clock_.Now() - started_at, 300);
}

TEST_F(QuestionsTest, EitherSideAsksAndIsAnswered) {
  const auto a = Start(0, Echo);
  const auto b = Start(1, Echo);
  AwaitLink(*a);
  AwaitLink(*b);
  admin::Request request;
  request.method = "DELETE";
  request.path = "/x/%2F";
  request.query = {{"q", "\xff"}};
  request.body = std::string("\0z", 2);
  request.who = "ops";
  const auto of_b = a->Ask({1}, request, 20'000);
  ASSERT_TRUE(of_b[0].has_value());
  EXPECT_EQ(of_b[0]->status, 201);
  EXPECT_EQ(of_b[0]->body, std::string("a|ops|DELETE|/x/%2F|q=\xff|\0z", 26));
  const auto of_a = b->Ask({0, 7}, request, 20'000);
  ASSERT_TRUE(of_a[0].has_value());
  EXPECT_EQ(of_a[0]->body.substr(0, 2), "b|");
  EXPECT_FALSE(of_a[1].has_value()) << "there is no node 7";
}

TEST_F(QuestionsTest, WhoDoesNotAnswerInTimeIsSilent) {
  std::promise<void> go;
  const std::shared_future<void> gone = go.get_future().share();
  const auto a = Start(0, Echo);
  const auto b = Start(1, [&](const admin::Request&) {
    gone.wait();
    return admin::Response{};
  });
  AwaitLink(*a);
  EXPECT_FALSE(a->Ask({1}, {}, 50)[0].has_value());
  go.set_value();
  b->BeginStop();
  EXPECT_FALSE(a->Ask({1}, {}, 20'000)[0].has_value()) << "it stops";
}

TEST_F(QuestionsTest, NobodyWaitsAgainAndAgainForOneThatHangs) {
  std::promise<void> go;
  const std::shared_future<void> gone = go.get_future().share();
  std::atomic<int> heard = 0;
  const auto a = Start(0, Echo);
  const auto b = Start(1, [&](const admin::Request&) {
    ++heard;
    gone.wait();
    return admin::Response{};
  });
  AwaitLink(*a);
  EXPECT_FALSE(a->Ask({1}, {}, 500)[0].has_value());
  EXPECT_FALSE(a->Ask({1}, {}, 500)[0].has_value());
  EXPECT_FALSE(a->Ask({1}, {}, 20'000)[0].has_value()) << "it is not asked";
  EXPECT_LE(heard, 2);
  go.set_value();
}

TEST(QuestionDeskTest, RefusesWhatIsTooMuch) {
  std::promise<void> go;
  const std::shared_future<void> gone = go.get_future().share();
  std::counting_semaphore<> begun{0};
  QuestionDesk desk(
      [&](const admin::Request&) {
        begun.release();
        gone.wait();
        return admin::Response{200, std::string(101, 'x'), {}};
      },
      /*most_answer_bytes=*/100);
  const v1::Question question;
  v1::Answer answer;
  std::mutex mutex;
  std::vector<std::string> refusals;
  const auto reply = [&](const std::string& refusal) {
    const std::lock_guard lock(mutex);
    refusals.push_back(refusal);
  };
  for (size_t i = 0; i < QuestionDesk::kThreads; ++i)
    desk.Take({"a", &question, &answer, reply});
  for (size_t i = 0; i < QuestionDesk::kThreads; ++i)
    begun.acquire();
  for (size_t i = 0; i < QuestionDesk::kWaiting; ++i)
    desk.Take({"a", &question, &answer, reply});
  {
    const std::lock_guard lock(mutex);
    EXPECT_TRUE(refusals.empty());
  }
  desk.Take({"a", &question, &answer, reply});
  {
    const std::lock_guard lock(mutex);
    EXPECT_EQ(refusals.size(), 1u) << "the queue is full";
  }
  go.set_value();
  desk.Stop();
  EXPECT_EQ(refusals.size(), QuestionDesk::kThreads + QuestionDesk::kWaiting + 1);
  EXPECT_THAT(refusals, testing::Contains("the answer is too large"));
}

}  // namespace
}  // namespace skein::cluster
