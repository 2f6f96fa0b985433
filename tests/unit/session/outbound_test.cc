#include "broker/session/outbound.h"

#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace skein::session {
namespace {

enum class AckResult : uint8_t { kOk, kUnknown, kMismatch };
using State = Outbound::State;

Delivery Make(const std::string& text, Qos qos = Qos::kAtLeastOnce, uint64_t sequence = 0) {
  mqtt::Message::Init init;
  init.topic = "t";
  init.payload = text;
  init.qos = qos;
  Delivery delivery;
  delivery.message = mqtt::Message::Make(init);
  delivery.qos = qos;
  delivery.sequence = sequence;
  delivery.cost = static_cast<uint32_t>(delivery.message->cost());
  return delivery;
}

class OutboundTest : public testing::Test {
 protected:
  PacketId Send(const std::string& text, Qos qos = Qos::kAtLeastOnce) {
    return outbound_.Send(Make(text, qos)).id;
  }
  AckResult Answer(mqtt::PacketType type, PacketId id, bool error = false) {
    Outbound::InFlight* const sent = outbound_.Find(id);
    if (sent == nullptr) return AckResult::kUnknown;
    if (!sent->Accepts(type)) return AckResult::kMismatch;
    if (type == mqtt::PacketType::kPubrec && !error) {
      sent->Release();
    } else {
      finished_ = outbound_.Discard(sent);
    }
    return AckResult::kOk;
  }
  AckResult Puback(PacketId id) { return Answer(mqtt::PacketType::kPuback, id); }
  AckResult Pubrec(PacketId id, bool error = false) {
    return Answer(mqtt::PacketType::kPubrec, id, error);
  }
  AckResult Pubcomp(PacketId id) { return Answer(mqtt::PacketType::kPubcomp, id); }
  void Queue(const std::string& text) { outbound_.Enqueue(Make(text)); }

  // The messages in flight leave memory, and come back from the store for the next connection.
  void Reconnect() {
    std::vector<PacketId> ids;
    outbound_.ForEach([&ids](const Delivery&, PacketId id) {
      ids.push_back(id);
      return true;
    });
    std::vector<Outbound::InFlight> stored;
    for (const PacketId id : ids)
      stored.push_back(std::move(*outbound_.Find(id)));
    const PacketId next_id = outbound_.next_id();
    std::destroy_at(&outbound_);
    std::construct_at(&outbound_, &budget_, next_id);
    for (Outbound::InFlight& each : stored)
      outbound_.Restore(std::move(each.delivery), each.id, each.state);
  }

  std::vector<std::string> Resend(size_t window) {
    std::vector<std::string> sent;
    while (Outbound::InFlight* entry = outbound_.NextToResend(window)) {
      sent.push_back(entry->state == State::kReleased
                         ? "PUBREL " + std::to_string(entry->id)
                         : std::string(entry->delivery.message->payload()));
    }
    return sent;
  }

