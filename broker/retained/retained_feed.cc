#include "broker/retained/retained_feed.h"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "absl/algorithm/container.h"
#include "broker/auth/topic_rules.h"
#include "broker/base/time_text.h"
#include "broker/routing/retained_scan.h"

namespace skein::shard::retained {

void RetainedFeed::OnPeerUp(NodeNumber peer) {
  OnPeerDown(peer);
  if (env_.options.id != 0) return;
  if (comparisons_.size() <= peer) comparisons_.resize(peer + size_t{1});
  comparisons_[peer] = std::make_unique<Comparison>();
  NoteAwaited();
  TellDigest(peer);
}

void RetainedFeed::OnPeerDown(NodeNumber peer) {
  std::erase_if(snapshots_, [peer](const Snapshot& each) { return each.peer == peer; });
  if (peer < comparisons_.size()) comparisons_[peer].reset();
  links_changed_at_ = env_.now;
  if (env_.options.id == 0) NoteAwaited();
}

void RetainedFeed::NoteAwaited() {
  env_.ports.progress->lacks_retained =
      absl::c_any_of(comparisons_, [](const auto& each) { return each && each->awaited; });
}

void RetainedFeed::TellDigest(NodeNumber peer) {
  mail_.To(cluster_.PartnerAt(peer))
      .emplace_back(RetainedDigestMail{
          std::make_unique<RetainedDigest>(env_.ports.retained->Digest(env_.now))});
}

bool RetainedFeed::Sends(NodeNumber peer) const {
  return std::any_of(snapshots_.begin(), snapshots_.end(),
                     [peer](const Snapshot& each) { return each.peer == peer; });
}

// Who is still being told what it lacks would only find that it lacks it.
void RetainedFeed::TellDigests() {
  tell_at_ = NextTelling();
  for (NodeNumber peer = 0; peer < comparisons_.size(); ++peer) {
    if (comparisons_[peer] != nullptr && !comparisons_[peer]->first && !Sends(peer))
      TellDigest(peer);
  }
  if (env_.now >= warn_at_) WarnOfForgotten();
}

void RetainedFeed::WarnOfForgotten() {
  const TimeMs until = env_.ports.retained->stats().removals_forgotten_until;
  if (std::exchange(forgotten_until_, until) == until) return;
  warn_at_ = env_.now + kWarnMs;
  env_.Log(LogLevel::kWarn, "retained.deletions_forgotten", {{"until", TimeText(until)}});
}

void RetainedFeed::OnMail(ShardAddress from, const RetainedDigestMail& digest) {
  const RetainedDigest& theirs = *digest.digest;
  const NodeNumber peer = from.node();
  if (peer >= comparisons_.size() || comparisons_[peer] == nullptr) return;
  Comparison& comparison = *comparisons_[peer];
  const bool first = std::exchange(comparison.first, false);
  if (!first && std::exchange(comparison.awaited, false)) return NoteAwaited();
  if (Sends(peer)) return;
  // To the later of the two times, if that is not far ahead of our clock.
  const bool ahead = theirs.as_of > env_.now + kClockSkewMs;
  const RetainedDigest ours =
      env_.ports.retained->Digest(ahead ? env_.now : std::max(env_.now, theirs.as_of));
  if (!first && ours.as_of != theirs.as_of) return;
  RetainedBuckets differ;
  for (size_t bucket = 0; bucket < ours.buckets.size(); ++bucket) {
    uint32_t& times = comparison.times[bucket];
    if (ours.buckets[bucket] == theirs.buckets[bucket]) {
      times = 0;
    } else if (first) {
      differ.set(bucket);
    } else {
      ++times;
      const bool due =
          times < kLongestPatience ? std::has_single_bit(times) : times % kLongestPatience == 0;
      if (times >= kPatience && due) differ.set(bucket);
    }
  }
  if (first && differ.none()) {  // no need to wait for an older program's second digest
    comparison.awaited = false;
    NoteAwaited();
  }
  if (first && absl::c_all_of(theirs.buckets, [](uint64_t sum) { return sum == 0; })) differ.set();
  if (differ.any()) Send(peer, differ, !first);
  if (first && differ.none()) TellDigest(peer);
}

void RetainedFeed::Send(NodeNumber peer, const RetainedBuckets& buckets, bool repair) {
  if (repair) {
    env_.Log(LogLevel::kInfo, "retained.repair", {{"node", peer}, {"buckets", buckets.count()}});
  }
  Snapshot snapshot;
  snapshot.peer = peer;
  snapshot.buckets = buckets;
  snapshot.repair = repair;
  snapshot.removed = env_.ports.retained->Removed(buckets);
  snapshot.reader = env_.ports.retained->Open({}, env_.ports.wake);
  snapshots_.push_back(std::move(snapshot));
}

bool RetainedFeed::OnTurn() {
  if (env_.now >= tell_at_) TellDigests();
  if (snapshots_.empty()) return false;
  bool more = false;
  std::erase_if(snapshots_, [&](Snapshot& snapshot) {
    if (Slice(&snapshot, &more)) return false;
    if (!snapshot.repair) TellDigest(snapshot.peer);
    return true;
  });
  return more;
}

bool RetainedFeed::Slice(Snapshot* snapshot, bool* more) {
  auto& box = mail_.To(cluster_.PartnerAt(snapshot->peer));
  if (box.size() >= kWaiting) {
    *more = true;
    return true;
  }
  for (size_t i = 0; i < kSlice && !snapshot->removed.empty(); ++i) {
    box.emplace_back(RetainedChange{std::move(snapshot->removed.back()), snapshot->repair});
    snapshot->removed.pop_back();
  }
  if (!snapshot->removed.empty()) {
    *more = true;
    return true;
  }
  found_.clear();
  const RetainedReader::Result result = snapshot->reader->Read(env_.ExpiryNow(), kSlice, &found_);
  for (mqtt::MessagePtr& message : found_) {
    const std::string key = routing::EncodeRetainedKey(message->topic());
    if (snapshot->buckets[routing::RetainedBucket(key)])
      box.emplace_back(RetainedChange{std::move(message), snapshot->repair});
  }
  *more |= result == RetainedReader::Result::kMore;
  return result != RetainedReader::Result::kDone;
}

bool RetainedFeed::IsLate(const mqtt::Message& message) const {
  const TimeMs written = message.received_at();
  return written + env_.options.digest_interval_ms <= env_.now && written >= links_changed_at_ &&
         cluster_.AllMembersUp();
}

void RetainedFeed::OnMail(ShardAddress /*from*/, const RetainedChange& change) {
  if (SysTopics::Holds(change.message->topic()) && change.message->from_broker()) {
    if (env_.ports.sys != nullptr) env_.ports.sys->Set(change.message, env_.now);
    return;
  }
  Merge(change.message, change.repair);
}

session::Lsn RetainedFeed::Retain(const mqtt::Message& message, TimeMs retained_at) {
  const mqtt::MessagePtr stamped = message.ReceivedAt(retained_at);
  const session::Lsn before = journal_.last();
  Merge(stamped, false);
  // Another shard may have merged this message or a newer one, and not have synced it yet.
  return journal_.last() == before ? journal_.AppendRetained(stamped) : journal_.last();
}

void RetainedFeed::Merge(const mqtt::MessagePtr& message, bool repair) {
  switch (env_.ports.retained->Merge(message, env_.ExpiryNow())) {
    case RetainedStore::PutResult::kStored:
    case RetainedStore::PutResult::kRemoved:
      if (repair && IsLate(*message)) env_.stats.retained_divergence.Add();
      journal_.AppendRetained(message);
      if (env_.ports.on_kept != nullptr && auth::IsOwnTopic(message->topic()))
        env_.ports.on_kept(*message);
      return;
    case RetainedStore::PutResult::kFull:
      env_.stats.Drop(DropReason::kRetainedFull);
      env_.stats.Hit(LimitHit::kMaxRetained);
      return;
    case RetainedStore::PutResult::kOlder:
      return;
  }
}

}  // namespace skein::shard::retained
