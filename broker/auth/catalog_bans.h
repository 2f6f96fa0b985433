// The bans that operators set: a kind of the catalog.
//
// Purpose: turns bans into entries, and keeps Bans in step with the node's table. They can be set
// and lifted while the catalog has no owner, and they do not ask its gate. Bans of the
// configuration and for flapping stay each node's own. Owner: cmd/. Thread: made before the shards
// start; the rest on any but a shard's. Limits: kMaxBans; bans that are over make room from half of
// that on.
#pragma once

#include <atomic>
#include <cstdint>
#include <span>
#include <utility>

#include "absl/status/status.h"
#include "broker/auth/bans.h"
#include "broker/base/log.h"
#include "broker/catalog/catalog.h"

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
  // Bans from before there was a catalog. Of those with the same number, on whichever node, one is
  // set, once.
  absl::Status Import(std::span<const std::pair<uint64_t, Ban>> bans);

  // True once after a change: clients that are connected have to be looked at.
  bool TakeChanged() { return changed_.exchange(false); }

 private:
  absl::Status Submit(catalog::Batch batch);
  void EraseEnded(TimeMs now);
  void OnUpdate(const catalog::Update& update);
  // Both: an entry of the kind kBan.
  void Enforce(const catalog::Entry& entry);
  void Forget(const catalog::Entry& entry);
  void Forget(const Ban& ban);

  catalog::Catalog& catalog_;
  Bans& bans_;
  Logger& log_;
  std::atomic<bool> changed_{false};
};

}  // namespace skein::auth
