#include "broker/shard/partition/row_proposer.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"

namespace skein::shard::partition {

using replication::Copy;

bool RowProposer::Check(LocalCopy* copy) {
  if (!copy->replica.owner()) return CheckOwner(copy);
  if (!copy->proposal.open()) Propose(copy, NextChange(copy));
  return copy->replica.in_doubt() || !copy->IsWhole() ||
         absl::c_any_of(copy->followers, [&](const Follower& each) {
           return cluster_.IsUp(each.node) && (each.needs_snapshot || !copy->IsInSync(each.node));
         });
}

RowProposer::MaybeChange RowProposer::NextChange(LocalCopy* copy) {
  const bool stuck = IsStuck(copy);
  if (const std::optional<Copy> adding = copy->proposal.adding) {
    const Follower* const learner = copy->FindFollower(adding->node);
    if (learner != nullptr && learner->begun() && !learner->needs_snapshot) {
      MaybeChange add = copy->replica.Add(*adding);
      if (add || !stuck) return add;
    }
    copy->proposal.adding.reset();
  }
  // It was asked for by an earlier life, or has come to nothing.
  if (copy->replica.in_doubt()) return copy->replica.Take(copy->placed.row);
  if (MaybeChange drop = DropFailed(copy, stuck)) return drop;
  if (MaybeChange drop = DropSpare(copy)) return drop;
  return AddLearner(copy);
}

bool RowProposer::IsStuck(LocalCopy* copy) const {
  const uint64_t at = copy->IsWhole() ? UINT64_MAX : copy->replica.complete();
  if (std::exchange(copy->stuck_at, at) != at || copy->IsWhole()) copy->stuck_since = env_.now;
  return env_.now - copy->stuck_since >= kCopySilenceMs;
}

// Only the copy of a node that is no member is dropped, and only once it misses a frame.
RowProposer::MaybeChange RowProposer::DropFailed(LocalCopy* copy, bool stuck) {
  const replication::Copies& in_sync = copy->placed.row.in_sync;
  for (const Copy& each : in_sync) {
    const Follower* const follower = copy->FindFollower(each.node);
    if (follower != nullptr && follower->needs_snapshot) return DropAndCount(copy, each);
  }
  for (const Copy& each : copy->replica.Behind()) {
    const bool out = cluster_.IsGone(each.node) || (stuck && cluster_.IsEvicted(each.node));
    if (out && in_sync.size() > env_.options.min_copies) return DropAndCount(copy, each);
    if (stuck && !out) env_.ports.placement->ReportLag(each.node, env_.now - copy->stuck_since);
  }
  return std::nullopt;
}

RowProposer::MaybeChange RowProposer::DropAndCount(LocalCopy* copy, Copy failed) {
  MaybeChange drop = copy->replica.Drop(failed);
  if (drop && !cluster_.HasStoppedAsPlanned(failed.node)) env_.stats.copies_dropped.Add();
  return drop;
}

RowProposer::MaybeChange RowProposer::DropSpare(LocalCopy* copy) {
  const std::vector<NodeNumber>& wanted = copy->placed.wanted;
  const auto has_it = [&](NodeNumber node) {
    return node == env_.options.node || (copy->IsInSync(node) && cluster_.IsUp(node));
  };
  if (wanted.size() < env_.options.min_copies || !absl::c_all_of(wanted, has_it))
    return std::nullopt;
  for (const Copy& each : copy->placed.row.in_sync) {
    if (each.node != env_.options.node && !absl::c_linear_search(wanted, each.node))
      return copy->replica.Drop(each);
  }
  return std::nullopt;
}

RowProposer::MaybeChange RowProposer::AddLearner(LocalCopy* copy) {
  for (const NodeNumber node : copy->placed.wanted) {
    const Copy learner{node, copy->replica.HeardOf(node)};
    if (learner.store == 0 || copy->replica.Counts(node) || cluster_.IsEvicted(node)) continue;
    copy->proposal.adding = learner;
    copy->stuck_since = env_.now;
    return copy->replica.Add(learner);
  }
  return std::nullopt;
}

// Any copy in sync can take over from an owner that is gone; the first in order tries first.
bool RowProposer::CheckOwner(LocalCopy* copy) {
  const replication::Row& row = copy->placed.row;
  TimeMs& since = copy->proposal.owner_gone_since;
  if (!row.Has(table_.self()) || !cluster_.IsGone(row.owner)) {
    since = kNever;
    return false;
  }
  since = std::min(since, env_.now);
  const auto rank = [&wanted = copy->placed.wanted](NodeNumber node) {
    return std::pair(absl::c_find(wanted, node), node);
  };
  const auto before = absl::c_count_if(row.in_sync, [&](const Copy& each) {
    return rank(each.node) < rank(env_.options.node) && !cluster_.IsGone(each.node);
  });
  if (!copy->proposal.open() && env_.now - since >= before * kNextTakerMs &&
      env_.now >= copy->take_at) {
    constexpr TimeMs kRetakeMs = 200;
    copy->take_at = env_.now + kRetakeMs;
    Propose(copy, copy->replica.Take(row));
  }
  return true;
}

NodeNumber RowProposer::HeirOf(const LocalCopy& copy) const {
  if (!copy.replica.owner() || copy.placed.wanted.empty() || copy.proposal.adding) return kNoNode;
  const NodeNumber heir = copy.placed.wanted.front();
  return copy.IsInSync(heir) && cluster_.IsUp(heir) ? heir : kNoNode;
}

bool RowProposer::Give(LocalCopy* copy, NodeNumber to) {
  if (copy->proposal.open()) return false;
  MaybeChange change = copy->replica.Give(to);
  if (!change) return false;
  copy->proposal.given_to = to;
  Propose(copy, std::move(change));
  return true;
}

void RowProposer::Propose(LocalCopy* copy, MaybeChange change) {
  if (!change && !copy->proposal.adding) return;
  copy->proposal.change = std::move(change);
  table_.Note(copy);
  AskIfNoted(copy);
}

void RowProposer::AskIfNoted(LocalCopy* copy) {
  if (!copy->proposal.change || !table_.IsNoted(*copy)) return;
  copy->proposal.asked = true;
  env_.ports.placement->Ask(copy->id, *std::exchange(copy->proposal.change, std::nullopt));
}

}  // namespace skein::shard::partition