  QueueBudget budget_;
  Outbound outbound_{&budget_};
  Finished finished_;
};

TEST_F(OutboundTest, IdsAscendFromOne) {
  EXPECT_EQ(Send("a"), 1);
  EXPECT_EQ(Send("b"), 2);
  EXPECT_EQ(outbound_.in_flight(), 2u);
}

TEST_F(OutboundTest, TheWindowOpensOnlyWhenAnAcknowledgementCame) {
  Send("a");
  Send("b");
  EXPECT_FALSE(outbound_.WindowOpen(2));
  EXPECT_TRUE(outbound_.WindowOpen(3));
  EXPECT_EQ(Puback(2), AckResult::kOk);
  EXPECT_TRUE(outbound_.WindowOpen(2));
}

TEST_F(OutboundTest, TheIdsOfOpenHandshakesAreSkipped) {
  const PacketId first = Send("first");
  const PacketId second = Send("second", Qos::kExactlyOnce);
  Pubrec(second);
  for (int i = 0; i < 140'000; ++i) {
    ASSERT_TRUE(outbound_.WindowOpen(3)) << i;
    const PacketId id = Send("x");
    ASSERT_GT(id, second);
    ASSERT_EQ(Puback(id), AckResult::kOk);
  }
  EXPECT_EQ(outbound_.sent(), 140'002u);
  const PacketId last = Send("last");
  Reconnect();
  EXPECT_EQ(Resend(3), (std::vector<std::string>{"first", "PUBREL 2", "last"}));
  EXPECT_EQ(Puback(first), AckResult::kOk);
  EXPECT_EQ(Puback(last), AckResult::kOk);
  EXPECT_EQ(Pubcomp(second), AckResult::kOk);
  EXPECT_EQ(budget_.used, 0u);
}

TEST_F(OutboundTest, TheLargestWindowHasDistinctIds) {
  std::vector<bool> open(65'536);
  for (int i = 0; outbound_.WindowOpen(65'535); ++i) {
    const PacketId id = Send("x");
    ASSERT_FALSE(open[id]);
    open[id] = i % 2 == 0 || Puback(id) != AckResult::kOk;
  }
  EXPECT_EQ(outbound_.in_flight(), 65'000u);
  for (PacketId id = 1; id != 0; ++id)
    ASSERT_EQ(Puback(id) == AckResult::kOk, open[id]);
}

TEST_F(OutboundTest, RestoredIdsMayHaveWrappedAround) {
  const std::vector<PacketId> ids = {7, 65'535, 8, 6};
  outbound_.SetNextId(7);
  for (const PacketId id : ids)
    outbound_.Restore(Make(std::to_string(id), Qos::kAtLeastOnce, id), id, State::kPublished);
  EXPECT_EQ(Resend(10), (std::vector<std::string>{"7", "65535", "8", "6"}));
  EXPECT_EQ(Send("new"), 9);
  for (const PacketId id : ids) {
    ASSERT_EQ(Puback(id), AckResult::kOk);
    EXPECT_EQ(finished_.sequence, id);
  }
}

TEST_F(OutboundTest, IdsGoOnBehindAFinishedOneAndMayJump) {
  EXPECT_EQ(Send("a"), 1);
  Puback(Send("b"));
  Reconnect();
  EXPECT_EQ(Resend(10), std::vector<std::string>{"a"});
  EXPECT_EQ(Send("c"), 3);
  outbound_.SetNextId(500);
  EXPECT_EQ(Send("d"), 500);
  EXPECT_EQ(Puback(2), AckResult::kUnknown);
  for (const PacketId id : std::vector<PacketId>{500, 3, 1})
    EXPECT_EQ(Puback(id), AckResult::kOk);
}

TEST_F(OutboundTest, IdsWrapPastZero) {
  for (int i = 0; i < 65'534; ++i)
    Puback(Send("x"));
  EXPECT_EQ(Send("a"), 65'535);
  EXPECT_EQ(Send("b"), 1);
  EXPECT_EQ(Puback(1), AckResult::kOk);
  EXPECT_EQ(Puback(65'535), AckResult::kOk);
  EXPECT_EQ(outbound_.in_flight(), 0u);
}

TEST_F(OutboundTest, AcknowledgementsMayComeInAnyOrderOnce) {
  for (const char* text : {"a", "b", "c"})
    Send(text);
  EXPECT_EQ(Puback(3), AckResult::kOk);
  EXPECT_EQ(Puback(1), AckResult::kOk);
  EXPECT_EQ(Puback(1), AckResult::kUnknown);
  EXPECT_EQ(Puback(3), AckResult::kUnknown);
  EXPECT_EQ(Puback(2), AckResult::kOk);
  EXPECT_EQ(Puback(0), AckResult::kUnknown);
  EXPECT_EQ(outbound_.in_flight(), 0u);
}

TEST_F(OutboundTest, ExactlyOnceTakesBothSteps) {
  const PacketId id = Send("a", Qos::kExactlyOnce);
  EXPECT_EQ(Puback(id), AckResult::kMismatch);
  EXPECT_EQ(Pubcomp(id), AckResult::kMismatch);
  EXPECT_EQ(Pubrec(id), AckResult::kOk);
  EXPECT_EQ(outbound_.in_flight(), 1u);
  EXPECT_EQ(Pubrec(id), AckResult::kOk);  // repeated: PUBREL goes out again
  EXPECT_EQ(Pubcomp(id), AckResult::kOk);
  EXPECT_EQ(outbound_.in_flight(), 0u);
  EXPECT_EQ(Pubrec(id), AckResult::kUnknown);
}

TEST_F(OutboundTest, PubrecWithAnErrorEndsTheHandshake) {
  const PacketId id = Send("a", Qos::kExactlyOnce);
  EXPECT_EQ(Pubrec(id, true), AckResult::kOk);
  EXPECT_EQ(outbound_.in_flight(), 0u);
}

TEST_F(OutboundTest, PubrecForQos1IsAMismatch) {
  EXPECT_EQ(Pubrec(Send("a")), AckResult::kMismatch);
}

TEST_F(OutboundTest, SequencesComeBackWhenTheHandshakeIsOver) {
  outbound_.Send(Make("a", Qos::kAtLeastOnce, 7));
  outbound_.Send(Make("b", Qos::kExactlyOnce, 8));
  Puback(1);
  EXPECT_EQ(finished_.sequence, 7u);
  Pubrec(2);
  EXPECT_EQ(finished_.sequence, 7u) << "PUBREC is not the end";
  ASSERT_NE(outbound_.Find(2), nullptr);
  EXPECT_EQ(outbound_.Find(2)->delivery.sequence, 8u);
  Pubcomp(2);
  EXPECT_EQ(finished_.sequence, 8u);
  EXPECT_EQ(outbound_.Find(2), nullptr);
}

TEST_F(OutboundTest, ANewConnectionGetsWhatWasInFlightInOrder) {
  Send("a");
  Send("b", Qos::kExactlyOnce);
  Send("c");
  Puback(1);
  Pubrec(2);
  Reconnect();
  EXPECT_FALSE(outbound_.WindowOpen(100)) << "nothing new before the old";
  EXPECT_EQ(Resend(100), (std::vector<std::string>{"PUBREL 2", "c"}));
  EXPECT_TRUE(outbound_.WindowOpen(100));
}

TEST_F(OutboundTest, ResendingRespectsASmallerReceiveMaximum) {
  for (const char* text : {"a", "b", "c", "d"})
    Send(text);
  Reconnect();
  EXPECT_EQ(Resend(2), (std::vector<std::string>{"a", "b"}));
  EXPECT_TRUE(Resend(2).empty());
  Puback(1);
  EXPECT_EQ(Resend(2), (std::vector<std::string>{"c"}));
  EXPECT_FALSE(outbound_.WindowOpen(2));
  Puback(2);
  Puback(3);
  EXPECT_EQ(Resend(2), (std::vector<std::string>{"d"}));
  EXPECT_TRUE(outbound_.WindowOpen(2));
  EXPECT_EQ(Send("e"), 5);
}

TEST_F(OutboundTest, AnAcknowledgementOfWhatWasNotSentAgainYetCounts) {
  for (const char* text : {"a", "b", "c"})
    Send(text);
  Reconnect();
  EXPECT_EQ(Resend(1), (std::vector<std::string>{"a"}));
  EXPECT_EQ(Puback(2), AckResult::kOk);
  Puback(1);
  EXPECT_EQ(Resend(1), (std::vector<std::string>{"c"}));
  Puback(3);
  EXPECT_TRUE(outbound_.WindowOpen(1));
}

TEST_F(OutboundTest, DiscardLeavesTheOthers) {
  for (const char* text : {"a", "b"})
    Send(text);
  Reconnect();
  outbound_.Discard(outbound_.NextToResend(10));
  EXPECT_EQ(Resend(10), (std::vector<std::string>{"b"}));
  EXPECT_EQ(outbound_.in_flight(), 1u);
}

TEST_F(OutboundTest, RestoreKeepsIdsStatesAndGaps) {
  outbound_.SetNextId(3);
  outbound_.Restore(Make("a", Qos::kAtLeastOnce, 1), 65'534, State::kPublished);
  outbound_.Restore(Make("b", Qos::kExactlyOnce, 4), 2, State::kReleased);
  EXPECT_EQ(Resend(10), (std::vector<std::string>{"a", "PUBREL 2"}));
  EXPECT_EQ(Puback(1), AckResult::kUnknown);
  EXPECT_EQ(Pubcomp(2), AckResult::kOk);
  EXPECT_EQ(finished_.sequence, 4u);
  EXPECT_EQ(Puback(65'534), AckResult::kOk);
  EXPECT_EQ(Send("c"), 3);
}

TEST_F(OutboundTest, TheQueueKeepsOrderAndCountsBytes) {
  Queue("one");
  Queue("two");
  EXPECT_EQ(outbound_.queued(), 2u);
  EXPECT_EQ(budget_.used, outbound_.queued_bytes());
  EXPECT_GT(budget_.used, 6u);
  EXPECT_EQ(outbound_.TakeFront().message->payload(), "one");
  EXPECT_EQ(outbound_.TakeFront().message->payload(), "two");
  EXPECT_EQ(budget_.used, 0u);
  EXPECT_TRUE(outbound_.queue_empty());
}

TEST_F(OutboundTest, WhatIsInFlightCountsUntilItIsAcknowledged) {
  Send("one");
  Send("two", Qos::kExactlyOnce);
  Queue("three");
  const uint64_t all = outbound_.bytes();
  EXPECT_EQ(budget_.used, all);
  EXPECT_GT(all, 2 * outbound_.queued_bytes());
  Puback(1);
  Pubrec(2);
  Pubcomp(2);
  EXPECT_EQ(outbound_.bytes(), outbound_.queued_bytes());
  EXPECT_EQ(budget_.used, outbound_.queued_bytes());
}

TEST_F(OutboundTest, NothingCountsThatIsGone) {
  {
    Outbound other(&budget_);
    other.Send(Make("sent"));
    other.Enqueue(Make("waits"));
    EXPECT_GT(budget_.used, 0u);
  }
  EXPECT_EQ(budget_.used, 0u);
}

class SharedOutboundTest : public OutboundTest {
 protected:
  Delivery Through(const std::string& group, const std::string& text, Qos qos = Qos::kAtLeastOnce) {
    Delivery delivery = Make(text, qos);
    if (!group.empty()) delivery.share = routing::ShareRef("$share/" + group);
    return delivery;
  }
  static std::vector<std::string> Texts(const std::vector<Delivery>& deliveries) {
    std::vector<std::string> texts;
    for (const Delivery& each : deliveries)
      texts.emplace_back(each.message->payload());
    return texts;
  }
  std::vector<std::string> Left() {
    std::vector<std::string> texts;
    while (!outbound_.queue_empty())
      texts.emplace_back(outbound_.TakeFront().message->payload());
    return texts;
  }
  using Strings = std::vector<std::string>;
};

TEST_F(SharedOutboundTest, WhatWaitsOfAGroupIsTakenOutInOrder) {
  outbound_.Send(Through("g/t", "sent"));
  for (const auto& [group, text] : std::vector<std::pair<std::string, std::string>>{
           {"g/t", "one"}, {"", "own"}, {"h/t", "other"}, {"g/t", "two"}})
    outbound_.Enqueue(Through(group, text));
  EXPECT_EQ(Texts(outbound_.TakeWaiting("$share/g/t")), (Strings{"one", "two"}));
  EXPECT_EQ(outbound_.in_flight(), 1u);
  EXPECT_EQ(budget_.used, outbound_.bytes());
  EXPECT_EQ(Left(), (Strings{"own", "other"}));
}

TEST_F(SharedOutboundTest, AtTheEndWhatWasSentIsTakenTooIfNobodyMayHaveIt) {
  const PacketId done = outbound_.Send(Through("g/t", "done")).id;
  outbound_.Send(Through("g/t", "sent"));
  outbound_.Send(Through("", "own"));
  outbound_.Send(Through("g/t", "begun", Qos::kExactlyOnce));
  outbound_.Send(Through("h/t", "other"));
  outbound_.Enqueue(Through("", "own waits"));
  outbound_.Enqueue(Through("g/t", "waits", Qos::kExactlyOnce));
  ASSERT_EQ(Puback(done), AckResult::kOk);
  EXPECT_EQ(Texts(outbound_.TakeShared()), (Strings{"sent", "other", "waits"}));
  EXPECT_EQ(outbound_.in_flight(), 2u);
  EXPECT_EQ(Left(), (Strings{"own waits"}));
}

TEST(SubscriptionIdsTest, NoneOneAndMany) {
  EXPECT_TRUE(SubscriptionIds().view().empty());
  const SubscriptionIds one(5);
  ASSERT_EQ(one.view().size(), 1u);
  EXPECT_EQ(one.view()[0], 5u);
  const std::vector<uint32_t> three = {3, 1, 2};
  SubscriptionIds many(three);
  const SubscriptionIds moved = std::move(many);
  EXPECT_EQ(std::vector<uint32_t>(moved.view().begin(), moved.view().end()), three);
}

}  // namespace
}  // namespace skein::session
