// An MQTT 3.1.1 bridge to a broker that refuses a message by disconnecting, or by not answering.
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include <gtest/gtest.h>

#include "broker/connectors/bridge.h"
#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/codec.h"

namespace skein::connectors {
namespace {

using mqtt::PacketType;

// Answers a client's packets. It stands for the remote broker and for both local sessions.
struct FakeBroker final : Link {
  void Open() override { closed = false; }
  void Close() override { answers.clear(); }
  bool Read(Client* client, TimeMs now, bool /*wanted*/) override {
    client->Receive(std::exchange(answers, {}), now);
    if (closed) client->Fail({Verdict::kLater, "the connection was closed"});
    return false;
  }
  void Write(Client* client) override {
    const std::string bytes = std::exchange(client->output(), {});
    for (std::string_view rest = bytes; !rest.empty() && !closed;) {
      const mqtt::Frame frame = NextFrame(rest, mqtt::kMaxPacketBytes, client->version()).frame;
      Answer(frame, client->version());
      rest.remove_prefix(frame.size);
    }
  }

  void Answer(const mqtt::Frame& frame, mqtt::ProtocolVersion version) {
    const bool v5 = version == mqtt::ProtocolVersion::k5;
    const std::string id(frame.body.substr(0, 2));
    if (frame.type == PacketType::kConnect) Send('\x20', '\1' + std::string(v5 ? 2 : 1, '\0'));
    if (frame.type == PacketType::kPingreq) Send('\xD0', "");
    if (frame.type == PacketType::kSubscribe) Send('\x90', id + '\0' + '\1');
    if (frame.type == PacketType::kUnsubscribe) Send('\xB0', id + '\0' + '\0');
    if (frame.type == PacketType::kPubrec) Send('\x62', id);
    if (frame.type == PacketType::kPubrel) Send('\x70', id);
    if (frame.type == PacketType::kPuback || frame.type == PacketType::kPubcomp) --in_flight;
    if (frame.type != PacketType::kPublish) return;
    mqtt::Publish packet;
    ASSERT_FALSE(DecodePublish(frame, version, &packet));
    if (refuses(packet)) {
      closed = disconnects;
      return;
    }
    Send(packet.qos == Qos::kAtLeastOnce ? '\x40' : '\x50',
         {static_cast<char>(packet.packet_id >> 8), static_cast<char>(packet.packet_id)});
  }
  void Send(char first_byte, const std::string& body) {
    answers += std::string{first_byte, static_cast<char>(body.size())} + body;
  }

  std::function<bool(const mqtt::Publish&)> refuses = [](const mqtt::Publish&) { return false; };
  bool disconnects = false;
  bool closed = false;
  int in_flight = 0;
  std::string answers;
};

// The parameters are whether the remote broker disconnects, and the QoS.
class SilentRefusalsTest : public testing::TestWithParam<std::tuple<bool, Qos>> {
 protected:
  SilentRefusalsTest() {
    spec_.name = "b";
    spec_.topics = {"t/# out 2"};
    spec_.v5 = false;
    spec_.window = 100;
    remote_.disconnects = std::get<bool>(GetParam());
    remote_.refuses = [](const mqtt::Publish& packet) {
      return packet.topic.starts_with("t/bad") || packet.payload == "too large";
    };
  }

  void Publish(const std::string& topic, int count, const char* payload = "1") {
    const auto message = mqtt::Message::Make({topic, {}, payload, std::get<Qos>(GetParam())});
    for (int i = 0; i < count; ++i)
      waiting_.push_back({message, ++last_id_});
  }
  void RefuseAll(bool refused) {
    remote_.refuses = [refused](const mqtt::Publish&) { return refused; };
  }
  void RunSeconds(TimeMs seconds) {
    if (bridge_ == nullptr) {
      bridge_ = std::make_unique<Bridge>(spec_, &local_, std::move(link_));
      local_.Open(bridge_.get(), {}, now_);
    }
    for (const TimeMs end = now_ + seconds * 1'000; now_ < end; now_ += 20) {
      queue_.Write(&local_.queue());
      queue_.Read(&local_.queue(), now_, true);
      dead_.Write(&local_.dead());
      dead_.Read(&local_.dead(), now_, true);
      for (; !waiting_.empty() && queue_.in_flight < spec_.window; waiting_.pop_front()) {
        ++queue_.in_flight;
        bridge_->OnDelivery(waiting_.front());
      }
      bridge_->Run(now_, /*sending=*/true);
    }
  }
  // Each try takes the whole `timeout` if the remote broker stays silent.
  void RunUntilDecided() { RunSeconds(remote_.disconnects ? 60 : 400); }

  uint64_t Sent() const { return tally_.Of(Outcome::kSent); }
  std::string Summary() const {
    return std::to_string(Sent()) + " sent, " + std::to_string(tally_.Of(Outcome::kDead)) + " dead";
  }

