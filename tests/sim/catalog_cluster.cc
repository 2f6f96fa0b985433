#include "tests/sim/catalog_cluster.h"

#include <utility>

namespace skein::sim {

using shard::NodeNumber;

namespace {

constexpr TimeMs kFixedJoinMs = 2'000;
constexpr int kFixedRounds = 5;  // a tick

}  // namespace

CatalogCluster::CatalogCluster(NodeNumber nodes, bool fixed, std::mt19937_64* random)
    : random_(*random),
      catalogs_(nodes),
      cut_(nodes, std::vector<bool>(nodes)),
      serves_at_(nodes, kNever) {
  shard::NodeOptions options;
  options.nodes = nodes;
  options.fixed = fixed;
  options.complete = [this](shard::ShardOptions* of, shard::Ports* ports) { Complete(of, ports); };
  if (!fixed) {
    machines_ = std::make_unique<Machines>(Machines::Options{options}, random);
    return;
  }
  options.partitions = nodes;
  fixed_ = std::make_unique<shard::Node>(options);
  fixed_->disk_runs = fixed_->mail_runs = false;
}

void CatalogCluster::Complete(shard::ShardOptions* options, shard::Ports* ports) {
  auto made = std::make_unique<catalog::Catalog>();
  for (const EntryKind kind : {EntryKind::kBan, EntryKind::kUser, EntryKind::kRole}) {
    made->AddKind(kind, [](const catalog::Change& change, const auto&, const auto&) {
      return change.value == "invalid" ? absl::InvalidArgumentError("it is invalid")
                                       : absl::OkStatus();
    });
  }
  made->Attach([this] { return node().now(); }, [] {});
  ports->catalog = made.get();
  const bool returns = std::exchange(catalogs_[options->node], std::move(made)) != nullptr;
  if (returns && ports->placement != nullptr) options->join_timeout_ms = kNever / 2;
  if (ports->placement != nullptr) options->lease_ms = cluster::MembershipOptions().lease_ms;
}

void CatalogCluster::Tick() {
  if (machines_ != nullptr) return machines_->Tick();
  TickFixed();
}

void CatalogCluster::Pass(TimeMs ms) {
  for (const TimeMs end = node().now() + ms; node().now() < end;)
    Tick();
}

void CatalogCluster::TickFixed() {
  fixed_->Sneak(Machines::kTickMs);
  LinkFixed();
  for (int round = 0; round < kFixedRounds; ++round) {
    for (NodeNumber at = 0; at < nodes(); ++at) {
      if (!Runs(at)) continue;
      if (random_() % 4 != 0) fixed_->MakeNodeDurable(at);
      fixed_->Step(at);
      for (NodeNumber to = 0; to < nodes(); ++to) {
        if (random_() % 4 != 0) fixed_->DeliverMail(at, to);
      }
    }
  }
}

void CatalogCluster::LinkFixed() {
  for (NodeNumber a = 0; a < nodes(); ++a) {
    if (!Runs(a)) continue;
    for (NodeNumber b = 0; b < nodes(); ++b) {
      if (a == b || random_() % 3 != 0) continue;
      if (!Runs(b) || cut_[a][b]) {
        fixed_->Lose(a, b);
      } else if (!fixed_->Sees(a, b) || !fixed_->Sees(b, a)) {
        fixed_->Join(a, b);
      }
    }
    if (serves_at_[a] != kNever && (fixed_->Joined(a) || fixed_->now() >= serves_at_[a])) {
      fixed_->FinishBoot(a);
      serves_at_[a] = kNever;
    }
    if (fixed_->now() % 1'000 == 0) fixed_->Beat(a);
  }
}

void CatalogCluster::Kill(NodeNumber number) {
  if (machines_ != nullptr) return machines_->Kill(number);
  if (!Runs(number)) return;
  fixed_->Die(number);
  serves_at_[number] = kNever;
}

void CatalogCluster::Start(NodeNumber number) {
  if (machines_ != nullptr) return machines_->Start(number);
  if (Runs(number)) return;
  for (NodeNumber peer = 0; peer < nodes(); ++peer)
    fixed_->Lose(peer, number);
  fixed_->Boot(number);
  serves_at_[number] = fixed_->now() + kFixedJoinMs;
}

void CatalogCluster::LoseDisk(NodeNumber number) {
  if (machines_ != nullptr) return machines_->LoseDisk(number);
  fixed_->store(number).Lose();
}

void CatalogCluster::PhotographDisk(NodeNumber number) {
  if (machines_ != nullptr) return machines_->PhotographDisk(number);
  fixed_->store(number).Photograph();
}

void CatalogCluster::RevertDisk(NodeNumber number) {
  if (machines_ != nullptr) return machines_->RevertDisk(number);
  fixed_->store(number).Revert();
}

void CatalogCluster::SetWire(NodeNumber a, NodeNumber b, Wire wire) {
  cut_[a][b] = cut_[b][a] = wire != Wire::kOpen;
  if (machines_ == nullptr) return;
  machines_->condition(a).to[b] = machines_->condition(b).to[a] = wire;
}

void CatalogCluster::Skip(TimeMs ms) {
  if (machines_ != nullptr) return machines_->Skip(ms);
  fixed_->Sneak(ms);
}

bool CatalogCluster::IsWhole() {
  if (machines_ != nullptr) return machines_->IsWhole(nodes());
  for (NodeNumber number = 0; number < nodes(); ++number) {
    if (!fixed_->Joined(number) || serves_at_[number] != kNever) return false;
  }
  return true;
}

}  // namespace skein::sim
