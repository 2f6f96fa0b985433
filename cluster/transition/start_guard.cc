#include "cluster/transition/start_guard.h"

#include <algorithm>
#include <filesystem>
#include <span>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/base/status.h"
#include "storage/rocksdb/damage.h"
#include "storage/rocksdb/inspect.h"
#include "storage/rocksdb/kept_note.h"
#include "storage/rocksdb/waiting_store.h"

namespace skein::cluster {
namespace {

absl::Status RefuseStart(const std::string& loss, const std::string& remedy) {
  return absl::AbortedError(absl::StrCat(
      "this start would strand ", loss, ": ", remedy,
      ". Nothing was changed. To accept the loss, start once with --lose-sessions (the key "
      "cluster.lose_sessions)"));
}

void EndSessions(std::span<const session::SessionKey> keys, storage::Store* store) {
  constexpr size_t kAtOnce = 4'096;
  storage::WaitingStore waiting(store);
  for (size_t at = 0; at < keys.size(); at += kAtOnce)
    waiting.End(keys.subspan(at, std::min(kAtOnce, keys.size() - at)));
}

bool HasEntry(const std::string& folder, const char* name) {
  std::error_code error;
  return std::filesystem::exists(std::filesystem::path(folder) / name, error);
}

}  // namespace

StartGuard::StartGuard(Options options) : options_(std::move(options)) {
  file_.data_dir = options_.data_dir;
  if (options_.peers.size() < 2) return;
  next_ = {options_.node, options_.peers};
  absl::c_sort(next_.peers);
}

absl::Status StartGuard::Load() {
  // Only a node with a coordinator needs this file, and then Coordinator::Join() reports damage.
  had_coordinator_ = !file_.Load().ok() || !file_.state.empty() || !file_.state1_id.empty();
  state_ = ParseState(file_.state).value_or(ClusterState());
  next_.state_version = state_.version;
  ASSIGN_OR_RETURN(last_, PeersFile::Load(options_.data_dir));
  if (last_ && last_->state_version != state_.version) last_.reset();
  return absl::OkStatus();
}

absl::Status StartGuard::Check() {
  if (options_.data_dir.empty()) return absl::OkStatus();
  RETURN_IF_ERROR(storage::FinishSettingAside(options_.data_dir));
  RETURN_IF_ERROR(Load());
  if (!file_.has_data) return absl::OkStatus();
  if (options_.has_coordinator) return CheckWithCoordinator();
  // A single node may read any backup or set-aside store. No process has locked those yet.
  const bool is_copy = !last_ && (file_.restored || !HasEntry(options_.data_dir, "LOCK"));
  if (last_ == next_ || (is_copy && next_.peers.empty())) return absl::OkStatus();
  return CheckOwners();
}

absl::Status StartGuard::CheckWithCoordinator() {
  // A node that forms a cluster with its data owns all partitions, as a single node does.
  if (!had_coordinator_) return last_ && !last_->peers.empty() ? CheckOwners() : absl::OkStatus();
  if (last_ && !file_.restored && !storage::IsMarkedDamaged(options_.data_dir)) {
    ASSIGN_OR_RETURN(const Stranding all, CountAll());
    ran_alone_ = all.in_use();
  }
  return CheckNodeId();
}

// The cluster would go on waiting for the former id, and take this store for an outdated one.
absl::Status StartGuard::CheckNodeId() {
  std::string former;
  for (const auto& [name, node] : state_.nodes) {
    if (node.store != file_.written_by) continue;
    if (name == options_.node) return absl::OkStatus();
    if (CopiesOf(name, state_) > 0) former = name;
  }
  if (former.empty()) return absl::OkStatus();
  return OnForeignDirectory(
      absl::StrCat("data_dir ", options_.data_dir, " belongs to node '", former,
                   "', but node.id is '", options_.node, "'. Set node.id to '", former,
                   "'. To rename a node, run `skeinmqctl cluster leave` on it first"));
}

Owners StartGuard::FormerOwners() const {
  if (last_) return OwnersInList(last_->node, last_->peers, options_.partitions);
  if (state_.rows.size() == options_.partitions) return OwnersInState(state_, file_.written_by);
  return had_coordinator_ ? Owners(options_.partitions, kUnknownNode) : Owners();
}

std::string StartGuard::Remedy() const {
  const std::string folder = "data_dir " + options_.data_dir;
  if (!last_ && had_coordinator_) {
    return folder +
           " belongs to a cluster with a coordinator. Set cluster.etcd or cluster.kubernetes as "
           "before. To shrink to one node, run `skeinmqctl cluster leave` on the others first";
  }
  if (last_ && !last_->peers.empty()) {
    return absl::StrCat(folder, " last ran as node '", last_->node, "' of the list ",
                        absl::StrJoin(last_->peers, ","),
                        ", and the sessions of a fixed list cannot move. Set node.id and "
                        "cluster.peers as before");
  }
  return absl::StrCat(folder, " last ran alone", last_ ? "" : " or with another list",
                      ", and cluster.peers moves no sessions. Start the node as before. A single "
                      "node grows without loss with cluster.etcd or cluster.kubernetes; see "
                      "'Grow from one node to three' in docs/clustering.md");
}

absl::Status StartGuard::CheckOwners() {
  ASSIGN_OR_RETURN(
      const Stranding stranding,
      Count(FormerOwners(), OwnersInList(next_.node, next_.peers, options_.partitions)));
  std::vector<std::string> losses;
  if (stranding.any()) losses.push_back(stranding.Describe());
  if (!storage::CheckNoOutboxPages(options_.data_dir).ok())
    losses.push_back("the messages in " + storage::OutboxFolder(options_.data_dir));
  // Sessions spread evenly, so a node without any takes its former peers to have none either.
  const std::string taken = stranding.DescribeTaken();
  if (!taken.empty() && (stranding.in_use() || options_.has_queues)) losses.push_back(taken);
  if (const std::string loss = absl::StrJoin(losses, ", and "); !loss.empty())
    return options_.lose_sessions ? GiveUp(stranding, loss) : RefuseStart(loss, Remedy());
  if (!taken.empty()) {
    options_.log->Log(LogLevel::kWarn, "cluster.peers_changed",
                      {{"text", "this node stores no session, and starts without " + taken}});
  }
  if (stranding.to_end().empty()) return absl::OkStatus();
  return options_.with_store([&stranding](storage::Store* store) {
    EndSessions(stranding.to_end(), store);
    return absl::OkStatus();
  });
}

absl::StatusOr<Stranding> StartGuard::Count(Owners before, Owners after) const {
  auto view = storage::StoreView::Open(options_.data_dir);
  if (!view.ok() || (*view)->running() || (*view)->partitions() != options_.partitions) {
    // The store's own errors have the remedies. It also completes an interrupted first start.
    RETURN_IF_ERROR(options_.with_store([](storage::Store*) { return absl::OkStatus(); }));
    view = storage::StoreView::Open(options_.data_dir);
    RETURN_IF_ERROR(view.status());
  }
  Stranding stranding(std::move(before), std::move(after), options_.now);
  for (session::PartitionId partition = 0; partition < options_.partitions; ++partition)
    (*view)->ForEachSession(partition, [&stranding](const auto& image) { stranding.Add(image); });
  return stranding;
}

absl::StatusOr<Stranding> StartGuard::CountAll() const {
  return Count({}, Owners(options_.partitions, kUnknownNode));
}

// After a crash the next start repeats what is left, since the files are changed last.
absl::Status StartGuard::GiveUp(const Stranding& stranding, const std::string& loss) {
  std::string saved_to;
  RETURN_IF_ERROR(options_.with_store([&](storage::Store* store) -> absl::Status {
    ASSIGN_OR_RETURN(saved_to, store->backups()->SetAside([] {}));
    LogLoss(loss, saved_to);
    EndSessions(stranding.to_end(), store);
    return storage::ForgetAllKept(store->database());
  }));
  next_.state_version = 0;
  return file_.MoveToBackup(saved_to);
}

// True for the directory of a single node that has stored nothing, as after a package's first
// start.
bool StartGuard::IsUnused() const {
  const std::string& folder = options_.data_dir;
  if (had_coordinator_ || (last_ && !last_->peers.empty()) || !HasEntry(folder, "FORMAT") ||
      storage::IsMarkedDamaged(folder) || !storage::CheckNoOutboxPages(folder).ok())
    return false;
  if (const absl::StatusOr<Stranding> all = CountAll(); !all.ok() || all->any()) return false;
  const auto view = storage::StoreView::Open(folder);
  if (!view.ok()) return false;
  const absl::StatusOr<storage::RetainedSummary> retained = (*view)->SummarizeRetained();
  bool in_use = !retained.ok() || retained->messages > 0;
  const auto note = [&in_use](const session::StoredEntry& entry) {
    in_use |= entry.name.kind != EntryKind::kCatalogHead &&
              entry.name.kind != EntryKind::kPresenceNumbers;
  };
  (*view)->ForEachEntry(session::kNodeEntries, note);
  for (session::PartitionId partition = 0; partition < options_.partitions; ++partition)
    (*view)->ForEachEntry(partition, note);
  return !in_use;
}

absl::Status StartGuard::OnForeignDirectory(const std::string& why) {
  if (IsUnused()) {
    ASSIGN_OR_RETURN(const std::string saved_to,
                     storage::SetStoreAside(options_.data_dir, options_.now));
    options_.log->Log(LogLevel::kInfo, "cluster.store_unused", {{"saved_to", saved_to}});
    return absl::OkStatus();
  }
  std::string loss = "all sessions";
  if (HasEntry(options_.data_dir, "FORMAT") && !storage::IsMarkedDamaged(options_.data_dir)) {
    if (const absl::StatusOr<Stranding> all = CountAll(); all.ok()) loss = all->Describe();
  }
  loss += ", and this node's users and retained messages";
  if (!options_.lose_sessions) return RefuseStart(loss, why);
  ASSIGN_OR_RETURN(const std::string saved_to,
                   storage::SetStoreAside(options_.data_dir, options_.now));
  LogLoss(loss, saved_to);
  ran_alone_ = false;
  return absl::OkStatus();
}

void StartGuard::LogLoss(const std::string& loss, const std::string& saved_to) {
  lost_ = true;
  options_.log->Log(LogLevel::kError, "cluster.sessions_lost",
                    {{"lost", loss}, {"saved_to", saved_to}});
}

void StartGuard::WarnOfNeedlessConsent() const {
  if (options_.lose_sessions && !lost_) {
    options_.log->Log(LogLevel::kWarn, "config.warning",
                      {{"text",
                        "cluster.lose_sessions: this start does not need it; remove it, or a "
                        "later mistake in the cluster's settings will end sessions"}});
  }
}

absl::Status StartGuard::Record() const {
  if (options_.data_dir.empty() || options_.has_coordinator || last_ == next_)
    return absl::OkStatus();
  return next_.Save(options_.data_dir);
}

}  // namespace skein::cluster
