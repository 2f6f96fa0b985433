// Simulated clusters with fixed seeds, and the test of that test: each mutation is found.
#include <gtest/gtest.h>

#include "tests/sim/world.h"
#include "tests/support/rounds.h"

namespace skein::sim {
namespace {

class SimTest : public testing::TestWithParam<uint64_t> {};

// 40 runs a test; `tests/run.sh --sim SECONDS` takes new seeds.
TEST_P(SimTest, KeepsItsPromises) {
  for (uint64_t run = 0; run < test::Rounds(20); ++run) {
    WorldOptions options;
    options.seed = GetParam() * 1'000 + run;
    options.presence = GetParam() % 4 == 0;
    options.route_stream = run % 2 == GetParam() / 4 % 2;
    options.payloads = GetParam() % 3 == 0;
    World world(options);
    const std::vector<std::string> broken = world.Run();
    for (const std::string& text : broken)
      ADD_FAILURE() << "skein_sim --seed " << options.seed
                    << (options.route_stream ? " --route-stream" : "")
                    << (options.payloads ? " --payloads" : "")
                    << (options.presence ? " --presence: " : ": ") << text;
    EXPECT_GT(world.books().acknowledged(), 0u);
    if (!broken.empty()) return;
  }
}
INSTANTIATE_TEST_SUITE_P(Seeds, SimTest, testing::Range<uint64_t>(1, test::kSanitized ? 9 : 17));

// 506, 2612: order across QoS levels, when the publisher's own session moves while its messages are
// held. 1947: then the new owner of the session sent one before the old one's copy had arrived.
// 100116: the old and the new owner of a partition, not having heard the same yet, each waited for
// the other's outbox. 100299 was the harness, which left a connection open that nobody served.
// 301517: a node that died before it could refuse a QoS 2 message took it for delivered when it was
// back. 900624: a shared group's member that was about to join was counted on, and the one that was
// away forgotten. 901276: the member that was asked instead of one that had died was not waited
// for.
// 400: an edge published a will while it knew no routes. 1108: a client was back before its node
// had looked at the wills of the last life. 5290: two held messages of a shared group waited for
// each other. 5377: a message overtook one whose refusal the client never heard. 8277 was the
// judge.
TEST(SimTest, SeedsThatFoundSomething) {
  for (const uint64_t seed :
       {400,    506,    1108,   1947,   2612,   5290,   5377,   8277,   10074,  10138, 100116,
        100299, 200010, 301517, 501403, 600577, 705793, 900624, 901276, 950764, 970256}) {
    WorldOptions options;
    options.seed = seed;
    EXPECT_EQ(World(options).Run(), std::vector<std::string>{}) << "seed " << seed;
    if (test::kSanitized) break;  // none of them found an error of memory
  }
}

// 85: new messages went behind the hints of a failed node, past older ones in memory. 664: an
// answer from before a link broke was taken for that of the repetition, which was for more. 4103: a
// peer that came while a partition was loaded missed its first routes. 4840: a node that still took
// a partition for its own ignored the routes of the real owner.
TEST(SimTest, SeedsWithPresenceThatFoundSomething) {
  for (const uint64_t seed : {85, 664, 4103, 4840}) {
    EXPECT_EQ(World({.seed = seed, .presence = true}).Run(), std::vector<std::string>{}) << seed;
    if (test::kSanitized) break;
  }
}

TEST(SimTest, WithoutFaultsNothingIsRefused) {
  for (uint64_t seed = 1; seed <= test::Rounds(20); ++seed) {
    WorldOptions options;
    options.seed = seed;
    options.faults = false;
    World world(options);
    EXPECT_EQ(world.Run(), std::vector<std::string>{}) << "seed " << seed;
    EXPECT_EQ(world.faults(), 0);
  }
}

TEST(SimTest, RequestsAreAnsweredWhileRoutesAndMailOvertakeEachOther) {
  for (uint64_t seed = 1; seed <= test::Rounds(16); ++seed) {
    World world({.seed = seed, .faults = false, .route_stream = true});
    const size_t mail_first = world.streamed().mail_first();
    const size_t routes_first = world.streamed().routes_first();
    EXPECT_EQ(world.Run(), std::vector<std::string>{}) << "seed " << seed;
    EXPECT_GT(world.streamed().mail_first(), mail_first + 20);
    EXPECT_GT(world.streamed().routes_first(), routes_first + 20);
  }
}

TEST(SimTest, TheSameSeedIsTheSameRun) {
  WorldOptions options;
  options.seed = 7;
  World one(options);
  World other(options);
  one.Run();
  other.Run();
  EXPECT_EQ(one.books().now(), other.books().now());
  EXPECT_EQ(one.books().received(), other.books().received());
}

class MutationTest : public testing::TestWithParam<int> {};

TEST_P(MutationTest, IsFound) {
  WorldOptions options;
  options.mutation = static_cast<Mutation>(GetParam());
  for (options.seed = 1; options.seed <= 200; ++options.seed) {
    if (!World(options).Run().empty()) return;
  }
  ADD_FAILURE() << "nobody noticed: " << NameOf(options.mutation);
}
// They try the books, which takes no sanitizer.
INSTANTIATE_TEST_SUITE_P(All, MutationTest,
                         testing::Range(1, test::kSanitized ? 2 : kMutations + 1));

}  // namespace
}  // namespace skein::sim
