// Several coordinators over one state, with links and clocks that the test has in its hand.
#include "cluster/coordinator/coordinator.h"

#include <chrono>
#include <filesystem>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "tests/support/temp_folder.h"
#include "tests/unit/cluster/memory_store.h"

namespace skein::cluster {
namespace {

using shard::NodeNumber;

constexpr uint32_t kPartitions = 8;

// What a node's coordinator has said last.
struct Heard {
  std::vector<NodeNumber> members;
  std::map<uint32_t, shard::PlacedRow> rows;
  TimeMs members_at = 0;
  std::map<NodeNumber, TimeMs> gone;  // when
  bool counted = false;
  TimeMs until = 0;
  std::optional<Fate> fate;

  void Take(const MembershipEffects& effects, TimeMs now) {
    if (effects.fate) fate = effects.fate;
    for (const shard::ClusterEvent& event : effects.for_shards) {
      if (const auto* placed = std::get_if<shard::RowsChanged>(&event)) {
        for (const shard::PlacedRow& row : placed->rows)
          rows[row.partition] = row;
      } else if (const auto* change = std::get_if<shard::MembersChanged>(&event)) {
        members = change->members;
        members_at = now;
      } else if (const auto* lease = std::get_if<shard::LeaseChanged>(&event)) {
        counted = lease->counted;
        until = lease->until;
      } else if (const auto* eviction = std::get_if<shard::EvictionChanged>(&event)) {
        gone.erase(eviction->node);
        if (eviction->evicted) gone[eviction->node] = now;
      }
    }
  }
};

class CoordinatorTest : public ::testing::Test {
 protected:
  ~CoordinatorTest() override {
    for (const auto& [name, node] : Nodes())
      node->coordinator->Stop();
    nodes_.clear();
  }

  struct Node {
    std::unique_ptr<Coordinator> coordinator;
    NodeNumber number = 0;
    Heard heard;
    std::atomic<bool> ready{true};
  };

  absl::StatusOr<Membership> Join(const std::string& name) {
    CoordinatorOptions options;
    options.store = std::make_unique<MemoryStore>(&state_);
    options.node = name;
    options.address = "h:1";
    options.data_dir = folder_ / name;
    options.partitions = kPartitions;
    options.log = &log_;
    options.wall_clock = [this] { return now_.load(); };
    const auto node = std::make_shared<Node>();
    node->coordinator = std::make_unique<Coordinator>(std::move(options));
    // Its patience is that of the test's clock.
    absl::StatusOr<Membership> joined = node->coordinator->Join([this] {
      now_ += 500;
      return false;
    });
    if (joined.ok()) node->number = joined->number;
    const std::lock_guard lock(mutex_);
    nodes_[name] = node;
    return joined;
  }
  // Those there are now: others join while coordinators ask.
  std::map<std::string, std::shared_ptr<Node>> Nodes() {
    const std::lock_guard lock(mutex_);
    return nodes_;
  }
  void Start(const std::string& name) {
    const absl::StatusOr<Membership> joined = Join(name);
    ASSERT_TRUE(joined.ok()) << joined.status();
    Node& node = *nodes_[name];
    const auto locked = [this](auto run) {
      const std::lock_guard lock(mutex_);
      run();
    };
    CoordinatorEvents events;
    events.observe = [this, name, &node] {
      std::vector<PeerLink> links = LinksOf(name);
      const TimeMs now = now_;
      return Observation{now, now, std::move(links), node.ready, {}};
    };
    events.carry_out = [this, &node, locked](const MembershipEffects& effects) {
      locked([&] { node.heard.Take(effects, now_); });
    };
    // A state goes to everybody whom the node hears.
    events.on_state = [this, name](uint64_t, const std::string& text) {
      for (const auto& [other, peer] : Nodes()) {
        if (other != name && Hears(name, other)) peer->coordinator->OnState(text);
      }
    };
    node.coordinator->Start(std::move(events));
  }

  bool Hears(const std::string& a, const std::string& b) {
    const std::lock_guard lock(mutex_);
    return !dead_.contains(a) && !dead_.contains(b);
  }
  std::vector<PeerLink> LinksOf(const std::string& name) {
    std::vector<PeerLink> links;
    const auto nodes = Nodes();
    for (const auto& [other, peer] : nodes) {
      if (other == name) continue;
      PeerLink link;
      link.node = peer->number;
      link.up = Hears(name, other);
      link.confirmed_at = link.heard_at = link.up ? now_.load() : cut_at_.load();
      for (const auto& [third, node] : nodes) {
        if (link.up && third != other && Hears(other, third)) link.hears.push_back(node->number);
      }
      links.push_back(link);
    }
    return links;
  }
  void Kill(const std::string& name) {
    nodes_[name]->coordinator->Stop();
    const std::lock_guard lock(mutex_);
    dead_.insert(name);
    cut_at_ = now_.load();
  }

