#include "tests/sim/catalog_run.h"

#include <iostream>

#include "absl/algorithm/container.h"
#include "broker/access/catalog/messages.h"

namespace skein::sim {

using catalog::Outcome;
using shard::NodeNumber;

namespace {

constexpr int kCatalogFaultsARun = 3;
constexpr uint64_t kCatalogUsers = 12;
constexpr TimeMs kDayMs = 86'400'000;
// Each batch writes its number here.
constexpr const char* kLastBatch = "last";

std::vector<catalog::Write> EntriesOf(const catalog::Table& table) {
  std::vector<catalog::Write> all;
  for (catalog::Table::Cursor cursor; table.Diff({}, SIZE_MAX, &cursor, &all);) {
  }
  return all;
}

}  // namespace

CatalogRun::CatalogRun(uint64_t seed, CatalogBug bug, bool trace)
    : bug_(bug),
      trace_(trace),
      random_(seed),
      cluster_(seed % 8 < 6 ? 3 : 2, /*fixed=*/seed % 2 == 0, &random_) {
  Plant();
}

void CatalogRun::Plant() {
  if (bug_ == CatalogBug::kMergesForReplace) {
    cluster_.node().on_mail = [this](ShardId, ShardId to, shard::Mail* mail) {
      auto* const said = std::get_if<shard::CatalogMail>(mail);
      auto message = said == nullptr ? std::nullopt : catalog::DecodeMail(said->bytes);
      auto* const part = message ? std::get_if<catalog::Part>(&*message) : nullptr;
      if (part == nullptr || !part->snapshot) return true;
      const std::vector<catalog::Write> own = EntriesOf(cluster_.catalog(to).table());
      std::vector<catalog::Write>& writes = part->steps.front().writes;
      writes.insert(writes.begin(), own.begin(), own.end());
      said->bytes = EncodeMail(*message);
      return true;
    };
  }
  if (bug_ != CatalogBug::kAppliesBeforeCommit) return;
  for (NodeNumber number = 0; number < cluster_.nodes(); ++number) {
    cluster_.node().store(number).on_record = [this, number](session::RecordBody* body) {
      const auto* const put = std::get_if<session::PutEntry>(body);
      catalog::Catalog& own = cluster_.catalog(number);
      if (put == nullptr || put->kind != EntryKind::kRole || put->revision <= own.revision())
        return true;
      const std::vector<catalog::Write> writes = {
          {put->kind, std::string(put->key), std::string(put->value), put->revision, put->created}};
      own.Publish(own.table().With(writes, {put->revision}), writes);
      return true;
    };
  }
}

std::vector<std::string> CatalogRun::Run() {
  Pass(2'000);
  for (int i = 0; i < kCatalogFaultsARun && broken_.empty(); ++i) {
    Suffer(static_cast<Fault>(Chance(kFaultKinds)));
    Heal();
  }
  writing_ = false;
  Pass(7'000);
  if (broken_.empty()) JudgeEnd();
  return broken_;
}

void CatalogRun::Pass(TimeMs ms) {
  for (const TimeMs end = cluster_.node().now() + ms;
       cluster_.node().now() < end && broken_.empty();) {
    const auto at = static_cast<NodeNumber>(Chance(cluster_.nodes()));
    if (writing_ && cluster_.Runs(at) && Chance(2) == 0) Chance(6) == 0 ? Ban(at) : Write(at);
    cluster_.Tick();
    for (NodeNumber number = 0; number < cluster_.nodes(); ++number)
      Judge(number);
  }
}

void CatalogRun::Broken(const std::string& text) {
  broken_.push_back(text + " at " + std::to_string(cluster_.node().now()));
}

// --- faults ---

void CatalogRun::Suffer(Fault fault) {
  const auto victim =
      Chance(2) == 0 ? cluster_.owner() : static_cast<NodeNumber>(Chance(cluster_.nodes()));
  if (trace_) {
    std::cout << cluster_.node().now() << " fault " << static_cast<int>(fault) << " of n" << victim
              << "; the owner is n" << cluster_.owner() << "\n";
  }
  if (fault >= Fault::kEmptyDisk) return SufferDisk(fault, victim);
  if (fault >= Fault::kIsolate) return SufferNetwork(fault, victim);
  // In the middle of a write: no disk has it yet.
  Write(victim);
  for (uint64_t steps = 2 + Chance(3); steps > 0; --steps)
    cluster_.node().Step(victim);
  Judge(victim);
  for (NodeNumber number = 0; number < cluster_.nodes(); ++number) {
    if (number == victim || fault == Fault::kKillAll) cluster_.Kill(number);
  }
  Pass(static_cast<TimeMs>(Chance(fault == Fault::kKillAll ? 500 : 9'000)));
  // The victim has missed changes, and is the first to start.
  if (Chance(2) == 0) return;
  for (NodeNumber number = 0; number < cluster_.nodes(); ++number)
    cluster_.Kill(number);
  cluster_.Start(victim);
  Pass(3'000);
}

void CatalogRun::SufferNetwork(Fault fault, NodeNumber victim) {
  Machines* const machines = cluster_.machines();
  if (fault == Fault::kStall && machines != nullptr) {
    machines->condition(victim).stalled = true;
  } else {
    const Wire wire = Chance(2) == 0 ? Wire::kRejects : Wire::kDrops;
    for (int step = 1; step < (fault == Fault::kCutLink ? 2 : cluster_.nodes()); ++step)
      cluster_.SetWire(victim, static_cast<NodeNumber>((victim + step) % cluster_.nodes()), wire);
    if (machines != nullptr) machines->condition(victim).reaches_store = Chance(2) == 0;
  }
  Pass(1'000 + static_cast<TimeMs>(Chance(12'000)));
}

void CatalogRun::SufferDisk(Fault fault, NodeNumber victim) {
  if (fault == Fault::kOldDisk) cluster_.PhotographDisk(victim);
  Pass(2'000);
  if (fault == Fault::kLongAbsence) {
    cluster_.Kill(victim);
    Pass(8'000);
    for (NodeNumber number = 0; number < cluster_.nodes(); ++number)
      cluster_.Kill(number);
    cluster_.Skip(30 * kDayMs);
    return;
  }
  // Two nodes have no table beside the two copies.
  const bool all = fault == Fault::kLoseCatalog && cluster_.nodes() > 2;
  for (NodeNumber number = 0; number < cluster_.nodes(); ++number) {
    if (all ? !cluster_.node().HasCopy(catalog::kCatalogPartition, number) : number != victim)
      continue;
    cluster_.Kill(number);
    fault == Fault::kOldDisk ? cluster_.RevertDisk(number) : cluster_.LoseDisk(number);
  }
  // What was not confirmed may have been on those disks only.
  if (all || cluster_.machines() == nullptr) applied_.clear();
  bans_.clear();
  Pass(static_cast<TimeMs>(Chance(6'000)));
}

void CatalogRun::Heal() {
  for (NodeNumber a = 0; a < cluster_.nodes(); ++a) {
    for (NodeNumber b = 0; b < a; ++b)
      cluster_.SetWire(a, b, Wire::kOpen);
    if (Machines* const machines = cluster_.machines()) {
      machines->condition(a).stalled = false;
      machines->condition(a).reaches_store = true;
    }
  }
  for (int seconds = 0; broken_.empty() && (seconds < 3 || !cluster_.IsWhole()); ++seconds) {
    if (seconds == 180) return Broken("the cluster is not whole again");
    for (NodeNumber number = 0; number < cluster_.nodes(); ++number) {
      if (Chance(2) == 0) cluster_.Start(number);
    }
    Pass(1'000);
  }
  Pass(1'000);
}

// --- writers ---

void CatalogRun::Write(NodeNumber at) {
  const size_t number = sent_.size();
  const Sent& sent =
      sent_.emplace_back(Sent{"u" + std::to_string(Chance(kCatalogUsers)), Chance(2) == 0});
  const std::optional<std::string> value =
      sent.erases ? std::nullopt : std::optional(std::to_string(number));
  catalog::Batch batch{{{EntryKind::kRole, kLastBatch, std::to_string(number)},
                        {EntryKind::kUser, sent.user, value},
                        {EntryKind::kUser, "twin-" + sent.user, value}}};
  if (Chance(8) == 0) batch.changes.back().expect = catalog::kAbsent;
  if (Chance(16) == 0) batch.changes.back().value = "invalid";
  cluster_.catalog(at).Submit(
      std::move(batch), [this, number](const Outcome& outcome) { OnOutcome(number, outcome); });
}

void CatalogRun::OnOutcome(size_t number, const Outcome& outcome) {
  Sent& sent = sent_[number];
  if (trace_) {
    std::cout << cluster_.node().now() << " batch " << number
              << (sent.erases ? " erases " : " writes ") << sent.user << ": result "
              << static_cast<int>(outcome.result) << ", revision " << outcome.revision << " "
              << outcome.status.message() << "\n";
  }
  sent.refused = !outcome.committed() && outcome.result != Outcome::Result::kUnknown;
  sent.confirmed = outcome.result == Outcome::Result::kApplied;
  if (!sent.confirmed) return;
  sent.revision = outcome.revision;
  ++confirmed_;
  const auto floor = floors_.try_emplace(sent.user, number).first;
  if (sent_[floor->second].revision < sent.revision) floor->second = number;
}

// Each ban is set once, and perhaps lifted once, by a node that has it.
void CatalogRun::Ban(NodeNumber at) {
  catalog::Change change{EntryKind::kBan, "b" + std::to_string(random_()), "x"};
  const catalog::Table table = cluster_.catalog(at).table();
  const auto known = absl::c_find_if(bans_, [&](const auto& ban) {
    return ban.second == BanState::kSet && table.Find(EntryKind::kBan, ban.first) && Chance(2) == 0;
  });
  if (known != bans_.end()) change = {EntryKind::kBan, known->first};
  bans_[change.key] = BanState::kAsked;
  cluster_.catalog(at).Submit({{change}, {}, true, true}, [this, change](const Outcome& outcome) {
    if ((outcome.committed() || outcome.provisional) && bans_.contains(change.key))
      bans_[change.key] = change.value ? BanState::kSet : BanState::kLifted;
  });
}

// --- judges ---

void CatalogRun::Judge(NodeNumber number) {
  if (!cluster_.Runs(number)) return;
  const catalog::Catalog& own = cluster_.catalog(number);
  if (!own.IsCurrent() && bug_ != CatalogBug::kNoGate) return;
  const std::string name = NodeName(number);
  const catalog::Table table = own.table();
  if (const auto last = table.Find(EntryKind::kRole, kLastBatch)) {
    const std::string batch(last->value);
    if (applied_.try_emplace(last->revision, batch).first->second != batch)
      Broken("a change that a node had applied was undone: " + name + " has batch " + batch);
    if (sent_[std::stoul(batch)].refused) Broken(name + " has the refused batch " + batch);
  }
  for (uint64_t user = 0; user < kCatalogUsers; ++user)
    JudgeUser(name, table, "u" + std::to_string(user));
}

void CatalogRun::JudgeUser(const std::string& name, const catalog::Table& table,
                           const std::string& user) {
  const auto entry = table.Find(EntryKind::kUser, user);
  const auto twin = table.Find(EntryKind::kUser, "twin-" + user);
  if (entry.has_value() != twin.has_value() || (entry && entry->value != twin->value))
    return Broken(name + " has half of a batch for " + user);
  if (!floors_.contains(user)) return;
  const size_t number = floors_[user];
  const Sent& floor = sent_[number];
  if (entry) {
    if (entry->revision <= floor.revision && entry->value != std::to_string(number))
      Broken(name + " accepts a revoked credential of " + user + ", from batch " +
             std::string(entry->value));
    return;
  }
  const auto may_have_erased = [&](const Sent& sent) {
    return sent.user == user && sent.erases && !sent.refused &&
           (!sent.confirmed || sent.revision >= floor.revision);
  };
  if (table.revision() < floor.revision || absl::c_none_of(sent_, may_have_erased))
    Broken(name + " lacks the confirmed batch " + std::to_string(number) + " for " + user);
}

void CatalogRun::JudgeEnd() {
  Outcome barrier;
  cluster_.catalog(0).Submit({}, [&barrier](Outcome outcome) { barrier = std::move(outcome); });
  Pass(7'000);
  if (barrier.result != Outcome::Result::kApplied)
    Broken("no change is confirmed in the end: " + barrier.status.ToString());
  const catalog::Table first = cluster_.catalog(0).table();
  for (NodeNumber number = 0; number < cluster_.nodes(); ++number) {
    if (!cluster_.catalog(number).IsCurrent()) Broken(NodeName(number) + " keeps its gate closed");
    if (EntriesOf(cluster_.catalog(number).table()) != EntriesOf(first))
      Broken(NodeName(number) + " has another table than n0");
  }
  if (!applied_.empty() && applied_.rbegin()->first > first.revision())
    Broken("a change that a node had applied was undone");
  for (const auto& [key, state] : bans_) {
    const auto ban = first.Find(EntryKind::kBan, key);
    if (state == BanState::kSet && (!ban || ban->revision == 0))
      Broken("the ban " + key + " is lost");
    if (state == BanState::kLifted && ban) Broken("the lifted ban " + key + " is back");
  }
}

}  // namespace skein::sim