  Spec spec_;
  Limits limits_;
  Tally tally_{};
  LocalSessions local_{spec_, limits_, &tally_};
  std::unique_ptr<FakeBroker> link_ = std::make_unique<FakeBroker>();
  FakeBroker& remote_ = *link_;
  FakeBroker queue_;
  FakeBroker dead_;
  std::unique_ptr<Bridge> bridge_;
  std::deque<Delivery> waiting_;
  PacketId last_id_ = 0;
  TimeMs now_ = 1'000'000;
};
INSTANTIATE_TEST_SUITE_P(AnyRefusal, SilentRefusalsTest,
                         testing::Combine(testing::Bool(),
                                          testing::Values(Qos::kAtLeastOnce, Qos::kExactlyOnce)));

TEST_P(SilentRefusalsTest, OneMessageBeforeAFullWindowHoldsUpNoOther) {
  Publish("t/bad", 1);
  Publish("t/good", 300);
  RunUntilDecided();
  EXPECT_EQ(Summary(), "300 sent, 1 dead");
}

TEST_P(SilentRefusalsTest, ATopicThatFillsTheWindowHoldsUpNoOther) {
  Publish("t/bad", 250);
  Publish("t/good", 10);
  RunUntilDecided();
  EXPECT_EQ(Summary(), "10 sent, 250 dead");
}

TEST_P(SilentRefusalsTest, AWindowThatIsFullInBytesIsFreedToo) {
  Publish("t/bad", 20);
  limits_.max_session_memory = uint64_t{20} * waiting_.back().message->cost();
  RunUntilDecided();
  EXPECT_GE(tally_.Of(Outcome::kDead), 5U);
}

TEST_P(SilentRefusalsTest, ADeviceWithTwoTopicsThatFillsTheWindowHoldsUpNoOther) {
  Publish("t/good", 1);
  for (int i = 0; i < 150; ++i)
    Publish(i % 2 == 0 ? "t/bad/a" : "t/bad/b", 1);
  Publish("t/good", 10);
  RunUntilDecided();
  RunUntilDecided();
  EXPECT_EQ(Summary(), "11 sent, 150 dead");
}

TEST_P(SilentRefusalsTest, ADeviceThatKeepsSendingRarelyDelaysOthers) {
  int late_seconds = 0;
  for (uint64_t second = 1; second <= 1'500; ++second) {
    Publish("t/bad", 2);
    Publish("t/good", 2);
    RunSeconds(1);
    if (second > 500 && Sent() < 2 * second) ++late_seconds;
  }
  EXPECT_LT(late_seconds, remote_.disconnects ? 10 : 60);
}

TEST_P(SilentRefusalsTest, SmallerMessagesOfTheTopicAreStillSent) {
  Publish("t/camera", 30, "too large");
  Publish("t/camera", 5);
  Publish("t/good", 1);
  RunUntilDecided();
  EXPECT_EQ(Summary(), "6 sent, 30 dead");
}

TEST_P(SilentRefusalsTest, ALargeMessageDoesNotStopTheOnlyTopic) {
  Publish("t/camera", 1);
  Publish("t/camera", 2, "too large");
  Publish("t/camera", 300);
  RunUntilDecided();
  EXPECT_EQ(Summary(), "301 sent, 2 dead");
}

TEST_P(SilentRefusalsTest, OtherTopicsDoNotWaitForTheNextRetry) {
  for (int i = 0; i < 15; ++i)
    Publish("t/bad/" + std::to_string(i), 1);
  RunSeconds(600);
  EXPECT_EQ(bridge_->Look(now_).trouble.verdict, Verdict::kBadTarget);
  Publish("t/good", 1);
  RunSeconds(remote_.disconnects ? 1 : 1 + spec_.timeout_ms / 1'000);
  EXPECT_EQ(Sent(), 1U);
}

TEST_P(SilentRefusalsTest, ABlockEndsByItself) {
  for (int second = 0; second < 1'000; ++second) {
    if (second == 400) RefuseAll(false);
    Publish("t/bad", 1);
    Publish("t/good", 1);
    RunSeconds(1);
  }
  EXPECT_LE(tally_.Of(Outcome::kDead), remote_.disconnects ? 405U : 800U);
}

TEST_P(SilentRefusalsTest, AReplayEndsTheBlockOfATopic) {
  for (int second = 0; second < 400; ++second) {
    Publish("t/bad", 1);
    Publish("t/good", 1);
    RunSeconds(1);
  }
  RefuseAll(false);
  Publish("t/bad", 1);
  waiting_.back().replayed = true;
  RunSeconds(1);
  Publish("t/bad", 1);
  RunSeconds(1);
  EXPECT_EQ(Summary(), "402 sent, 400 dead");
}

TEST_P(SilentRefusalsTest, AnOutageMakesNoDeadLetter) {
  for (const int devices : {1, 3, 50}) {
    for (const bool refused : {false, true}) {
      RefuseAll(refused);
      for (int i = 0; i < 200; ++i)
        Publish("t/" + std::to_string(i % devices), 1);
      RunSeconds(refused ? 900 : 30);
    }
    RefuseAll(false);
    RunSeconds(60);
    EXPECT_EQ(Sent(), last_id_) << devices;
  }
}

TEST_P(SilentRefusalsTest, AFleetWithACommonPrefixIsNotOneDevice) {
  Publish("t/status", 1);
  for (int i = 0; i < 200; ++i)
    Publish("t/bad/" + std::to_string(i % 20), 1);
  RunSeconds(900);
  EXPECT_EQ(Summary(), "1 sent, 0 dead");
}

TEST_P(SilentRefusalsTest, WithMaxRefusalsZeroNothingBecomesADeadLetter) {
  spec_.max_refusals = 0;
  Publish("t/bad", 250);
  RunUntilDecided();
  EXPECT_EQ(Summary(), "0 sent, 0 dead");
}

}  // namespace
}  // namespace skein::connectors