  Heard HeardBy(const std::string& name) {
    const std::lock_guard lock(mutex_);
    return nodes_[name]->heard;
  }
  // Time passes as long as it is not so.
  template <class Condition>
  bool Await(const Condition& condition, TimeMs step = 20) {
    for (int i = 0; i < 3'000; ++i) {
      if (condition()) return true;
      now_ += step;
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
    return false;
  }
  ClusterState State() { return ParseState(state_.text()).value_or(ClusterState()); }
  NodeStatus StatusOf(const std::string& name) { return State().nodes[name].status; }
  bool AllActive() {
    const ClusterState state = State();
    return std::all_of(state.nodes.begin(), state.nodes.end(),
                       [](const auto& node) { return node.second.status == NodeStatus::kActive; });
  }
  void StartThree() {
    for (const char* name : {"a", "b", "c"})
      Start(name);
    ASSERT_TRUE(Await([this] { return AllActive(); }));
    ASSERT_TRUE(Await([this] {
      return HeardBy("a").counted && HeardBy("a").members.size() == 3 &&
             HeardBy("b").members.size() == 3 && HeardBy("c").rows.size() == kPartitions;
    }));
  }

  const TempFolder folder_;
  NullLogger log_;
  MemoryState state_;
  std::atomic<TimeMs> now_{1'000'000};
  std::atomic<TimeMs> cut_at_{0};
  std::mutex mutex_;
  std::set<std::string> dead_;
  std::map<std::string, std::shared_ptr<Node>> nodes_;  // written by the test, read by all
};

TEST_F(CoordinatorTest, ANodeThatBringsSessionsOwnsAllPartitionsBeforeItHasReadThem) {
  std::filesystem::create_directories(folder_ / "a/db");
  ASSERT_TRUE(Join("a").ok());
  const absl::StatusOr<Membership> second = Join("b");
  ASSERT_TRUE(second.ok());
  for (const RowEntry& entry : second->rows)
    EXPECT_EQ(entry.row.owner, nodes_["a"]->number);
}

TEST_F(CoordinatorTest, NodesFindEachOtherAndEveryPartitionAnOwner) {
  StartThree();
  for (const RowEntry& entry : State().rows)
    EXPECT_NE(entry.row.owner, shard::kNoNode);
}

TEST_F(CoordinatorTest, ANodeThatDiesIsCountedOutAndNotWaitedFor) {
  StartThree();
  Kill("c");
  EXPECT_TRUE(
      Await([this] { return HeardBy("a").gone.contains(2) && HeardBy("b").gone.contains(2); }));
  EXPECT_EQ(StatusOf("c"), NodeStatus::kAway);
  ASSERT_TRUE(Await([this] { return HeardBy("a").members.size() == 2; }));
  const Heard heard = HeardBy("a");
  EXPECT_GE(heard.members_at - heard.gone.at(2), 4'000);  // it may be alive and not know
}

TEST_F(CoordinatorTest, WhileTheStoreIsAwayNothingEndsAndANodeStartsFromItsDisk) {
  StartThree();
  state_.SetAway(true);
  for (int i = 0; i < 100; ++i) {
    now_ += 1'000;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  EXPECT_TRUE(Await([this] { return HeardBy("a").until > now_ && HeardBy("a").counted; }));
  Kill("c");
  const absl::StatusOr<Membership> again = Join("c");
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ(again->number, 2);
  EXPECT_EQ(again->rows.size(), kPartitions);
}

TEST_F(CoordinatorTest, WhileACallToTheStoreHangsTheLeaseIsRenewed) {
  StartThree();
  state_.SetFrozen(true);
  const TimeMs frozen_at = now_;
  EXPECT_TRUE(Await([&] { return HeardBy("a").until > frozen_at + 15'000; }));
  state_.SetFrozen(false);
}

TEST_F(CoordinatorTest, AChangeWithoutAnAnswerIsMadeOnce) {
  Start("a");
  ASSERT_TRUE(
      Await([this] { return HeardBy("a").counted && HeardBy("a").rows.size() == kPartitions; }));
  const replication::Row row = HeardBy("a").rows[3].row;
  state_.Mute(1);
  nodes_["a"]->coordinator->Ask(3, {row, row.TakenBy(row.owner)});
  EXPECT_TRUE(Await([&] { return HeardBy("a").rows[3].row.epoch > row.epoch; }));
  EXPECT_EQ(state_.Release(), 0);  // it cannot be carried out any more
}

TEST_F(CoordinatorTest, TheNameOfANodeIsOneProcesss) {
  Start("a");
  ASSERT_TRUE(Await([this] { return HeardBy("a").counted; }));
  // Another one with the same name and another directory.
  const std::shared_ptr<Node> first = nodes_["a"];
  std::filesystem::rename(folder_ / "a", folder_ / "before");
  ASSERT_TRUE(Join("a").ok());
  now_ += 120'000;
  EXPECT_TRUE(Await([&] {
    const std::lock_guard lock(mutex_);
    return first->heard.fate == Fate::kReplaced;
  }));
  first->coordinator->Stop();
}

TEST_F(CoordinatorTest, AnotherClustersDirectoryIsRefused) {
  ASSERT_TRUE(Join("a").ok());
  ASSERT_TRUE(state_.Swap(state_.text(), "").ok());
  ASSERT_TRUE(Join("b").ok());
  const absl::StatusOr<Membership> refused = Join("a");
  EXPECT_TRUE(absl::IsFailedPrecondition(refused.status())) << refused.status();
}

TEST_F(CoordinatorTest, ANodeIsForgottenOnlyWhenItIsDead) {
  StartThree();
  EXPECT_TRUE(absl::IsFailedPrecondition(nodes_["a"]->coordinator->Forget("c")));
  EXPECT_TRUE(absl::IsNotFound(nodes_["a"]->coordinator->Forget("z")));
  Kill("c");
  ASSERT_TRUE(Await([this] { return StatusOf("c") == NodeStatus::kAway; }));
  EXPECT_TRUE(nodes_["a"]->coordinator->Forget("c").ok());
  EXPECT_FALSE(State().nodes.contains("c"));
}

}  // namespace
}  // namespace skein::cluster
