#include "broker/shard/partition/handover.h"

#include "absl/algorithm/container.h"

namespace skein::shard::partition {

using session::PartitionId;
using session::Session;

void Handover::Announce(PartitionId partition) {
  mail_.PostToAll(
      RowChange{partition, cluster_.partition(partition).row, cluster_.IsServedHere(partition)});
}

std::vector<SessionRef> Handover::SessionsOf(PartitionId partition) {
  std::vector<SessionRef> found = sessions_.Of(partition);
  std::erase_if(found,
                [this](const SessionRef& ref) { return lifecycle_.IsAtEdge(sessions_[ref.slot]); });
  return found;
}

// --- out ---

bool Handover::HasRoom() const {
  size_t count = leaving_.ids().size();
  preparing_.ForEach(
      [&](PartitionId, const Preparing& each) { count += each.wind_down->pauses_all() ? 1 : 0; });
  size_t moving = 0;
  for (const auto& [partition, size] : sizes_) {
    const Preparing* const preparing = preparing_.Find(partition);
    if (preparing == nullptr || preparing->wind_down->pauses_all()) moving += size;
  }
  return count < kAtOnce && moving < kMostMoving;
}

bool Handover::IsDelayed(PartitionId partition) {
  return absl::c_any_of(modules_,
                        [partition](Module* module) { return module->DelaysHandover(partition); });
}

// The pace is applied here, so that no paused client waits for it.
void Handover::Prepare(PartitionId partition) {
  if (!cluster_.IsServedHere(partition)) return;
  const std::vector<SessionRef> sessions = SessionsOf(partition);
  Preparing& preparing = preparing_[partition];
  size_t& size = sizes_[partition] = sessions.size();
  for (const SessionRef& ref : sessions) {
    size += sessions_[ref.slot].subscriptions.size();
    if (ConnectionOf(ref) != nullptr && !resumption_.MayFollow(sessions_[ref.slot]))
      ++preparing.paced;
  }
  connections_.drain_pace.Consume(preparing.paced, env_.now);
  WindDown& wind_down = preparing.wind_down.emplace(static_cast<const Uses&>(*this), &dismissals_);
  wind_down.PauseAll(sessions);
  if (wind_down.Is(WindDown::Stage::kQuiet)) return Begin(partition, copies_.HeirOf(partition));
  poll_at_ = std::min(poll_at_, env_.now + clients::Dismissals::kPollMs);
}

void Handover::Continue(PartitionId partition, Preparing* preparing) {
  WindDown& wind_down = *preparing->wind_down;
  const NodeNumber heir = copies_.HeirOf(partition);
  if (heir != kNoNode && cluster_.IsServedHere(partition)) {
    if (poll_at_ <= env_.now) wind_down.Poll();
    if (wind_down.Is(WindDown::Stage::kSlowDone) && HasRoom() && !IsDelayed(partition))
      wind_down.PauseAll(SessionsOf(partition));
    if (wind_down.Is(WindDown::Stage::kQuiet) && !registry_.busy() && !IsDelayed(partition))
      return Begin(partition, heir);
    if (!wind_down.IsOverdue()) return;
  }
  wind_down.Cancel();
  preparing_.Erase(partition);
}

void Handover::Begin(PartitionId partition, NodeNumber to) {
  const size_t paced = preparing_[partition].paced;
  preparing_.Erase(partition);
  cluster_.Enter(partition, Partition::kEnding);
  Announce(partition);
  for (Module* const module : modules_)
    module->OnPartitionLeaving(partition);
  retained_.OnHandOver(partition, to);
  leaving_[partition] = {to, env_.now, fanout_.jobs_begun(), session::kNoLsn};
  std::vector<SessionRef>& connected = leaving_[partition].connected;
  for (const SessionRef& ref : SessionsOf(partition)) {
    Connection* const connection = ConnectionOf(ref);
    if (connection == nullptr || resumption_.Suspend(sessions_[ref.slot])) continue;
    lifecycle_.SendAway(*connection, EndCause::kSessionMoves);
    connected.push_back(ref);
  }
  connections_.drain_pace.Consume(connected.size() - std::min(paced, connected.size()), env_.now);
  env_.Log(LogLevel::kDebug, "partition.moving", {{"partition", partition}});
}

Connection* Handover::ConnectionOf(const SessionRef& ref) {
  const Session* const session = sessions_.Find(ref);
  if (session == nullptr || !session->connected()) return nullptr;
  return &connections_[session->connection];
}

void Handover::Advance(PartitionId partition, Leaving* leaving) {
  while (!leaving->connected.empty() && ConnectionOf(leaving->connected.back()) == nullptr)
    leaving->connected.pop_back();
  const Partition& own = partitions_[partition];
  if (own.Is(Partition::kEnding) && leaving->connected.empty() &&
      fanout_.jobs_done() >= leaving->jobs) {
    cluster_.Enter(partition, Partition::kSealed);
    leaving->last = journal_.last();
  }
  if (!own.Is(Partition::kSealed)) return;
  if (copies_.HeirOf(partition) != leaving->to) return ServeAgain(partition);
  if (copies_.Give(partition, leaving->to, leaving->last))
    cluster_.Enter(partition, Partition::kOffered);
}

void Handover::ServeAgain(PartitionId partition) {
  env_.Log(LogLevel::kWarn, "partition.stays", {{"partition", partition}});
  env_.stats.handovers_failed.Add();
  leaving_.Erase(partition);
  cluster_.Enter(partition, Partition::kServing);
  retained_.OnHandOverFailed(partition);
  Announce(partition);
}

void Handover::LetGo(PartitionId partition) {
  cluster_.Enter(partition, Partition::kDropping);
  loaded_.Remove(partition);
  // One may have come since it stopped to be served.
  for (const SessionRef& ref : SessionsOf(partition)) {
    if (Connection* const connection = ConnectionOf(ref))
      lifecycle_.Close(*connection, EndCause::kSessionMoves);
  }
  for (Module* const module : modules_)
    module->OnPartitionLeft(partition);
  const std::vector<SessionRef> sessions = SessionsOf(partition);
  if (const Leaving* const leaving = leaving_.Find(partition)) {
    const TimeMs took = env_.now - leaving->began;
    env_.Log(sessions.empty() ? LogLevel::kDebug : LogLevel::kInfo, "partition.moved",
             {{"partition", partition}, {"sessions", sessions.size()}, {"unserved_ms", took}});
    env_.stats.handovers_out.Add();
    env_.stats.handover.Observe(static_cast<uint64_t>(took) * 1'000);
  }
  for (const SessionRef& ref : sessions) {
    if (Session* const session = sessions_.Find(ref)) lifecycle_.Discard(*session);
  }
  cluster_.Enter(partition, Partition::kRemote);
}

void Handover::OnRow(PartitionId partition, bool left) {
  if (left) return LetGo(partition);
  if (partitions_[partition].Is(Partition::kOffered) && !copies_.IsGiven(partition))
    ServeAgain(partition);
}

// --- in ---

// With copies, partitions come one by one instead, each when its log is complete.
void Handover::OnStart() {
  if (copies_.used()) return;
  for (PartitionId id = env_.options.id; id < env_.options.partitions; id += env_.options.count)
    Load(id);
}

void Handover::Load(PartitionId partition) {
  if (cluster_.IsMine(partition)) cluster_.Enter(partition, Partition::kLoading);
  if (cluster_.clustered()) routes_.BeginLoading(partition);
  loader_.Load(partition);
  busy_ = true;
}

void Handover::LoadWhole() {
  copies_.TakeWhole().ForEach([this](PartitionId partition) {
    if (!cluster_.IsMine(partition)) return;  // another node says that it has it by now
    if (begun_) {
      env_.stats.handovers_in.Add();
      Announce(partition);
    }
    Load(partition);
  });
}

void Handover::ServeLoaded() {
  using Announced = routes::RouteReplica::Announced;
  loader_.TakeLoaded().ForEach([this](PartitionId id) { loaded_.Set(id, cluster_.IsMine(id)); });
  loaded_.ForEach([this](PartitionId partition) {
    if (announces_) return;  // one slice a turn
    if (const Announced announced = routes_.AnnounceSlice(partition);
        announced != Announced::kEnough) {
      announces_ = announced == Announced::kSome;
      poll_at_ = std::min(poll_at_, env_.now + clients::Dismissals::kPollMs);
      return;
    }
    loaded_.Remove(partition);
    for (Module* const module : modules_)
      module->OnPartitionLoaded(partition);
    cluster_.Enter(partition, Partition::kServing);
    if (!cluster_.clustered()) return;
    Announce(partition);
    if (!begun_ || !env_.ports.log->Enabled(LogLevel::kDebug)) return;
    env_.Log(LogLevel::kDebug, "partition.taken",
             {{"partition", partition},
              {"epoch", cluster_.partition(partition).row.epoch},
              {"sessions", SessionsOf(partition).size()}});
  });
  if (begun_) manager_.BeginRestored();
}

void Handover::Run() {
  if (copies_.any_whole()) LoadWhole();
  announces_ = false;
  if (IsLoadingAny()) ServeLoaded();
  if (!IsLoadingAny()) routes_.ClaimLoaded(begun_);
  std::erase_if(sizes_, [this](const auto& each) {
    return !preparing_.ids().Has(each.first) && !cluster_.IsMoving(each.first);
  });
  preparing_.ForEach(
      [this](PartitionId partition, Preparing& each) { Continue(partition, &each); });
  if (poll_at_ <= env_.now)
    poll_at_ =
        preparing_.empty() && loaded_.empty() ? kNever : env_.now + clients::Dismissals::kPollMs;
  if (begun_ && !registry_.busy()) {
    copies_.heirs().ForEach([this](PartitionId partition) {
      if (!connections_.drain_pace.Allows(env_.now)) return copies_.CheckWithin(DrainPace::kStepMs);
      if (leaving_.ids().Has(partition) || preparing_.ids().Has(partition)) return;
      if (copies_.HeirOf(partition) != kNoNode && HasRoom() && !IsDelayed(partition))
        Prepare(partition);
    });
  }
  leaving_.ForEach(
      [this](PartitionId partition, Leaving& leaving) { Advance(partition, &leaving); });
  busy_ = poll_at_ != kNever || !leaving_.empty() || IsLoadingAny();
}

}  // namespace skein::shard::partition
