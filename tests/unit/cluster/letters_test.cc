// Mail as bytes and back.
#include "broker/access/auth/claim_rules.h"
#include "broker/access/auth/principal.h"
#include "cluster/wire/records.h"

#include <gtest/gtest.h>

#include <cstring>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/wire/letters.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {
namespace {

using shard::Decoded;
using shard::Mail;

constexpr shard::NodeNumber kSender = 1;
constexpr uint32_t kInTable = 256;
constexpr TimeMs kThere = 1'000'000;
constexpr TimeMs kHere = 5'000'000;  // its clock is another

constexpr ShardId kReceiver = 5;

std::string RecordOf(Mail mail) {
  std::string bytes = "before";
  EncodeRecord(&mail, kReceiver, kThere, nullptr, &bytes);
  uint32_t size = 0;
  std::memcpy(&size, bytes.data() + 6, sizeof size);
  EXPECT_EQ(bytes.size(), 6 + sizeof size + size);
  return bytes.substr(6 + sizeof size);
}

Decoded Judge(std::string_view record, Mail* got, uint32_t partitions = kInTable) {
  ShardId to = 0;
  std::string why;
  shard::SharedMessages shared;
  const Decoded verdict = DecodeRecord(record, kSender, partitions, kHere, &shared, &to, got, &why);
  EXPECT_EQ(why.empty(), verdict != Decoded::kBad);
  if (verdict == Decoded::kOk) {
    EXPECT_EQ(to, kReceiver);
  }
  return verdict;
}

// What arrives of it; a failed check if it does not.
template <typename T>
T Cross(T sent) {
  Mail got;
  EXPECT_EQ(Judge(RecordOf(std::move(sent)), &got), Decoded::kOk);
  EXPECT_TRUE(std::holds_alternative<T>(got));
  return std::get<T>(std::move(got));
}

mqtt::MessagePtr MakeMessage() {
  mqtt::Message::Init init;
  init.topic = "t/\xc3\xa4";
  init.properties = std::string_view("\x01\x01", 2);
  init.payload = std::string_view("\0p", 2);
  init.qos = Qos::kExactlyOnce;
  init.retain = true;
  init.expiry_seconds = 60;
  init.received_at = kThere - 1'500;
  init.publisher = 77;
  init.client_hash = 78;
  return mqtt::Message::Make(init);
}

TEST(LettersTest, ATimedPublishArrivesWithItsTimeByTheReceiversClock) {
  mqtt::Message::Init init = MakeMessage()->ToInit();
  init.topic = "t";
  init.properties = init.payload = {};
  init.fraction = mqtt::Message::FractionOf(400);
  const auto cross = [&](int64_t ahead_micros) {
    Mail mail = shard::ForwardedPublish();
    std::get<shard::ForwardedPublish>(mail).message = mqtt::Message::Make(init);
    std::string bytes;
    EncodeRecord(&mail, kReceiver, kThere, nullptr, &bytes, ahead_micros);
    EXPECT_EQ(Judge(std::string_view(bytes).substr(sizeof(uint32_t)), &mail), Decoded::kOk);
    return std::get<shard::ForwardedPublish>(mail).message;
  };
  // It is read 2 ms after it was written.
  const mqtt::MessagePtr timed = cross((kHere - kThere - 2) * 1'000);
  EXPECT_EQ(timed->timed(), kObserved);
  EXPECT_EQ(timed->received_micros(), (kHere - 1'502) * 1'000 + 400);
  EXPECT_EQ(cross(INT64_MAX / 2)->received_at(), kHere) << "never in the future";
  EXPECT_FALSE(cross(kNotTimed)->timed());
}

TEST(LettersTest, TheAcknowledgementOfRoutes) {
  EXPECT_EQ(Cross(shard::RouteApplied{9}).sequence, 9u);
  EXPECT_EQ(Cross(shard::RouteApplied{0}).sequence, 0u);
}

TEST(LettersTest, Digests) {
  shard::RetainedDigestMail retained{std::make_unique<shard::RetainedDigest>()};
  retained.digest->as_of = 120'000;
  retained.digest->buckets.front() = 5;
  retained.digest->buckets.back() = UINT64_MAX;
  const auto got = Cross(std::move(retained));
  EXPECT_EQ(got.digest->as_of, 120'000);
  EXPECT_EQ(got.digest->buckets.front(), 5u);
  EXPECT_EQ(got.digest->buckets[1], 0u);
  EXPECT_EQ(got.digest->buckets.back(), UINT64_MAX);
}

TEST(LettersTest, AMessageKeepsItsAgeNotItsTime) {
  shard::ForwardedPublish sent;
  sent.message = MakeMessage();
  sent.token = shard::AnswerToken{5};
  sent.scope.transient = true;
  sent.scope.partitions.Add(0);
  sent.scope.partitions.Add(255);
  sent.scope.resumed.Add(7);
  sent.groups = {"$share/g/t", "$share/h/t"};
  sent.trail = std::make_unique<shard::GroupTrail>(shard::GroupTrail{{{1, 3}, {511, 63}}});
  sent.dedup = {99, true};
  sent.retained_at = 123;
  const shard::ForwardedPublish got = Cross(std::move(sent));
  EXPECT_EQ(got.message->topic(), "t/\xc3\xa4");
  EXPECT_EQ(got.message->properties(), std::string_view("\x01\x01", 2));
  EXPECT_EQ(got.message->payload(), std::string_view("\0p", 2));
  EXPECT_EQ(got.message->qos(), Qos::kExactlyOnce);
  EXPECT_TRUE(got.message->retain());
  EXPECT_EQ(got.message->expiry_seconds(), 60u);
  EXPECT_EQ(got.message->received_at(), kHere - 1'500);
  EXPECT_EQ(got.message->publisher(), 77u);
  EXPECT_EQ(got.message->client_hash(), 78u);
  EXPECT_EQ(got.token, shard::AnswerToken{5});
  EXPECT_FALSE(got.scope.all);
  EXPECT_TRUE(got.scope.transient);
  EXPECT_EQ(got.scope.partitions.size(), 2u);
  EXPECT_TRUE(got.scope.partitions.Has(0));
  EXPECT_TRUE(got.scope.partitions.Has(255));
  EXPECT_TRUE(got.scope.resumed.Has(7) && got.scope.resumed.size() == 1);
  EXPECT_EQ(got.groups, (std::vector<std::string>{"$share/g/t", "$share/h/t"}));
  EXPECT_EQ(got.trail->tried, (std::vector<shard::ShardAddress>{{1, 3}, {511, 63}}));
  EXPECT_EQ(got.dedup.id, 99u);
  EXPECT_TRUE(got.dedup.repeated);
  EXPECT_EQ(got.retained_at, 123) << "a time that all nodes have to agree on";
}

TEST(LettersTest, OffersToASharedGroup) {
  using shard::GroupAnswer;
  using shard::GroupOffer;
  const GroupOffer sent{5,
                        "$share/g/t",
                        {{MakeMessage(), 99, true}, {MakeMessage(), 0, false}},
                        kThere - 20,
                        GroupOffer::Kind::kAnybody,
                        true};
  const GroupOffer got = Cross(sent);
  EXPECT_TRUE(got.token == 5 && got.group == sent.group && got.kind == sent.kind && got.paced);
  EXPECT_EQ(got.since, kHere - 20);
  ASSERT_EQ(got.entries.size(), 2u);
  EXPECT_TRUE(got.entries[0].dedup_id == 99 && got.entries[0].unwanted && !got.entries[1].unwanted);
  for (const GroupOffer::Entry& entry : got.entries) {
    EXPECT_EQ(entry.message->payload(), std::string_view("\0p", 2));
    EXPECT_EQ(entry.message->expires_at(), kHere - 1'500 + 60'000);
    EXPECT_EQ(entry.message->client_hash(), 78u);
  }
  const std::vector verdicts{GroupAnswer::Verdict::kTaken, GroupAnswer::Verdict::kAbsent};
  EXPECT_EQ(Cross(GroupAnswer{5, verdicts}).verdicts, verdicts);

  Mail bad;
  const std::string record = RecordOf(sent);
  EXPECT_EQ(Judge(record.substr(0, record.size() - 1), &bad), Decoded::kBad);
  EXPECT_EQ(Judge(RecordOf(GroupOffer{5, "t", {}}), &bad), Decoded::kBad);
  EXPECT_EQ(Judge(RecordOf(GroupAnswer{5, verdicts}) + '\4', &bad), Decoded::kBad);
}

TEST(LettersTest, AnswersAndRetainedMessages) {
  shard::PublishDone answer{shard::AnswerToken{5}, true, {}, 9};
  answer.unserved.Add(7);
  const auto done = Cross(std::move(answer));
  EXPECT_EQ(done.token, shard::AnswerToken{5});
  EXPECT_TRUE(done.refused);
  EXPECT_EQ(done.unserved.size(), 1u);
  EXPECT_TRUE(done.unserved.Has(7));
  EXPECT_EQ(done.more, 9);
  const auto retained = Cross(shard::RetainedChange{MakeMessage()});
  EXPECT_EQ(retained.message->received_at(), kThere - 1'500) << "a logical clock is not translated";
  EXPECT_EQ(retained.message->payload(), std::string_view("\0p", 2));
  EXPECT_EQ(retained.message->expiry_seconds(), 60u);
  EXPECT_TRUE(retained.message->retain());
  EXPECT_FALSE(retained.repair);
  EXPECT_TRUE(Cross(shard::RetainedChange{MakeMessage(), true}).repair);
}

TEST(LettersTest, WhatIsSaidOfPartitions) {
  const auto row = Cross(shard::RowChange{9, {4, 1}});
  EXPECT_EQ(row.partition, 9u);
  EXPECT_EQ(row.row, (shard::PartitionRow{4, 1}));
  EXPECT_FALSE(row.serving);
  EXPECT_TRUE(Cross(shard::RowChange{9, {4, 1}, true}).serving);
}

shard::CopiedFrame MakeFrame() {
  shard::CopiedFrame sent;
  sent.partition = 255;
  sent.frame.epoch = 7;
  sent.frame.life = 2;
  sent.frame.sequence = 100;
  sent.frame.chain = UINT64_MAX;
  sent.frame.before = 5;
  sent.frame.complete = 99;
  sent.bytes = std::make_shared<const std::string>("f\0r", 3);
  return sent;
}

TEST(LettersTest, FramesOfALogAndTheirAnswers) {
  const auto got = Cross(MakeFrame());
  EXPECT_EQ(got.partition, 255u);
  EXPECT_EQ(got.frame.epoch, 7u);
  EXPECT_EQ(got.frame.life, 2u);
  EXPECT_EQ(got.frame.sequence, 100u);
  EXPECT_EQ(got.frame.chain, UINT64_MAX);
  EXPECT_EQ(got.frame.before, 5u);
  EXPECT_EQ(got.frame.complete, 99u);
  EXPECT_EQ(*got.bytes, std::string("f\0r", 3));
  shard::CopiedFrame bare = MakeFrame();
  bare.frame.bare = true;
  bare.bytes = nullptr;
  const auto told = Cross(std::move(bare));
  EXPECT_TRUE(told.frame.bare);
  EXPECT_EQ(told.bytes, nullptr);
  const auto answer =
      Cross(shard::CopyAnswer{255, shard::CopyAnswer::Kind::kLacks, UINT64_MAX, {7, 2, 99}});
  EXPECT_EQ(answer.partition, 255u);
  EXPECT_EQ(answer.kind, shard::CopyAnswer::Kind::kLacks);
  EXPECT_EQ(answer.store, UINT64_MAX);
  EXPECT_EQ(answer.answer.epoch, 7u);
  EXPECT_EQ(answer.answer.life, 2u);
  EXPECT_EQ(answer.answer.sequence, 99u);
}

TEST(LettersTest, OfAStatesEndTheReceiverKnowsOnlyWhetherItIsThere) {
  shard::CopiedState sent;
  sent.epoch = 7;
  sent.life = 2;
  sent.part.partition = 3;
  sent.part.first = true;
  sent.part.next = "where the sender goes on";
  sent.part.sequence = 100;
  sent.part.chain = 6;
  sent.part.bytes = std::string("\0s", 2);
  const auto got = Cross(sent);
  EXPECT_EQ(got.epoch, 7u);
  EXPECT_EQ(got.life, 2u);
  EXPECT_EQ(got.part.partition, 3u);
  EXPECT_TRUE(got.part.first);
  EXPECT_FALSE(got.part.next.empty());
  EXPECT_EQ(got.part.sequence, 100u);
  EXPECT_EQ(got.part.chain, 6u);
  EXPECT_EQ(got.part.bytes, std::string("\0s", 2));
  sent.part.next.clear();
  EXPECT_TRUE(Cross(std::move(sent)).part.next.empty());
}

TEST(LettersTest, LargePayloads) {
  const auto payload = std::make_shared<const LargePayload>(std::string(20'000, 'p'));
  EXPECT_EQ(Cross(shard::PayloadWanted{payload->id()}).id, payload->id());
  EXPECT_EQ(Cross(shard::PayloadSent{payload->id(), payload}).payload->bytes(), payload->bytes());
  EXPECT_EQ(Cross(shard::PayloadSent{payload->id(), nullptr}).payload, nullptr);
}

TEST(LettersTest, AClientThatIsGivenBackToItsNode) {
  shard::RelayOpen open;
  open.unread = "x";
  open.login = std::make_unique<auth::Decision>(auth::Decision::Allow({"user", "id"}));
  open.login->resume_hops = 3;
  open.login->resume_will = true;
  open.returned_after = 77;
  const shard::RelayOpen got = Cross(std::move(open));
  EXPECT_EQ(got.returned_after, 77u);
  EXPECT_EQ(got.login->resume_hops, 3);
  EXPECT_TRUE(got.login->resume_will);
}

TEST(LettersTest, Relays) {
  shard::RelayOpen open;
  open.relay = 9;
  open.listener = "main";
  open.listener_index = 3;
  std::array<uint8_t, 16> address{};
  address[15] = 1;
  open.peer = net::PeerAddress(address, 1234);
  open.certificate = std::make_unique<CertificateIdentity>();
  open.certificate->common_name = "device";
  open.certificate->dns_names = {"a", "b"};
  open.accepted_at = kThere - 10;
  open.unread = std::string("\x10\0", 2);
  open.login = std::make_unique<auth::Decision>(auth::Decision::Allow(
      {"user", "id", true, true, 7, *auth::RulesOfClaimText(R"({"pub":["a/#"]})"), 9}, "bye"));
  const shard::RelayOpen got = Cross(std::move(open));
  EXPECT_EQ(got.relay, 9u);
  EXPECT_EQ(got.listener, "main");
  EXPECT_EQ(got.listener_index, 3);
  EXPECT_EQ(got.peer.ToString(), "[::1]:1234");
  ASSERT_NE(got.certificate, nullptr);
  EXPECT_EQ(got.certificate->common_name, "device");
  EXPECT_EQ(got.certificate->dns_names, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(got.accepted_at, kHere - 10);
  EXPECT_EQ(got.unread, std::string("\x10\0", 2));
  const auth::Grant& grant = got.login->grant;
  EXPECT_EQ(std::tie(grant.user_name, grant.client_id, grant.superuser, grant.any_session,
                     grant.expires_at, grant.proof, got.login->data),
            std::make_tuple("user", "id", true, true, 7, 9u, "bye"));
  EXPECT_TRUE(grant.rules->Check({}, auth::kPublish, "a/b").allowed);
  EXPECT_FALSE(grant.rules->Check({}, auth::kPublish, "b").allowed);
  const auto data = Cross(shard::RelayData{9, true, std::string("\0x", 2)});
  EXPECT_TRUE(data.to_owner);
  EXPECT_EQ(data.bytes, std::string("\0x", 2));
  EXPECT_EQ(Cross(shard::RelayCredit{9, false, 100}).bytes, 100u);
  EXPECT_EQ(Cross(shard::RelayCredit{9, true, 0, kNever}).expires_at, kNever);
  const auto end = Cross(shard::RelayEnd{9, true, true});
  EXPECT_TRUE(end.to_owner);
  EXPECT_TRUE(end.gone);
}

// What is wrong with a letter, each time one thing.
class BadLetterTest : public testing::Test {
 protected:
  static Decoded Judge(v1::Letter letter) {
    Mail mail;
    return DecodeLetter(&letter, kSender, kInTable, kHere, &mail);
  }
  // Of one that is right but for what `spoil` does to it.
  template <typename T, typename F>
  static Decoded Spoilt(T sent, F spoil) {
    Mail mail = std::move(sent);
    v1::Letter letter;
    EncodeLetter(&mail, kThere, &letter);
    EXPECT_EQ(Judge(letter), Decoded::kOk);
    spoil(&letter);
    return Judge(letter);
  }
};

TEST_F(BadLetterTest, WhatANewerVersionSaysIsLeftOut) {
  EXPECT_EQ(Judge({}), Decoded::kUnknown);
}

TEST_F(BadLetterTest, RetainedMessages) {
  const auto late = [](v1::Letter* letter) { letter->mutable_retained()->set_time(INT64_MAX); };
  EXPECT_EQ(Spoilt(shard::RetainedChange{MakeMessage()}, late), Decoded::kBad);
  const auto qos = [](v1::Letter* letter) { letter->mutable_retained()->set_qos(3); };
  EXPECT_EQ(Spoilt(shard::RetainedChange{MakeMessage()}, qos), Decoded::kBad);
  v1::Letter digest;
  digest.mutable_retained_digest()->add_buckets(1);
  EXPECT_EQ(Judge(digest), Decoded::kBad) << "too few buckets";
}

TEST_F(BadLetterTest, Partitions) {
  const auto other = [](v1::Letter* letter) { letter->mutable_row_change()->set_node(3); };
  EXPECT_EQ(Spoilt(shard::RowChange{9, {4, 1}}, other), Decoded::kBad) << "not the sender's to say";
}

shard::ForwardedPublish FullPublish() {
  shard::ForwardedPublish publish;
  publish.message = MakeMessage();
  publish.token = shard::AnswerToken{5};
  publish.scope.partitions.Add(200);
  publish.scope.resumed.Add(7);
  publish.groups = {"$share/g/t"};
  publish.trail = std::make_unique<shard::GroupTrail>(shard::GroupTrail{{{1, 3}}});
  publish.dedup = {99, true};
  return publish;
}

TEST(BadRecordTest, Messages) {
  const auto verdict = [](const std::function<void(mqtt::Message::Init*)>& spoil) {
    mqtt::Message::Init init;
    init.topic = "t";
    spoil(&init);
    shard::ForwardedPublish publish;
    publish.message = mqtt::Message::Make(init);
    Mail got;
    return Judge(RecordOf(std::move(publish)), &got);
  };
  EXPECT_EQ(verdict([](auto*) {}), Decoded::kOk);
  shard::ForwardedPublish late = FullPublish();
  late.retained_at = kNever;
  Mail none;
  EXPECT_EQ(Judge(RecordOf(std::move(late)), &none), Decoded::kBad);
  const std::string_view with_nul("a\0b", 3);
  for (const std::string_view topic :
       {std::string_view(), std::string_view("a/#"), std::string_view("\xff"), with_nul})
    EXPECT_EQ(verdict([&](auto* init) { init->topic = topic; }), Decoded::kBad) << topic;
  for (const std::string_view properties : {"\x01",               // cut off
                                            "\x7f",               // there is no such one
                                            "\x23\x01\x01",       // a topic alias
                                            "\x01\x01\x01\x01"})  // twice
    EXPECT_EQ(verdict([&](auto* init) { init->properties = properties; }), Decoded::kBad);
}

TEST(BadRecordTest, GroupsAndPartitions) {
  Mail got;
  const std::string right = RecordOf(FullPublish());
  EXPECT_EQ(Judge(right, &got), Decoded::kOk);
  EXPECT_EQ(Judge(right, &got, 128), Decoded::kBad) << "a partition that there is not";
  for (const char* group : {"$share/g", "t", ""}) {
    shard::ForwardedPublish publish = FullPublish();
    publish.groups = {group};
    EXPECT_EQ(Judge(RecordOf(std::move(publish)), &got), Decoded::kBad) << group;
  }
  shard::PublishDone done{shard::AnswerToken{1}, false, {}, 0};
  done.unserved.Add(200);
  EXPECT_EQ(Judge(RecordOf(std::move(done)), &got, 128), Decoded::kBad);
  EXPECT_EQ(Judge(RecordOf(MakeFrame()), &got, 128), Decoded::kBad);
  shard::CopiedFrame endless = MakeFrame();
  endless.frame.sequence = UINT64_MAX;
  EXPECT_EQ(Judge(RecordOf(std::move(endless)), &got), Decoded::kBad);
  EXPECT_EQ(Judge(RecordOf(shard::CopyAnswer{200, {}, 1, {}}), &got, 128), Decoded::kBad);
  const auto unheard = static_cast<shard::CopyAnswer::Kind>(3);
  EXPECT_EQ(Judge(RecordOf(shard::CopyAnswer{1, unheard, 1, {}}), &got), Decoded::kBad);
}

TEST(BadRecordTest, APayloadWithAnotherName) {
  const auto payload = std::make_shared<const LargePayload>(std::string(20'000, 'p'));
  const LargePayload other(std::string(20'000, 'o'));
  Mail got;
  EXPECT_EQ(Judge(RecordOf(shard::PayloadSent{other.id(), payload}), &got), Decoded::kBad);
}

// Cut anywhere, with a byte too many, or with another value in any byte: nothing may be read beyond
// the end, which the sanitizers see.
TEST(BadRecordTest, DamagedOnes) {
  std::vector<Mail> all;
  all.emplace_back(FullPublish());
  all.emplace_back(shard::PublishDone{shard::AnswerToken{1}, true, {}, 1});
  all.emplace_back(shard::RelayCredit{9, true, 100});
  all.emplace_back(shard::RelayPermit{9, 100, "t", 7, 5, "id", "user", true});
  all.emplace_back(shard::RelayTraffic{9, 1, 20, 4});
  all.emplace_back(shard::RelayEnd{9, true, true});
  all.emplace_back(shard::RouteApplied{9});
  all.emplace_back(shard::CopyAnswer{9, shard::CopyAnswer::Kind::kHas, 3, {1, 2, 3}});
  for (Mail& mail : all) {
    const bool may_be_shorter = std::holds_alternative<shard::ForwardedPublish>(mail);
    const std::string record = RecordOf(std::move(mail));
    Mail got;
    for (size_t size = 0; size < record.size(); ++size) {
      const std::string part = record.substr(0, size);
      const Decoded verdict = Judge(part, &got);
      if (!may_be_shorter) {
        EXPECT_NE(verdict, Decoded::kOk) << size;
      }
    }
    for (size_t at = 2; at < record.size(); ++at) {
      for (const char value : {'\0', '\x7f', '\xff'}) {
        std::string changed = record;
        changed[at] = value;
        (void)Judge(changed, &got);
      }
    }
  }
  Mail got;
  EXPECT_EQ(Judge(RecordOf(shard::RelayCredit{9, true, 100}) + "x", &got), Decoded::kBad);
  EXPECT_EQ(Judge(std::string("\x63\x05", 2), &got), Decoded::kUnknown) << "of a newer version";
}

}  // namespace
}  // namespace skein::cluster
