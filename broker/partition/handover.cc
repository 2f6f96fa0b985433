#include "broker/partition/handover.h"

#include <utility>

#include "absl/algorithm/container.h"

namespace skein::shard {

using session::PartitionId;
using session::Session;

constexpr const char* kSessionMoves = "the session moves to another node";

void Handover::SetServing(PartitionId partition, bool serving) {
  const PartitionRow row = cluster_.partition(partition).row;
  cluster_.SetServing(partition, row, serving);
  mail_.TellAll(RowChange{partition, row, serving});
}

std::vector<SessionRef> Handover::SessionsOf(PartitionId partition) {
  std::vector<SessionRef> found = sessions_.Of(partition);
  std::erase_if(found,
                [this](const SessionRef& ref) { return lifecycle_.IsAtEdge(sessions_[ref.slot]); });
  return found;
}

// --- out ---

void Handover::Begin(PartitionId partition, NodeNumber to) {
  if (!cluster_.IsServedHere(partition)) return;
  PhaseOf(partition).Enter(PartitionPhase::kEnding);
  SetServing(partition, false);
  for (Module* const module : modules_)
    module->OnPartitionLeaving(partition);
  leaving_[partition] = {to, env_.now, fanout_.jobs_begun(), 0};
  std::vector<SessionRef>& connected = leaving_[partition].connected;
  for (const SessionRef& ref : SessionsOf(partition)) {
    Connection* const connection = ConnectionOf(ref);
    if (connection == nullptr || resumption_.Suspend(sessions_[ref.slot])) continue;
    lifecycle_.SendAway(*connection, mqtt::ReasonCode::kUseAnotherServer, kSessionMoves);
    connected.push_back(ref);
  }
  connections_.drain_pace.Take(connected.size(), env_.now);
  env_.Log(LogLevel::kDebug, "partition.moving", {{"partition", partition}});
  // The older name.
  env_.Log(LogLevel::kDebug, "partition.freezing", {{"partition", partition}});
}

Connection* Handover::ConnectionOf(const SessionRef& ref) {
  const Session* const session = sessions_.Find(ref);
  if (session == nullptr || !session->connected()) return nullptr;
  return &connections_[session->connection];
}

void Handover::GoOn(PartitionId partition, Leaving* leaving) {
  while (!leaving->connected.empty() && ConnectionOf(leaving->connected.back()) == nullptr)
    leaving->connected.pop_back();
  PartitionPhase& phase = PhaseOf(partition);
  if (phase.Is(PartitionPhase::kEnding) && leaving->connected.empty() &&
      fanout_.jobs_done() >= leaving->jobs) {
    phase.Enter(PartitionPhase::kSealed);
    leaving->last = journal_.last();
  }
  if (!phase.Is(PartitionPhase::kSealed)) return;
  if (copies_.HeirOf(partition) != leaving->to) return ServeAgain(partition);
  if (copies_.Give(partition, leaving->to, leaving->last)) phase.Enter(PartitionPhase::kOffered);
}

void Handover::ServeAgain(PartitionId partition) {
  env_.Log(LogLevel::kWarn, "partition.stays", {{"partition", partition}});
  env_.stats.handovers_failed.Add();
  leaving_.erase(partition);
  PhaseOf(partition).Enter(PartitionPhase::kServing);
  SetServing(partition, true);
}

void Handover::LetGo(PartitionId partition) {
  PhaseOf(partition).Enter(PartitionPhase::kRemote);
  // One may have come since it stopped to be served.
  for (const SessionRef& ref : SessionsOf(partition)) {
    if (Connection* const connection = ConnectionOf(ref))
      lifecycle_.Close(*connection, mqtt::ReasonCode::kUseAnotherServer, kSessionMoves);
  }
  for (Module* const module : modules_)
    module->OnPartitionLeft(partition);
  const std::vector<SessionRef> sessions = SessionsOf(partition);
  const auto leaving = leaving_.find(partition);
  if (leaving != leaving_.end()) {
    const TimeMs took = env_.now - leaving->second.began;
    env_.Log(sessions.empty() ? LogLevel::kDebug : LogLevel::kInfo, "partition.moved",
             {{"partition", partition},
              {"sessions", sessions.size()},
              {"unserved_ms", took},
              {"frozen_ms", took},  // the older name
              {"parts", 0}});       // copied meanwhile: the heir had a whole copy
    env_.stats.handovers_out.Add();
    env_.stats.handover.Observe(static_cast<uint64_t>(took) * 1'000);
    leaving_.erase(leaving);
  }
  for (const SessionRef& ref : sessions) {
    if (Session* const session = sessions_.Find(ref)) lifecycle_.Discard(*session);
  }
}

void Handover::OnRow(PartitionId partition, bool left) {
  if (left) return LetGo(partition);
  if (PhaseOf(partition).Is(PartitionPhase::kOffered) && !copies_.IsGiven(partition))
    ServeAgain(partition);
}

// --- in ---

void Handover::LoadWhole() {
  copies_.TakeWhole().ForEach([this](PartitionId partition) {
    if (!cluster_.IsMine(partition)) return;  // another node says that it has it by now
    PhaseOf(partition).Enter(PartitionPhase::kLoading);
    if (begun_) {
      env_.stats.handovers_in.Add();
      routes_.BeginLoading(partition);
      SetServing(partition, false);
    }
    loader_.Load(partition);
  });
}

void Handover::ServeLoaded() {
  PartitionSet loaded;
  for (const PartitionId partition : loader_.TakeLoaded()) {
    if (cluster_.clustered() && cluster_.IsMine(partition)) loaded.Add(partition);
  }
  loaded.ForEach([this](PartitionId partition) {
    if (copies_.used()) PhaseOf(partition).Enter(PartitionPhase::kServing);
    if (routes_.EndLoading(partition)) unclaimed_.Add(partition);
    SetServing(partition, true);
    if (!begun_ || !env_.ports.log->Enabled(LogLevel::kDebug)) return;
    env_.Log(LogLevel::kDebug, "partition.taken",
             {{"partition", partition},
              {"epoch", cluster_.partition(partition).row.epoch},
              {"sessions", SessionsOf(partition).size()}});
  });
  if (begun_) manager_.BeginRestored();
  // What others knew of them, and none of their sessions subscribes to: once for all that come.
  // Only a node that starts alone has heard of no route.
  if (loader_.idle() && (begun_ || routes_.had_partners()) && !unclaimed_.empty())
    routes_.Claim(unclaimed_);
  if (loader_.idle()) unclaimed_.Clear();
}

void Handover::Run() {
  if (copies_.any_whole()) LoadWhole();
  if (!loader_.idle()) ServeLoaded();
  if (begun_ && !registry_.busy()) {
    copies_.heirs().ForEach([this](PartitionId partition) {
      if (!connections_.drain_pace.Allows(env_.now)) return copies_.CheckWithin(DrainPace::kStepMs);
      const auto keeps = [partition](Module* module) { return module->KeepsPartition(partition); };
      const NodeNumber heir = copies_.HeirOf(partition);
      if (heir != kNoNode && leaving_.size() < kAtOnce && !leaving_.contains(partition) &&
          absl::c_none_of(modules_, keeps))
        Begin(partition, heir);
    });
  }
  std::vector<PartitionId> leaving;
  for (const auto& [partition, each] : leaving_)
    leaving.push_back(partition);
  for (const PartitionId partition : leaving)
    GoOn(partition, &leaving_.at(partition));
}

}  // namespace skein::shard
