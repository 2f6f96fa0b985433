// A peer that breaks the rules loses its link, and nobody else does.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "broker/net/clock.h"
#include "broker/net/connect.h"
#include "broker/net/listener.h"
#include "cluster/link/door.h"
#include "cluster/link/hello.h"
#include "cluster/link/peer_net.h"
#include "cluster/link/route_service.h"
#include "cluster/link/stream.h"

namespace skein::cluster {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr std::chrono::seconds kDeadline{60};

// Keeps lines and waits for them.
class Lines final : public Logger {
 public:
  bool Await(const std::string& part) {
    std::unique_lock lock(mutex_);
    return written_.wait_for(lock, kDeadline,
                             [&] { return testing::Matches(Contains(HasSubstr(part)))(lines_); });
  }

 private:
  void Write(LogLevel, std::string_view event, std::initializer_list<LogField> fields) override {
    std::string line(event);
    for (const LogField& field : fields) {
      if (const auto* text = std::get_if<std::string_view>(&field.value))
        line += " " + std::string(field.key) + "=" + std::string(*text);
    }
    const std::lock_guard lock(mutex_);
    lines_.push_back(line);
    written_.notify_all();
  }

  std::mutex mutex_;
  std::condition_variable written_;
  std::vector<std::string> lines_;
};

// Speaks the wire without minding what it says.
class RawPeer {
 public:
  RawPeer(const std::string& address, const v1::Hello& hello)
      : stream_(DialStream(address, {}, {}, hello,
                           [this](Stream*, Stream::Event event) { Note(event); })) {}
  ~RawPeer() {
    stream_->End();
    EXPECT_TRUE(Await(Stream::Event::kDone));
    delete stream_;
  }

  std::optional<v1::Frame> Read() {
    stream_->Read();
    std::unique_lock lock(mutex_);
    const auto there = [this] {
      return seen_[Stream::Event::kRead] > 0 || seen_[Stream::Event::kReadFailed] > 0;
    };
    if (!happened_.wait_for(lock, kDeadline, there) || seen_[Stream::Event::kRead] == 0)
      return std::nullopt;
    --seen_[Stream::Event::kRead];
    return stream_->in;
  }
  // A connection of the link with this key.
  static net::Fd Connect(const std::string& address, const std::string& key, ShardId number = 0) {
    absl::StatusOr<std::vector<net::Fd>> opened =
        net::Connect(net::ParseAddress(address), 1, 20'000);
    EXPECT_TRUE(opened.ok()) << opened.status();
    Greeting greeting;
    greeting.number = number;
    std::copy_n(key.begin(), std::min(key.size(), greeting.key.size()), greeting.key.begin());
    std::string bytes = greeting.Encode();
    const iovec part{bytes.data(), bytes.size()};
    EXPECT_EQ(net::Writev((*opened)[0].get(), &part, 1).bytes, bytes.size());
    return std::move((*opened)[0]);
  }

 private:
  void Note(Stream::Event event) {
    const std::lock_guard lock(mutex_);
    ++seen_[event];
    happened_.notify_all();
  }
  bool Await(Stream::Event event) {
    std::unique_lock lock(mutex_);
    return happened_.wait_for(lock, kDeadline, [&] { return seen_[event] > 0; });
  }

  std::mutex mutex_;
  std::condition_variable happened_;
  std::map<Stream::Event, int> seen_;
  Stream* const stream_;
};

class HostilePeerTest : public testing::Test {
 protected:
  HostilePeerTest() {
    for (const char* node : {"bad", "good", "victim"}) {
      const auto listener = net::Listener::Bind({"127.0.0.1", 0});
      members_.push_back({node, "127.0.0.1:" + std::to_string(listener->endpoint().port),
                          static_cast<shard::NodeNumber>(members_.size())});
    }
  }

  std::unique_ptr<PeerNet> Start(shard::NodeNumber self, Logger* log) {
    PeerNetOptions options;
    options.members = members_;
    options.fixed_members = false;
    options.self = self;
    options.listen = members_[self].address;
    options.log = log;
    options.clock = [this] { return clock_.Now(); };
    options.deliver = [this, self](ShardId, shard::PeerEvent event) {
      const auto* up = std::get_if<shard::LinkUp>(std::get_if<shard::ClusterEvent>(&event));
      if (self == 2 && up != nullptr && up->node == 0) epoch_ = up->epoch;
    };
    options.answer = [this](const admin::Request&) {
      ++questions_;
      return admin::Response{};
    };
    auto net = std::make_unique<PeerNet>(std::move(options));
    EXPECT_TRUE(net->Start().ok());
    return net;
  }

