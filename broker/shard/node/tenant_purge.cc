#include "broker/shard/node/tenant_purge.h"

#include <utility>

#include "broker/base/cluster_version.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/kernel/group_names.h"
#include "broker/shard/node/core.h"
#include "broker/shard/queues/portions.h"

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
    case Phase::kDeadLetters:
      return RemoveDeadLetters(core);
    case Phase::kRetained:
      return RemoveRetained(core);
    case Phase::kSync:
      if (!CollectErasures(core) || core->state().journal.durable() < last_record_)
        return Left::kWaits;
      if (core->state().cluster.moves() != moves_) result_.covered.clear();
      ForgetClients(core);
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

// A declared queue or a stream of the tenant is only emptied: the desk makes it anew.
bool TenantPurge::IsOfTenant(const Env& env, const session::Session& session) const {
  if (session.of_stream) {
    const auto* const stream =
        FindStream(env.options.streams, session::StreamNameOf(session.client_id()));
    return stream != nullptr && stream->tenant == tenant_ && session.has_queued();
  }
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
  ShardState& state = core->state();
  const uint32_t seat = state.env.tenants.FindByTopic(prefix_);
  for (const size_t end = std::min(slot_ + kSlice, state.sessions.slots()); slot_ < end; ++slot_) {
    session::Session* const session = state.sessions.At(static_cast<SessionSlot>(slot_));
    if (session == nullptr) continue;
    const bool own = IsOfTenant(state.env, *session);
    if (own || HoldsItsJob(state.env, *session)) ++result_.found;
    if (!own && session->has_queued() && session::KeepsDeadLetters(session->client_id()) &&
        state.cluster.Serves(session->key))
      dead_letters_.push_back({session->slot(), session->token()});
    if (session->portions() != nullptr && seat != 0 && std::in_range<session::SeatNumber>(seat)) {
      queues::Portions::Disown(session, static_cast<session::SeatNumber>(seat));
      state.quota.ReviewPortions(*session);
    }
    if (own) core->desk().EndSession(std::string(session->client_id()), &last_record_);
  }
  if (slot_ < state.sessions.slots() && result_.found < kMostRemoved) return;
  sweep_until_ = state.env.now + kSweepMs;
  phase_ = Phase::kDeadLetters;
}

inspect::Question::Left TenantPurge::RemoveDeadLetters(Core* core) {
  using State = inspect::DeadLetterSweeps::State;
  const Env& env = core->state().env;
  inspect::DeadLetterSweeps& sweeps = core->dead_letter_sweeps();
  for (; !dead_letters_.empty() && env.now < sweep_until_; dead_letters_.pop_back()) {
    if (!std::exchange(sweeping_, true)) sweeps.Begin(dead_letters_.back(), tenant_);
    const State state = sweeps.StateOf(dead_letters_.back(), tenant_);
    if (state == State::kReading) return inspect::Question::Left::kWaits;
    if (state == State::kLeft) ++result_.found;
    sweeping_ = false;
  }
  result_.found += dead_letters_.size();
  BeginErasures(core);
  if (env.options.id != 0) {
    BeginSync(core);
  } else {
    reader_ = env.ports.retained->Open(prefix_ + "+/#", env.ports.wake);
    phase_ = Phase::kRetained;
  }
  return inspect::Question::Left::kMore;
}

// A stream may have had the tenant's topics under an earlier `from`, so all are searched.
void TenantPurge::BeginErasures(Core* core) {
  if (core->state().env.ClusterVersion() < kErasureVersion) return;
  for (const auto& [name, stream] : core->streams().all()) {
    for (const std::string& filter : {prefix_ + "+/#", std::string("$events/#")}) {
      erasures_.push_back(core->streams().eraser().Begin(
          {.stream = name, .filter = filter, .from = streams::Eraser::kResume, .about = tenant_}));
    }
  }
}

bool TenantPurge::CollectErasures(Core* core) {
  for (; !erasures_.empty(); erasures_.pop_back()) {
    const streams::Erasure& erasure = *erasures_.back();
    if (!core->streams().eraser().IsDone(erasure)) return false;
    if (erasure.messages > 0 || erasure.next != 0 || !erasure.status.ok()) ++result_.found;
  }
  return true;
}

// A client that was refused may have only the user name that it has claimed.
void TenantPurge::ForgetClients(Core* core) const {
  Diagnostics& diagnostics = core->state().diagnostics;
  const auto is_own = [this](std::string_view client_id, const ClientEvent& event) {
    return tenants::TenantOfId(client_id) == tenant_ ||
           tenants::TenantOfUser(event.user_name) == tenant_ ||
           (event.kind == EventKind::kProblem && event.topic.starts_with(prefix_));
  };
  diagnostics.departed.EraseWithPrefix(tenants::IdPrefixOf(tenant_));
  diagnostics.commands.EraseWithPrefix(tenants::IdPrefixOf(tenant_));
  diagnostics.events.EraseIf(
      [&](const ClientEvent& event) { return is_own(event.client_id, event); });
  diagnostics.incidents.EraseIf([&](std::string_view client_id, const Incident& incident) {
    return is_own(client_id, incident.event);
  });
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
  for (const jobs::EndedSessions::Charged& queue : core->ended_sessions().charged()) {
    if (queue.user == holder) ++result_.found;
  }
  if (!core->hints().empty()) ++result_.found;
  result_.found += core->schedule().RemoveOfHolder(tenants::IdPrefixOf(tenant_), kMostRemoved);
  reader_.reset();
  last_record_ = core->state().journal.last();
  phase_ = Phase::kSync;
}

}  // namespace skein::shard
