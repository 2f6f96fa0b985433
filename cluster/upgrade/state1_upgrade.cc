#include "cluster/upgrade/state1_upgrade.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/base/status.h"
#include "cluster/coordinator/node_file.h"
#include "cluster/coordinator/shared_state.h"
#include "cluster/upgrade/old_peers.h"
#include "cluster/upgrade/state1.h"

namespace skein::cluster {
namespace {

constexpr const char* kNeedsOldDirectory =
    "etcd has a stopped cluster of skeinmqd 43dda70 under this cluster.name, and this node's data "
    "directory is not one of that cluster's. Start its nodes with this program and their own data "
    "directories first. For a separate cluster set another cluster.name";

constexpr const char* kCannotSeeOldKeys =
    "this node would form a new cluster, but etcd is in use, and cluster.etcd_user may not read "
    "the keys that would show a cluster of skeinmqd 43dda70 under this cluster.name. Let it read "
    "them: `etcdctl role grant-permission ROLE --prefix=true readwrite /skeinmq/CLUSTER/`. This "
    "node has changed nothing, and then goes on by itself";

// Returns why a node with a new data directory has to wait, or an empty string if it may join.
// Until an old node has started, its partitions have no other copy, and a new directory under its
// id would give them up.
std::string WhyNewNodeWaits(const std::string& node, const State1Keys& keys, bool unconverted) {
  const auto text = keys.values.find("state");
  if (text == keys.values.end()) {
    if (keys.denied && keys.revision > 1) return kCannotSeeOldKeys;
    return unconverted ? kNeedsOldDirectory : "";
  }
  const absl::StatusOr<ClusterState> state = ParseState(text->second);
  if (!keys.values.contains("config") || !state.ok()) return "";
  const size_t partitions = CopiesOf(node, *state);
  if (partitions == 0 || state->nodes.at(node).store != 0) return "";
  return absl::StrCat("node '", node, "' has the only copy of ", partitions,
                      " partitions in its old data directory, and this one is new. Start it with "
                      "the old one. If that is lost: `skeinmqctl cluster leave --dead-node ",
                      node, " --lose-sessions` on another node");
}

// The upgrade of a node whose data directory is of state 1.
class DirectoryUpgrade {
 public:
  DirectoryUpgrade(const State1Upgrade& upgrade, NodeFile file, TimeMs now)
      : upgrade_(upgrade), file_(std::move(file)), now_(now) {}

  absl::Status Run(const State1Keys& keys, const std::optional<State1>& old) {
    RETURN_IF_ERROR(Read());
    if (text_.empty()) {
      // Aborted: another node has converted the cluster first.
      if (absl::Status status = Form(keys, old); !status.ok() && !absl::IsAborted(status))
        return status;
      RETURN_IF_ERROR(Read());
      if (text_.empty()) return absl::UnavailableError("the cluster's keys in etcd still change");
    }
    RETURN_IF_ERROR(Check(state_));
    const auto self = state_.nodes.find(upgrade_.node);
    const bool superseded = self != state_.nodes.end() && self->second.store != 0;
    if (superseded && !file_.restored) return file_.Superseded(upgrade_.node);
    // If the node has run since this backup was made, it gets all data from the other copies.
    RETURN_IF_ERROR(superseded ? absl::OkStatus() : Prepare());
    file_.state = text_;
    if (absl::Status status = file_.Save(); !status.ok()) return Final(status);
    upgrade_.log->Log(LogLevel::kInfo, "store.upgraded", {{"data_dir", file_.data_dir}});
    return absl::OkStatus();
  }

 private:
  static absl::Status Final(const absl::Status& status) {
    return absl::FailedPreconditionError(status.message());
  }

  absl::Status Read() {
    ASSIGN_OR_RETURN(text_, upgrade_.store->Read());
    absl::StatusOr<ClusterState> state = text_.empty() ? ClusterState() : ParseState(text_);
    if (state.ok()) state_ = *state;
    return state.status();
  }

  bool IsFromBackups(const ClusterState& state) const {
    return state.id.starts_with(file_.state1_id + "/");
  }

  absl::Status Check(const ClusterState& state) const {
    if (state.id != file_.state1_id && !IsFromBackups(state)) {
      return ForeignDirectoryError(absl::StrCat(
          "data_dir ", file_.data_dir, " belongs to another cluster (", file_.state1_id,
          ") than the one at the coordinator (", state.id, "). ", kKeepDirectory,
          " Check cluster.etcd and cluster.name. If nodes with new data directories have formed "
          "that other cluster: stop them, move their directories aside, and save and remove the "
          "key `state` in etcd"));
    }
    if (state.rows.size() == upgrade_.partitions) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat("the cluster has ", state.rows.size(),
                                                      " partitions, this node is made for ",
                                                      upgrade_.partitions));
  }

