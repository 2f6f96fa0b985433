#include "broker/shard/node/tenant_purge.h"

#include "broker/shard/groups/queue_names.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/node/core.h"

namespace skein::shard {

inspect::Question::Left TenantPurge::Step(Core* core) {
  using Left = inspect::Question::Left;
  switch (phase_) {
    case Phase::kBegin:
      Begin(core);
      break;
    case Phase::kSessions:
      EndSessions(core);
      break;
    case Phase::kRetained:
      return RemoveRetained(core);
    case Phase::kSync:
      if (core->state().journal.durable() < last_record_) return Left::kWaits;
      if (core->state().cluster.moves() != moves_) result_.covered.clear();
      return Left::kNothing;
  }
  return Left::kMore;
}

void TenantPurge::Begin(Core* core) {
  const ShardState& state = core->state();
  prefix_ = state.env.tenants.PrefixOf(tenant_);
  moves_ = state.cluster.moves();
  result_.partitions = state.env.options.partitions;
  for (session::PartitionId id = 0; id < result_.partitions; ++id) {
    if (core->serving() && state.cluster.IsServedHere(id)) result_.covered.push_back(id);
  }
  phase_ = Phase::kSessions;
}

// A declared queue of the tenant is only emptied: the desk makes it anew.
bool TenantPurge::IsOfTenant(const Env& env, const session::Session& session) const {
  if (const auto* const queue = groups::FindDeclared(env.options, session.client_id()))
    return tenants::OwnsQueue(prefix_, *queue) && session.has_queued();
  return tenants::TenantOfId(session.client_id()) == tenant_;
}

// A back end that fails would return such a job to the queue, for the next tenant of this name.
bool TenantPurge::HoldsItsJob(const Env& env, const session::Session& session) const {
  const session::Outbound* const outbound = session.outbound_if_any();
  if (outbound == nullptr || env.options.queues.empty()) return false;
  bool holds = false;
  outbound->ForEach([&](const session::Delivery& delivery, PacketId) {
    const auto* const queue = groups::FindByGroup(env.options, delivery.share.text());
    holds |= queue != nullptr && tenants::OwnsQueue(prefix_, *queue);
    return !holds;
  });
  return holds;
}

void TenantPurge::EndSessions(Core* core) {
  const ShardState& state = core->state();
  for (const size_t end = std::min(slot_ + kSlice, state.sessions.slots()); slot_ < end; ++slot_) {
    const session::Session* const session = state.sessions.At(static_cast<SessionSlot>(slot_));
    if (session == nullptr) continue;
    const bool own = IsOfTenant(state.env, *session);
    if (own || HoldsItsJob(state.env, *session)) ++result_.found;
    if (own) core->desk().EndSession(std::string(session->client_id()), &last_record_);
  }
  if (slot_ < state.sessions.slots() && result_.found < kMostRemoved) return;
  if (state.env.options.id != 0) return BeginSync(core);
  reader_ = state.env.ports.retained->Open(prefix_ + "+/#", state.env.ports.wake);
  phase_ = Phase::kRetained;
}

inspect::Question::Left TenantPurge::RemoveRetained(Core* core) {
  const Env& env = core->state().env;
  std::vector<mqtt::MessagePtr> messages;
  const RetainedReader::Result read = reader_->Read(env.ExpiryNow(), kSlice, &messages);
  for (const mqtt::MessagePtr& message : messages) {
    core->desk().Keep(
        mqtt::Message::Make({.topic = message->topic(), .retain = true, .received_at = env.now}));
  }
  result_.found += messages.size();
  if (read == RetainedReader::Result::kPending) return inspect::Question::Left::kWaits;
  if (read == RetainedReader::Result::kDone || result_.found >= kMostRemoved) BeginSync(core);
  return inspect::Question::Left::kMore;
}

// Jobs of ended sessions and messages in the outbox could still reach a new tenant of this name.
void TenantPurge::BeginSync(Core* core) {
  const UserKey holder = KeyOfUser(tenants::IdPrefixOf(tenant_));
  for (const groups::EndedSessions::Charged& queue : core->ended_sessions().charged()) {
    if (queue.user == holder) ++result_.found;
  }
  if (!core->hints().empty()) ++result_.found;
  reader_.reset();
  last_record_ = core->state().journal.last();
  phase_ = Phase::kSync;
}

}  // namespace skein::shard
