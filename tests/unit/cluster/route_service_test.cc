// Route streams between two real gRPC servers on the loopback interface.
#include "cluster/link/route_service.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/net/listener.h"
#include "cluster/link/door.h"
#include "cluster/link/stream.h"

namespace skein::cluster {
namespace {

// A node with two shards that has nothing but its route service.
class RouteNode {
 public:
  explicit RouteNode(std::string name)
      : name_(std::move(name)), server_(ServeStreams({}, [](Stream*, Stream::Event) {}, {})) {
    absl::StatusOr<net::Listener> listener = net::Listener::Bind({"127.0.0.1", 0});
    address_ = "127.0.0.1:" + std::to_string(listener->endpoint().port);
    door_ = std::make_unique<Door>(
        std::move(*listener), std::move(*net::EventLoop::Create()),
        Door::Hooks{[this](net::Fd fd) { server_->Adopt(std::move(fd)); }, {}});
  }

  std::shared_ptr<RouteQueues> Expect(const RouteNode& caller, const std::string& key) {
    return Open(caller.name_, "", key);
  }
  std::shared_ptr<RouteQueues> Call(const RouteNode& callee, const std::string& key) {
    return Open(callee.name_, callee.address_, key);
  }
  void Shutdown() {
    door_->Stop();
    server_->Shutdown();
  }

  // Its reason; "never" if it does not happen.
  std::string Await(RouteEvent event) {
    std::unique_lock lock(mutex_);
    const bool came = changed_.wait_for(lock, kPatience, [&] { return events_.contains(event); });
    return came ? events_.extract(event).mapped() : "never";
  }
  // As a shard does: it asks again only when it is woken. Number 0: none came.
  shard::RouteBatch Take(RouteQueues& queues, ShardId from) {
    for (;;) {
      if (std::optional<shard::RouteBatch> batch = queues.Take(from)) return std::move(*batch);
      std::unique_lock lock(mutex_);
      if (!changed_.wait_for(lock, kPatience, [&] { return std::exchange(woken_, false); }))
        return {};
    }
  }
  // Until so much has been read.
  uint64_t AwaitBytes(uint64_t least) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, kPatience, [&] { return bytes_in_ >= least; });
    return bytes_in_;
  }

 private:
  static constexpr std::chrono::seconds kPatience{60};

  template <class Change>
  void Note(Change change) {
    const std::lock_guard lock(mutex_);
    change();
    changed_.notify_all();
  }
  std::shared_ptr<RouteQueues> Open(std::string peer, std::string address, const std::string& key) {
    RouteLink link{.peer = std::move(peer), .address = std::move(address), .peer_shards = 2};
    link.hello.set_node(name_);
    link.hello.set_shards(2);
    link.hello.set_partitions(16);
    link.hello.set_key(key);
    link.on_event = [this](RouteEvent event, const std::string& why) {
      Note([&] { events_[event] = why; });
    };
    link.wake_reader = [this](ShardId) { Note([&] { woken_ = true; }); };
    link.count_bytes = [this](uint64_t in, uint64_t) { Note([&] { bytes_in_ += in; }); };
    return server_->routes().Open(std::move(link));
  }

  const std::string name_;
  std::string address_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<RouteEvent, std::string> events_;
  bool woken_ = false;
  uint64_t bytes_in_ = 0;
  const std::unique_ptr<StreamServer> server_;
  std::unique_ptr<Door> door_;
};

class RouteServiceTest : public testing::Test {
 protected:
  static constexpr size_t kFilterBytes = 50'000;
  // Of such filters: several times what a receiver takes in.
  static constexpr uint64_t kManyBatches = 6 * RouteQueues::kMostUntaken / kFilterBytes;

  static void Send(RouteQueues& queues, ShardId from, uint64_t number, shard::RouteMail route) {
    std::vector<shard::RouteBatch> batches(1, {.from = from, .to = 1, .number = number});
    batches[0].Add(std::move(route));
    queues.Send(&batches);
  }
  static shard::RouteChange RouteTo(std::string filter) {
    return {7, shard::kNoPartition, 1, std::move(filter)};
  }
  static void Flood(RouteQueues& queues) {
    for (uint64_t number = 1; number <= kManyBatches; ++number)
      Send(queues, 0, number, RouteTo(std::string(kFilterBytes, 'f')));
  }

  RouteNode a_{"a"};
  RouteNode b_{"b"};
  const std::shared_ptr<RouteQueues> at_b_ = b_.Expect(a_, "key");
};