  absl::Status Form(const State1Keys& keys, const std::optional<State1>& old) const {
    if (!old && !file_.restored) {
      return absl::FailedPreconditionError(absl::StrCat(
          "data_dir ", file_.data_dir,
          " belongs to a cluster of skeinmqd 43dda70, and the coordinator does not have that "
          "cluster. ",
          kKeepDirectory,
          " Use the cluster.etcd and cluster.name that it had (in the chart: coordinator=etcd). If "
          "etcd has lost its data: stop all nodes, and rename the file `cluster` in each data "
          "directory to `cluster.backup`"));
    }
    RETURN_IF_ERROR(old ? Check(old->state) : absl::OkStatus());
    // Partitions may have moved since a backup: the table in etcd says nothing about it.
    const ClusterState state =
        old && !file_.restored
            ? old->state
            : AwaitBackups(file_.state1_id + "/" + RandomId(), upgrade_.partitions);
    absl::Status status = upgrade_.store->ReplaceState1(keys, NextText(state));
    if (status.ok())
      upgrade_.log->Log(LogLevel::kInfo, "cluster.upgraded", {{"cluster_id", state.id}});
    return status;
  }

  static std::string NextText(ClusterState state) {
    ++state.version;
    return Format(state);
  }

  absl::Status Prepare() {
    const auto used = upgrade_.prepare_store();
    if (!used.ok()) return Final(used.status());
    // Without a restore, sessions in other nodes' partitions are only leftovers of a hand-over.
    if (!file_.restored && !IsFromBackups(state_)) return absl::OkStatus();
    for (int tries = 0; tries < SharedState::kTries; ++tries) {
      if (absl::Status status = Claim(*used); !absl::IsAborted(status)) return status;
      RETURN_IF_ERROR(Read());
      RETURN_IF_ERROR(Check(state_));
    }
    return absl::UnavailableError("the cluster's state changes too often");
  }

  absl::Status Claim(const std::vector<session::PartitionId>& used) {
    ClusterState next = state_;
    ASSIGN_OR_RETURN(const auto taken, ClaimFromBackup(upgrade_.node, used, now_, &next));
    if (!taken.empty() && !file_.restored) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the cluster was formed from a backup, which has older copies of sessions in data_dir ",
          file_.data_dir, ". ", kKeepDirectory,
          " Stop all nodes, save and remove the key `state` in etcd, and rename the file `cluster` "
          "in this "
          "directory to `cluster.backup`. Then start this node first, and the backups afresh"));
    }
    if (!used.empty() && taken.size() == used.size()) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the cluster has gone on without the sessions in data_dir ", file_.data_dir, ". ",
          kKeepDirectory,
          " Restore the backups of all nodes together, or give this node another data_dir"));
    }
    if (next != state_) {
      std::string text = NextText(next);
      RETURN_IF_ERROR(upgrade_.store->Swap(text_, text));
      text_ = std::move(text);
    }
    LogClaim(taken);
    return absl::OkStatus();
  }

  void LogClaim(const std::vector<session::PartitionId>& taken) const {
    if (!taken.empty()) {
      upgrade_.log->Log(
          LogLevel::kError, "backup.partitions_taken",
          {{"partitions", absl::StrJoin(taken, ",")},
           {"text",
            "another node has these partitions, so their sessions in this node's "
            "backup are not restored; they moved while or after the backup was made"}});
    }
    if (!IsFromBackups(state_)) return;
    upgrade_.log->Log(
        LogLevel::kWarn, "backup.awaits_nodes",
        {{"text",
          "a backup of 43dda70 does not say how many nodes there were. Partitions "
          "without sessions stay offline: when the backups of all nodes have started, "
          "run `skeinmqctl cluster recover --lose-newer`"}});
  }

  const State1Upgrade& upgrade_;
  NodeFile file_;
  const TimeMs now_;
  std::string text_;  // as the store has it
  ClusterState state_;
};

}  // namespace

absl::StatusOr<std::string> State1Upgrade::Step(TimeMs now) const {
  NodeFile file{data_dir};
  RETURN_IF_ERROR(file.Load());
  if (!file.state.empty()) return "";
  ASSIGN_OR_RETURN(const State1Keys keys, store->ReadState1());
  ASSIGN_OR_RETURN(const std::optional<State1> old, ParseState1(keys, now));
  if (old.has_value() && !old->running.empty()) return OldNodesRun(old->running);
  if (file.state1_id.empty()) return WhyNewNodeWaits(node, keys, old.has_value());
  if (keys.denied) {
    return absl::FailedPreconditionError(
        "to convert the cluster of skeinmqd 43dda70, cluster.etcd_user has to read and write all "
        "keys below /skeinmq/CLUSTER/, as it did before; nothing was changed");
  }
  RETURN_IF_ERROR(DirectoryUpgrade(*this, std::move(file), now).Run(keys, old));
  return "";
}

}  // namespace skein::cluster
