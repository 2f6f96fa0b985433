#include "broker/net/file_limit.h"

#include "gtest/gtest.h"

namespace skein::net {
namespace {

TEST(FileLimitTest, TheStoreHasAQuarterButNoMoreThanItNeeds) {
  EXPECT_EQ(StoreFiles(400), 100u);
  EXPECT_EQ(StoreFiles(1'048'576), 1'024u);
}

TEST(FileLimitTest, ClientsLeaveHalfOfFewDescriptors) {
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit low = before;
  low.rlim_cur = 400;
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &low), 0);
  EXPECT_EQ(ShareOf(199), FileShare::kClients);
  EXPECT_EQ(ShareOf(200), FileShare::kReserve);
  EXPECT_EQ(ShareOf(249), FileShare::kReserve);
  EXPECT_EQ(ShareOf(250), FileShare::kProcess);
  EXPECT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
}

}  // namespace
}  // namespace skein::net
