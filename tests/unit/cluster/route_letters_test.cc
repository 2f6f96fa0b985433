// Routes on their way between nodes, also as the keys of their filters.
#include <gtest/gtest.h>

#include <string>

#include "broker/routing/filter_key.h"
#include "cluster/wire/routes.h"
#include "skein/cluster/v1/routes.pb.h"

namespace skein::cluster {
namespace {

std::string KeyNameOf(uint32_t weight) {
  constexpr std::string_view kFilter = "a/+/#";
  const routing::KeyName key{routing::FilterKey::Of(kFilter).value(),
                             routing::RouteHash(kFilter, weight)};
  std::string name;
  key.Pack(&name);
  return name;
}

v1::RouteBatch WireBatchOf(shard::RouteMail route) {
  shard::RouteBatch batch;
  batch.Add(std::move(route));
  v1::RouteBatch wire;
  EncodeRouteBatch(&batch, &wire);
  return wire;
}

bool IsValidBatch(v1::RouteBatch wire) {
  shard::RouteBatch batch;
  return DecodeRouteBatch(&wire, 256, &batch);
}

template <class Kind>
Kind CrossRouteStream(Kind route) {
  v1::RouteBatch wire = WireBatchOf(std::move(route));
  shard::RouteBatch batch;
  EXPECT_TRUE(DecodeRouteBatch(&wire, 256, &batch));
  return std::get<Kind>(batch.routes.at(0));
}

TEST(RouteLettersTest, ChangesAndTheEndsOfATable) {
  const auto change =
      CrossRouteStream(shard::RouteChange{7, shard::kNoPartition, 3, "$share/g/a/+"});
  EXPECT_EQ(change.sequence, 7u);
  EXPECT_EQ(change.partition, shard::kNoPartition);
  EXPECT_EQ(change.weight, 3u);
  EXPECT_EQ(change.filter, "$share/g/a/+");
  EXPECT_EQ(CrossRouteStream(shard::RouteChange{8, 200, 1, "a/#"}).partition, 200u);
  EXPECT_EQ(CrossRouteStream(shard::RouteChange{8, 0, 0, "a"}).partition, 0u);
  EXPECT_EQ(CrossRouteStream(shard::RouteReset{8}).sequence, 8u);
  EXPECT_TRUE(CrossRouteStream(shard::RouteReady{}).partitions.empty());
  shard::RouteReady ready;
  ready.partitions.Add(0);
  ready.partitions.Add(255);
  const shard::PartitionSet said = CrossRouteStream(ready).partitions;
  EXPECT_TRUE(said.Has(0) && said.Has(255) && said.size() == 2);
}

TEST(RouteLettersTest, Digests) {
  const auto digest = CrossRouteStream(shard::RouteDigest{7, UINT64_MAX, 2, 3});
  EXPECT_EQ(digest.sequence, 7u);
  EXPECT_EQ(digest.transient, UINT64_MAX);
  EXPECT_EQ(digest.rows, 2u);
  EXPECT_EQ(digest.durable, 3u);
  CrossRouteStream(shard::RouteAsk{});
}

TEST(RouteLettersTest, BadFiltersAndPartitionsAreRefused) {
  for (const char* filter : {"", "#/x", "a+", "$share/g", "$share//a", "\xc3"})
    EXPECT_FALSE(IsValidBatch(WireBatchOf(shard::RouteChange{1, 0, 1, filter}))) << filter;
  EXPECT_FALSE(IsValidBatch(WireBatchOf(shard::RouteChange{1, 256, 1, "t"})));
}

TEST(RouteLettersTest, AKeyKeepsItsPartOfTheDigest) {
  for (const uint32_t weight : {1U, 5U})
    EXPECT_EQ(CrossRouteStream(shard::RouteChange{8, 0, weight, KeyNameOf(weight)}).filter,
              KeyNameOf(weight));
}

TEST(RouteLettersTest, ABadShapeAndAKeyInPlaceOfATextAreRefused) {
  v1::RouteBatch wire = WireBatchOf(shard::RouteChange{8, 0, 1, KeyNameOf(1)});
  wire.mutable_updates(0)->mutable_route_change()->mutable_key()->set_shape(
      routing::FilterShape::kMaxLevels + 1);
  EXPECT_FALSE(IsValidBatch(wire));
  wire = WireBatchOf(shard::RouteChange{8, 0, 1, "t"});
  wire.mutable_updates(0)->mutable_route_change()->set_filter(KeyNameOf(1));
  EXPECT_FALSE(IsValidBatch(wire));
}

}  // namespace
}  // namespace skein::cluster
