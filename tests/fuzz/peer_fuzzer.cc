// Fuzz target of what nodes say to each other: a peer that says anything.
//
// Purpose: no record may end the process, or take from a node what is its own. Input: a byte whose
// bits say which of the peer's shards sends the first record, the second and so on; then records as
// on the wire. They are judged and brought to the shards of a node that has clients, durable
// sessions, a shared group and retained messages; the first that makes no sense ends the link. The
// peer's own shards are there when the link comes up, then it is lies only. Limits: kMostRecords.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/base/check.h"
#include "cluster/wire/records.h"
#include "skein/cluster/v1/peer.pb.h"
#include "tests/fuzz/message_mutator.h"
#include "tests/support/client_packets.h"
#include "tests/unit/shard/harness.h"

namespace skein::fuzz {
namespace {

using mqtt::PropertyId;
using shard::Decoded;
using shard::Node;
using testing_support::PropertyBlock;

constexpr size_t kMostRecords = 64;
constexpr size_t kSizeBytes = sizeof(uint32_t);
// Kind and receiver of a record; of that kind are those with a v1::Letter in them.
constexpr size_t kHeadBytes = 2;
constexpr char kLetter = 0;
constexpr shard::NodeNumber kLiar = 1;

// What stands behind the first byte; an incomplete one at the end is left out.
std::vector<std::string> SplitRecords(std::string_view bytes) {
  std::vector<std::string> records;
  while (bytes.size() >= kSizeBytes && records.size() < kMostRecords) {
    uint32_t size = 0;
    std::memcpy(&size, bytes.data(), sizeof size);
    bytes.remove_prefix(kSizeBytes);
    if (size > bytes.size()) break;
    records.emplace_back(bytes.substr(0, size));
    bytes.remove_prefix(size);
  }
  return records;
}

shard::NodeOptions TwoNodes() {
  shard::NodeOptions options;
  options.nodes = 2;
  options.shards = 2;
  options.digest_interval_ms = 10'000;
  return options;
}

// A client id whose session belongs to node 0, at its shard 0.
std::string OwnId() {
  for (int i = 0;; ++i) {
    std::string id = "own" + std::to_string(i);
    if (shard::clients::PartitionOf(id, 256) % 4 == 0) return id;
  }
}

class Victim {
 public:
  Victim() : node_(TwoNodes()) {
    node_.on_refusal = [](const std::string& /*why*/) {};
    Connect("", 0);
    Connect(id_, 1'000);
    node_.Settle();
    // From now on it hears only what the input says, and nobody hears what it is answered.
    node_.on_mail = [](ShardId from, ShardId to, shard::Mail*) { return from / 2 == to / 2; };
  }

  // False: the link has ended.
  bool Hear(ShardId from, std::string_view record) {
    ShardId to = 0;
    shard::Mail mail;
    std::string why;
    switch (cluster::DecodeRecord(record, kLiar, 256, node_.now(), &shared_, &to, &mail, &why)) {
      case Decoded::kBad:
        node_.Lose(0, kLiar);
        return false;
      case Decoded::kUnknown:
        return true;
      case Decoded::kOk:
        if (to >= 2) return false;
        // PeerLinks puts routes in its place; the input has them as letters.
        if (std::holds_alternative<shard::RouteMarker>(mail)) return true;
        node_.Bring(static_cast<ShardId>(2 + from), to, std::move(mail));
        node_.Step();
        return true;
    }
    return false;
  }

  void Finish() {
    for (int second = 0; second < 20; ++second) {
      node_.Sneak(1'000);
      node_.Step();
    }
    SKEIN_CHECK(node_.OwnerOf(shard::clients::PartitionOf(id_, 256)) == 0);
    SKEIN_CHECK(node_.core(0).state().sessions.Find(id_) != nullptr) << "a peer has taken it";
  }

 private:
  void Connect(const std::string& id, uint32_t expiry) {
    testing_support::ConnectOptions options;
    options.version = mqtt::ProtocolVersion::k5;
    options.client_id = id;
    options.properties =
        PropertyBlock().FourByte(PropertyId::kSessionExpiryInterval, expiry).bytes();
    const int link = node_.Open();
    node_.Feed(link, testing_support::EncodeConnect(options));
    node_.Settle();
    uint16_t packet_id = 0;
    for (const char* filter : {"#", "t/+", "$share/g/t/#"}) {
      testing_support::FilterOptions wanted;
      wanted.filter = filter;
      wanted.qos = Qos::kExactlyOnce;
      node_.Feed(link, testing_support::EncodeSubscribe(options.version, ++packet_id, {wanted}));
    }
  }

  const std::string id_ = OwnId();
  shard::SharedMessages shared_;
  Node node_;
};

}  // namespace
}  // namespace skein::fuzz

// For libFuzzer. Changes a field where bytes that are changed at random would not be a message.
extern "C" __attribute__((weak)) size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t most);
extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t most, unsigned seed) {
  using skein::fuzz::kHeadBytes;
  std::minstd_rand random(seed);
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  std::vector<std::string> records = skein::fuzz::SplitRecords(input.substr(size > 0 ? 1 : 0));
  if (records.empty() || random() % 4 == 0) return LLVMFuzzerMutate(data, size, most);
  std::string& record = records[random() % records.size()];
  if (record.size() >= kHeadBytes && record[0] == skein::fuzz::kLetter) {
    skein::cluster::v1::Letter letter;
    letter.ParseFromArray(record.data() + kHeadBytes, static_cast<int>(record.size() - kHeadBytes));
    skein::fuzz::ChangeSomething(&letter, &random);
    record = record.substr(0, kHeadBytes) + letter.SerializeAsString();
  } else {
    const size_t before = record.size();
    record.resize(before + 64);
    record.resize(
        LLVMFuzzerMutate(reinterpret_cast<uint8_t*>(record.data()), before, record.size()));
  }
  std::string output(input.substr(0, 1));
  for (const std::string& each : records) {
    const auto bytes = static_cast<uint32_t>(each.size());
    output.append(reinterpret_cast<const char*>(&bytes), sizeof bytes).append(each);
  }
  if (output.size() > most) return size;
  std::copy(output.begin(), output.end(), data);
  return output.size();
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  skein::fuzz::Victim victim;
  int turn = 0;
  for (const std::string& record : skein::fuzz::SplitRecords(input.substr(1))) {
    const auto from = static_cast<skein::ShardId>(data[0] >> turn++ % 8 & 1);
    if (!victim.Hear(from, record)) break;
  }
  victim.Finish();
  return 0;
}
