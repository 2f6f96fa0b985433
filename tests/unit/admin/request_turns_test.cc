#include "broker/admin/http/request_turns.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace skein::admin {
namespace {

std::vector<uint64_t> StartAll(RequestTurns* turns) {
  std::vector<uint64_t> started;
  while (const std::optional<uint64_t> next = turns->Next())
    started.push_back(*next);
  return started;
}

TEST(RequestTurnsTest, ARevocationPassesTheBacklogOfAnotherWriter) {
  RequestTurns turns;
  const Party portal{Party::Rank::kWriter, "portal"};
  for (uint64_t request = 1; request <= 20; ++request)
    turns.Add(portal, request, 0);
  EXPECT_THAT(StartAll(&turns), testing::ElementsAre(1, 2, 3, 4));
  turns.Add({Party::Rank::kWriter, "on-call"}, 100, 0);
  turns.Add({Party::Rank::kOperator}, 101, 0);
  EXPECT_THAT(StartAll(&turns), testing::ElementsAre(101)) << "writers leave threads to readers";
  turns.OnDone(portal);
  EXPECT_THAT(StartAll(&turns), testing::ElementsAre(100));
}

TEST(RequestTurnsTest, TenantsTakeTurnsOnThreadsOfTheirOwn) {
  RequestTurns turns;
  const auto tenant = [](uint64_t number) {
    return Party{Party::Rank::kCustomer, std::to_string(number)};
  };
  for (const uint64_t request : {10, 11, 20, 21, 30, 40, 50})
    turns.Add(tenant(request / 10), request, 0);
  EXPECT_THAT(StartAll(&turns), testing::ElementsAre(10, 20, 30, 40));
  for (uint64_t request = 100; request < 120; ++request)
    turns.Add({Party::Rank::kOperator}, request, 0);
  EXPECT_THAT(StartAll(&turns), testing::SizeIs(RequestTurns::kOtherThreads));
  turns.OnDone(tenant(1));
  EXPECT_THAT(StartAll(&turns), testing::ElementsAre(50));
  EXPECT_THAT(turns.RemoveOverdue(RequestTurns::kPatienceMs - 1), testing::IsEmpty());
  EXPECT_THAT(turns.RemoveOverdue(RequestTurns::kPatienceMs),
              testing::UnorderedElementsAre(11, 21));
}

}  // namespace
}  // namespace skein::admin
