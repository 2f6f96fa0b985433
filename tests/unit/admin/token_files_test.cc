#include "broker/admin/sign_in/token_files.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "tests/support/temp_folder.h"

namespace skein::admin {
namespace {

TEST(TokenFilesTest, UnknownTokensDoNotMakeItReadManyFiles) {
  constexpr int kTenants = 100;
  const TempFolder temp;
  const auto write = [&temp](const std::string& name, const std::string& token) {
    std::ofstream(temp / name) << token;
  };
  std::vector<GateToken> tokens = {{"boss", Role::kAdmin, temp / "boss"}};
  write("boss", "the-token-of-the-boss");
  for (int i = 0; i < kTenants; ++i) {
    const std::string name = std::to_string(i);
    tokens.push_back({name, Role::kOpen, temp / name, false, name});
    write(name, "the-token-of-tenant-" + name);
  }
  NullLogger log;
  TokenFiles files(tokens, &log);
  EXPECT_EQ(files.Find("the-token-of-tenant-7", 0)->tenant, "7");

  write("7", "a-new-token-of-tenant-7");
  write("8", "a-new-token-of-tenant-8");
  write("boss", "a-new-token-of-the-boss");
  std::filesystem::remove(temp / "9");
  for (const char* token : {"the-token-of-tenant-7", "the-token-of-tenant-9"})
    EXPECT_TRUE(absl::IsUnauthenticated(files.Find(token, 1).status())) << "it ends at once";
  EXPECT_EQ(files.Find("a-new-token-of-the-boss", 1)->role, Role::kAdmin);
  EXPECT_FALSE(files.Find("a-new-token-of-tenant-8", 1).ok()) << "its file was not read";
  EXPECT_EQ(files.Find("a-new-token-of-tenant-8", 1 + kTenants)->tenant, "8");
}

}  // namespace
}  // namespace skein::admin
