// One run of the catalog through faults, from a seed.
//
// Purpose: writes and deletes users and bans through all nodes while machines, links and disks fail
// and nodes stay away for a month, and judges after every tick: a confirmed write or delete is
// never undone, and no node whose gate is open has a credential that was revoked. Thread: confined.
#pragma once

#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "tests/sim/catalog_cluster.h"

namespace skein::sim {

// Each takes a rule of docs/adr/0030 away, to show that the judge finds it.
enum class CatalogBug : uint8_t { kNone, kNoGate, kAppliesBeforeCommit, kMergesForReplace };

class CatalogRun {
 public:
  explicit CatalogRun(uint64_t seed, CatalogBug bug = CatalogBug::kNone, bool trace = false);

  // The promises that were broken.
  std::vector<std::string> Run();
  uint64_t confirmed() const { return confirmed_; }

 private:
  enum class Fault : uint8_t {
    kKill,
    kKillAll,
    kIsolate,
    kCutLink,
    kStall,
    kEmptyDisk,
    kOldDisk,
    kLoseCatalog,
    kLongAbsence,
  };
  static constexpr uint64_t kFaultKinds = static_cast<uint64_t>(Fault::kLongAbsence) + 1;
  // A batch: it gives a user and its twin this value, or erases both.
  struct Sent {
    std::string user;
    bool erases = false;
    bool refused = false;
    bool confirmed = false;
    catalog::Revision revision = 0;  // if it is
  };
  enum class BanState : uint8_t { kAsked, kSet, kLifted };

  void Plant();
  void Pass(TimeMs ms);
  void Suffer(Fault fault);
  void SufferNetwork(Fault fault, shard::NodeNumber victim);
  void SufferDisk(Fault fault, shard::NodeNumber victim);
  void Heal();
  void Write(shard::NodeNumber at);
  void OnOutcome(size_t number, const catalog::Outcome& outcome);
  void Ban(shard::NodeNumber at);
  void Judge(shard::NodeNumber number);
  void JudgeUser(const std::string& name, const catalog::Table& table, const std::string& user);
  void JudgeEnd();
  void Broken(const std::string& text);
  uint64_t Chance(uint64_t n) { return random_() % n; }

  const CatalogBug bug_;
  const bool trace_;
  std::mt19937_64 random_;
  CatalogCluster cluster_;
  bool writing_ = true;
  std::vector<Sent> sent_;
  std::map<std::string, size_t> floors_;  // by user: the last batch that was confirmed
  uint64_t confirmed_ = 0;
  // The batch of each revision that a node has applied; forgotten when the last copy may be lost.
  std::map<catalog::Revision, std::string> applied_;
  std::map<std::string, BanState> bans_;
  std::vector<std::string> broken_;
};

}  // namespace skein::sim
