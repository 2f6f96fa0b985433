#include "cmd/skeinmqctl/cluster_status.h"

#include <algorithm>
#include <ostream>

#include "absl/strings/str_join.h"
#include "cmd/skeinmqctl/differences.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

std::string SettledText(const ops::Cluster& status) {
  return status.settled ? "yes" : "no: " + UnsettledText(status);
}

std::string RebalanceText(const ops::Cluster& status) {
  const ops::RebalanceStatus& rebalance = status.rebalance;
  return CellOf(rebalance.state) + (rebalance.automatic() ? " (auto)" : "") +
         (rebalance.reason.empty() ? "" : ": " + CellOf(rebalance.reason));
}

void PrintClusterSummary(const ops::Cluster& status, std::ostream& out) {
  std::string coordinator = CellOf(status.coordinator);
  if (status.coordinator == ops::CoordinatorKind::kEtcd ||
      status.coordinator == ops::CoordinatorKind::kKubernetes)
    coordinator +=
        status.lease.value_or(false) ? ", connected" : ", NOT connected, or marked offline";
  PrintRows({{"node", CellOf(status.node)},
             {"state", CellOf(status.state) + (status.ready ? ", ready" : ", not ready")},
             {"cluster", CellOf(status.cluster)},
             {"coordinator", coordinator},
             {"partitions", CellOf(status.partitions) + ", " + CellOf(status.moving) +
                                " on the way from here to other nodes"},
             {"copies", CellOf(status.copies) + " a partition"},
             {"version", CellOf(status.version)},
             {"formats", "cluster version " + CellOf(status.cluster_version)},
             {"settled", SettledText(status)},
             {"rebalance", RebalanceText(status)}},
            out);
}

void PrintClusterMembers(const std::vector<ops::Member>& members, std::ostream& out) {
  using Row = ops::Member;
  const auto link = [](const Row& row) -> std::string {
    if (row.self) return "self";
    return row.linked ? "up" : "down";
  };
  Columns<Row> columns = {{"NODE", &Row::node},
                          {"STATE", &Row::state},
                          {"LINK", link},
                          {"PARTITIONS", &Row::partitions},
                          {"ADDRESS", &Row::address}};
  const auto is_set = [](const auto& text) { return text.has_value(); };
  if (std::ranges::any_of(members, is_set, &Row::zone)) columns.emplace_back("ZONE", &Row::zone);
  if (std::ranges::any_of(members, is_set, &Row::machine))
    columns.emplace_back("MACHINE", &Row::machine);
  columns.emplace_back("SOCKETS", &Row::sockets);
  PrintTable(members, columns, out);
}

// What an operator has to know, the worst first.
void PrintRisks(const ops::Cluster& status, std::ostream& out) {
  const auto tell = [&out](const auto& field, const char* label, const std::string& text) {
    const std::string value = CellOf(field);
    if (value != "0" && value != "-") out << "\n" << label << value << text << "\n";
  };
  tell(status.not_ready, "NOT READY: ", ".");
  tell(status.unfit, "UNFIT: this node stays only since the cluster cannot do without it: ", ".");
  if (status.clock_disputed.value_or(false))
    out << "\nCLOCKS DISAGREE: no session or message expires on this node until they are "
           "synchronized.\n";
  for (const ops::Member& member : status.members) {
    if (member.reason)
      out << "\n" << CellOf(member.node) << " is offline: " << CellOf(member.reason) << ".\n";
  }
  tell(status.offline, "OFFLINE: ",
       " partitions have no copy on a living node, and their durable clients are refused.\n"
       "Start the nodes that are offline" +
           std::string(status.coordinator == ops::CoordinatorKind::kFixed
                           ? "."
                           : "; if their disks are lost: `skeinmqctl cluster recover`."));
  if (status.needed_nodes)
    out << "NEEDED: their copies are on " << absl::StrJoin(*status.needed_nodes, ", ") << ".\n";
  tell(status.below_min, "REFUSING: ",
       " partitions have fewer copies than cluster.min_copies (" + CellOf(status.min_copies) +
           "), and messages for them are refused.");
  tell(status.at_risk, "AT RISK: ",
       " partitions have had fewer than " + CellOf(status.copies) + " copies since " +
           CellOf(status.at_risk_since) +
           ".\nThe next failure may take their sessions offline; `skeinmqctl cluster copies` lists "
           "them.");
  if (status.missing_copies)
    out << "WHY: " << absl::StrJoin(*status.missing_copies, ".\nWHY: ") << ".\n";
  tell(status.on_one_machine, "ON ONE MACHINE: ",
       " partitions have all their copies on one machine, and go offline with it.\n"
       "Run the nodes on at least two machines, and set node.machine on all of them.");
  tell(status.coordinator_error, "NO FAILOVER until the coordinator is back: ", "");
  for (const ops::Member& member : status.members) {
    if (!member.slow_disk.value_or(false) || !member.sync_micros) continue;
    out << "\nSLOW DISK: " << CellOf(member.node) << " takes " << *member.sync_micros / 1'000
        << " ms a sync, much longer than its peers.\n";
  }
  PrintDifferingSettings(status.differing_settings, "\nSETTINGS DIFFER: ", out);
}

void PrintUnfinalized(const ops::Cluster& status, std::ostream& out) {
  if (status.waiting_for_finalize.empty()) return;
  const std::string blocked = CellOf(status.finalize_blocked);
  out << "\nNOT FINALIZED: these wait for cluster version " << CellOf(status.newest_cluster_version)
      << ": " << absl::StrJoin(status.waiting_for_finalize, ", ") << ".\n"
      << (blocked == "-" ? "`skeinmqctl cluster finalize` raises it; then there is no way back."
                         : "It cannot be raised yet: " + blocked + ".")
      << "\n";
}

}  // namespace

void PrintClusterStatus(const ops::Cluster& status, std::ostream& out) {
  PrintClusterSummary(status, out);
  out << "\n";
  PrintClusterMembers(status.members, out);
  PrintRisks(status, out);
  PrintUnfinalized(status, out);
}

std::string UnsettledText(const ops::Cluster& status) {
  return absl::StrJoin(status.unsettled, "; ");
}

}  // namespace skein::ctl
