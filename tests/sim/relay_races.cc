#include "tests/sim/relay_races.h"

#include <set>
#include <tuple>

#include "broker/shard/clients/relay.h"

namespace skein::sim {
namespace {

// The owner hands a connection back once; where packets have crossed that, the connection ends.
void HandBackOnce(shard::Node* node) {
  node->on_mail = [handed = std::set<std::tuple<ShardId, ShardId, uint64_t>>()](
                      ShardId from, ShardId to, shard::Mail* mail) mutable {
    const auto* const open = std::get_if<shard::RelayOpen>(mail);
    if (open != nullptr && open->returned_after > 0 &&
        !handed.emplace(from, to, open->relay).second)
      *mail = shard::RelayEnd{open->relay, false, true};
    return true;
  };
}

// A client that has closed before its hand-back is answered counts as gone. A shard is seldom slow
// enough for the race as it was, with both in one turn, so this one is a little wider.
void EndWhileMoved(shard::Node* node) {
  node->on_mail = [closed = std::set<std::tuple<ShardId, ShardId, uint64_t>>()](
                      ShardId from, ShardId to, shard::Mail* mail) mutable {
    const auto* const end = std::get_if<shard::RelayEnd>(mail);
    if (end != nullptr && end->to_owner && end->gone) closed.emplace(to, from, end->relay);
    const auto* const open = std::get_if<shard::RelayOpen>(mail);
    if (open != nullptr && open->returned_after > 0 && closed.contains({from, to, open->relay}))
      *mail = shard::RelayEnd{open->relay, false, true};
    return true;
  };
}

}  // namespace

void PlantRelayRace(Flaw flaw, shard::Node* node) {
  if (flaw == Flaw::kHandsBackOnce) HandBackOnce(node);
  if (flaw == Flaw::kEndsWhileMoved) EndWhileMoved(node);
}

}  // namespace skein::sim
