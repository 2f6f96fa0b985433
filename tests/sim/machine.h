// One simulated machine: its process, what its disk has beside the shards' stores, its links' ends.
//
// Purpose: private to Machines, which changes it. It is its shards' way to the membership core, and
// that core's log. Thread: confined to the run.
#pragma once

#include <algorithm>
#include <iostream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/coordinator/node_drain.h"
#include "tests/sim/lossy_flow.h"
#include "tests/sim/machines.h"

namespace skein::sim {

class Machines::Machine final : public shard::Placement, public Logger {
 public:
  // One end of a link.
  struct End {
    cluster::PeerLink link;
    bool wanted = true;
    uint64_t life = 1;  // of the peer, on the last link; 0: there was none
    TimeMs dead_since = kNever;
    LossyFlow mail = {};  // to the peer
    LossyFlow pings = {};
    int64_t credit = 0;           // bytes of mail that the link can still carry in this round
    TimeMs stuck_since = kNever;  // mail waits behind a packet that is too large
    uint64_t carried = 0;         // bytes of mail
    int64_t padding = 0;          // of a probe, ahead of the mail

    void CarryPadding() {
      const int64_t bytes = std::clamp<int64_t>(credit, 0, padding);
      padding -= bytes;
      credit -= bytes;
      carried += static_cast<uint64_t>(bytes);
    }
  };

  Machine(shard::NodeNumber own, const Machines* all) : number(own), all_(*all) {}

  void Ask(session::PartitionId partition, const replication::Change& change) override {
    core->Ask(partition, change);
  }
  void ReportLag(shard::NodeNumber node, TimeMs ms) override {
    lagging.push_back(node);
    if (all_.options_.flaw != Flaw::kIgnoresDisk) core->OnLag(node, ms);
  }
  void ReportOrphan(session::PartitionId partition, uint64_t log_end) override {
    core->OnOrphan(partition, all_.options_.flaw == Flaw::kEmptyInherits ? 0 : log_end);
  }
  void ReportRefusing() override { core->OnRefusing(); }
  void ReportReverted() override { core->OnReverted(); }
  // As PeerLinks::MeasureSendQueues(), with the mail of all shards on one connection.
  void MeasureSendQueue(const Machine& peer) {
    End& end = ends[peer.number];
    const TimeMs now = all_.now();
    net::SendQueue queue{end.carried, static_cast<uint64_t>(end.padding)};
    for (const ShardId from : all_.ShardsOf(number)) {
      for (const ShardId to : all_.ShardsOf(peer.number))
        queue.waiting += all_.node_->WaitingBytes(from, to);
    }
    if (end.link.up && all_.Passes(*this, peer) && all_.options_.flaw != Flaw::kIgnoresClogs)
      clogs[peer.number].Add(static_cast<uint32_t>(end.link.up_since), 0, queue, now);
    end.link.clog = clogs[peer.number].Judge(now);
  }
  bool acts() const { return core.has_value() && !is.stalled; }

  const shard::NodeNumber number;
  Condition is;
  cluster::ClusterState known;
  std::optional<cluster::MembershipCore> core;  // none: no process runs
  cluster::NodeReport report;
  std::vector<End> ends;                   // by peer
  std::vector<cluster::LossMeter> losses;  // by peer
  std::vector<cluster::ClogMeter> clogs;   // by peer
  std::vector<shard::NodeNumber> lagging;
  uint64_t life = 1;
  std::pair<uint64_t, cluster::ClusterState> photographed;  // life and known
  bool damaged = false;
  uint32_t evictions = 0;
  TimeMs start_at = kNever;
  TimeMs resumed_at = 0;
  TimeMs sync_began = kNever;
  std::optional<cluster::NodeDrain> drain;  // since SIGTERM
  TimeMs end_at = kNever;                   // its shards stop; the process ends then at the latest
  bool retired = false;

 protected:
  void Write(LogLevel /*level*/, std::string_view event,
             std::initializer_list<LogField> fields) override {
    if (!all_.options_.trace) return;
    std::cout << "      " << all_.now() << "  " << NodeName(number) << ": " << event;
    for (const LogField& field : fields)
      std::visit([&](const auto& value) { std::cout << " " << field.key << "=" << value; },
                 field.value);
    std::cout << "\n";
  }

 private:
  const Machines& all_;
};

}  // namespace skein::sim
