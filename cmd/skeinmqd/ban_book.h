// Bans that operators set while the cluster runs.
//
// Purpose: keeps them among the retained messages, under a topic of the broker's own: so each node
// has them, they outlive restarts, the later word wins, and a node that was away is told. Bans of
// the configuration and for flapping stay each node's own. Owner: cmd/. Thread: Load() before the
// broker starts; Apply() on any shard; the rest on any. Limits: auth::Bans's; what is more is
// logged and not kept on this node. Errors: a note that is not understood is logged.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "broker/auth/bans.h"
#include "broker/base/log.h"
#include "broker/mqtt/message.h"
#include "broker/retained/retained_store.h"

namespace skein {
namespace shard {
class Broker;
}

class BanBook {
 public:
  BanBook(auth::Bans* bans, Logger* log) : bans_(*bans), log_(*log) {}

  // Those that the store has. Release 43dda70 did not note that a node had made a ban, and let
  // clients write them too: each of those is imported and logged, unless it would ban everybody,
  // alone or together with others.
  void Load(shard::RetainedStore* retained, TimeMs now);
  // Has the broker, which runs by now, write them; until then a start imports them again.
  void SaveImported(shard::Broker* broker);
  // One that came, or that was taken back. Only what a node has made is a ban, whatever its topic.
  void Apply(const mqtt::Message& message);

  // What is retained for a ban.
  static std::string TopicOf(auth::BanKind kind, const std::string& who);
  static std::string PayloadOf(const auth::Ban& ban);

  // True once after a change: clients that are connected have to be looked at.
  bool TakeChanged() { return changed_.exchange(false); }
  void NoteChange() { changed_ = true; }

 private:
  // What takes the place of a ban of 43dda70 in the store; null: it is no ban.
  mqtt::MessagePtr Import(const mqtt::Message& message, bool everybody);

  auth::Bans& bans_;
  Logger& log_;
  std::atomic<bool> changed_{false};
  std::vector<mqtt::MessagePtr> imported_;
};

}  // namespace skein
