#include "tests/unit/shard/replication/cluster_model.h"

#include <algorithm>
#include <utility>

namespace skein::replication {

ClusterModel::ClusterModel(const Bounds& bounds, Bug bug)
    : bounds_(bounds), bug_(bug), nodes_(kNodes) {
  row_ = {1, 0, {{0, 1}, {1, 1}}};
  for (int at = 0; at < kNodes; ++at)
    nodes_[at].up.emplace(SelfOf(at), Kept(), LogEnd());
  nodes_[0].up->OnRow(row_, since_);
  nodes_[0].kept = nodes_[0].up->kept();
  NoteReign(0);
}

uint64_t ClusterModel::ChainOf(const Log& log, size_t size) {
  uint64_t chain = 0;
  for (size_t i = 0; i < size; ++i)
    chain = chain * 31 + log[i].record;
  return chain;
}

size_t ClusterModel::Common(const Log& a, const Log& b) {
  const auto same = [](const Entry& one, const Entry& other) { return one.record == other.record; };
  return static_cast<size_t>(std::mismatch(a.begin(), a.end(), b.begin(), b.end(), same).first -
                             a.begin());
}

ClusterModel::Reign* ClusterModel::ReignOf(int at) {
  const Node& node = nodes_[at];
  if (!node.up || !node.up->owner()) return nullptr;
  const auto found = std::find_if(reigns_.rbegin(), reigns_.rend(),
                                  [at](const Reign& reign) { return reign.owner == at; });
  return &*found;
}

void ClusterModel::KeepNow(int at) {
  Node& node = nodes_[at];
  Kept kept = node.up->kept();
  if (bug_ == Bug::kForgetsDoubt && kept.in_doubt) {
    kept.in_doubt = false;
    const auto is_new = [this](const Copy& copy) { return !row_.Has(copy); };
    kept.waits_for.erase(std::remove_if(kept.waits_for.begin(), kept.waits_for.end(), is_new),
                         kept.waits_for.end());
  }
  if (bug_ == Bug::kForgetsLife) kept.life = 0;
  node.kept = kept;
}

// A new life of an owner: what it sends from now on is another log.
void ClusterModel::NoteReign(int at) {
  const Node& node = nodes_[at];
  const Frame now = node.up->Describe(0, 0, 0);
  reigns_.push_back({static_cast<uint8_t>(at), now.epoch, now.life, node.log, 0, {}});
}

// --- steps ---

bool ClusterModel::Record(int at) {
  Reign* const reign = ReignOf(at);
  if (reign == nullptr || next_record_ > bounds_.records) return false;
  Node& node = nodes_[at];
  const auto complete = static_cast<uint8_t>(node.up->complete());
  node.log.push_back({static_cast<uint8_t>(next_record_++), complete});
  node.up->Append(ChainOf(node.log, node.log.size()));
  reign->log = node.log;
  return true;
}

bool ClusterModel::Deliver(int at, size_t from, size_t sequence) {
  Node& node = nodes_[at];
  const Reign& reign = reigns_[from];
  if (!node.up || reign.owner == at || node.learning) return false;
  const Frame frame{reign.epoch,
                    reign.life,
                    sequence,
                    ChainOf(reign.log, sequence),
                    ChainOf(reign.log, sequence - 1),
                    std::min<uint64_t>(reign.complete, sequence)};
  const Verdict verdict = node.up->OnFrame(frame);
  if (verdict == Verdict::kFork) broken_ = "two logs have nothing in common";
  if (verdict == Verdict::kStored) {
    if (sequence <= node.applied) broken_ = "a copy cuts what it has applied";
    node.log.resize(sequence - 1);
    node.log.push_back({reign.log[sequence - 1].record, static_cast<uint8_t>(frame.complete)});
  }
  if (bug_ == Bug::kAnswersBeforeSync) {
    node.up->OnSynced(node.log.size());
    Answer(at);
  }
  return verdict != Verdict::kStale && verdict != Verdict::kGap;
}

// Its answer can be heard by the owner whose log it is.
void ClusterModel::Answer(int at) {
  if (nodes_[at].up->owner() || nodes_[at].learning) return;
  const replication::Answer answer = nodes_[at].up->answer();
  for (Reign& reign : reigns_) {
    if (reign.epoch != answer.epoch || reign.life != answer.life || reign.owner == at) continue;
    uint64_t& known = reign.answers[{SelfOf(at), answer.epoch}];
    known = std::max(known, answer.sequence);
  }
}

bool ClusterModel::Sync(int at) {
  Node& node = nodes_[at];
  if (!node.up) return false;
  node.disk = node.log;
  if (bug_ != Bug::kForgetsEpoch || node.up->owner()) KeepNow(at);
  node.up->OnSynced(node.log.size());
  Answer(at);
  return true;
}

bool ClusterModel::Hear(int at, size_t from, size_t answer) {
  const Reign& reign = reigns_[from];
  if (reign.owner != at || !nodes_[at].up || !nodes_[at].up->owner()) return false;
  const auto& [by, sequence] = *std::next(reign.answers.begin(), static_cast<ptrdiff_t>(answer));
  nodes_[at].up->OnAnswer(by.first, {by.second, reign.life, sequence});
  return true;
}

bool ClusterModel::ReadRow(int at) {
  Node& node = nodes_[at];
  if (!node.up) return false;
  const bool was = node.up->owner();
  const uint64_t epoch = node.up->kept().epoch;
  Row row = row_;
  if (bug_ == Bug::kKeepsLostPlace) {
    for (Copy& copy : row.in_sync)
      copy.store = nodes_[copy.node].store;
  }
  node.up->OnRow(row, since_);
  if (!node.up->owner()) return was;
  const uint64_t now = node.up->kept().epoch;
  if (was && now == epoch) return false;
  if (bug_ != Bug::kActsBeforeKeeping) KeepNow(at);
  if (was && since_ <= epoch) {
    ReignOf(at)->epoch = now;
  } else {
    NoteReign(at);
  }
  return true;
}

bool ClusterModel::Ask(int at, const std::optional<Change>& change) {
  if (!change || row_.epoch >= static_cast<uint64_t>(bounds_.epochs) ||
      requests_.size() >= static_cast<size_t>(bounds_.requests))
    return false;
  if (nodes_[at].up->owner()) KeepNow(at);
  requests_.push_back(*change);
  return true;
}

// The first time it may only begin to count.
bool ClusterModel::AskToAdd(int at, const Copy& copy) {
  Replica& owner = *nodes_[at].up;
  const bool before = owner.in_doubt();
  const std::optional<Change> change = owner.Add(copy);
  return change ? Ask(at, change) : !before && owner.in_doubt();
}

bool ClusterModel::Make(size_t request) {
  const Change change = requests_[request];
  requests_.erase(requests_.begin() + static_cast<ptrdiff_t>(request));
  if (row_ != change.from && bug_ != Bug::kTakesWithoutCompare) return true;
  if (row_.owner != change.to.owner) since_ = change.to.epoch;
  row_ = change.to;
  return true;
}

bool ClusterModel::Crash(int at, bool back) {
  Node& node = nodes_[at];
  if (!node.up || crashes_ >= bounds_.crashes || (back && node.applied == node.base)) return false;
  ++crashes_;
  node.up.reset();
  node.log = node.disk;
  node.learning = false;
  if (back) node.applied = node.base;
  return true;
}

bool ClusterModel::Start(int at) {
  Node& node = nodes_[at];
  if (node.up) return false;
  LogEnd end;
  end.complete = node.applied;
  for (const Entry& entry : node.disk)
    end.complete = std::max<uint64_t>(end.complete, entry.complete);
  if (bug_ == Bug::kTrustsItsLog) end.complete = node.disk.size();
  end.complete_chain = ChainOf(node.disk, end.complete);
  for (size_t size = end.complete + 1; size <= node.disk.size(); ++size)
    end.tail.push_back(ChainOf(node.disk, size));
  node.up.emplace(SelfOf(at), node.kept, end);
  if (!node.up->owner()) return true;
  KeepNow(at);
  NoteReign(at);
  return true;
}

bool ClusterModel::LoseDisk(int at) {
  Node& node = nodes_[at];
  const auto is_whole = [&](const Copy& copy) {
    return copy.node != at && copy.store == nodes_[copy.node].store;
  };
  const auto stays = [&](const Row& row) {
    return std::any_of(row.in_sync.begin(), row.in_sync.end(), is_whole);
  };
  if (node.up || disks_ >= bounds_.disks || !stays(row_)) return false;
  if (!std::all_of(requests_.begin(), requests_.end(),
                   [&](const Change& change) { return stays(change.to); }))
    return false;
  ++disks_;
  node = Node{std::nullopt, node.store + 1, {}, {}, {}, 0};
  return true;
}

void ClusterModel::Replace(int at, Log log) {
  Node& node = nodes_[at];
  node.up->Reset(log.size(), ChainOf(log, log.size()));
  node.applied = node.base = log.size();
  node.log = node.disk = std::move(log);
  KeepNow(at);
}

bool ClusterModel::BeginSnapshot(int at, int to) {
  Reign* const reign = ReignOf(at);
  if (reign == nullptr || !nodes_[to].up || nodes_[to].up->owner() || ++wipes_ > bounds_.wipes)
    return false;
  const NodeNumber learner = SelfOf(to).node;
  if (nodes_[at].up->Counts(learner) && bug_ != Bug::kOverwritesInSync) return false;
  if (!nodes_[to].up->Follow(reign->epoch, reign->life)) return false;
  if (bug_ != Bug::kKeepsOldAnswers) nodes_[at].up->ForgetLearner(learner);
  // A link keeps its order: they come before the snapshot has ended, and are ignored.
  std::erase_if(reign->answers, [&](const auto& each) { return each.first.first.node == learner; });
  Replace(to, {});
  nodes_[to].learning = true;
  return true;
}

bool ClusterModel::EndSnapshot(int at, int to) {
  const Reign* const reign = ReignOf(at);
  if (reign == nullptr || !nodes_[to].learning || !nodes_[to].up->Follow(reign->epoch, reign->life))
    return false;
  Replace(to,
          Log(reign->log.begin(), reign->log.begin() + static_cast<ptrdiff_t>(reign->complete)));
  nodes_[to].learning = false;
  return true;
}

bool ClusterModel::Discard(int at) {
  const Replica& replica = *nodes_[at].up;
  const bool may = bug_ == Bug::kDiscardsTooEarly ? !replica.owner() && !row_.Has(SelfOf(at))
                                                  : replica.MayDiscard(row_);
  if (!may || nodes_[at].log.empty() || ++wipes_ > bounds_.wipes) return false;
  Replace(at, {});
  return true;
}

void ClusterModel::PretendAnswer(int at, const Copy& copy) {
  Replica& owner = *nodes_[at].up;
  const Kept now = owner.kept();
  owner.OnAnswer(copy, {now.epoch, now.life, owner.end()});
}

// --- what follows, and what has to hold ---

// Forgets what no node would take any more, so that equal states look equal.
void ClusterModel::Tidy() {
  std::erase_if(reigns_, [this](const Reign& reign) {
    const Reign* const present = ReignOf(reign.owner);
    if (present != nullptr && present->epoch == reign.epoch && present->life == reign.life)
      return false;
    const auto refuses = [&](int at) {
      return at == reign.owner || std::pair(nodes_[at].kept.epoch, nodes_[at].kept.life) >
                                      std::pair(reign.epoch, reign.life);
    };
    // Its answers may still be heard by a later life in the same epoch.
    return refuses(0) && refuses(1) && refuses(2) && nodes_[reign.owner].kept.epoch > reign.epoch;
  });
}

void ClusterModel::Proceed() {
  for (int at = 0; at < kNodes; ++at) {
    Reign* const reign = ReignOf(at);
    if (reign == nullptr) continue;
    reign->complete =
        bug_ == Bug::kAcknowledgesAlone ? nodes_[at].disk.size() : nodes_[at].up->complete();
    const size_t common = Common(reign->log, acknowledged_);
    if (common < std::min<size_t>(reign->complete, acknowledged_.size())) {
      broken_ = "two histories were acknowledged";
    } else if (reign->complete > acknowledged_.size()) {
      acknowledged_.assign(reign->log.begin(),
                           reign->log.begin() + static_cast<ptrdiff_t>(reign->complete));
    }
  }
  for (int at = 0; at < kNodes; ++at) {
    Node& node = nodes_[at];
    if (!node.up) continue;
    const size_t synced = Common(node.log, node.disk);
    const uint64_t to = std::min<uint64_t>(node.up->complete(), synced);
    if (to <= node.applied) continue;
    if (bug_ != Bug::kKeepsAfterApplying && bug_ != Bug::kForgetsEpoch) KeepNow(at);
    node.applied = to;
  }
}

void ClusterModel::Check() {
  bool anybody = false;
  for (int at = 0; at < kNodes; ++at) {
    const Node& node = nodes_[at];
    const size_t has = Common(node.disk, acknowledged_);
    if (has < node.applied) broken_ = "a node has applied what was not acknowledged";
    if (!row_.Has(SelfOf(at)) && bug_ != Bug::kKeepsLostPlace) continue;
    anybody = true;
    if (row_.Has(SelfOf(at)) && has < acknowledged_.size())
      broken_ = "a node that is in sync lacks what was acknowledged";
  }
  if (!anybody) broken_ = "nobody is left who may take over";
}

void ClusterModel::ForEachStep(const Visit& visit) const {
  const auto attempt = [&](const std::string& step, const auto& change) {
    ClusterModel next = *this;
    if (!change(&next)) return;
    next.Proceed();
    if (next.broken_.empty()) next.Check();
    next.Tidy();
    visit(std::move(next), step);
  };
  for (int at = 0; at < kNodes; ++at) {
    const std::string name(1, static_cast<char>('A' + at));
    attempt(name + " writes a frame", [at](auto* m) { return m->Record(at); });
    attempt(name + " syncs, and answers", [at](auto* m) { return m->Sync(at); });
    attempt(name + " reads the row", [at](auto* m) { return m->ReadRow(at); });
    attempt(name + " ends", [at](auto* m) { return m->Crash(at, false); });
    attempt(name + " ends, its checkpoint is old", [at](auto* m) { return m->Crash(at, true); });
    attempt(name + " starts", [at](auto* m) { return m->Start(at); });
    attempt(name + " loses its disk", [at](auto* m) { return m->LoseDisk(at); });
    for (size_t reign = 0; reign < reigns_.size(); ++reign) {
      for (size_t sequence = 1; sequence <= reigns_[reign].log.size(); ++sequence) {
        attempt(
            name + " gets frame " + std::to_string(sequence) + " of reign " + std::to_string(reign),
            [&](auto* m) { return m->Deliver(at, reign, sequence); });
      }
      for (size_t answer = 0; answer < reigns_[reign].answers.size(); ++answer)
        attempt(name + " hears an answer", [&](auto* m) { return m->Hear(at, reign, answer); });
    }
    if (!nodes_[at].up) continue;
    attempt(name + " asks for the partition",
            [at](auto* m) { return m->Ask(at, m->nodes_[at].up->Take(m->row_)); });
    if (wipes_ < bounds_.wipes)
      attempt(name + " discards its copy", [at](auto* m) { return m->Discard(at); });
    for (int other = 0; other < kNodes; ++other) {
      const Copy copy = SelfOf(other);
      if (other == at || !nodes_[at].up->owner()) continue;
      const std::string whom(1, static_cast<char>('A' + other));
      if (wipes_ < bounds_.wipes)
        attempt(name + " begins a snapshot for " + whom,
                [&](auto* m) { return m->BeginSnapshot(at, other); });
      if (nodes_[other].learning)
        attempt(name + " ends the snapshot for " + whom,
                [&](auto* m) { return m->EndSnapshot(at, other); });
      attempt(name + " asks to take out " + whom, [&](auto* m) {
        for (const Copy& each : m->row_.in_sync) {
          if (each.node != other || !m->Ask(at, m->nodes_[at].up->Drop(each))) continue;
          if (m->bug_ == Bug::kDropsFirst) m->PretendAnswer(at, each);
          return true;
        }
        return false;
      });
      attempt(name + " asks to take in " + whom, [&](auto* m) { return m->AskToAdd(at, copy); });
    }
  }
  for (size_t request = 0; request < requests_.size(); ++request)
    attempt("a change is made", [request](auto* m) { return m->Make(request); });
}

// --- when the faults end ---

void ClusterModel::ExchangeAll() {
  for (int at = 0; at < kNodes; ++at) {
    for (size_t reign = 0; reign < reigns_.size(); ++reign) {
      // The log is trimmed: a copy in sync must never need what lies before.
      const size_t first = std::max<size_t>(reigns_[reign].complete, 1);
      for (size_t sequence = first; sequence <= reigns_[reign].log.size(); ++sequence)
        Deliver(at, reign, sequence);
    }
    Sync(at);
  }
  for (size_t reign = 0; reign < reigns_.size(); ++reign) {
    for (size_t answer = 0; answer < reigns_[reign].answers.size(); ++answer)
      Hear(reigns_[reign].owner, reign, answer);
  }
  Proceed();
}

// One change of the row, if there is one to ask for.
void ClusterModel::Decide(int dead) {
  requests_.clear();
  const auto is_gone = [&](const Copy& copy) {
    return copy.node == dead || copy.store != nodes_[copy.node].store;
  };
  for (int at = 0; at < kNodes && requests_.empty(); ++at) {
    if (at == dead) continue;
    Replica& replica = *nodes_[at].up;
    const bool owns = replica.owner() && row_.owner == at;
    if (owns && !replica.in_doubt()) {
      for (const Copy& copy : row_.in_sync) {
        if (is_gone(copy) && Ask(at, replica.Drop(copy))) break;
      }
    } else if (owns || row_.owner == dead || !nodes_[row_.owner].up->owner()) {
      Ask(at, replica.Take(row_));
    }
  }
  if (!requests_.empty()) Make(0);
}

bool ClusterModel::Heals(int dead) const {
  ClusterModel model = *this;
  model.bounds_ = {bounds_.records, 1'000, 1'000, 0, 1};
  const auto is_whole = [&](const Copy& copy) {
    return copy.node != dead && copy.store == nodes_[copy.node].store;
  };
  if (std::none_of(row_.in_sync.begin(), row_.in_sync.end(), is_whole)) return true;
  if (dead < kNodes) model.Crash(dead, false);
  for (int round = 0; round < 12; ++round) {
    for (int at = 0; at < kNodes; ++at) {
      if (at == dead) continue;
      model.Start(at);
      model.ReadRow(at);
    }
    model.ExchangeAll();
    if (model.AllRight()) return true;
    model.Decide(dead);
  }
  return false;
}

bool ClusterModel::AllRight() const {
  const Node& owner = nodes_[row_.owner];
  if (!broken_.empty() || !owner.up || !owner.up->owner() || owner.up->in_doubt()) return false;
  return acknowledged_.size() == owner.log.size() &&
         std::all_of(row_.in_sync.begin(), row_.in_sync.end(), [this](const Copy& copy) {
           const Node& node = nodes_[copy.node];
           return node.store == copy.store &&
                  Common(node.disk, acknowledged_) == acknowledged_.size();
         });
}

}  // namespace skein::replication
