// Routes that travel as the keys of their filters.
#include <gtest/gtest.h>

#include <string>

#include "broker/routing/filter_key.h"
#include "cluster/wire/routes.h"
#include "skein/cluster/v1/peer.pb.h"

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

v1::Letter LetterOfRoute(const std::string& name, uint32_t weight) {
  v1::Letter letter;
  EncodeRouteLetter(shard::RouteChange{8, 0, weight, name}, &letter);
  return letter;
}

TEST(RouteLettersTest, AKeyKeepsItsPartOfTheDigest) {
  for (const uint32_t weight : {1U, 5U}) {
    v1::Letter letter = LetterOfRoute(KeyNameOf(weight), weight);
    shard::Mail mail;
    ASSERT_EQ(DecodeRouteLetter(&letter, 1, &mail), shard::Decoded::kOk);
    EXPECT_EQ(std::get<shard::RouteChange>(mail).filter, KeyNameOf(weight));
  }
}

TEST(RouteLettersTest, ABadShapeAndAKeyInPlaceOfATextAreRefused) {
  shard::Mail mail;
  v1::Letter letter = LetterOfRoute(KeyNameOf(1), 1);
  letter.mutable_route_change()->mutable_key()->set_shape(routing::FilterShape::kMaxLevels + 1);
  EXPECT_EQ(DecodeRouteLetter(&letter, 1, &mail), shard::Decoded::kBad);
  letter = LetterOfRoute("t", 1);
  letter.mutable_route_change()->set_filter(KeyNameOf(1));
  EXPECT_EQ(DecodeRouteLetter(&letter, 1, &mail), shard::Decoded::kBad);
}

}  // namespace
}  // namespace skein::cluster
