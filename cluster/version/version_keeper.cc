#include "cluster/version/version_keeper.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace skein::cluster {

absl::Status CheckSupport(uint32_t version, const std::vector<PeerVersions>& peers) {
  std::vector<std::string> reasons;
  for (const PeerVersions& peer : peers) {
    if (!peer.versions) {
      reasons.push_back(absl::StrCat("node '", peer.node, "' is not linked: start it"));
    } else if (peer.versions->newest < version) {
      reasons.push_back(absl::StrCat("node '", peer.node, "' supports only cluster version ",
                                     peer.versions->newest, ": upgrade it"));
    }
  }
  if (reasons.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrJoin(reasons, "; "));
}

VersionKeeper::VersionKeeper(Options options)
    : options_(std::move(options)),
      current_(std::max(options_.stored.value_or(0), kOldestClusterVersion)),
      new_(!options_.stored && options_.setting == 0),
      stored_(options_.stored.value_or(0)) {}

uint32_t VersionKeeper::initial() const {
  return new_ ? options_.newest : std::max(current(), options_.setting);
}

std::vector<PeerVersions> VersionKeeper::Peers() const {
  return peers_ == nullptr ? std::vector<PeerVersions>() : peers_->Versions();
}

std::optional<uint32_t> VersionKeeper::Committed() const {
  return peers_ == nullptr ? std::nullopt : peers_->Committed();
}

uint32_t VersionKeeper::Reached(const std::vector<PeerVersions>& peers) const {
  if (const std::optional<uint32_t> committed = Committed()) return *committed;
  uint32_t reached = current();
  for (const PeerVersions& peer : peers) {
    if (peer.versions) reached = std::max(reached, peer.versions->current);
  }
  return std::min(reached, options_.newest);
}

// Only a fixed list of new nodes rises to the newest version by itself. With a coordinator, the
// node that formed the cluster has chosen the initial version.
uint32_t VersionKeeper::Wanted(const std::vector<PeerVersions>& peers) const {
  const bool all_new = new_ && std::all_of(peers.begin(), peers.end(), [](const auto& peer) {
                         return peer.versions.has_value();
                       });
  return all_new && !Committed() ? options_.newest : options_.setting;
}

absl::Status VersionKeeper::Adopt(uint32_t version) {
  if (version == stored_) return absl::OkStatus();
  if (absl::Status status = options_.raise_store(version); !status.ok()) return status;
  current_ = stored_ = version;
  options_.log->Log(LogLevel::kInfo, "cluster.version", {{"version", version}});
  return absl::OkStatus();
}

absl::Status VersionKeeper::Raise(uint32_t version) {
  absl::Status status = CheckSupport(version, Peers());
  if (status.ok() && peers_ != nullptr) status = peers_->Commit(version);
  return status.ok() ? Adopt(version) : status;
}

void VersionKeeper::Tick() {
  const MutexLock lock(mutex_);
  const std::vector<PeerVersions> peers = Peers();
  // An empty node beside older members replaces one of them: that is no new installation.
  for (const PeerVersions& peer : peers) {
    if (peer.versions && !peer.versions->new_installation) new_ = false;
  }
  absl::Status status = Adopt(Reached(peers));
  if (const uint32_t wanted = Wanted(peers); status.ok() && wanted > current())
    status = Raise(wanted);
  Report(absl::IsFailedPrecondition(status) ? absl::OkStatus() : status);
}

absl::StatusOr<bool> VersionKeeper::Finalize() {
  const MutexLock lock(mutex_);
  if (current() == options_.newest) return false;
  const absl::Status status = Raise(options_.newest);
  if (status.ok()) return true;
  return absl::Status(status.code(), absl::StrCat("the cluster version stays at ", current(), ": ",
                                                  status.message()));
}

ClusterVersionStatus VersionKeeper::Status() const {
  ClusterVersionStatus status;
  status.current = current();
  status.newest = options_.newest;
  for (const VersionedFeature& feature : kVersionedFeatures) {
    if (feature.version > status.current) status.waiting.push_back(feature.name);
  }
  if (status.current < status.newest)
    status.blocker = std::string(CheckSupport(status.newest, Peers()).message());
  return status;
}

// One line for each change of what holds the version back.
void VersionKeeper::Report(const absl::Status& failure) {
  const ClusterVersionStatus status = Status();
  if (status.current == status.newest) return;
  std::string why = failure.ok() ? status.blocker : std::string(failure.message());
  if (why.empty()) why = "run `skeinmqctl cluster finalize` when you will not go back";
  if (std::exchange(reported_, why) == why) return;
  const std::string waiting = absl::StrJoin(
      status.waiting, ", ", [](std::string* out, std::string_view name) { out->append(name); });
  options_.log->Log(
      LogLevel::kInfo, "cluster.version_waits",
      {{"version", status.current}, {"newest", status.newest}, {"waiting", waiting}, {"why", why}});
}

}  // namespace skein::cluster
