// What every StateStore has to do. By itself this tries the one in memory;
// tests/helm/test_coordinators.py runs it with servers, which it names in the environment.
#include <atomic>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include "cluster/coordinator/etcd_store.h"
#include "cluster/coordinator/kubernetes_store.h"
#include "gtest/gtest.h"
#include "tests/unit/cluster/memory_store.h"

namespace skein::cluster {
namespace {

class StateStoreTest : public testing::Test {
 protected:
  // All that a test opens are the same place, which is empty at first.
  std::unique_ptr<StateStore> Open() {
    if (const char* const api = std::getenv("STORE_KUBERNETES"))
      return *MakeKubernetesStore({api, std::getenv("STORE_ACCOUNT"), "mq-skeinmq", "test"});
    const char* const endpoint = std::getenv("STORE_ETCD");
    if (endpoint == nullptr) return std::make_unique<MemoryStore>(&memory_);
    EtcdOptions options;
    options.endpoints = {endpoint};
    options.key = EtcdPrefix("skeinmq") + "state";
    return MakeEtcdStore(options);
  }

  MemoryState memory_;
};

TEST_F(StateStoreTest, OnlyWhatIsThereIsReplaced) {
  const auto one = Open();
  const auto other = Open();
  ASSERT_EQ(one->Read().value_or("?"), "");
  EXPECT_TRUE(absl::IsAborted(one->Swap("never", "1")));
  ASSERT_EQ(one->Swap("", "1"), absl::OkStatus());
  EXPECT_TRUE(absl::IsAborted(other->Swap("", "2")));
  ASSERT_EQ(other->Swap("1", "2"), absl::OkStatus());
  EXPECT_TRUE(absl::IsAborted(one->Swap("1", "3")));
  EXPECT_EQ(one->Read().value_or("?"), "2");
}

TEST_F(StateStoreTest, ATextThatWasNeverReadHereIsAConditionToo) {
  const auto one = Open();
  const std::string large = R"({"a": "\"})" + std::string(100'000, 'x');
  ASSERT_EQ(one->Swap("", "1"), absl::OkStatus());
  ASSERT_EQ(Open()->Swap("1", large), absl::OkStatus());
  EXPECT_EQ(one->Swap(large, "3"), absl::OkStatus());
}

TEST_F(StateStoreTest, OfWritersAtTheSameTimeOneWins) {
  constexpr size_t kWrites = 30;
  std::atomic<size_t> won = 0;
  std::atomic<size_t> unknown = 0;
  std::vector<std::thread> writers;
  for (const char name : {'a', 'b', 'c', 'd'}) {
    writers.emplace_back([&, name, store = Open()] {
      for (std::string seen; seen.size() < kWrites && unknown < kWrites / 3;
           seen = store->Read().value_or("")) {
        const absl::Status status = store->Swap(seen, seen + name);
        if (!absl::IsAborted(status)) ++(status.ok() ? won : unknown);
      }
    });
  }
  for (std::thread& writer : writers)
    writer.join();
  EXPECT_LE(won, kWrites);
  EXPECT_GE(won + unknown, kWrites);
}

}  // namespace
}  // namespace skein::cluster
