#include "broker/shard/topology/definition_index.h"

#include <gmock/gmock.h>

#include "broker/shard/topology/definitions.h"

namespace skein::shard {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

stamps::Rule StampRule(const std::string& filter, const std::string& word) {
  return {{filter}, stamps::Stamps(std::vector{word})};
}

TEST(DefinitionIndexTest, OneLookUpFindsEachKindInItsOrder) {
  Definitions all;
  all.streams = {{"s0", {"a/#", "a/+"}}, {"s1", {"b"}}, {"s2", {"a/1"}}};
  all.checks = {{"c0", {"b"}, "true"}, {"c1", {"+/1"}, "true"}, {"c2", {"#"}, "true"}};
  all.topic_limits = {{"a/1"}, {"a/2"}};
  all.topic_meters = {{"a/2"}, {"a/+"}};
  all.stamps = {StampRule("a/#", "received_at"), StampRule("a/1", "client_id")};
  all.receipt_filters = {"a/1"};
  all.origin_filters = {"b"};
  const DefinitionIndex index(all);

  const TopicDefinitions& first = index.Of("a/1");
  EXPECT_THAT(first.streams, ElementsAre(0, 2));
  EXPECT_THAT(first.checks, ElementsAre(1, 2));
  EXPECT_THAT(first.topic_limits, ElementsAre(0));
  EXPECT_THAT(first.topic_meters, ElementsAre(1));
  EXPECT_THAT(first.stamps.Properties(), ElementsAre("skeinmq-client-id", "skeinmq-received-at"));
  EXPECT_TRUE(first.receipts && !first.origin);

  const TopicDefinitions& second = index.Of("b");
  EXPECT_THAT(second.streams, ElementsAre(1));
  EXPECT_THAT(second.checks, ElementsAre(0, 2));
  EXPECT_THAT(second.topic_limits, IsEmpty());
  EXPECT_THAT(second.topic_meters, IsEmpty());
  EXPECT_TRUE(!second.stamps.covered() && !second.receipts && second.origin);
}

TEST(DefinitionIndexTest, TheBrokersTopicsAreKeptButNotCheckedOrStamped) {
  Definitions all;
  all.streams = {{"s", {"$dead/#"}}};
  all.checks = {{"c", {"$dead/#"}, "true"}};
  all.stamps = {StampRule("$dead/#", "client_id")};
  const DefinitionIndex index(all);
  EXPECT_THAT(index.Of("$dead/x").streams, ElementsAre(0));
  EXPECT_THAT(index.Of("$dead/x").checks, IsEmpty());
  EXPECT_FALSE(index.Of("$dead/x").stamps.covered());
}

TEST(DefinitionIndexTest, NewDefinitionsApplyToTheLastTopicToo) {
  Definitions all;
  all.receipt_filters = {"a"};
  DefinitionIndex index(all);
  EXPECT_TRUE(index.Of("a").receipts);
  index.Reset({});
  EXPECT_FALSE(index.Of("a").receipts);
}

}  // namespace
}  // namespace skein::shard
