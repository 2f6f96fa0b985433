#include "tests/sim/relay_races.h"

#include <set>
#include <tuple>

#include "broker/clients/relay.h"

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

// A client that closes in the very turn of its hand-back counts as gone.
void EndWhileMoved(shard::Node* node) {
  node->on_mail = [node](ShardId /*from*/, ShardId to, shard::Mail* mail) {
    const auto* const end = std::get_if<shard::RelayEnd>(mail);
    if (end == nullptr || !end->to_owner || !end->gone) return true;
    shard::Core& core = node->core(to);
    for (const shard::Outputs::Move& move : core.state().out.moves) {
      shard::Connection& connection = core.state().connections[move.slot];
      if (connection.edge) core.clients().io().OnGone(connection);
    }
    return true;
  };
}

}  // namespace

void PlantRelayRace(Flaw flaw, shard::Node* node) {
  if (flaw == Flaw::kHandsBackOnce) HandBackOnce(node);
  if (flaw == Flaw::kEndsWhileMoved) EndWhileMoved(node);
}

}  // namespace skein::sim