TEST_F(RouteServiceTest, BatchesCrossInBothDirections) {
  Send(*at_b_, 1, 1, shard::RouteReset{9});  // before there is a stream
  const auto at_a = a_.Call(b_, "key");
  Send(*at_a, 0, 1, RouteTo("t/+"));
  EXPECT_EQ(b_.Await(RouteEvent::kAccepted), "");
  const shard::RouteBatch there = b_.Take(*at_b_, 0);
  ASSERT_EQ(there.routes.size(), 1u);
  EXPECT_EQ(there.to, 1);
  EXPECT_EQ(std::get<shard::RouteChange>(there.routes[0]).filter, "t/+");
  const shard::RouteBatch back = a_.Take(*at_a, 1);
  ASSERT_EQ(back.routes.size(), 1u);
  EXPECT_EQ(std::get<shard::RouteReset>(back.routes[0]).sequence, 9u);
}

TEST_F(RouteServiceTest, AReceiverThatTakesNothingHoldsTheSenderBackAndStillSends) {
  const auto at_a = a_.Call(b_, "key");
  Flood(*at_a);
  b_.AwaitBytes(RouteQueues::kMostUntaken * 9 / 10);
  for (uint64_t number = 1; number <= 50; ++number) {
    Send(*at_b_, 0, number, shard::RouteAsk{});
    ASSERT_EQ(a_.Take(*at_a, 0).number, number);
  }
  EXPECT_LT(b_.AwaitBytes(0), RouteQueues::kMostUntaken + 2 * RouteQueues::kFrameBytes);
  for (uint64_t number = 1; number <= kManyBatches; ++number)
    ASSERT_EQ(b_.Take(*at_b_, 0).number, number);
  EXPECT_EQ(at_a->Unsent(0), 0u);
}

TEST_F(RouteServiceTest, EitherEndEndsTheStream) {
  const auto at_a = a_.Call(b_, "key");
  ASSERT_EQ(b_.Await(RouteEvent::kAccepted), "");
  at_a->Close();
  EXPECT_EQ(b_.Await(RouteEvent::kEnded), "");
  EXPECT_EQ(a_.Await(RouteEvent::kEnded), "");
  const auto next_at_b = b_.Expect(a_, "next");
  const auto next_at_a = a_.Call(b_, "next");
  ASSERT_EQ(b_.Await(RouteEvent::kAccepted), "");
  next_at_b->Close();
  EXPECT_EQ(a_.Await(RouteEvent::kEnded), "");
}

TEST_F(RouteServiceTest, AKeyIsGoodForOneStreamOfItsNode) {
  const auto refused = testing::HasSubstr("no link expects this route stream");
  a_.Call(b_, "another");
  EXPECT_THAT(a_.Await(RouteEvent::kEnded), refused);
  RouteNode other("c");
  other.Call(b_, "key");
  EXPECT_THAT(other.Await(RouteEvent::kEnded), refused);
  const auto at_a = a_.Call(b_, "key");
  ASSERT_EQ(b_.Await(RouteEvent::kAccepted), "");
  a_.Call(b_, "key");
  EXPECT_THAT(a_.Await(RouteEvent::kEnded), refused);
  Send(*at_a, 0, 1, RouteTo("still/there"));
  EXPECT_EQ(b_.Take(*at_b_, 0).number, 1u);
}

TEST_F(RouteServiceTest, ABatchThatMakesNoSenseEndsTheStream) {
  shard::RouteReady ready;
  ready.partitions.Add(16);
  const std::vector<shard::RouteMail> wrong = {RouteTo("a/#/b"), shard::RouteChange{1, 16, 1, "t"},
                                               shard::RoutesKnown{16}, ready};
  for (size_t i = 0; i < wrong.size(); ++i) {
    const auto at_b = b_.Expect(a_, std::to_string(i));
    Send(*a_.Call(b_, std::to_string(i)), 0, 1, wrong[i]);
    EXPECT_THAT(b_.Await(RouteEvent::kDistrusted), testing::HasSubstr("makes no sense")) << i;
    EXPECT_NE(a_.Await(RouteEvent::kEnded), "never");
    EXPECT_FALSE(at_b->Take(0).has_value());
  }
}

TEST_F(RouteServiceTest, ShutdownEndsStreamsThatAreHeldBack) {
  const auto at_a = a_.Call(b_, "key");
  Flood(*at_a);
  Flood(*at_b_);
  a_.AwaitBytes(RouteQueues::kMostUntaken * 9 / 10);
  b_.AwaitBytes(RouteQueues::kMostUntaken * 9 / 10);
  b_.Shutdown();
  EXPECT_TRUE(at_b_->closed());
  EXPECT_TRUE(b_.Expect(a_, "late")->closed());
  a_.Shutdown();
  EXPECT_TRUE(at_a->closed());
  Send(*at_a, 0, 1, RouteTo("after/the/end"));
  EXPECT_EQ(at_a->Unsent(0), 0u);
}

}  // namespace
}  // namespace skein::cluster