  static v1::Hello HelloOf(const std::string& node) {
    v1::Hello hello;
    hello.set_version(PeerNetOptions::kProtocol);
    hello.set_cluster("skeinmq");
    hello.set_node(node);
    hello.set_partitions(256);
    hello.set_shards(1);
    *hello.mutable_versions() = ToWire({});
    return hello;
  }

  const net::Clock clock_;
  std::vector<Member> members_;
  std::atomic<int> questions_{0};
  std::atomic<uint32_t> epoch_{0};  // of the link between "bad" and "victim"
};

TEST_F(HostilePeerTest, WhoIsDistrustedLosesItsLinkAndNobodyElseDoes) {
  Lines log;
  NullLogger quiet;
  const auto victim = Start(2, &log);
  const auto good = Start(1, &quiet);
  ASSERT_TRUE(log.Await("peer.up node=good"));
  RawPeer bad(members_[2].address, HelloOf("bad"));
  const std::optional<v1::Frame> hello = bad.Read();
  ASSERT_TRUE(hello.has_value());
  EXPECT_EQ(hello->hello().refusal(), "");
  EXPECT_THAT(victim->Linked(), ElementsAre(1)) << "not before its connections are there";
  const net::Fd mail = RawPeer::Connect(members_[2].address, hello->hello().key());
  const net::Fd witness = RawPeer::Connect(members_[2].address, hello->hello().key(), 1);
  RouteLink link{
      .hello = HelloOf("bad"), .peer = "victim", .address = members_[2].address, .peer_shards = 1};
  link.hello.set_key(hello->hello().key());
  link.on_event = [](RouteEvent, const std::string&) {};
  link.wake_reader = [](ShardId) {};
  link.count_bytes = [](uint64_t, uint64_t) {};
  const auto streams = ServeStreams({}, [](Stream*, Stream::Event) {}, {});
  const auto routes = streams->routes().Open(std::move(link));
  ASSERT_TRUE(log.Await("peer.up node=bad"));
  while (epoch_ == 0)  // it is logged first
    std::this_thread::yield();
  victim->Refuse(0, epoch_ - 1, "of another life of the link");
  victim->Refuse(0, epoch_, "publish that makes no sense");
  ASSERT_TRUE(log.Await("peer.distrusted node=bad why=publish that makes no sense"));
  while (bad.Read().has_value()) {
  }
  EXPECT_THAT(victim->Linked(), ElementsAre(1));
  RawPeer again(members_[2].address, HelloOf("bad"));
  const std::optional<v1::Frame> refused = again.Read();
  ASSERT_TRUE(refused.has_value());
  EXPECT_THAT(refused->hello().refusal(), HasSubstr("made no sense")) << "for some seconds";
}

TEST_F(HostilePeerTest, AConnectionWithoutItsLinkIsClosed) {
  NullLogger quiet;
  const auto victim = Start(2, &quiet);
  for (const std::string& key : {std::string(), std::string(16, 'x')}) {
    const net::Fd mail = RawPeer::Connect(members_[2].address, key);
    pollfd closed{mail.get(), POLLIN, 0};
    EXPECT_EQ(poll(&closed, 1, 60'000), 1);
    char byte = 0;
    EXPECT_EQ(net::Read(mail.get(), &byte, 1).status, net::IoStatus::kClosed);
  }
  EXPECT_THAT(victim->Linked(), IsEmpty());
}

TEST_F(HostilePeerTest, WhoSaysNotWhoItIsIsNotListenedTo) {
  Lines log;
  const auto victim = Start(2, &log);
  for (const v1::Hello& hello : {v1::Hello(), HelloOf("stranger")}) {
    RawPeer stranger(members_[2].address, hello);
    const std::optional<v1::Frame> refused = stranger.Read();
    ASSERT_TRUE(refused.has_value());
    EXPECT_NE(refused->hello().refusal(), "");
    EXPECT_FALSE(stranger.Read().has_value());
    std::promise<bool> answered;
    MakeAsker(members_[2].address, {}, {})
        ->Ask(hello, {}, 20'000, [&](const v1::Answer* answer, const auto&) {
          answered.set_value(answer != nullptr);
        });
    EXPECT_FALSE(answered.get_future().get());
  }
  EXPECT_EQ(questions_, 0);
  EXPECT_THAT(victim->Linked(), IsEmpty());
}

}  // namespace
}  // namespace skein::cluster
