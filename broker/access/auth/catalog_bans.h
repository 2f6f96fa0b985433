// The bans that operators set: one kind of catalog entry.
//
// Purpose: turns bans into entries, and keeps Bans in step with the node's table. Bans can be set
// and lifted while the catalog has no owner. They are enforced even if the node's table is not
// current. Bans from the configuration and bans for flapping stay local to each node. Owner: cmd/.
// Thread: constructed before the shards start; the methods run on any thread but a shard's. Limits:
// kMaxBans. From half of that number on, Set() deletes expired bans.
#pragma once

#include <atomic>
#include <cstdint>
#include <span>
#include <utility>

#include "absl/status/status.h"
#include "broker/access/auth/bans.h"
#include "broker/access/catalog/catalog.h"
#include "broker/base/log.h"

namespace skein::auth {

class CatalogBans {
 public:
  static constexpr uint64_t kMaxBans = 100'000;

  CatalogBans(catalog::Catalog* catalog, Bans* bans, Logger* log);
  CatalogBans(const CatalogBans&) = delete;
  CatalogBans& operator=(const CatalogBans&) = delete;

  // Both return when the change is on this node's disk, and in force on the reachable nodes.
  // now: of the wall clock.
  absl::Status Set(const Ban& ban, TimeMs now);
  absl::Status Lift(const Ban& ban);
  // Imports numbered bans that were stored before there was a catalog. Each number is imported only
  // once, even if several nodes have it.
  absl::Status Import(std::span<const std::pair<uint64_t, Ban>> bans);

  // Returns true once after a ban was added or changed. The caller then checks the connected
  // clients.
  bool TakeChanged() { return changed_.exchange(false); }

 private:
  absl::Status Submit(catalog::Batch batch);
  void EraseEnded(TimeMs now);
  void OnUpdate(const catalog::Update& update);
  // `entry` is of the kind kBan.
  void Enforce(const catalog::Entry& entry);
  void Forget(const Ban& ban);

  catalog::Catalog& catalog_;
  Bans& bans_;
  Logger& log_;
  std::atomic<bool> changed_{false};
};

}  // namespace skein::auth
