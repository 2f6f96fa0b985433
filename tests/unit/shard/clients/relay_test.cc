// Clients of other nodes, as their edge brings them to running shards; and an edge that lies.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "broker/net/connect.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/relay.h"
#include "broker/shard/node/broker.h"
#include "broker/shard/topology/route_stream.h"
#include "storage/memory/retained_store.h"
#include "storage/memory/session_store.h"
#include "tests/support/client_packets.h"

namespace skein::shard::clients {
namespace {

constexpr NodeNumber kEdge = 1;
constexpr uint64_t kRelay = 7;

// Hears what the node says to its peers.
class Ear final : public Peers {
 public:
  void Encode(std::vector<Mail>* mail, ShardAddress, TimeMs, SharedMessages*,
              std::string*) override {
    const std::lock_guard lock(mutex_);
    for (const Mail& each : *mail) {
      if (const auto* data = std::get_if<RelayData>(&each)) bytes_ += data->bytes;
    }
    mail->clear();
    heard_.notify_all();
  }
  void EncodeEnd(std::string*) override {}
  Decoded Decode(std::string_view, NodeNumber, TimeMs, SharedMessages*, ShardId*, Mail*,
                 std::string*) override {
    return Decoded::kUnknown;
  }
  void OnEnded(NodeNumber, uint32_t, bool, std::string) override {}
  void Refuse(NodeNumber, uint32_t, std::string why) override {
    const std::lock_guard lock(mutex_);
    refusal_ = std::move(why);
    heard_.notify_all();
  }
  void CountBytes(NodeNumber, uint64_t, uint64_t) override {}

  // The first that the client is sent, at least so many bytes; or why its edge is refused.
  std::string Await(size_t size) {
    std::unique_lock lock(mutex_);
    heard_.wait_for(lock, std::chrono::seconds(60),
                    [&] { return bytes_.size() >= size || !refusal_.empty(); });
    return refusal_.empty() ? std::exchange(bytes_, {}) : refusal_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable heard_;
  std::string bytes_;
  std::string refusal_;
};

// The route stream to an edge that ignores routes, and only tells when the node enlists.
class EdgeRoutes final : public RouteStream {
 public:
  explicit EdgeRoutes(std::function<void()> on_enlist) : on_enlist_(std::move(on_enlist)) {}

  void Send(std::vector<RouteBatch>* batches) override {
    for (const RouteBatch& batch : std::exchange(*batches, {})) {
      for (const RouteMail& route : batch.routes) {
        const auto* const enlistment = std::get_if<RouteEnlistment>(&route);
        if (enlistment != nullptr && enlistment->step == RouteEnlistment::Step::kEnlist)
          on_enlist_();
      }
    }
  }
  size_t Unsent(ShardId /*from*/) const override { return 0; }
  std::optional<RouteBatch> Take(ShardId /*from*/) override { return std::nullopt; }

 private:
  std::function<void()> on_enlist_;
};

// A client id of that shard of two.
std::string IdOfShard(ShardId shard, const char* prefix = "c") {
  for (int i = 0;; ++i) {
    std::string id = prefix + std::to_string(i);
    if (PartitionOf(id, 256) % 2 == shard) return id;
  }
}

// Everybody without a client id gets one of shard 1.
class Assigns final : public auth::Authenticator {
 public:
  auth::Decision Begin(const auth::ConnectRequest& request, const Done&,
                       std::unique_ptr<auth::Exchange>*) override {
    if (request.client_id.starts_with("far")) on_far_login();
    auth::Grant grant;
    if (request.client_id.empty()) grant.client_id = IdOfShard(1);
    return auth::Decision::Allow(std::move(grant));
  }

  std::function<void()> on_far_login;
};

class RelayTest : public testing::Test {
 protected:
  RelayTest() : broker_(Options(), PortsOf()) {
    broker_.SetPeers(&ear_, nullptr);
    EXPECT_TRUE(broker_.Start().ok());
    const auto routes = std::make_shared<EdgeRoutes>(
        [this] { Bring(0, RouteEnlistment{RouteEnlistment::Step::kConfirm}); });
    broker_.OnCluster(LinkUp{.node = kEdge, .shards = 1, .epoch = 1, .routes = routes});
  }

