#include "broker/shard/node/session_purge.h"

#include <string>

#include "broker/base/check.h"
#include "broker/shard/node/core.h"

namespace skein::shard {

void SessionPurge::Result::Merge(const Result& other) {
  sessions += other.sessions;
  messages += other.messages;
  bytes += other.bytes;
  more |= other.more;
  covered.insert(covered.end(), other.covered.begin(), other.covered.end());
}

inspect::Question::Left SessionPurge::Step(Core* core) {
  using Left = inspect::Question::Left;
  const ShardState& state = core->state();
  if (stop_at_ == 0) {
    SKEIN_CHECK(order_.query.offline_for.has_value());
    stop_at_ = state.env.now + kPassMs;
    moves_ = state.cluster.moves();
    for (session::PartitionId id = 0; id < state.env.options.partitions; ++id) {
      if (state.cluster.IsServedHere(id)) result_.covered.push_back(id);
    }
  }
  if (!over_) {
    over_ = EndSome(core);
    std::erase_if(result_.covered, [&](uint32_t each) {
      const auto id = static_cast<session::PartitionId>(each);
      return !state.cluster.IsServedHere(id) ||
             (state.cluster.clustered() && state.cluster.partition(id).moved_at > moves_);
    });
    return Left::kMore;
  }
  return state.journal.durable() < last_record_ ? Left::kWaits : Left::kNothing;
}

bool SessionPurge::EndSome(Core* core) {
  const ShardState& state = core->state();
  for (size_t cost = 0; cost < kSlice && slot_ < state.sessions.slots(); ++slot_, ++cost) {
    const session::Session* const session = state.sessions.At(static_cast<SessionSlot>(slot_));
    if (session == nullptr || !state.cluster.Serves(session->key)) continue;
    if (!order_.query.Wants(*session, state) || !order_.query.Finds(*session, state, &cost))
      continue;
    ++result_.sessions;
    result_.messages += session->waiting_messages();
    result_.bytes += session->held_bytes();
    if (order_.dry_run) continue;
    core->desk().EndSession(std::string(session->client_id()), &last_record_);
    cost += kCostOfEnd;
  }
  if (slot_ >= state.sessions.slots()) return true;
  // The next pass begins at the first slot again, so each pass must end a session.
  result_.more = !order_.dry_run && result_.sessions > 0 &&
                 (result_.sessions >= kMostEnded || state.env.now >= stop_at_);
  return result_.more;
}

}  // namespace skein::shard
