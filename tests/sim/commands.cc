#include "tests/sim/commands.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/mqtt/codec.h"
#include "tests/support/client_packets.h"

namespace skein::sim {
namespace {

using mqtt::PacketType;
using mqtt::PropertyId;
using testing_support::EncodeClientAck;

constexpr uint64_t kReceivers = 4;
constexpr uint64_t kDurableQueue = 4;
constexpr uint64_t kTransientQueue = 5;
constexpr const char* kAuditor = "auditor";

}  // namespace

void Commands::Configure(shard::NodeOptions* options) {
  options->receipt_filters = {"cmd/+"};
  options->queues = {{.name = "durable", .from = "cmd/4", .max_messages = 8},
                     {.name = "transient", .from = "cmd/5"}};
  options->queue_rules = {
      {.client_id = "d0", .max_queued_messages = 3, .queue_drop = QueueDrop::kOldest},
      {.client_id = "d1", .max_queued_messages = 3, .queue_drop = QueueDrop::kNewest}};
}

Commands::Commands(Machines* machines, Books* books, uint64_t seed)
    : machines_(*machines),
      books_(*books),
      node_(machines->node()),
      random_(seed),
      parties_{{"d0", "cmd/0"},
               {"d1", "cmd/1"},
               {"d2", "cmd/2"},
               {"d3", "cmd/3", 2},
               {"w0", "$queue/durable"},
               {"w1", "$queue/durable"},
               {"w2", "$queue/transient", 0},
               {"relayed", ""},
               {"local", "", 0},
               {kAuditor, "$events/receipts/#"}} {
  for (int round = 0; round < 3; ++round) {
    Rest();
    node_.Settle();
  }
}

void Commands::Connect(Party* party, bool clean) {
  const auto at = static_cast<ShardId>(random_() % node_.shards());
  if (!machines_.Serves(NodeOf(at))) return;
  testing_support::PropertyBlock properties;
  properties.FourByte(PropertyId::kSessionExpiryInterval, party->expiry_s);
  if (party->id != kAuditor) properties.TwoByte(PropertyId::kReceiveMaximum, 2);
  party->link = node_.Open(at);
  // A sender repeats nothing, so a second copy of a command is the broker's doing.
  node_.Feed(party->link,
             testing_support::EncodeConnect(
                 {.clean_start = clean || party->filter.empty() || party->expiry_s == 0,
                  .keep_alive = 0,
                  .client_id = party->id,
                  .properties = properties.bytes()}));
}

void Commands::Drop(Party* party) {
  if (party->link < 0) return;
  party->accepted = false;  // it sees what has arrived, and answers none of it
  const int link = std::exchange(party->link, -1);
  const std::string bytes = std::exchange(party->unread, {}) + node_.link(link).output;
  std::string_view rest = bytes;
  while (const auto packet = testing_support::TakeServerPacket(&rest, mqtt::ProtocolVersion::k5))
    OnPacket(party, *packet);
  node_.Drop(link);
}

void Commands::Read(Party* party) {
  if (party->link < 0) return;
  if (node_.link(party->link).closed()) return Drop(party);
  party->unread += std::exchange(node_.link(party->link).output, {});
  std::string_view rest = party->unread;
  while (mqtt::NextFrame(rest, UINT32_MAX).status != mqtt::FrameStatus::kNeedMore)
    OnPacket(party, testing_support::TakeServerPacket(&rest, mqtt::ProtocolVersion::k5).value());
  party->unread.erase(0, party->unread.size() - rest.size());
}

void Commands::OnPacket(Party* party, const testing_support::ServerPacket& packet) {
  const auto answer = [&](PacketType type) {
    if (party->accepted) node_.Feed(party->link, EncodeClientAck(type, packet.packet_id));
  };
  if (packet.reason >= 0x80) return;
  switch (packet.type) {
    case PacketType::kConnack:
      party->accepted = party->link >= 0;
      if (!party->accepted || party->filter.empty()) return;
      return node_.Feed(party->link,
                        testing_support::EncodeSubscribe(mqtt::ProtocolVersion::k5, 1,
                                                         {{party->filter, Qos::kExactlyOnce}}));
    case PacketType::kPublish:
      if (party->id == kAuditor) {
        const std::string number = nlohmann::json::parse(packet.payload)["user_properties"][0][1];
        Command& command = commands_.at(std::stoi(number));
        if (command.receipts.insert(packet.payload).second)
          command.may_repeat = command.receiver == kTransientQueue ||
                               (command.receiver == kDurableQueue &&
                                books_.FailuresSince(command.sent) >= command.failures_to_repeat);
      } else {
        commands_.at(std::stoi(packet.payload)).seen = true;
      }
      return answer(packet.qos == Qos::kExactlyOnce ? PacketType::kPubrec : PacketType::kPuback);
    case PacketType::kPubrel:
      return answer(PacketType::kPubcomp);
    case PacketType::kPubrec:
      answer(PacketType::kPubrel);
      [[fallthrough]];
    case PacketType::kPuback:
      commands_.at(packet.packet_id).confirmed = true;
      commands_.at(packet.packet_id).under_way.to = node_.now();
      return;
    default:
      return;
  }
}

void Commands::Send(const Party& sender) {
  const auto number = static_cast<PacketId>(commands_.size() + 1);
  const bool expires = OneIn(4);
  const uint64_t receiver = commands_[number].receiver = random_() % (kTransientQueue + 1);
  const std::string topic = "cmd/" + std::to_string(receiver);
  commands_[number].sent = books_.Next();
  commands_[number].under_way.from = node_.now();
  commands_[number].failures_to_repeat = machines_.IsWhole(node_.nodes()) ? 2 : 1;
  const bool once = OneIn(4);
  commands_[number].text =
      absl::StrCat("command ", number, " of ", sender.id, " to ", topic, once ? ", QoS 2" : "",
                   expires ? ", expiring" : "", ", at ", node_.now());
  testing_support::PropertyBlock properties;
  properties.User("number", std::to_string(number));
  if (expires) properties.FourByte(PropertyId::kMessageExpiryInterval, 1);
  node_.Feed(sender.link,
             testing_support::EncodePublish({.topic = topic,
                                             .payload = std::to_string(number),
                                             .qos = once ? Qos::kExactlyOnce : Qos::kAtLeastOnce,
                                             .packet_id = number,
                                             .properties = properties.bytes()}));
}

void Commands::Operate() {
  if (order_.peek == nullptr) order_.shard = static_cast<ShardId>(random_() % node_.shards());
  if (!machines_.Serves(NodeOf(order_.shard))) return;
  shard::Core& core = node_.core(order_.shard);
  if (order_.peek == nullptr) {
    bool busy = false;
    order_.client_id = parties_[random_() % kReceivers].id;
    order_.peek = core.desk().PeekQueue(order_.client_id, 4, &busy);
    if (order_.peek != nullptr) order_.queue = core.state().sessions.Find(order_.client_id)->key;
  } else if (order_.withdrawal != nullptr) {
    if (!core.withdrawals().IsDone(*order_.withdrawal)) return;
    commands_.at(order_.command).withdrawn |=
        order_.withdrawal->state == shard::receipts::Withdrawal::State::kWithdrawn;
    order_ = {};
  } else if (order_.peek->done) {
    const auto& messages = order_.peek->messages;
    const auto* const entry = messages.empty() ? nullptr : &messages[random_() % messages.size()];
    if (entry == nullptr || entry->released) {
      order_ = {};
      return;
    }
    order_.command = std::stoi(std::string(entry->message->payload()));
    order_.withdrawal = core.withdrawals().Begin(
        order_.client_id,
        shard::receipts::MessageId(order_.queue, entry->sequence, *entry->message));
  }
}

void Commands::Step() {
  for (Party& party : parties_) {
    const bool sends = party.filter.empty();
    if (party.link < 0) {
      if (OneIn(sends ? 3 : 40)) Connect(&party, party.filter.starts_with("cmd/") && OneIn(3));
    } else if (OneIn(sends ? 200 : 60)) {
      Drop(&party);
    } else if (OneIn(3)) {
      Read(&party);
      if (sends && party.accepted) Send(party);
    }
  }
  Operate();
}

void Commands::Rest() {
  for (Party& party : parties_) {
    if (party.link < 0) Connect(&party, false);
    Read(&party);
  }
}

std::string Commands::WhatIsWrong(const Command& command) {
  if (command.receipts.size() > 1 && !command.may_repeat) return "has several outcomes";
  if (command.receipts.empty()) {
    // A transient worker gets a job before it is durable.
    const bool stored = command.seen && command.receiver != kTransientQueue;
    // A node that starts while sessions are unavailable omits `no_subscriber`.
    const bool owed = stored || command.withdrawn ||
                      (command.confirmed && !machines_.log().HadUnknownSessions(command.under_way));
    return owed ? "has no outcome" : "";
  }
  const auto receipt = nlohmann::json::parse(*command.receipts.begin());
  const std::string outcome = receipt["outcome"];
  outcomes_.insert(outcome);
  if (!ids_.insert(receipt["id"].get<std::string>()).second) return "has the id of another";
  if (outcome == "acknowledged" && !command.seen) return "has not reached its device";
  if (command.seen && receipt["sent"] == false) return "has reached its device";
  if (command.withdrawn && outcome != "withdrawn") return "was withdrawn";
  return "";
}

void Commands::Judge() {
  for (const auto& [number, command] : commands_) {
    const std::string wrong = WhatIsWrong(command);
    if (wrong.empty()) continue;
    books_.Broken(command.text + (command.seen ? ", seen, " : ", ") + wrong + " " +
                  absl::StrJoin(command.receipts, " "));
  }
  for (Party& party : parties_)
    Drop(&party);
}

}  // namespace skein::sim