  static BrokerOptions Options() {
    BrokerOptions options;
    options.shards = 2;
    options.table.assign(256, {1, 0});
    options.table[PartitionOf(IdOfShard(0, "far"), 256)] = {1, kEdge};
    options.members = {0, kEdge};
    options.join_timeout_ms = 1;
    options.listeners.push_back({{"127.0.0.1", 0}, {"main", true}, {}});
    return options;
  }
  BrokerPorts PortsOf() {
    BrokerPorts ports;
    ports.make_store = [](ShardId, const std::function<void()>&) {
      return std::make_unique<storage::MemorySessionStore>();
    };
    ports.retained = &retained_;
    ports.authenticator = &authenticator_;
    ports.log = &log_;
    ports.random = [] { return uint64_t{4}; };
    return ports;
  }

  void Bring(ShardId shard, Mail mail) {
    PassedMail event{.from = {kEdge, 0}, .epoch = 1};
    event.mail.push_back(std::move(mail));
    broker_.OnPeer(shard, std::move(event));
  }
  void Open(const std::string& client_id) {
    testing_support::ConnectOptions options;
    options.client_id = client_id;
    RelayOpen open;
    open.relay = kRelay;
    open.listener = "main";
    open.accepted_at = broker_.Now();
    open.unread = testing_support::EncodeConnect(options);
    Bring(0, std::move(open));
  }

  storage::MemoryRetainedStore retained_{Limits()};
  Assigns authenticator_;
  NullLogger log_;
  Ear ear_;
  Broker broker_;
};

TEST_F(RelayTest, AClientIsServed) {
  Open(IdOfShard(0));
  EXPECT_EQ(ear_.Await(4).substr(0, 1), "\x20") << "CONNACK";
  Bring(0, RelayData{kRelay, true, testing_support::EncodePingreq()});
  EXPECT_EQ(ear_.Await(2), std::string("\xd0\0", 2));
}

TEST_F(RelayTest, WhoseAssignedIdIsOfAnotherShardIsSentAway) {
  Open("");
  const std::string connack = ear_.Await(4);
  ASSERT_GE(connack.size(), 4u);
  EXPECT_EQ(static_cast<uint8_t>(connack[3]), 0x9C) << "use another server: it may come again";
}

// Here this node is the edge.
TEST_F(RelayTest, WhoseOwnerDiesInTheTurnThatRelaysItIsNotLeftWaiting) {
  const std::string id = IdOfShard(0, "far");
  const auto died = std::make_shared<std::atomic<bool>>(false);
  authenticator_.on_far_login = [this, died] {
    *died = true;
    broker_.OnPeer(0, LinkDown{kEdge});
  };
  Bring(0, RowChange{PartitionOf(id, 256), {1, kEdge}, true});
  Open(IdOfShard(0));
  ASSERT_FALSE(ear_.Await(4).empty());  // so it has the row, too
  const absl::StatusOr<net::Fd> client = net::Connect(broker_.endpoints()[0], 60'000);
  ASSERT_TRUE(client.ok());
  std::string bytes = testing_support::EncodeConnect({.clean_start = false, .client_id = id});
  ASSERT_EQ(write(client->get(), bytes.data(), bytes.size()), std::ssize(bytes));
  pollfd ended{client->get(), POLLIN};
  ASSERT_EQ(poll(&ended, 1, 60'000), 1);
  EXPECT_LE(read(client->get(), bytes.data(), bytes.size()), 0);
  EXPECT_TRUE(*died);
}

TEST_F(RelayTest, AnEdgeThatOpensItTwiceIsRefused) {
  Open(IdOfShard(0));
  Open(IdOfShard(0));
  std::string heard = ear_.Await(4);
  while (heard.starts_with('\x20'))
    heard = ear_.Await(SIZE_MAX);
  EXPECT_EQ(heard, "a client came twice");
}

TEST_F(RelayTest, BytesBeyondTheCreditAreRefused) {
  Open(IdOfShard(0));
  Bring(0, RelayData{kRelay, true, std::string(kRelayWindow + 1, '\xc0')});
  EXPECT_EQ(ear_.Await(SIZE_MAX), "bytes of a client without credit");
}

TEST_F(RelayTest, CreditThatThereCannotBeIsRefused) {
  Open(IdOfShard(0));
  Bring(0, RelayCredit{kRelay, true, UINT64_MAX});
  EXPECT_EQ(ear_.Await(SIZE_MAX), "credit beyond the window");
}

}  // namespace
}  // namespace skein::shard::clients
