#include "tests/sim/schedule_run.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/world_options.h"

namespace skein::sim {

void ScheduleRun::Step() {
  Rest();
  if (!audits_ || !writer_.accepted() || !OneIn(2)) return;
  if (sent_.empty() || OneIn(2)) {
    Send(absl::StrCat("due/", random_() % 8), OneIn(4) ? "" : absl::StrCat("id-", sent_.size()));
    return;
  }
  const auto number =
      static_cast<PacketId>(sent_.size() - (random_() % std::min<size_t>(sent_.size(), 20)));
  Sent& earlier = sent_.at(number);
  if (earlier.id.empty() || earlier.acknowledged_at == kNever || earlier.replacement != 0 ||
      earlier.may_be_withdrawn)
    return;
  if (OneIn(2)) {
    // Another connection's message could overtake it in an outbox.
    if (earlier.connection == connection_) earlier.replacement = Send(earlier.topic, earlier.id);
    return;
  }
  const session::PartitionId partition =
      shard::schedule::PartitionOfTopic(earlier.topic, Machines::kPartitions);
  const shard::NodeNumber owner = node_.OwnerOf(partition);
  if (order_.report != nullptr || owner == shard::kNoNode) return;
  earlier.may_be_withdrawn = true;
  order_ = {number, static_cast<ShardId>((owner * kWorldShards) + (partition % kWorldShards)),
            std::make_shared<shard::inspect::PendingReport>()};
}

PacketId ScheduleRun::Send(std::string topic, std::string id) {
  const auto number = static_cast<PacketId>(sent_.size() + 1);
  const TimeMs seconds = static_cast<TimeMs>(random_() % 7);
  testing_support::PropertyBlock properties;
  if (!id.empty()) properties.Text(mqtt::PropertyId::kCorrelationData, id);
  writer_.Send(
      testing_support::EncodePublish({.topic = absl::StrCat("$delayed/", seconds, "/", topic),
                                      .payload = std::to_string(number),
                                      .qos = Qos::kAtLeastOnce,
                                      .packet_id = number,
                                      .properties = properties.bytes()}));
  sent_[number] = {std::move(topic), std::move(id), node_.now() + (seconds * 1'000), connection_};
  return number;
}

void ScheduleRun::Withdraw() {
  if (!machines_.Serves(order_.shard / kWorldShards)) return;
  Sent& sent = sent_.at(order_.message);
  const shard::inspect::PendingQuery query{.id = sent.id, .withdraws = true, .patience_ms = 60'000};
  if (node_.core(order_.shard).scheduled_scans().Step(query, order_.report) !=
      shard::inspect::Question::Left::kNothing)
    return;
  sent.may_be_withdrawn = order_.report->withdrawn > 0;
  if (sent.may_be_withdrawn) sent.withdrawn_at = node_.now();
  order_ = {};
}

bool ScheduleRun::Serve(shard::StreamClient* client) {
  client->Read();
  const auto at = static_cast<ShardId>(random_() % node_.shards());
  if (client->open() || !machines_.Serves(at / kWorldShards)) return false;
  client->Connect(at);
  return true;
}

void ScheduleRun::Rest() {
  connection_ += Serve(&writer_) ? 1 : 0;
  for (const testing_support::ServerPacket& puback : writer_.TakePubacks()) {
    if (puback.reason < 0x80) sent_.at(puback.packet_id).acknowledged_at = node_.now();
  }
  Serve(&auditor_);
  for (const shard::StreamClient::Message& message : auditor_.TakeMessages()) {
    Sent& sent = sent_.at(static_cast<PacketId>(std::stoul(message.payload)));
    sent.arrived = true;
    if (node_.now() < sent.due || message.topic != sent.topic)
      books_.Broken("scheduled message " + message.payload + " is early, or has another topic");
  }
  audits_ |= auditor_.suback() && auditor_.suback()->reasons.at(0) < 0x80;
  if (!std::exchange(asked_, auditor_.accepted()) && asked_ && !audits_)
    auditor_.Subscribe("due/+");
  if (order_.report != nullptr) Withdraw();
}

const char* ScheduleRun::Judge(const Sent& sent) {
  const TimeMs replaced_at =
      sent.replacement == 0 ? kNever : sent_.at(sent.replacement).acknowledged_at;
  counts_.arrived += sent.arrived ? 1 : 0;
  counts_.replaced += replaced_at < sent.due ? 1 : 0;
  counts_.withdrawn += sent.withdrawn_at < sent.due ? 1 : 0;
  // An outbox acknowledges a message before its partition has it.
  if (sent.arrived && std::min(replaced_at, sent.withdrawn_at) < sent.due && !books_.outbox_used())
    return "has come, although it was replaced or withdrawn";
  const bool succeeded =
      sent.replacement != 0 && (replaced_at != kNever || sent_.at(sent.replacement).arrived);
  const bool owed = sent.acknowledged_at != kNever && !sent.may_be_withdrawn && !succeeded;
  return owed && !sent.arrived ? "has never come" : nullptr;
}

void ScheduleRun::Judge() {
  for (const auto& [number, sent] : sent_) {
    if (const char* const wrong = Judge(sent))
      books_.Broken(absl::StrCat("scheduled message ", number, " to ", sent.topic, " ", wrong));
  }
  for (ShardId shard = 0; shard < node_.shards(); ++shard) {
    if (node_.stats(shard).scheduled_messages.value() != 0)
      books_.Broken(absl::StrCat("shard ", shard, " still counts scheduled messages"));
  }
}

}  // namespace skein::sim
