// Large payloads in quotas, while they wait for the disk, and on their way to a copy.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "broker/shard/clients/relay.h"
#include "tests/support/client_packets.h"
#include "tests/unit/shard/queue_scene.h"

namespace skein::shard::publish {
namespace {

constexpr size_t kImageBytes = 100'000;
constexpr int kDevices = 40;

std::string DeviceId(int index) {
  return "device" + std::to_string(index);
}

NodeOptions QuotaOf(uint64_t images) {
  NodeOptions options;
  options.shards = 4;
  options.limits.max_total_queued_bytes = images * kImageBytes;
  return options;
}

void EnrolFleet(QueueScene* scene) {
  for (int index = 0; index < kDevices; ++index) {
    const auto shard = static_cast<ShardId>(index % scene->node().shards());
    scene->Away({DeviceId(index), "image", shard, "fleet"});
  }
}

// In whole images.
uint64_t ImagesCounted(QueueScene* scene) {
  const session::QueueBudget& first = scene->node().core(0).state().quota.budgets.all();
  uint64_t bytes = first.counted();
  for (ShardId shard = 1; shard < scene->node().shards(); ++shard)
    bytes += scene->node().core(shard).state().quota.budgets.all().without_payloads();
  return bytes / kImageBytes;
}

TEST(PayloadQuotaTest, APayloadCountsOnceUntilTheLastQueueLetsGo) {
  QueueScene scene(QuotaOf(4));
  EnrolFleet(&scene);
  EXPECT_EQ(scene.Publish({"image", 2, 0, {}, kImageBytes}), Numbers(1, 2));
  EXPECT_EQ(ImagesCounted(&scene), 2U);
  scene.node().Crash();
  EXPECT_EQ(ImagesCounted(&scene), 2U);
  for (int index = 0; index < kDevices; ++index) {
    EXPECT_EQ(ImagesCounted(&scene), 2U);
    EXPECT_EQ(scene.Drain(DeviceId(index)), Numbers(1, 2));
  }
  EXPECT_EQ(ImagesCounted(&scene), 0U);
  EXPECT_EQ(scene.Used(), 0U);
  EXPECT_THAT(scene.warnings(), testing::IsEmpty());
}

TEST(PayloadQuotaTest, AUsersPartCountsItOnceAndAQueuesOwnBoundInFull) {
  NodeOptions options = QuotaOf(6);  // three images for the user
  options.limits.when_node_full = WhenFull::kRefuse;
  options.limits.max_user_queued_percent = 50;
  options.limits.max_queued_bytes = (2 * kImageBytes) + 1'000;
  QueueScene scene(options);
  EnrolFleet(&scene);
  scene.Publish({"image", 3, 0, {}, kImageBytes});
  EXPECT_EQ(scene.Dropped(DropReason::kUserQueueBytes), 0U);
  for (int index = 0; index < kDevices; ++index)
    EXPECT_EQ(scene.Drain(DeviceId(index)), Numbers(1, 2));
}

TEST(PayloadQuotaTest, AFleetWithOneImageLosesNothingToAForgottenSubscriber) {
  NodeOptions options = QuotaOf(8);
  options.limits.when_node_full = WhenFull::kDrop;
  QueueScene scene(options);
  EnrolFleet(&scene);
  scene.Away({"forgotten", "noise", 1, "backend"});
  scene.Publish({"image", 1, 0, {}, kImageBytes});
  scene.Publish({"noise", 1'000});
  EXPECT_GT(scene.Dropped(DropReason::kLargestQueue), 0U);
  for (int index = 0; index < kDevices; ++index)
    EXPECT_EQ(scene.Drain(DeviceId(index)), Numbers(1, 1));
}

TEST(PayloadQuotaTest, ImagesThatAllQueuesShareGiveWayAtTheQuota) {
  NodeOptions options = QuotaOf(8);
  options.limits.when_node_full = WhenFull::kDrop;
  QueueScene scene(options);
  EnrolFleet(&scene);
  EXPECT_EQ(scene.Publish({"image", 20, 0, {}, kImageBytes}), Numbers(1, 20));
  scene.node().Advance(queues::QuotaEnforcer::kReviseMs);
  EXPECT_THAT(ImagesCounted(&scene), testing::AllOf(testing::Ge(5U), testing::Le(8U)));
}

TEST(PayloadQuotaTest, AShortQueueLosesNothingToLongOnesThatShareTheirPayloads) {
  QueueScene scene(QuotaOf(8));
  EnrolFleet(&scene);
  scene.Away({"short", "events", 1, "fleet"});
  scene.Publish({"events", 40});
  scene.Publish({"image", 20, 0, {}, kImageBytes});
  EXPECT_EQ(scene.Drain("short"), Numbers(1, 40));
}

TEST(PayloadQuotaTest, APayloadThatIsDroppedOrExpiresIsUncounted) {
  NodeOptions options = QuotaOf(8);
  options.limits.max_queued_messages = 2;
  options.limits.queue_drop = QueueDrop::kOldest;
  QueueScene scene(options);
  EnrolFleet(&scene);
  scene.Publish({"image", 1, 0, {}, kImageBytes});
  scene.Publish({"image", 1, 0, {}, 100});
  scene.Publish({"image", 1, 0, 1, kImageBytes});
  EXPECT_EQ(ImagesCounted(&scene), 1U);
  scene.node().Advance(2 * queues::QuotaEnforcer::kSweepEveryMs);
  EXPECT_EQ(ImagesCounted(&scene), 0U);
  EXPECT_EQ(scene.Drain(DeviceId(0)), Numbers(2, 2));
}

TEST(PayloadQuotaTest, AnOutboxCountsItOnceForAllPartitions) {
  NodeOptions options;
  options.nodes = 2;
  options.fixed = true;
  options.limits.hold_ms = 0;
  options.limits.max_outbox_bytes = 3 * kImageBytes;
  options.limits.max_waiting_bytes = 4 * kImageBytes;
  QueueScene scene(options);
  for (int index = 0; index < kDevices; ++index)
    scene.Away({DeviceId(index), "image", 1});
  scene.node().Kill(1);
  EXPECT_EQ(scene.Publish({"image", 3, 0, {}, kImageBytes}), Numbers(1, 2));
  uint64_t most_forwarded = 0;
  scene.node().on_mail = [&](ShardId /*from*/, ShardId /*to*/, Mail* /*mail*/) {
    most_forwarded = std::max(most_forwarded, scene.node().core(0).state().mail.unanswered_bytes);
    return true;
  };
  scene.node().Revive(1);
  for (int index = 0; index < kDevices; ++index)
    EXPECT_EQ(scene.Drain(DeviceId(index)), Numbers(1, 2));
  EXPECT_LE(most_forwarded, options.limits.max_waiting_bytes);
  EXPECT_EQ(scene.node().stats(0).outbox_bytes.value(), 0);
}

// The publisher sends without waiting, while no disk writes. Returns how many the broker has read.
uint64_t ReadOfABurst(ShardId subscribers_shard) {
  NodeOptions options;
  options.shards = 2;
  options.limits.max_waiting_bytes = 10 * kImageBytes;
  QueueScene scene(options);
  scene.Away({"device", "image", subscribers_shard});
  scene.Listen({"sender", "nothing", 0, "", false});
  Node& node = scene.node();
  const int link = static_cast<int>(node.links()) - 1;
  node.disk_runs = false;
  testing_support::PublishOptions publish;
  publish.topic = "image";
  publish.qos = Qos::kAtLeastOnce;
  std::string burst;
  for (publish.packet_id = 1; publish.packet_id <= 30; ++publish.packet_id) {
    publish.payload = std::to_string(publish.packet_id);
    publish.payload.resize(kImageBytes, ' ');
    burst += testing_support::EncodePublish(publish);
  }
  node.Feed(link, burst);
  node.Settle();
  const uint64_t read = scene.session("device").stored.messages;
  node.disk_runs = true;
  node.Settle();
  EXPECT_EQ(scene.Drain("device"), Numbers(1, 30));
  return read;
}

TEST(WaitingBytesTest, PublishersPauseWhileTooManyBytesWaitForTheDisk) {
  const auto at_the_bound = testing::AllOf(testing::Ge(9U), testing::Le(12U));
  EXPECT_THAT(ReadOfABurst(0), at_the_bound);
  EXPECT_THAT(ReadOfABurst(1), at_the_bound) << "the queue is another shard's";
}

TEST(PayloadExchangeTest, ACopyWhosePayloadIsGoneBeginsAgain) {
  NodeOptions options;
  options.nodes = 2;
  options.payloads = true;
  QueueScene scene(options);
  scene.Away({"device", "image", 0});
  scene.Publish({"image", 3});
  int sent = 0;
  int snapshots = 0;
  scene.node().on_mail = [&](ShardId /*from*/, ShardId /*to*/, Mail* mail) {
    if (const auto* state = std::get_if<CopiedState>(mail)) snapshots += state->part.first ? 1 : 0;
    auto* const payload = std::get_if<PayloadSent>(mail);
    if (payload != nullptr && ++sent == 1) payload->payload = nullptr;
    return true;
  };
  scene.node().Give(clients::PartitionOf(scene.IdOf("device"), 256), 1);
  EXPECT_EQ(snapshots, 2);
  scene.node().Kill(0);
  EXPECT_EQ(scene.session("device").stored.messages, 3U);
}

size_t WriteAll(clients::RelayTransport* transport, const std::string& bytes) {
  const iovec part{const_cast<char*>(bytes.data()), bytes.size()};  // NOLINT: it is only read
  while (transport->Write(&part, 1).status == net::IoStatus::kOk) {
  }
  return transport->TakeOutput().size();
}

TEST(RelayRoomTest, ManyClientsHaveOneStepEachUnderWayAndOneAloneAWindow) {
  const auto room = std::make_shared<clients::RelayRoom>();
  const std::string image(clients::kRelayWindow, 'i');
  std::vector<std::unique_ptr<clients::RelayTransport>> clients;
  std::vector<size_t> sent;
  for (int index = 0; index < 100; ++index) {
    RelayOpen open;
    clients.push_back(std::make_unique<clients::RelayTransport>(&open, ShardAddress(1, 0), room));
    room->turn = clients::RelayRoom::kTurnBytes;
    sent.push_back(WriteAll(clients.back().get(), image));
  }
  EXPECT_EQ(sent.front(), clients::kRelayWindow);
  EXPECT_EQ(sent.back(), clients::kRelayStep);
  EXPECT_TRUE(clients.back()->AddCredit(clients::kRelayStep));
  room->turn = 0;
  EXPECT_EQ(WriteAll(clients.back().get(), image), 0U);
  EXPECT_TRUE(clients.back()->BeginWait());
  clients.clear();
  EXPECT_EQ(room->spare, clients::RelayRoom::kSpareBytes);
}

}  // namespace
}  // namespace skein::shard::publish
