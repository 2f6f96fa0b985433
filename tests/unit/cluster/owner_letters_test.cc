// What the next owner of a partition is told, as bytes and back.
#include <gtest/gtest.h>

#include <tuple>
#include <variant>

#include "cluster/wire/letters.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {
namespace {

shard::Decoded SendAndReceive(shard::Mail* mail) {
  v1::Letter letter;
  EncodeLetter(mail, /*now=*/0, &letter);
  *mail = shard::RollCall{};
  return DecodeLetter(&letter, /*from=*/1, /*partitions=*/256, /*now=*/0, mail);
}

TEST(OwnerLettersTest, ATopicThatIsOwed) {
  shard::Mail mail = shard::RetainedOwed{9, "t/a"};
  ASSERT_EQ(SendAndReceive(&mail), shard::Decoded::kOk);
  EXPECT_EQ(std::get<shard::RetainedOwed>(mail).partition, 9);
  EXPECT_EQ(std::get<shard::RetainedOwed>(mail).topic, "t/a");
  mail = shard::RetainedOwed{9, shard::RetainedOwed::kAnyTopic};
  EXPECT_EQ(SendAndReceive(&mail), shard::Decoded::kOk);
  for (const shard::RetainedOwed& wrong : {shard::RetainedOwed{256, "t"}, {9, "t/#"}, {9, ""}}) {
    mail = wrong;
    EXPECT_EQ(SendAndReceive(&mail), shard::Decoded::kBad) << wrong.topic;
  }
}

TEST(OwnerLettersTest, TheReleaseOfAClaimThatWasNeverGranted) {
  shard::Mail mail =
      shard::ClientRelease{.id = 3, .client_id = "c", .ended_at = 8, .connected_at = 7};
  ASSERT_EQ(SendAndReceive(&mail), shard::Decoded::kOk);
  EXPECT_EQ(std::get<shard::ClientRelease>(mail).connected_at, 7);
}

TEST(OwnerLettersTest, ALateReleaseNamesItsLogin) {
  const auto login = std::make_shared<const WillLogin>(WillLogin{.listener = "devices"});
  shard::Mail mail = shard::ClientRelease{
      .id = 3, .client_id = "c", .ended_at = 8, .user_name = "u", .will_login = login};
  ASSERT_EQ(SendAndReceive(&mail), shard::Decoded::kOk);
  const auto& release = std::get<shard::ClientRelease>(mail);
  EXPECT_EQ(release.user_name, "u");
  ASSERT_NE(release.will_login, nullptr);
  EXPECT_EQ(*release.will_login, *login);
}

TEST(OwnerLettersTest, AWillAndItsRevocationKeepTheirFields) {
  const shard::WillWatch will{uint64_t{1} << 63, "c", 1'000, 60};
  const auto expect_same = [&will](const shard::WillWatch& got) {
    EXPECT_EQ(std::tie(got.login, got.client_id, got.given_at, got.delay_seconds),
              std::tie(will.login, will.client_id, will.given_at, will.delay_seconds));
  };
  shard::Mail mail = will;
  ASSERT_EQ(SendAndReceive(&mail), shard::Decoded::kOk);
  expect_same(std::get<shard::WillWatch>(mail));
  for (const bool revoked : {false, true}) {
    mail = shard::WillCheck{will, revoked};
    ASSERT_EQ(SendAndReceive(&mail), shard::Decoded::kOk);
    expect_same(std::get<shard::WillCheck>(mail).will);
    EXPECT_EQ(std::get<shard::WillCheck>(mail).revoked, revoked);
  }
}

TEST(OwnerLettersTest, ADoubtAboutAWillKeepsItsLogin) {
  const WillLogin login{.listener = "l", .credential = {1, 2}, .anchor = 3, .address = "::1"};
  shard::Mail mail = shard::WillDoubt{
      {.client_id = "c", .given_at = 7}, "u", std::make_shared<const WillLogin>(login)};
  ASSERT_EQ(SendAndReceive(&mail), shard::Decoded::kOk);
  const auto& got = std::get<shard::WillDoubt>(mail);
  EXPECT_EQ(std::tie(got.will.client_id, got.will.given_at, got.user_name),
            std::make_tuple("c", 7, "u"));
  EXPECT_EQ(*got.login, login);
}

}  // namespace
}  // namespace skein::cluster
