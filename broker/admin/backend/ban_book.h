// Operators' bans, and the way of those of cluster version 1 into the catalog.
//
// Purpose: releases without a catalog kept bans among the retained messages, under a topic of the
// broker's own. This class enforces them until it has moved them to auth::CatalogBans, which has
// all newer bans. Owner: cmd/. Thread: Load() before the broker starts; Apply() on any shard; the
// rest on any other. Limits: auth::Bans's; what is more is logged and not kept on this node.
#pragma once

#include <array>
#include <atomic>
#include <optional>
#include <string>
#include <vector>

#include "broker/access/auth/bans.h"
#include "broker/access/auth/catalog_bans.h"
#include "broker/base/log.h"
#include "broker/base/mutex.h"
#include "broker/mqtt/message.h"
#include "broker/shard/topology/retained_store.h"

namespace skein::shard {
class Broker;
}

namespace skein::admin {

class BanBook {
 public:
  BanBook(auth::Bans* bans, Logger* log) : bans_(*bans), log_(*log) {}

  // Applies the bans that the store has. `convert` returns replacements for those that no node has
  // marked as its own (cluster/upgrade/old_bans.h).
  using Convert = std::vector<mqtt::MessagePtr> (*)(const std::vector<mqtt::MessagePtr>&, Logger*);
  void Load(shard::RetainedStore* retained, TimeMs now, Convert convert);
  struct Ports {  // all outlive it
    shard::Broker* broker = nullptr;
    auth::CatalogBans* catalog = nullptr;
  };
  // The broker runs by now. It writes what was imported; until then a start imports that again.
  void Attach(Ports ports);
  // One that came, or that was taken back. Only what a node has made is a ban, whatever its topic.
  void Apply(const mqtt::Message& message);

  // Both first move the old bans, so that none of those undoes the change.
  absl::Status Set(const auth::Ban& ban);
  absl::Status Lift(const auth::Ban& ban);
  // Once a second. True: bans have changed, and clients that are connected have to be looked at.
  bool Tick();

  static constexpr std::array<std::string_view, 3> kKinds = {"client_id", "user_name", "address"};
  struct Name {
    auth::BanKind kind;
    std::string who;
  };
  static std::optional<Name> NameOf(std::string_view topic);

 private:
  absl::Status MoveToCatalog();

  auth::Bans& bans_;
  Logger& log_;
  Ports ports_;
  std::atomic<bool> changed_{false};
  std::atomic<bool> any_retained_{false};  // there may be some to move
  std::vector<mqtt::MessagePtr> imported_;
  Mutex moving_;
};

}  // namespace skein::admin
