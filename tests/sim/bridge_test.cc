// Two simulated brokers with a bridge between them. Connections end at any byte and brokers crash
// with what is not synced; the clients of both must see what they would see on one broker.
#include "broker/connectors/bridge.h"

#include <gtest/gtest.h>

#include <optional>
#include <random>

#include "tests/sim/client.h"
#include "tests/sim/simulated_link.h"
#include "tests/support/rounds.h"

namespace skein::sim {
namespace {

class TwoBrokers {
 public:
  explicit TwoBrokers(uint64_t seed) : random_(seed) {
    spec_.name = spec_.client_id = "bridge";
    spec_.topics = {"t/# both 2"};
    spec_.v5 = seed % 2 == 0;
    spec_.window = seed % 3 == 0 ? 2 : 100;
    for (int i = 0; i < 4; ++i)
      clients_.push_back(
          std::make_unique<Client>(&nodes_[i % 2], &books_, "c" + std::to_string(i), i, true));
    Steps(50);
    for (const auto& client : clients_)
      client->Subscribe("t/+");
    Steps(5);
  }

  void Publish(int at, Qos qos) {
    if (clients_[at]->connected())
      clients_[at]->Publish("t/" + std::to_string(at), qos, false, false);
  }
  void Steps(int count) {
    for (int i = 0; i < count; ++i)
      Step();
  }
  void PlayWithFaults() {
    for (int step = 0; step < 300; ++step, Step()) {
      if (random_() % 2 == 0)
        Publish(random_() % 4, random_() % 3 == 0 ? Qos::kAtLeastOnce : Qos::kExactlyOnce);
      shard::Node& node = nodes_[random_() % 2];
      node.disk_runs = random_() % 3 != 0;
      const uint64_t fault = random_() % 60;
      if (fault == 0) node.Crash();
      if (fault == 1) running_.reset();
      if (fault == 2) nodes_[1].core().desk().Kick("bridge");
    }
    nodes_[0].disk_runs = nodes_[1].disk_runs = true;
  }
  // The local session, or the remote one.
  void LoseSession(int at) {
    session::Lsn ignored = {};
    nodes_[at].core().desk().EndSession(at == 0 ? "$connector/bridge" : "bridge", &ignored);
  }
  // The other broker has taken a QoS 2 message from `at`, and waits for PUBREL.
  bool AwaitsPubrelFrom(int at) {
    return nodes_[1 - at]
               .session(at == 0 ? "bridge" : "$connector/bridge")
               ->inbound()
               .unreleased() > 0;
  }
  // Runs until nothing has arrived for longer than any pause.
  std::vector<std::string> Judge() {
    for (size_t before = SIZE_MAX; std::exchange(before, books_.received()) != books_.received();)
      Steps(60);
    books_.Judge(0);
    return books_.broken();
  }

 private:
  struct Running {
    explicit Running(TwoBrokers* world)
        : queue(&world->nodes_[0], &world->random_, true),
          dead(&world->nodes_[0], &world->random_, true),
          local(world->spec_, world->limits_, &world->tally_),
          bridge(world->spec_, &local,
                 std::make_unique<SimulatedLink>(&world->nodes_[1], &world->random_, false)) {
      queue.Open();
      dead.Open();
      local.Open(&bridge, {}, world->nodes_[0].now());
    }
    SimulatedLink queue, dead;
    connectors::LocalSessions local;
    connectors::Bridge bridge;
    bool begun = false;
  };

  void Step() {
    if (!running_ || !running_->local.failure().ok()) running_.emplace(this);
    auto& [queue, dead, local, bridge, begun] = *running_;
    const TimeMs now = nodes_[0].now();
    queue.Read(&local.queue(), now, true);
    dead.Read(&local.dead(), now, true);
    begun |= local.settled();
    if (begun && local.failure().ok()) bridge.Run(now, true);
    queue.Write(&local.queue());
    dead.Write(&local.dead());
    for (shard::Node& node : nodes_)
      node.Advance(300);
    for (const auto& client : clients_) {
      if (!client->connected() && !client->connecting()) client->Connect(0, false);
      client->Turn(SIZE_MAX);
    }
  }

  std::mt19937_64 random_;
  shard::Node nodes_[2] = {shard::Node(), shard::Node()};
  Books books_;
  std::vector<std::unique_ptr<Client>> clients_;
  connectors::Spec spec_;
  Limits limits_;
  connectors::Tally tally_ = {};
  std::optional<Running> running_;
};

TEST(BridgeSimTest, NothingIsLostOrOutOfOrderAndQos2ComesOnce) {
  for (uint64_t seed = 1; seed <= test::Rounds(200); ++seed) {
    TwoBrokers brokers(seed);
    brokers.PlayWithFaults();
    ASSERT_EQ(brokers.Judge(), std::vector<std::string>{}) << "seed " << seed;
  }
}

TEST(BridgeSimTest, ThePacketIdOfALostSessionSwallowsNoMessage) {
  for (const int at : {0, 1}) {
    TwoBrokers brokers(2);
    brokers.Publish(at, Qos::kExactlyOnce);
    for (int i = 0; i < 100 && !brokers.AwaitsPubrelFrom(at); ++i)
      brokers.Steps(1);
    ASSERT_TRUE(brokers.AwaitsPubrelFrom(at));
    brokers.LoseSession(at);
    brokers.Steps(60);
    brokers.Publish(at, Qos::kExactlyOnce);
    EXPECT_EQ(brokers.Judge(), std::vector<std::string>{}) << at;
  }
}

}  // namespace
}  // namespace skein::sim
