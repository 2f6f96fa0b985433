#include "broker/access/auth/credential_history.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

namespace skein::auth {
namespace {

using HistoryKeys = std::vector<CredentialHistory::Key>;

HistoryKeys KnownOf(const CredentialHistory& history) {
  HistoryKeys known;
  for (CredentialHistory::Key key = 1; key < 10; ++key) {
    if (history.Knows(key)) known.push_back(key);
  }
  return known;
}

class CredentialHistoryTest : public ::testing::Test {
 protected:
  ~CredentialHistoryTest() override { std::filesystem::remove_all(folder_); }

  HistoryKeys Restart(const HistoryKeys& present) const {
    CredentialHistory history(2);
    history.SetPresent(present);
    EXPECT_EQ(history.KeepIn(file_), absl::OkStatus());
    return KnownOf(history);
  }

  const std::string folder_ = ::testing::TempDir() + "history-" + std::to_string(getpid());
  const std::string file_ = folder_ + "/file";
};

TEST_F(CredentialHistoryTest, ForgetsWhatWasRemovedLongestAgo) {
  CredentialHistory history(2);
  history.SetPresent({9, 1, 9});
  history.SetPresent({9, 2});
  history.SetPresent({9, 3});
  EXPECT_EQ(KnownOf(history), (HistoryKeys{1, 2, 3, 9}));
  history.SetPresent({9, 4, 5, 6});
  EXPECT_EQ(KnownOf(history), (HistoryKeys{2, 3, 4, 5, 6, 9}));
}

TEST_F(CredentialHistoryTest, OutlivesTheProcess) {
  std::filesystem::create_directories(folder_);
  EXPECT_EQ(Restart({1, 9}), (HistoryKeys{1, 9}));
  EXPECT_EQ(Restart({2, 9}), (HistoryKeys{1, 2, 9}));
  EXPECT_EQ(Restart({3, 9}), (HistoryKeys{1, 2, 3, 9}));
  std::ofstream(file_, std::ios::app) << "cut";
  EXPECT_EQ(Restart({4, 9}), (HistoryKeys{2, 3, 4, 9}));
}

TEST_F(CredentialHistoryTest, WritesAgainAfterAnError) {
  CredentialHistory history;
  history.SetPresent({1});
  EXPECT_FALSE(history.KeepIn(file_).ok());
  std::filesystem::create_directories(folder_);
  EXPECT_EQ(history.KeepIn(file_), absl::OkStatus());
  EXPECT_EQ(Restart({2}), (HistoryKeys{1, 2}));
}

}  // namespace
}  // namespace skein::auth
