#include "broker/shard/replication/replica.h"

#include "broker/base/check.h"

namespace skein::replication {

Replica::Replica(const Copy& self, const Kept& kept, const LogEnd& log)
    : self_(self),
      owner_(kept.owner),
      epoch_(kept.epoch),
      life_(kept.life + (kept.owner ? 1 : 0)),
      began_(kept.epoch),
      complete_(log.complete),
      complete_chain_(log.complete_chain),
      tail_(log.tail),
      synced_(end()) {
  for (const Copy& copy : kept.waits_for)
    peers_.push_back({copy, 0, true, false});
  if (kept.owner && kept.in_doubt) pending_ = Pending::kUnknown;
  if (owner_) Advance();
}

Kept Replica::kept() const {
  Kept kept{epoch_, life_, owner_, pending_ == Pending::kAdd || pending_ == Pending::kUnknown, {}};
  for (const Peer& peer : peers_) {
    if (peer.counts) kept.waits_for.push_back(peer.copy);
  }
  return kept;
}

void Replica::OnSynced(uint64_t sequence) {
  synced_ = std::max(synced_, std::min(sequence, end()));
  if (owner_) Advance();
}

// --- who owns it ---

void Replica::OnRow(const Row& row, uint64_t since) {
  if (owner_) {
    if (row.epoch <= epoch_) return;
    if (StaysOwner(row, since)) {
      // The answers of those in sync stay good.
      epoch_ = row.epoch;
      SetCounting(row.in_sync);
      pending_ = Pending::kNothing;
      changing_ = {};
      return Advance();
    }
    StepDown();
  }
  if (row.owner == self_.node && row.epoch > epoch_ && row.Has(self_)) BeginReign(row);
}

void Replica::BeginReign(const Row& row) {
  owner_ = true;
  epoch_ = began_ = row.epoch;
  life_ = 0;
  peers_.clear();
  SetCounting(row.in_sync);
  Advance();
}

void Replica::StepDown() {
  owner_ = false;
  matched_ = 0;
  peers_.clear();
  pending_ = Pending::kNothing;
  changing_ = {};
}

void Replica::SetCounting(const Copies& in_sync) {
  for (Peer& peer : peers_)
    peer.counts = false;
  for (const Copy& copy : in_sync) {
    if (copy == self_) continue;
    Peer* const peer = Find(copy);
    if (peer != nullptr) {
      peer->counts = true;
    } else {
      peers_.push_back({copy, 0, true, false});
    }
  }
  std::erase_if(peers_, [](const Peer& peer) { return !peer.counts; });
}

bool Replica::Counts(NodeNumber node) const {
  return std::any_of(peers_.begin(), peers_.end(),
                     [node](const Peer& peer) { return peer.copy.node == node && peer.counts; });
}

Copies Replica::Behind() const {
  Copies behind;
  if (!owner_ || complete_ == end()) return behind;
  for (const Peer& peer : peers_) {
    if (peer.counts && peer.synced <= complete_) behind.push_back(peer.copy);
  }
  return behind;
}

StoreId Replica::HeardOf(NodeNumber node) const {
  StoreId store = 0;
  for (const Peer& peer : peers_) {
    if (peer.copy.node == node && peer.heard) store = peer.copy.store;
  }
  return store;
}

Replica::Peer* Replica::Find(const Copy& copy) {
  const auto found = std::find_if(peers_.begin(), peers_.end(),
                                  [&copy](const Peer& peer) { return peer.copy == copy; });
  return found == peers_.end() ? nullptr : &*found;
}

// --- the owner ---

Frame Replica::Append(uint64_t chain) {
  SKEIN_CHECK(owner_);
  const uint64_t before = ChainAt(end());
  tail_.push_back(chain);
  return Describe(end(), chain, before);
}

void Replica::OnAnswer(const Copy& from, const Answer& answer) {
  if (!owner_ || answer.life != life_ || answer.epoch < began_ || answer.epoch > epoch_) return;
  Peer* peer = Find(from);
  if (answer.epoch < (peer == nullptr ? epoch_ : peer->since)) return;
  if (peer == nullptr) peer = &peers_.emplace_back(Peer{from, 0, false, false, epoch_});
  peer->heard = true;
  peer->synced = std::max(peer->synced, answer.sequence);
  Advance();
}

void Replica::ForgetLearner(NodeNumber node) {
  std::erase_if(peers_,
                [node](const Peer& peer) { return peer.copy.node == node && !peer.counts; });
}

void Replica::Advance() {
  uint64_t all = synced_;
  for (const Peer& peer : peers_) {
    if (peer.counts) all = std::min(all, peer.synced);
  }
  if (all > complete_) Complete(all);
}

void Replica::Complete(uint64_t sequence) {
  complete_chain_ = ChainAt(sequence);
  tail_.erase(tail_.begin(), tail_.begin() + static_cast<ptrdiff_t>(sequence - complete_));
  complete_ = sequence;
}

Row Replica::Known() const {
  Row row{epoch_, self_.node, {self_}};
  for (const Peer& peer : peers_) {
    // Whom it asks to take in counts, and is not in the row.
    if (peer.counts && !(pending_ == Pending::kAdd && peer.copy == changing_))
      row.in_sync.push_back(peer.copy);
  }
  std::sort(row.in_sync.begin(), row.in_sync.end());
  return row;
}

std::optional<Change> Replica::Drop(const Copy& copy) {
  const bool again = pending_ == Pending::kDrop && changing_ == copy;
  const Peer* const peer = Find(copy);
  if (!owner_ || (in_doubt() && !again) || peer == nullptr || !peer->counts) return std::nullopt;
  pending_ = Pending::kDrop;
  changing_ = copy;
  return Change{Known(), Known().Without(copy)};
}

std::optional<Change> Replica::Add(const Copy& copy) {
  const bool again = pending_ == Pending::kAdd && changing_ == copy;
  Peer* const peer = Find(copy);
  if (!owner_ || (in_doubt() && !again) || peer == nullptr) return std::nullopt;
  if (!again) {
    if (peer->counts) return std::nullopt;
    pending_ = Pending::kAdd;
    changing_ = copy;
    added_at_ = end();
    peer->counts = true;
  }
  // The whole log: what this owner brought along may have been acknowledged by the one before.
  if (peer->synced < added_at_) return std::nullopt;
  return Change{Known(), Known().With(copy)};
}

std::optional<Change> Replica::Give(NodeNumber to) {
  const Row row = Known();
  const bool can = std::any_of(row.in_sync.begin(), row.in_sync.end(),
                               [to](const Copy& copy) { return copy.node == to; });
  if (!owner_ || in_doubt() || !can) return std::nullopt;
  pending_ = Pending::kUnknown;
  return Change{row, row.TakenBy(to)};
}

std::optional<Change> Replica::Take(const Row& row) const {
  if (!row.Has(self_) || (owner_ && !in_doubt())) return std::nullopt;
  return Change{row, row.TakenBy(self_.node)};
}

// --- a copy ---

bool Replica::Follow(uint64_t epoch, uint32_t life) {
  if (epoch < epoch_ || (epoch == epoch_ && (owner_ || life < life_))) return false;
  if (epoch > epoch_ || life > life_) {
    StepDown();
    epoch_ = epoch;
    life_ = life;
  }
  return true;
}

void Replica::Reset(uint64_t sequence, uint64_t chain) {
  complete_ = synced_ = sequence;
  complete_chain_ = chain;
  tail_.clear();
  matched_ = 0;
}

Verdict Replica::OnFrame(const Frame& frame) {
  if (!Follow(frame.epoch, frame.life)) return Verdict::kStale;
  const uint64_t sequence = frame.sequence;
  if (sequence > end() + 1) return Verdict::kGap;
  // Whether it is the same cannot be seen any more. That at complete_ will tell.
  if (sequence < complete_) return Verdict::kKnown;
  const bool known = sequence <= end() && ChainAt(sequence) == frame.chain;
  if (!known) {
    if (sequence <= complete_) return Verdict::kFork;
    if (frame.bare || ChainAt(sequence - 1) != frame.before) return Verdict::kGap;
    tail_.resize(sequence - complete_ - 1);
    tail_.push_back(frame.chain);
    synced_ = std::min(synced_, sequence - 1);
  }
  matched_ = std::max(matched_, sequence);
  const uint64_t complete = std::min(frame.complete, sequence);
  if (complete > complete_) Complete(complete);
  return known ? Verdict::kKnown : Verdict::kStored;
}

}  // namespace skein::replication
