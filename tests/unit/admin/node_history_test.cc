// What a node remembers of its last minutes.
#include "broker/admin/backend/node_history.h"

#include <gtest/gtest.h>

namespace skein::admin {
namespace {

NodeHistory::Sample At(TimeMs time, const LatencyHistogram& ack) {
  NodeHistory::Sample sample;
  sample.figures.time = time;
  sample.ack = ack;
  return sample;
}

TEST(NodeHistory, ALatencyIsOfTheLastSeconds) {
  NodeHistory history;
  LatencyHistogram ack;
  ack.Observe(1'000'000, 1'000);  // slow, long ago
  TimeMs time = 1;
  for (; time <= 10; ++time)
    history.Add(At(time, ack));
  EXPECT_FALSE(history.FiguresOf(At(time, ack)).latency.publish_ack.p50) << "nothing was published";
  ack.Observe(1'000, 10);
  ack.Observe(uint64_t{1} << 40);
  const ops::Latency latency = history.FiguresOf(At(time, ack)).latency.publish_ack;
  EXPECT_NEAR(latency.p50.value(), 0.001, 0.0005);
  EXPECT_GT(latency.p99.value(), 60) << "beyond the last bound";
  EXPECT_FALSE(history.FiguresOf(At(time, LatencyHistogram())).latency.publish_ack.p50)
      << "it was read before the others";
}

TEST(NodeHistory, TheOldestGoes) {
  NodeHistory history;
  for (size_t time = 0; time < NodeHistory::kSamples + 5; ++time)
    history.Add(At(static_cast<TimeMs>(time), {}));
  const std::vector<ops::NodeFigures> all = history.All();
  ASSERT_EQ(all.size(), NodeHistory::kSamples);
  EXPECT_EQ(all.front().time, 5);
}

}  // namespace
}  // namespace skein::admin
