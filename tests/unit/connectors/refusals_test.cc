#include <gtest/gtest.h>

#include "broker/connectors/dead_letters.h"
#include "broker/connectors/worker.h"

#include "broker/connectors/statement.h"

namespace skein::connectors {
namespace {

TEST(RefusalsTest, TooManyInARowAreTheTargetsFault) {
  Refusals refusals(1);
  EXPECT_EQ(refusals.Judge({}, {Verdict::kRefused}).verdict, Verdict::kRefused);
  EXPECT_EQ(refusals.Judge({}, {Verdict::kRefused}).verdict, Verdict::kBadTarget);
  EXPECT_EQ(refusals.Judge({.singled_out = true}, {Verdict::kRefused}).verdict, Verdict::kRefused);
  refusals.Reset();
  EXPECT_EQ(refusals.Judge({}, {Verdict::kRefused}).verdict, Verdict::kRefused);
}

TEST(RefusalsTest, WithNoneAllowedEvenAMessageThatIsSingledOutWaits) {
  EXPECT_EQ(Refusals(0).Judge({.singled_out = true}, {Verdict::kRefused}).verdict,
            Verdict::kBadTarget);
}

TEST(SqlErrors, ADatabaseWithoutTransactionIdsBlamesNoMessage) {
  const Statement statement(Spec{.table = "t"});
  SqlError error{.state = "54000"};
  EXPECT_EQ(statement.Judge(error).verdict, Verdict::kRefused);
  error.function = "GetNewTransactionId";
  EXPECT_EQ(statement.Judge(error).verdict, Verdict::kLater);
}

// The broker may send the chosen letter at any time between the order and its withdrawal.
TEST(SingleDeadLetterTest, ItIsCopiedOnceAndRemovedOnlyWhenTheCopyIsDurable) {
  using namespace std::string_literals;
  Client session([](const mqtt::Publish&) {}, [](const mqtt::Ack&) {});
  session.Connect({.version = mqtt::ProtocolVersion::k5, .client_id = "c"}, 0);
  session.Receive("\x20\x03\x00\x00\x00"s, 0);
  const auto sent = [&session] { return std::exchange(session.output(), {}); };
  sent();
  Tally tally;
  DeadLetters letters("r", &session, &tally);
  const mqtt::MessagePtr letter = mqtt::Message::Make({"$dead/r", {}, "x", Qos::kAtLeastOnce});
  int done = 0;
  letters.ReplayOne(/*sequence=*/70, *letter, [&done] { ++done; });
  EXPECT_NE(sent().find("$dead/r/replay"), std::string::npos);
  letters.OnLetter({.message = letter, .packet_id = 7, .sequence = 70});
  EXPECT_EQ(sent(), "");
  session.Receive("\x40\x02\xff\xff"s, 0);  // the client counts its packet ids down
  EXPECT_EQ(sent(), "\x40\x02\x00\x07"s);
  letters.ReplayOne(70, *letter, [&done] { ++done; });
  EXPECT_EQ(done, 2);
  letters.DropOne(72);
  letters.OnLetter({.message = letter, .packet_id = 8, .sequence = 71});
  letters.OnLetter({.message = letter, .packet_id = 9, .sequence = 72});
  EXPECT_EQ(sent(), "\x40\x02\x00\x09"s);
}

}  // namespace
}  // namespace skein::connectors
