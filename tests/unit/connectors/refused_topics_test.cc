#include "broker/connectors/refused_topics.h"

#include <initializer_list>

#include <gtest/gtest.h>

namespace skein::connectors {
namespace {

using TopicList = std::initializer_list<const char*>;

bool IsOneDevice(const char* filter, TopicList taken, TopicList refused, size_t waiting = 100) {
  RefusedTopics topics({{.filter = filter}}, /*window=*/100);
  for (const char* topic : taken)
    topics.OnAccepted(topic);
  for (const char* topic : refused)
    topics.OnRefused(topic);
  return topics.CrowdOutOthers(waiting);
}

TEST(RefusedTopicsTest, OneTopicIsOneDeviceUnlessThereCanBeNoOther) {
  EXPECT_TRUE(IsOneDevice("d/#", {}, {"d/7", "d/7"}));
  EXPECT_FALSE(IsOneDevice("d/7", {}, {"d/7", "d/7"}));
}

TEST(RefusedTopicsTest, SeveralTopicsAreOneDeviceIfAnotherOneWasTaken) {
  EXPECT_TRUE(IsOneDevice("#", {"d/7/a", "d/70/a"}, {"d/7/a", "d/7/b"}));
  EXPECT_TRUE(IsOneDevice("#", {"d/8"}, {"d/7/a", "d/7"}));
  EXPECT_FALSE(IsOneDevice("#", {"d/7/c"}, {"d/7/a", "d/7/b"}));
  EXPECT_FALSE(IsOneDevice("#", {}, {"d/7/a", "d/7/b"}));
}

TEST(RefusedTopicsTest, RefusalsOfAllDevicesAreTheTargets) {
  EXPECT_FALSE(IsOneDevice("#", {"d/1", "d/2"}, {"d/7", "d/70"}));
  EXPECT_FALSE(IsOneDevice("#", {"a", "b"}, {"c", "d"}));
}

TEST(RefusedTopicsTest, NothingIsGivenUpWhileTheWindowHasRoom) {
  EXPECT_FALSE(IsOneDevice("#", {}, {"d/7"}, 74));
  EXPECT_TRUE(IsOneDevice("#", {}, {"d/7"}, 75));
}

}  // namespace
}  // namespace skein::connectors
