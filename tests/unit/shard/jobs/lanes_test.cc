// The lanes of an ordered queue, against a store that is a map.
#include "broker/shard/jobs/lanes.h"

#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

namespace skein::shard::jobs {
namespace {

class LanesTest : public ::testing::Test {
 protected:
  static constexpr size_t kPageJobs = 256;

  void Add(size_t jobs, Lane keys, uint64_t cost = 100) {
    for (; jobs > 0; --jobs) {
      const auto lane = static_cast<Lane>(random_() % keys);
      stored_[++last_] = {lane, cost};
      unfinished_[lane].insert(last_);
    }
  }
  void SetWindow(uint64_t worker, uint32_t window, const std::vector<Lane>& held = {}) {
    lanes_.SetWorker({0, 0}, {worker, "w" + std::to_string(worker), window, held}, 0);
    lanes_.Deal();
  }

  // Lends and reads until neither is possible.
  void Settle() {
    for (;;) {
      lanes_.ForEachLendable([this](Lanes::Job* job, Lanes::WorkerId worker) {
        lanes_.Lend(job, 0);
        running_[worker.token].push_back(job->entry.sequence);
      });
      lanes_.Shrink();
      const std::optional<uint64_t> from = lanes_.NextRead(last_);
      if (!from) return;
      Read(*from);
    }
  }
  void Read(uint64_t from) {
    std::vector<Lanes::Job> page;
    auto each = stored_.lower_bound(from);
    for (; each != stored_.end() && page.size() < kPageJobs; ++each) {
      const Lanes::Job* const known = lanes_.Find(each->first);
      if (known != nullptr && known->lent_to) continue;
      Lanes::Job& job = page.emplace_back();
      job.entry.sequence = each->first;
      job.entry.message = message_;
      std::tie(job.lane, job.entry.cost) = each->second;
    }
    read_ += page.size();
    lanes_.OnPage(from, each == stored_.end() ? last_ + 1 : each->first, std::move(page));
  }

  // The worker finishes its oldest job. Returns false if it has none.
  bool Finish(uint64_t worker) {
    if (running_[worker].empty()) return false;
    Lanes::Job* const job = lanes_.Find(running_[worker].front());
    running_[worker].pop_front();
    std::set<uint64_t>& unfinished = unfinished_[job->lane];
    EXPECT_EQ(*unfinished.begin(), job->entry.sequence);
    unfinished.erase(job->entry.sequence);
    stored_.erase(job->entry.sequence);
    workers_of_[job->lane].insert(worker);
    lanes_.Remove(job);
    Settle();
    return true;
  }
  void Fail(uint64_t worker) {
    for (const uint64_t sequence : std::exchange(running_[worker], {}))
      lanes_.Return(lanes_.Find(sequence), /*declined=*/false);
  }
  uint64_t BufferedBytes() const {
    uint64_t bytes = 0;
    for (const auto& [sequence, job] : lanes_.jobs())
      bytes += job.lent_to ? 0 : job.entry.cost;
    return bytes;
  }

  const mqtt::MessagePtr message_ = mqtt::Message::Make({.topic = "job"});
  std::mt19937_64 random_{1};  // NOLINT(cert-msc32-c,cert-msc51-cpp): runs have to repeat
  Lanes lanes_;
  uint64_t last_ = 0;
  size_t read_ = 0;
  std::map<uint64_t, std::pair<Lane, uint64_t>> stored_;
  std::map<Lane, std::set<uint64_t>> unfinished_;
  std::map<uint64_t, std::deque<uint64_t>> running_;
  std::map<Lane, std::set<uint64_t>> workers_of_;
};

TEST_F(LanesTest, JobsFinishInOrderWhateverTheWorkersDo) {
  for (int round = 0; round < 12; ++round) {
    Add(600, round % 3 == 0 ? 3 : 40, round % 2 == 0 ? 100 : 200'000);
    for (int step = 0; step < 900; ++step) {
      const uint64_t worker = 1 + (random_() % 5);
      if (random_() % 40 == 0) SetWindow(worker, static_cast<uint32_t>(random_() % 3 * 4));
      if (random_() % 40 == 0) Fail(worker);
      Settle();
      Finish(worker);
    }
    lanes_.CheckInvariants();
    EXPECT_LE(BufferedBytes(), Lanes::kMostBytes);
  }
  SetWindow(1, 8);
  Settle();
  while (Finish(1) || Finish(2) || Finish(3) || Finish(4) || Finish(5)) {
  }
  EXPECT_TRUE(stored_.empty());
}

TEST_F(LanesTest, AHungWorkerStopsOnlyItsLanesAndItsJobsAreReadOnceMore) {
  for (const uint64_t cost : {100, 20'000}) {
    SetWindow(1, 4);
    SetWindow(2, 4);
    read_ = 0;
    Add(12'000, 64, cost);
    Settle();
    while (Finish(2)) {
    }
    for (const auto& [lane, workers] : workers_of_)
      EXPECT_TRUE(!workers.contains(2) || unfinished_[lane].empty()) << lane;
    EXPECT_LT(stored_.size(), 8'000U);
    EXPECT_LE(BufferedBytes(), Lanes::kMostBytes);
    while (Finish(1)) {
    }
    EXPECT_TRUE(stored_.empty());
    EXPECT_LT(read_, 3 * 12'000U);
  }
  for (const auto& [lane, workers] : workers_of_)
    EXPECT_EQ(workers.size(), 1U) << lane;
}

TEST_F(LanesTest, ALaneWhoseJobsSuitDifferentWorkersNeverWaitsForARetry) {
  SetWindow(1, 1);
  SetWindow(2, 1);
  Add(21, 1);
  // Job 7 suits nobody, and is withdrawn.
  const auto suits = [](uint64_t job, uint64_t worker) {
    return job != 7 && job % 2 == worker % 2;
  };
  for (int round = 0; round < 100; ++round) {
    Settle();
    for (const uint64_t worker : {1, 2}) {
      if (running_[worker].empty()) continue;
      if (suits(running_[worker].front(), worker)) {
        Finish(worker);
      } else {
        lanes_.Return(lanes_.Find(std::exchange(running_[worker], {}).front()), /*declined=*/true);
      }
    }
    if (round != 50) continue;
    ASSERT_EQ(stored_.begin()->first, 7U);
    stored_.erase(7);
    unfinished_[0].erase(7);
    lanes_.Remove(lanes_.Find(7));
  }
  EXPECT_TRUE(stored_.empty());
}

TEST_F(LanesTest, AHeldLaneWaitsAndNamesItsWorker) {
  SetWindow(1, 0, {0});
  SetWindow(2, 4);
  Add(3, 1);
  Settle();
  EXPECT_TRUE(running_[2].empty());
  ASSERT_EQ(lanes_.HoldUps().size(), 1U);
  EXPECT_EQ(lanes_.HoldUps()[0].worker, "w1");
  SetWindow(1, 0);
  Settle();
  EXPECT_EQ(running_[2].size(), 3U);
}

}  // namespace
}  // namespace skein::shard::jobs
