#include "broker/shard/retained/retained_replay.h"

#include <algorithm>
#include <utility>

#include "broker/base/absl_view.h"
#include "broker/routing/retained_scan.h"
#include "broker/routing/topic.h"

namespace skein::shard::retained {

using session::Session;

namespace {

// So many messages leave for each one that a replay adds to those that wait.
constexpr uint64_t kSentAReplayTurn = 2;

uint64_t SentTo(const Session& session) {
  return session.outbound_if_any() == nullptr ? 0 : session.outbound_if_any()->sent();
}

}  // namespace

// --- how replays begin, rest and end ---

RetainedReplay::Plan RetainedReplay::PlanFor(const Session& session, std::string_view filter,
                                             const routing::SubscriptionOptions& options,
                                             bool existed, bool changed) {
  if (filter.starts_with("$share/"))
    return Plan::kNone;  // [MQTT-3.3.1-9] does not hold for shared subscriptions (4.8.2)
  if (SysTopics::IsAbout(filter) && env_.ports.sys == nullptr) return Plan::kNone;
  const bool asked = options.retain_handling == 0 || (options.retain_handling == 1 && !existed);
  // Other options begin it anew: their record replaces its mark.
  if (!asked && !(existed && changed && IsUnderWay(session, filter))) return Plan::kNone;
  return session.recorded() && MayMatch(filter) ? Plan::kMarked : Plan::kInMemory;
}

bool RetainedReplay::IsUnderWay(const Session& session, std::string_view filter) const {
  const auto found = of_session_.find(session.token());
  if (found != of_session_.end() && found->second->newest.contains(AsAbsl(filter))) return true;
  // Start() takes them from there, so this is searched for one SUBSCRIBE of a connection.
  const session::QueueNotes* const notes = session.notes_if_any();
  return notes != nullptr && std::any_of(notes->replays.begin(), notes->replays.end(),
                                         [&](const auto& mark) { return mark.filter == filter; });
}

// Most devices subscribe to topics of their own, under which nothing is retained. A look costs less
// than the records that set and clear a mark.
bool RetainedReplay::MayMatch(std::string_view filter) {
  if (SysTopics::IsAbout(filter) || (left_ <= 0 && routing::HasWildcard(filter))) return true;
  found_.clear();
  const auto reader = env_.ports.retained->Open(filter, env_.ports.wake);
  const RetainedReader::Result result = reader->Read(env_.ExpiryNow(), 1, &found_);
  left_ -= static_cast<int64_t>(reader->examined()) + 1;
  return result != RetainedReader::Result::kDone || !found_.empty();
}

void RetainedReplay::Start(Session& session, std::string_view filter, Plan plan, uint64_t suback) {
  if (plan == Plan::kNone) return;
  env_.ports.progress->replayed_at = env_.now;
  Add(&WaitingOf(session),
      {.mark = {std::string(filter), {}}, .suback = suback, .marked = plan == Plan::kMarked});
}

RetainedReplay::Waiting& RetainedReplay::WaitingOf(Session& session) {
  const auto [found, added] = of_session_.try_emplace(session.token());
  if (added) found->second = waiting_.emplace(waiting_.end());
  Waiting& waiting = *found->second;
  const Connection& connection = connections_[session.connection];
  if (!added && waiting.connection.slot == connection.slot &&
      waiting.connection.generation == connection.generation)
    return waiting;
  Suspend(&waiting, session);
  waiting.session = {session.slot(), session.token()};
  waiting.connection = {connection.slot, connection.generation};
  waiting.spent = SentTo(session);
  if (session.notes_if_any() == nullptr) return waiting;
  for (session::ReplayMark& mark : std::exchange(session.notes().replays, {})) {
    const bool begun = !mark.after.empty();
    Add(&waiting, {.mark = std::move(mark), .marked = session.recorded(), .repeating = begun});
  }
  return waiting;
}

void RetainedReplay::Add(Waiting* waiting, Replay replay) {
  waiting->newest[replay.mark.filter] = replay.number = ++number_;
  waiting->replays.push_back(std::move(replay));
  // Whoever asks for the same again and again has what it asked for before waiting in between.
  if (waiting->replays.size() < 2 * waiting->newest.size() + kFilters) return;
  std::erase_if(waiting->replays, [&](const Replay& each) {
    return waiting->newest.at(each.mark.filter) != each.number;
  });
}

void RetainedReplay::Suspend(Waiting* waiting, Session& session) {
  for (Replay& replay : waiting->replays) {
    if (waiting->newest.at(replay.mark.filter) != replay.number) continue;
    if (replay.unmarked > 0) Store(session, replay, /*over=*/false);
    if (OptionsOf(session, replay.mark.filter))
      session.notes().replays.push_back(std::move(replay.mark));
  }
  waiting->replays.clear();
  waiting->newest.clear();
}

std::optional<routing::SubscriptionOptions> RetainedReplay::OptionsOf(
    const Session& session, std::string_view filter) const {
  const auto found = session.subscriptions.find(subscriptions_.Find(filter));
  if (found == session.subscriptions.end()) return std::nullopt;
  return subscriptions_.options(found->second);
}

void RetainedReplay::Store(const Session& session, const Replay& replay, bool over) {
  if (!replay.marked) return;
  const auto options = OptionsOf(session, replay.mark.filter);
  if (!options) return;
  session::Subscribed record{replay.mark.filter, *options};
  if (!over) record.replay_after = replay.mark.after;
  if (session.recorded()) journal_.Append(session.key, record);
}

// --- their turns ---

bool RetainedReplay::RunSome(Outlet* outlet) {
  for (const SessionRef& ref : std::exchange(resumed_, {})) {
    Session* const session = sessions_.Find(ref);
    if (session != nullptr && session->connected()) WaitingOf(*session);
  }
  bool more = false;
  for (size_t sessions = waiting_.size(); sessions > 0; --sessions) {
    if (left_ <= 0) return true;
    const auto waiting = waiting_.begin();
    int64_t steps = kSlice;
    const Progress progress = Serve(&*waiting, &steps, outlet);
    left_ -= static_cast<int64_t>(kSlice) - steps;
    more |= progress == Progress::kMore;
    if (progress == Progress::kDone) {
      of_session_.erase(waiting->session.token);
      waiting_.erase(waiting);
    } else {
      waiting_.splice(waiting_.end(), waiting_, waiting);
    }
  }
  return more;
}

RetainedReplay::Progress RetainedReplay::Serve(Waiting* waiting, int64_t* steps, Outlet* outlet) {
  Session* const session = sessions_.Find(waiting->session);
  if (session == nullptr) return Progress::kDone;
  if (!session->connected()) {
    Suspend(waiting, *session);
    return Progress::kDone;
  }
  WaitingOf(*session);  // its connection may have been taken over
  while (!waiting->replays.empty()) {
    if (*steps <= 0) return Progress::kMore;
    Replay& replay = waiting->replays.front();
    const auto newest = waiting->newest.find(replay.mark.filter);
    if (newest->second == replay.number) {
      Connection& connection = connections_[session->connection];
      const Progress progress = connection.http ? ServeRead(connection, &replay, outlet)
                                                : Slice(waiting, *session, &replay, steps, outlet);
      if (progress != Progress::kDone) return progress;
      Store(*session, replay, /*over=*/true);
      waiting->newest.erase(newest);
    }
    waiting->replays.pop_front();
    --*steps;
  }
  return Progress::kDone;
}

RetainedReplay::Progress RetainedReplay::Slice(Waiting* waiting, Session& session, Replay* replay,
                                               int64_t* steps, Outlet* outlet) {
  const std::string& filter = replay->mark.filter;
  const auto options = OptionsOf(session, filter);
  if (!options) return Progress::kDone;
  const Connection& connection = connections_[session.connection];
  if (connection.state != Connection::State::kServing || !cluster_.Serves(session.key))
    return Progress::kWait;
  if (connection.held != nullptr && connection.held->Waits(replay->suback)) {
    // Until then, some nodes send the subscription a value and others miss it with the deletion.
    env_.ports.progress->replayed_at = env_.now;
    return Progress::kWait;
  }
  if (options->qos != Qos::kAtMostOnce && session.recorded() && journal_.disk_full())
    return Progress::kWait;
  // What waits costs nothing: else a turn of those only would be followed by the next at once. A
  // message is read when it can be given, so that no newer one of its topic comes in between.
  while (*steps > 0) {
    if (!HasTurn(waiting, session, *outlet)) return Progress::kWait;
    if (replay->reader == nullptr) {
      session.had_replay = true;
      env_.ports.progress->replayed_at = env_.now;
      replay->reader = Open(filter);
      if (replay->reader == nullptr) return Progress::kDone;
      *steps -= static_cast<int64_t>(replay->reader->examined());
    }
    found_.clear();
    const size_t before = replay->reader->examined();
    const RetainedReader::Result result = replay->reader->Read(env_.ExpiryNow(), 1, &found_);
    *steps -= static_cast<int64_t>(replay->reader->examined() - before + found_.size());
    if (!found_.empty() && Offer(session, *options, found_.front(), replay, outlet))
      waiting->spent = std::min(waiting->spent + kSentAReplayTurn, SentTo(session));
    if (result == RetainedReader::Result::kDone) return Progress::kDone;
    if (result == RetainedReader::Result::kPending) return Progress::kWait;
  }
  return Progress::kMore;
}

// A read has no subscription, so no publish races with it, and no correction follows.
RetainedReplay::Progress RetainedReplay::ServeRead(Connection& caller, Replay* read,
                                                   Outlet* outlet) {
  if (read->reader == nullptr) read->reader = Open(read->mark.filter);
  found_.clear();
  if (read->reader != nullptr) {
    const RetainedReader::Result result = read->reader->Read(env_.ExpiryNow(), 1, &found_);
    if (found_.empty() && result != RetainedReader::Result::kDone)
      return result == RetainedReader::Result::kPending ? Progress::kWait : Progress::kMore;
  }
  if (!found_.empty() && !env_.tenants.IsVoid(*found_.front()))
    outlet->Answer(caller, found_.front());
  connections_.CallerOf(caller).EndRead();
  connections_.MarkDirty(caller);
  return Progress::kDone;
}

std::unique_ptr<RetainedReader> RetainedReplay::Open(std::string_view filter) const {
  if (!SysTopics::IsAbout(filter)) return env_.ports.retained->Open(filter, env_.ports.wake);
  return env_.ports.sys == nullptr ? nullptr : env_.ports.sys->Open(filter);
}

bool RetainedReplay::HasTurn(Waiting* waiting, const Session& session, const Outlet& outlet) {
  const Outlet::Room room = outlet.RoomOf(session);
  if (room == Outlet::Room::kFree) waiting->spent = SentTo(session);
  if (room != Outlet::Room::kBehindOthers) return room == Outlet::Room::kFree;
  return SentTo(session) >= waiting->spent + kSentAReplayTurn;
}

bool RetainedReplay::Offer(Session& session, const routing::SubscriptionOptions& options,
                           const mqtt::MessagePtr& message, Replay* replay, Outlet* outlet) {
  replay->repeating = replay->repeating && routing::EncodeRetainedKey(message->topic()) <=
                                               routing::EncodeRetainedKey(replay->mark.after);
  if (replay->repeating && std::min(message->qos(), options.qos) != Qos::kAtMostOnce) return false;
  if (options.no_local && message->publisher() == session.token()) return false;
  if (env_.tenants.IsVoid(*message)) return false;
  outdated_.OnReplayed(*message, session);
  outlet->Offer(session, options, message);
  if (replay->repeating) return true;
  replay->mark.after = message->topic();
  if (++replay->unmarked == kMarkEvery) {
    replay->unmarked = 0;
    Store(session, *replay, /*over=*/false);
  }
  return true;
}

}  // namespace skein::shard::retained
