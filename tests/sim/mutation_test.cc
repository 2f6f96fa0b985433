// The test of the simulator's judges: each mutation is found, and by the judge that it aims at.
#include <gmock/gmock.h>

#include <map>
#include <string>
#include <vector>

#include "tests/sim/world.h"
#include "tests/support/rounds.h"

namespace skein::sim {
namespace {

// Returns a regular expression that a complaint has to contain.
const char* ComplaintOf(Mutation mutation) {
  constexpr const char* kLost = R"(SUBACK at [0-9]+\) never got p)";
  constexpr const char* kFrameLost = "a node in sync lacks a frame";
  constexpr const char* kServedTwice = "is served on two connections";
  constexpr const char* kRetainedDiffers = "nodes retain different messages";
  constexpr const char* kRequestLost = "a request got no answer";
  static const std::map<Mutation, const char*> kComplaints = {
      {Mutation::kAnswersBeforeDisk, kFrameLost},
      {Mutation::kSubackWithoutWait, kLost},
      {Mutation::kLosesForwards, "never got an answer to what it published"},
      {Mutation::kAnswersForPeers, kLost},
      {Mutation::kDoublesForwards, "QoS 2, twice"},
      {Mutation::kReordersForwards, "got p[0-9.]+ after number"},
      {Mutation::kLosesDurableRoutes, kLost},
      {Mutation::kForgetsUnserved, kLost},
      {Mutation::kAnswersForCopies, kFrameLost},
      {Mutation::kCopiesWithoutState, "its session is gone"},
      {Mutation::kLosesRetained, "is retained on 1 disks only"},
      {Mutation::kForgetsRemovals, kRetainedDiffers},
      {Mutation::kGhostRoutes, "has a route too many"},
      {Mutation::kForgetsClaims, kServedTwice},
      {Mutation::kReleasesEarly, kServedTwice},
      {Mutation::kWillByBoth, "a will, twice"},
      {Mutation::kTwoOwners, "cannot connect"},
      {Mutation::kSkipsMissedFrames, kFrameLost},
      {Mutation::kWillDoneEarly, "will .* was never published"},
      {Mutation::kTakenIsDelivered, R"(ever got p.* \(QoS 2)"},
      {Mutation::kRetainedOnOneDisk, "is retained on 1 disks only"},
      {Mutation::kReceiptsInMemory, "has no outcome"},
      {Mutation::kRepeatsCommands, "has several outcomes"},
      {Mutation::kForgetsTenant, "of '.*' got .* as "},
      {Mutation::kIgnoresMarkers, kRequestLost},
      {Mutation::kAnyShardFirst, kRequestLost},
      {Mutation::kLosesCorrections,
       "keeps '.*' for .*, but '.*' is retained, and no correction is pending"},
      {Mutation::kGrantsBeforeWill, "got will .* after a message of a later connection"},
      {Mutation::kReordersJobs, "an ordered job, after number"},
      {Mutation::kSkipsStreamEntry, "got [0-9]+ messages from [0-9]+ on, and not"}};
  return kComplaints.at(mutation);
}

class MutationTest : public testing::TestWithParam<int> {};

TEST_P(MutationTest, IsFoundByItsComplaint) {
  WorldOptions options;
  options.mutation = static_cast<Mutation>(GetParam());
  const char* const complaint = ComplaintOf(options.mutation);
  std::string other = "none";
  for (options.seed = 1; options.seed <= 200; ++options.seed) {
    const std::vector<std::string> broken = World(options).Run();
    if (testing::Value(broken, testing::Contains(testing::ContainsRegex(complaint)))) return;
    if (!broken.empty()) other = broken.front();
  }
  ADD_FAILURE() << "no run with '" << NameOf(options.mutation) << "' found: " << complaint
                << "\nthe last other complaint: " << other;
}
// They try the books, which takes no sanitizer.
INSTANTIATE_TEST_SUITE_P(All, MutationTest,
                         testing::Range(1, test::kSanitized ? 2 : kMutations + 1));

}  // namespace
}  // namespace skein::sim
