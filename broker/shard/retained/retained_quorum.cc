#include "broker/shard/retained/retained_quorum.h"

#include <string_view>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/container/inlined_vector.h"

namespace skein::shard::retained {

void RetainedQuorum::Await(PublicationId number, session::PartitionId will_partition) {
  if (!open_) open_ = MakeRound();
  tracker_.Await(number);
  open_->waiters.push_back({number, will_partition});
  open_->lsn = journal_.last();
  busy_ = true;
}

bool RetainedQuorum::NeedsStartingDisks() const {
  size_t disks = feed_.leaving() ? 0 : 1;
  for (const ShardAddress partner : cluster_.partners())
    disks += cluster_.other(partner).skipped ? 0 : 1;
  return disks < std::max(2U, env_.options.min_copies);
}

// A peer without `retained_syncs` answers the publish itself after its sync, so it is not asked.
RetainedQuorum::Round RetainedQuorum::MakeRound() const {
  Round round;
  round.awaited.push_back(cluster_.self());
  const bool needs_skipped = NeedsStartingDisks();
  for (const ShardAddress partner : cluster_.partners()) {
    const ClusterMap::Other& other = cluster_.other(partner);
    round.needs_all |= !other.retained_syncs;
    if (other.retained_syncs && (!other.skipped || needs_skipped)) round.awaited.push_back(partner);
  }
  return round;
}

void RetainedQuorum::BeginLeave() {
  if (feed_.leaving()) return;
  feed_.SetLeaving();
  if (env_.options.id != 0) return;
  const PublicationId number = tracker_.Open({}, 0);
  tracker_.Find(number)->done = [this](bool) { env_.ports.progress->peers_synced = true; };
  Round round;
  round.waiters.push_back({number});
  round.needs_all = true;
  for (const ShardAddress shard : cluster_.others()) {
    if (cluster_.other(shard).retained_syncs) round.awaited.push_back(shard);
  }
  Ask(std::move(round));
  Release(last_number_);
}

void RetainedQuorum::Ask(Round round) {
  // Numbers begin anywhere, like those of publications, so an answer to an earlier process is lost.
  last_number_ = std::max(last_number_ + 1, static_cast<uint64_t>(round.waiters.front().number));
  for (const ShardAddress shard : round.awaited) {
    if (shard != cluster_.self() && cluster_.IsUp(shard))
      mail_.To(shard).emplace_back(RetainedSync{last_number_});
  }
  rounds_.emplace(last_number_, std::move(round));
}

void RetainedQuorum::AskForOpenRound() {
  if (!open_) return;
  Round round = *std::exchange(open_, std::nullopt);
  const auto spare = absl::c_stable_partition(round.awaited, [&](ShardAddress shard) {
    return shard == cluster_.self() || KeepsWillOf(round, shard);
  });
  if (spare != round.awaited.end() && NeedsNoSpare(round)) {
    round.spare.assign(spare, round.awaited.end());
    round.awaited.erase(spare, round.awaited.end());
  }
  Ask(std::move(round));
}

bool RetainedQuorum::KeepsWillOf(const Round& round, ShardAddress shard) const {
  return absl::c_any_of(round.waiters, [&](const Waiter& waiter) {
    return waiter.will_partition != kNoPartition &&
           cluster_.IsInSync(waiter.will_partition, shard.node());
  });
}

bool RetainedQuorum::NeedsNoSpare(const Round& round) const {
  if (round.needs_all) return false;
  std::vector<ShardAddress> asked = round.synced;
  asked.insert(asked.end(), round.awaited.begin(), round.awaited.end());
  std::vector<ShardAddress> all = asked;
  all.insert(all.end(), round.spare.begin(), round.spare.end());
  const auto has_enough = [&](const Waiter& waiter) {
    if (waiter.will_partition == kNoPartition) return false;
    std::vector<ShardAddress> keepers = asked;
    std::erase_if(keepers, [&](ShardAddress shard) {
      return !cluster_.IsInSync(waiter.will_partition, shard.node());
    });
    return keepers.size() >= disks_ && CoversSites(keepers, all);
  };
  return absl::c_all_of(round.waiters, has_enough) &&
         absl::c_none_of(round.spare,
                         [&](ShardAddress shard) { return KeepsWillOf(round, shard); });
}

void RetainedQuorum::AskSpare(uint64_t number, Round* round) {
  for (const ShardAddress shard : std::exchange(round->spare, {})) {
    round->awaited.push_back(shard);
    mail_.To(shard).emplace_back(RetainedSync{number});
  }
}

// Journal::durable() would also wait for the copies of earlier records on other nodes.
bool RetainedQuorum::Run() {
  AskForOpenRound();
  const session::Lsn synced = journal_.store().durable();
  auto next = rounds_.upper_bound(synced_here_);
  for (; next != rounds_.end() && next->second.lsn <= synced;
       next = rounds_.upper_bound(synced_here_)) {
    synced_here_ = next->first;
    OnMail(cluster_.self(), {synced_here_, !feed_.leaving()});
  }
  busy_ = open_ || next != rounds_.end();
  return open_.has_value();
}

void RetainedQuorum::OnMail(ShardAddress from, const RetainedSynced& answer) {
  const auto found = rounds_.find(answer.round);
  if (found == rounds_.end() || std::erase(found->second.awaited, from) == 0) return;
  if (answer.counts) found->second.synced.push_back(from);
  Release(answer.round);
}

void RetainedQuorum::OnPeerDown(NodeNumber peer) {
  AskForOpenRound();
  const auto is_lost = [peer](ShardAddress shard) { return shard.node() == peer; };
  std::vector<uint64_t> changed;
  for (auto& [number, round] : rounds_) {
    std::erase_if(round.spare, is_lost);
    if (std::erase_if(round.awaited, is_lost) + std::erase_if(round.synced, is_lost) == 0) continue;
    changed.push_back(number);
    // This node may be the one that is cut off, and must not settle for its own disk then.
    for (const Waiter& waiter : round.waiters)
      doubtful_.AddIfInDoubt(waiter.number);
  }
  for (const uint64_t number : changed)
    Release(number);
}

void RetainedQuorum::Release(uint64_t number) {
  Round& round = rounds_.at(number);
  if (!round.spare.empty() && !NeedsNoSpare(round)) AskSpare(number, &round);
  if (!HasEnoughDisks(round)) return;
  std::vector<PublicationId> released;
  std::erase_if(round.waiters, [&](const Waiter& waiter) {
    const auto keeps_will = [&](ShardAddress shard) {
      return cluster_.IsInSync(waiter.will_partition, shard.node());
    };
    if (waiter.will_partition != kNoPartition && absl::c_any_of(round.awaited, keeps_will))
      return false;
    released.push_back(waiter.number);
    return true;
  });
  if (round.waiters.empty()) rounds_.erase(number);
  for (const PublicationId publication : released)
    tracker_.Answered(publication, false);
}

bool RetainedQuorum::HasEnoughDisks(const Round& round) const {
  if (round.awaited.empty()) return true;
  if (round.needs_all || round.synced.size() < disks_) return false;
  std::vector<ShardAddress> all = round.synced;
  all.insert(all.end(), round.awaited.begin(), round.awaited.end());
  return CoversSites(round.synced, all);
}

bool RetainedQuorum::CoversSites(const std::vector<ShardAddress>& some,
                                 const std::vector<ShardAddress>& all) const {
  return CountSites(some, &Site::zone) == CountSites(all, &Site::zone) &&
         CountSites(some, &Site::machine) == CountSites(all, &Site::machine);
}

size_t RetainedQuorum::CountSites(const std::vector<ShardAddress>& shards,
                                  std::string Site::*name) const {
  absl::InlinedVector<std::string_view, 5> names;
  for (const ShardAddress shard : shards) {
    const std::string_view each = cluster_.SiteOf(shard.node()).*name;
    if (each.empty() || !absl::c_linear_search(names, each)) names.push_back(each);
    if (names.size() == disks_) break;
  }
  return names.size();
}

}  // namespace skein::shard::retained
