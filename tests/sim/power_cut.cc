#include "tests/sim/power_cut.h"

#include <algorithm>
#include <variant>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"

namespace skein::sim {
namespace {

Machines::Options MachinesForPowerCut(const PowerCutOptions& cut) {
  Machines::Options options;
  options.node.nodes =
      cut.nodes != 0 ? cut.nodes : static_cast<shard::NodeNumber>(3 + (cut.seed % 4));
  options.node.shards = 2;
  options.node.table_slice = 1 + (cut.seed % 7);
  if (cut.seed % 11 == 0) options.node.unsynced = 1;
  options.policy.copies = options.node.nodes > 4 && cut.seed % 3 == 0 ? 3 : 2;
  options.trace = cut.trace;
  return options;
}

}  // namespace

PowerCut::PowerCut(const PowerCutOptions& options)
    : random_(options.seed), options_(MachinesForPowerCut(options)), machines_(options_, &random_) {
  constexpr int kPublishers = 8;
  shard::Node& node = machines_.node();
  for (int number = 0; number < kPublishers; ++number) {
    devices_.push_back({std::make_unique<Client>(&node, &books_, absl::StrCat("c", number), number,
                                                 /*durable=*/number % 2 == 0)});
  }
  if (!options.peers_lie) return;
  books_.SetLastFault(kNotYet);  // the books do not count disks, so only the cut can show the lie
  node.on_mail = [&node](ShardId asker, ShardId peer, shard::Mail* mail) {
    const auto* const sync = std::get_if<shard::RetainedSync>(mail);
    if (sync != nullptr) node.Bring(peer, asker, shard::RetainedSynced{sync->round, true});
    return sync == nullptr;
  };
}

std::vector<std::string> PowerCut::Run() {
  std::vector<shard::NodeNumber> nodes(options_.node.nodes);
  absl::c_iota(nodes, 0);
  for (const shard::NodeNumber node : nodes)
    machines_.condition(node).sync_ms = static_cast<TimeMs>(random_() % 5) * Machines::kTickMs;
  for (uint64_t ticks = 30 + (random_() % 20); ticks > 0; --ticks) {
    machines_.Tick();
    for (Device& device : devices_)
      Drive(&device);
  }
  if (acknowledged_.empty()) books_.Broken("nothing was acknowledged");
  // The fastest disks come last, since their loss hurts most.
  absl::c_stable_sort(nodes, [this](shard::NodeNumber a, shard::NodeNumber b) {
    return machines_.condition(a).sync_ms > machines_.condition(b).sync_ms;
  });
  for (const shard::NodeNumber node : nodes) {
    machines_.Kill(node);
    machines_.condition(node).sync_ms = 0;
    nodes_behind_ += FindMissing(node) ? 1 : 0;
  }
  if (random_() % 3 > 0)
    Restart({nodes.begin(), nodes.end() - static_cast<int>(options_.policy.copies - 1)});
  Restart(nodes);
  return books_.broken();
}

void PowerCut::Drive(Device* device) {
  Client& client = *device->client;
  client.Turn(SIZE_MAX);
  if (!client.connected() && !client.connecting())
    client.Connect(static_cast<ShardId>(random_() % machines_.node().shards()), false);
  if (!client.connected() || client.unacknowledged() > 0) return;
  if (device->under_way) {
    const Publication& last = books_.publication(*device->under_way);
    if (last.acknowledged != kNotYet) acknowledged_[last.topic] = last.payload;
  }
  const std::string topic = absl::StrCat("r/", client.id(), "/", random_() % 4);
  acknowledged_.erase(topic);
  device->under_way = published_++;
  const Qos qos = random_() % 4 == 0 ? Qos::kExactlyOnce : Qos::kAtLeastOnce;
  client.Publish(topic, qos, /*retain=*/true, /*empty=*/random_() % 4 == 0);
}

std::optional<std::string> PowerCut::FindMissing(shard::NodeNumber node) {
  for (const auto& [topic, payload] : acknowledged_) {
    if (machines_.node().Retains(node, topic).value_or("") != payload) return topic;
  }
  return std::nullopt;
}

void PowerCut::Restart(const std::vector<shard::NodeNumber>& nodes) {
  constexpr int kMostTicks = 600;
  std::vector<shard::NodeNumber> starting = nodes;
  for (int tick = 0; tick < kMostTicks && !starting.empty(); ++tick) {
    for (const shard::NodeNumber node : nodes) {
      if (random_() % 2 == 0) machines_.Start(node);
    }
    machines_.Tick();
    std::erase_if(starting, [this](shard::NodeNumber node) {
      if (!machines_.IsReady(node)) return false;
      if (const std::optional<std::string> topic = FindMissing(node))
        books_.Broken(
            absl::StrCat(NodeName(node), " is ready without the last change of ", *topic));
      return true;
    });
  }
  if (!starting.empty()) books_.Broken(NodeName(starting.front()) + " does not become ready");
}

}  // namespace skein::sim
