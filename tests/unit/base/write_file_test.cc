#include "broker/base/write_file.h"

#include <gmock/gmock.h>
#include <sys/resource.h>

#include <csignal>

#include "tests/support/temp_folder.h"

namespace skein {
namespace {

namespace fs = std::filesystem;

class WriteFileTest : public testing::Test {
 protected:
  WriteFileTest() { EXPECT_TRUE(WriteFile(file_, 0600, "old").ok()); }
  void ExpectOnly(const std::string& text) {
    EXPECT_EQ(ReadAll(file_), text);
    EXPECT_EQ(std::distance(fs::directory_iterator(temp_.path()), {}), 1) << "a draft is left";
  }

  const TempFolder temp_;
  const std::string file_ = temp_ / "file";
};

TEST_F(WriteFileTest, NobodySeesHalfOfIt) {
  const auto fill = [&](const ByteSink& sink) {
    EXPECT_TRUE(sink("ne") && sink("w"));
    EXPECT_EQ(ReadAll(file_), "old");
    return absl::OkStatus();
  };
  EXPECT_TRUE(WriteFile(file_, 0600, fill).ok());
  ExpectOnly("new");
}

TEST_F(WriteFileTest, ASourceThatFailsChangesNothing) {
  EXPECT_TRUE(absl::IsDataLoss(WriteFile(file_, 0600, [](const ByteSink& sink) {
    sink("ne");
    return absl::DataLossError("damaged");
  })));
  ExpectOnly("old");
}

TEST_F(WriteFileTest, ADiskThatTakesAPartIsAnErrorAlsoIfTheSourceOverlooksIt) {
  rlimit before{};
  getrlimit(RLIMIT_FSIZE, &before);
  const rlimit two_bytes{2, before.rlim_max};
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  setrlimit(RLIMIT_FSIZE, &two_bytes);
  const absl::Status status = WriteFile(file_, 0600, [](const ByteSink& sink) {
    sink("new");
    return absl::OkStatus();
  });
  setrlimit(RLIMIT_FSIZE, &before);
  std::signal(SIGXFSZ, handler);
  EXPECT_EQ(std::string(status.message()), file_ + ": cannot be written: File too large");
  ExpectOnly("old");
}

TEST_F(WriteFileTest, AnOldDraftGoesAndIsNotFollowed) {
  fs::create_symlink(temp_ / "elsewhere", file_ + ".new");
  EXPECT_TRUE(WriteFile(file_, 0600, "new").ok());
  ExpectOnly("new");
}

TEST_F(WriteFileTest, AnEditKeepsModeAndLink) {
  fs::permissions(file_, fs::perms(0660));
  fs::create_symlink(file_, temp_ / "link");
  EXPECT_TRUE(EditFile(temp_ / "link", 0600, "new").ok());
  EXPECT_EQ(ReadAll(file_), "new");
  EXPECT_EQ(fs::status(file_).permissions(), fs::perms(0660));
}

TEST_F(WriteFileTest, MakesFolders) {
  EXPECT_TRUE(MakeFolders(temp_ / "a//b/../c/", 0700).ok());
  EXPECT_EQ(fs::status(temp_ / "a/c").permissions(), fs::perms(0700));
  EXPECT_EQ(std::string(MakeFolders(file_ + "/a", 0700).message()),
            file_ + ": cannot be made: File exists");
}

}  // namespace
}  // namespace skein
