// What the machines write into the FaultLog.
#include <utility>

#include "absl/algorithm/container.h"
#include "tests/sim/machine.h"
#include "tests/sim/machines.h"

namespace skein::sim {
namespace {

bool IsImpaired(const Machines::Condition& is) {
  return !is.reaches_store || is.full || is.sync_ms != 0 || is.bytes_a_second != 0 ||
         is.largest_packet != 0 ||
         absl::c_any_of(is.loss_percent, [](int percent) { return percent > 0; });
}

}  // namespace

FaultLog::Node Machines::Describe(const Machine& machine) const {
  const shard::NodeNumber self = machine.number;
  const auto entry = store_.nodes.find(NodeName(self));
  const bool member = entry != store_.nodes.end() && entry->second.counted();
  FaultLog::Node node{.runs = Runs(self),
                      .serves = Serves(self),
                      .drains = Runs(self) && (machine.drain || machine.retired || !member),
                      .reaches_store = !Runs(self) || machine.is.reaches_store};
  for (shard::NodeNumber peer = 0; peer < nodes(); ++peer) {
    node.links.push_back(peer == self ? node.runs
                                      : node_->Sees(self, peer) && node_->Sees(peer, self) &&
                                            CarriesMail(self, peer) && CarriesMail(peer, self));
  }
  node.owners.assign(kPartitions, shard::kNoNode);
  for (size_t partition = 0; partition < machine.known.rows.size(); ++partition)
    node.owners[partition] = machine.known.rows[partition].row.owner;
  return node;
}

void Machines::Log() {
  if (std::exchange(logged_version_, store_.version) != store_.version) {
    logged_partitions_.clear();
    for (const auto& wanted : WantedBy(store_, options_.policy, now())) {
      const shard::NodeNumber owner = store_.rows[logged_partitions_.size()].row.owner;
      logged_partitions_.push_back({owner, !wanted.empty() && wanted.front() != owner});
    }
  }
  FaultLog::State state{.partitions = logged_partitions_};
  state.nodes.reserve(nodes());
  for (const auto& machine : machines_) {
    state.nodes.push_back(Describe(*machine));
    state.impaired |= IsImpaired(machine->is);
  }
  log_.Record(now(), state, [this](size_t node, size_t partition) {
    return absl::c_all_of(ShardsOf(static_cast<shard::NodeNumber>(node)), [&](ShardId shard) {
      return node_->core(shard).state().cluster.IsOpen(
          static_cast<session::PartitionId>(partition));
    });
  });
}

}  // namespace skein::sim
