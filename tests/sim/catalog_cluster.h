// A simulated cluster whose nodes have catalogs, with a coordinator or with a fixed list.
//
// Purpose: one way to run and to break both kinds. With a coordinator it is Machines; a fixed list
// decides nothing, so its links and disks are played here. Thread: confined to the run.
#pragma once

#include <memory>
#include <random>
#include <vector>

#include "broker/access/catalog/catalog.h"
#include "broker/shard/catalog/catalog_peers.h"
#include "tests/sim/machines.h"

namespace skein::sim {

class CatalogCluster {
 public:
  CatalogCluster(shard::NodeNumber nodes, bool fixed, std::mt19937_64* random);

  void Tick();
  void Pass(TimeMs ms);

  shard::Node& node() { return machines_ != nullptr ? machines_->node() : *fixed_; }
  shard::NodeNumber nodes() const { return static_cast<shard::NodeNumber>(catalogs_.size()); }
  shard::NodeNumber owner() { return node().OwnerOf(catalog::kCatalogPartition); }
  // Of the node's present or last process.
  catalog::Catalog& catalog(shard::NodeNumber number) { return *catalogs_[number]; }
  // Null with a fixed list.
  Machines* machines() { return machines_.get(); }

  void Kill(shard::NodeNumber number);
  void Start(shard::NodeNumber number);
  void LoseDisk(shard::NodeNumber number);
  void PhotographDisk(shard::NodeNumber number);
  void RevertDisk(shard::NodeNumber number);
  // What becomes of the packets between two nodes, both ways.
  void SetWire(shard::NodeNumber a, shard::NodeNumber b, Wire wire);
  void Skip(TimeMs ms);

  bool Runs(shard::NodeNumber number) { return node().Lives(number); }
  // All nodes run, are linked and have their copies.
  bool IsWhole();

 private:
  void Complete(shard::ShardOptions* options, shard::Ports* ports);
  void TickFixed();
  void LinkFixed();

  std::mt19937_64& random_;
  std::vector<std::unique_ptr<catalog::Catalog>> catalogs_;  // they outlive the shards
  std::unique_ptr<Machines> machines_;
  // Or, with a fixed list:
  std::unique_ptr<shard::Node> fixed_;
  std::vector<std::vector<bool>> cut_;
  std::vector<TimeMs> serves_at_;  // by node: its join_timeout; kNever: it serves or does not run
};

}  // namespace skein::sim
