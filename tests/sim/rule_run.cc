#include "tests/sim/rule_run.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/world_options.h"

namespace skein::sim {
namespace {

constexpr const char* kRuleName = "echo";

}  // namespace

RuleRun::Running::Running(RuleRun* run, ShardId at)
    : queue(&run->node_, &run->random_, /*internal=*/true, at),
      dead(&run->node_, &run->random_, /*internal=*/true, at),
      local(run->spec_.value(), run->limits_, &run->tally_),
      rule(run->spec_.value(), &local, &run->sent_rows_,
           [](const mqtt::Message&) { return absl::OkStatus(); }) {
  queue.Open();
  dead.Open();
  local.Open(&rule, {}, run->node_.now());
}

RuleRun::RuleRun(Machines* machines, Books* books, uint64_t seed)
    : machines_(*machines), books_(*books), node_(machines->node()), random_(seed) {}

void RuleRun::Step() {
  Rest();
  if (OneIn(spec_ ? 150 : 20)) Change();
  if (!writer_.accepted() || !OneIn(3)) return;
  ++sent_;
  writer_.Send(testing_support::EncodePublish({.topic = "in/0",
                                               .payload = std::to_string(sent_),
                                               .qos = Qos::kAtLeastOnce,
                                               .packet_id = sent_}));
}

void RuleRun::Change() {
  running_.reset();
  if (spec_ && OneIn(3)) {
    spec_.reset();
    owed_after_.reset();
    for (ShardId shard = 0; shard < node_.shards(); ++shard) {
      session::Lsn ignored = {};
      if (!machines_.Serves(shard / kWorldShards)) continue;
      node_.core(shard).desk().EndSession(connectors::QueueIdOf(kRuleName), &ignored);
      node_.core(shard).desk().EndSession(connectors::DeadIdOf(kRuleName), &ignored);
    }
    return;
  }
  connectors::Spec& spec = spec_.emplace();
  spec.name = kRuleName;
  spec.type = connectors::Type::kRepublish;
  spec.from = {"in/+"};
  spec.select = absl::StrCat("SELECT 'out/", random_() % 2, "' AS topic, payload FROM messages");
  spec.publish_to = {"out/+"};
  spec.window = OneIn(2) ? 4 : 100;
}

void RuleRun::Serve(shard::StreamClient* client) {
  client->Read();
  const auto at = static_cast<ShardId>(random_() % node_.shards());
  if (!client->open() && machines_.Serves(at / kWorldShards)) client->Connect(at);
}

void RuleRun::Rest() {
  Serve(&writer_);
  for (const testing_support::ServerPacket& puback : writer_.TakePubacks()) {
    if (puback.reason < 0x80) acknowledged_.insert(puback.packet_id);
  }
  Serve(&auditor_);
  for (const shard::StreamClient::Message& result : auditor_.TakeMessages())
    results_.insert(static_cast<PacketId>(std::stoul(result.payload)));
  audits_ |= auditor_.suback() && auditor_.suback()->reasons.at(0) < 0x80;
  if (!std::exchange(asked_, auditor_.accepted()) && asked_ && !audits_)
    auditor_.Subscribe("out/+");
  if (spec_) RunRule();
}

void RuleRun::RunRule() {
  if (running_ && !running_->local.failure().ok()) running_.reset();
  if (!running_) {
    const session::PartitionId partition = node_.PartitionOf(connectors::QueueIdOf(kRuleName));
    const shard::NodeNumber owner = node_.OwnerOf(partition);
    if (owner == shard::kNoNode || !machines_.Serves(owner) || !OneIn(4)) return;
    running_.emplace(this, static_cast<ShardId>(owner * kWorldShards + partition % kWorldShards));
  }
  auto& [queue, dead, local, rule, begun] = *running_;
  queue.Read(&local.queue(), node_.now(), true);
  dead.Read(&local.dead(), node_.now(), true);
  if (!local.failure().ok()) return;
  begun |= local.settled();
  if (begun) rule.Run(node_.now(), /*sending=*/true);
  if (begun && audits_ && !owed_after_) owed_after_ = sent_;
  queue.Write(&local.queue());
  dead.Write(&local.dead());
}

void RuleRun::Judge() {
  for (const PacketId number : acknowledged_) {
    if (!owed_after_ || number <= *owed_after_) continue;
    if (!results_.contains(number))
      return books_.Broken(absl::StrCat("the rule has given no result for message ", number));
    ++judged_;
  }
}

}  // namespace skein::sim
