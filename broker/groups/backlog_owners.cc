#include "broker/groups/backlog_owners.h"

#include <algorithm>

#include "broker/base/check.h"
#include "broker/routing/topic.h"

namespace skein::shard::groups {

using routing::FilterId;
using routing::GroupWeight;
using session::Session;

bool BacklogOwners::IsOrdered(std::string_view group) const {
  return IsHash(env_.options.shares.OfFilter(group)) && BacklogsMove();
}

// --- what happens to members ---

void BacklogOwners::OnSubscribed(const Session& session, FilterId group) {
  const Handle member = session.subscriptions.at(group);
  if (!workers_.enabled() && !std::exchange(lacks_flags_, true)) alarm_.SetNow();
  NoteWaiting(member, session);
  if (session.connected()) return Touch(subscriptions_.text(group));
  if (session.of_queue()) declared_[group] = member;
  NoteWorker(session, group, session.connected_at);  // of a loaded session: when it went offline
  HolderOf(member, session).offline_since = env_.now;
  Enter(member, State::kRestored);
}

void BacklogOwners::OnUnsubscribing(const Session& session, FilterId group) {
  const Handle member = session.subscriptions.at(group);
  if (!session.recorded() && subscriptions_.options(member).qos != Qos::kAtMostOnce)
    BeginDeparture(group);
  if (session.of_queue()) declared_.erase(group);
  if (session.connected() || !session.durable()) NoteWorker(session, group, env_.now);
  if (subscriptions_.subscribers(group) == 1) deserting_.erase({DesertedAt(group), group});
  waiting_.erase(member);
  unannounced_.erase(member);
  if (Find(member) == nullptr) return;
  Enter(member, State::kIdle);
  holders_.erase(member);
}

bool BacklogOwners::BeginDeparture(FilterId group) {
  const std::string_view text = subscriptions_.text(group);
  if (!IsOrdered(text) ||
      (subscriptions_.subscribers(group) <= 1 && Survey(text).places.size() <= 1))
    return false;
  departures_[std::string(text)] = {env_.now};
  alarm_.SetNow();
  return true;
}

void BacklogOwners::CheckVersion() {
  constexpr TimeMs kCheckMs = 250;
  if (!lacks_flags_) return;
  if (!workers_.enabled()) return alarm_.SetAt(env_.now + kCheckMs);
  lacks_flags_ = false;
  sessions_.ForEach([this](const Session& session) {
    if (!session.shares) return;
    for (const auto& [filter, member] : session.subscriptions) {
      if (subscriptions_.IsPlain(filter)) continue;
      unannounced_.insert(member);
      NoteWaiting(member, session);
    }
  });
}

void BacklogOwners::NoteWorker(const Session& session, FilterId group, TimeMs at) {
  TimeMs& seen_at = subscriptions_.GroupAt(group).worker_seen_at;
  if (at <= seen_at || !IsWorker(subscriptions_.At(session.subscriptions.at(group)))) return;
  const bool was_due = deserting_.erase({DesertedAt(group), group}) > 0;
  seen_at = at;
  if (!cluster_.has_others() || (!was_due && DesertedAt(group) <= env_.now)) return;
  deserting_.emplace(DesertedAt(group), group);
  alarm_.SetAt(DesertedAt(group));
}

void BacklogOwners::CheckDeserted() {
  constexpr size_t kGroupsATurn = 256;
  for (size_t left = kGroupsATurn; !deserting_.empty(); --left) {
    const auto [at, group] = *deserting_.begin();
    if (at > env_.now || left == 0) return alarm_.SetAt(at);
    deserting_.erase(deserting_.begin());
    std::set<routing::Destination> outdated;
    for (const routing::Subscriber& member : subscriptions_.members(group)) {
      const Session& session = sessions_[member.session];
      if (!session.connected() && outdated.insert(cluster_.RouteTo(session.key)).second)
        unannounced_.insert(member.handle);
    }
  }
}

void BacklogOwners::OnPresence(const Session& session, FilterId group) {
  const Handle member = session.subscriptions.at(group);
  const std::string_view text = subscriptions_.text(group);
  Touch(text);
  const State before = StateOf(member);
  if (session.connected()) {
    if (before != State::kIdle && before != State::kMoving) Enter(member, State::kIdle);
    return NoteWaiting(member, session);
  }
  if (subscriptions_.options(member).qos == Qos::kAtMostOnce) return;
  NoteWorker(session, group, env_.now);
  Holder& holder = HolderOf(member, session);
  holder.last = session.last_sequence();
  holder.unwanted = false;
  holder.offline_since = env_.now;
  if (before == State::kMoving) return;
  State next = session.stored.messages > 0 ? State::kHolding : State::kIdle;
  if (IsOrdered(text)) {
    const GroupWeight others = Survey(text).sum;
    if (others.moving && next == State::kHolding) next = State::kReceiving;
    // Even with an empty queue, because messages may be on their way to this member.
    if (!others.has_backlog()) next = State::kHolding;
  }
  holder.present_since =
      next == State::kReceiving ? std::min(holder.present_since, session.connected_at) : kNever;
  Enter(member, next);
}

void BacklogOwners::OnQueued(const routing::Subscriber& member, const Session& session, State as) {
  if (session.stored.messages == 0) return;
  Holder& holder = HolderOf(member.handle, session);
  if (holder.state == State::kIdle && session.connected()) return;
  if (holder.state == State::kIdle) holder.from = session.last_sequence();
  if (as == State::kUnwanted) {
    holder.unwanted = true;
  } else {
    holder.last = session.last_sequence();
  }
  if (holder.state == State::kIdle) {
    Set(member.handle, as);
    if (as == State::kReceiving) holder.present_since = env_.now;
  }
  if (holder.state != State::kUnwanted || !session.of_queue()) return;
  constexpr TimeMs kRetryMs = 1'000;  // each try rewrites the unwanted jobs
  TimeMs& retry_at = groups_.find(GroupOf(member.handle))->second.retry_at;
  retry_at = std::min(retry_at, env_.now + kRetryMs);
}

// --- states ---

BacklogOwners::Holder* BacklogOwners::Find(Handle member) {
  const auto found = holders_.find(member);
  return found == holders_.end() ? nullptr : &found->second;
}

BacklogOwners::State BacklogOwners::StateOf(Handle member) const {
  const auto found = holders_.find(member);
  return found == holders_.end() ? State::kIdle : found->second.state;
}

BacklogOwners::Holder& BacklogOwners::HolderOf(Handle member, const Session& session) {
  Holder& holder = holders_[member];
  holder.session = {session.slot(), session.token()};
  return holder;
}

std::string_view BacklogOwners::GroupOf(Handle member) const {
  return subscriptions_.text(subscriptions_.filter(member));
}

void BacklogOwners::Set(Handle member, State state, bool pausing) {
  SKEIN_CHECK(state == State::kMoving || !pausing);
  Holder& holder = holders_.at(member);
  if (holder.state == state && holder.pausing == pausing) return;
  holder.pausing = pausing;
  holder.present_since = kNever;
  Enter(member, state);
  if (!IsOrdered(GroupOf(member)) && !sessions_.Find(holder.session)->of_queue()) return;
  unannounced_.insert(member);
  alarm_.SetNow();
}

void BacklogOwners::Enter(Handle member, State state) {
  const State before = std::exchange(holders_.at(member).state, state);
  if (before == state) return;
  const std::string_view text = GroupOf(member);
  const auto group = groups_.try_emplace(std::string(text)).first;
  auto& by_state = group->second.by_state;
  if (before != State::kIdle) by_state[static_cast<size_t>(before)].erase(member);
  if (state != State::kIdle) by_state[static_cast<size_t>(state)].insert(member);
  if (before == State::kUnwanted) group->second.retry_at = kNever;
  // A member that joins during a move has not seen the jobs that were declined before.
  if (state == State::kMoving || (state == State::kUnwanted && before != State::kMoving))
    group->second.unwanted_by = Survey(text).connected_digest + permissions_.epoch();
  Touch(text);
  if (std::all_of(by_state.begin(), by_state.end(), [](const auto& set) { return set.empty(); }))
    groups_.erase(group);
}

void BacklogOwners::Touch(std::string_view group) {
  if (!groups_.contains(group)) return;
  touched_.emplace(group);
  alarm_.SetNow();
}

bool BacklogOwners::FindBacklog(std::string_view group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end() || !IsOrdered(group)) return false;
  const Group& each = found->second;
  return !each.in(State::kHolding).empty() || !each.in(State::kMoving).empty() ||
         !each.in(State::kReceiving).empty();
}

uint8_t BacklogOwners::PrecedenceOf(Handle member) const {
  const State state = StateOf(member);
  if (state == State::kHolding || state == State::kMoving) return 2;
  return state == State::kReceiving ? 1 : 0;
}

uint8_t BacklogOwners::SeniorityOf(Handle member, const Session& session, TimeMs since) const {
  const auto found = holders_.find(member);
  const TimeMs present_since = found == holders_.end() ? kNever : found->second.present_since;
  if (std::min(session.connected_at, present_since) <= since) return 2;
  return present_since == kNever ? 0 : 1;
}

// --- routes ---

uint32_t BacklogOwners::WeightOf(std::string_view group, routing::Destination to,
                                 const Session* without) const {
  const bool backlog = HasBacklog(group);
  bool any = to == ClusterMap::ToRoute(cluster_.self()) && departures_.contains(group);
  GroupWeight weight{0, 0, 0, false, false, routing::Fullness::kDisk};
  if (any) weight = {0, 1, 0, true, true};
  const FilterId id = subscriptions_.Find(group);
  if (id == routing::kNoFilter) return any ? weight.Encode() : 0;
  for (const routing::Subscriber& member : subscriptions_.members(id)) {
    const Session& session = sessions_[member.session];
    if (&session == without || cluster_.RouteTo(session.key) != to) continue;
    any = true;
    const bool queues = member.qos() != Qos::kAtMostOnce;
    weight.fullness =
        std::min(weight.fullness, queues ? session.fullness : routing::Fullness::kNone);
    const State state = backlog ? StateOf(member.handle) : State::kIdle;
    if (state == State::kMoving) {
      ++weight.holders;
      weight.moving = true;
      weight.pausing |= holders_.at(member.handle).pausing;
      continue;
    }
    weight.connected += session.connected() ? 1 : 0;
    weight.holders += state == State::kHolding ? 1 : 0;
    weight.receivers += state == State::kReceiving ? 1 : 0;
  }
  if (workers_.enabled()) AddFlags(id, to, without, &weight);
  return any ? weight.Encode() : 0;
}

void BacklogOwners::AddFlags(FilterId group, routing::Destination to, const Session* without,
                             GroupWeight* weight) const {
  const routing::Subscriber* queue = nullptr;
  routing::Fullness fullness = routing::Fullness::kDisk;
  uint32_t connected = 0;
  uint32_t lagging = 0;
  for (const routing::Subscriber& member : subscriptions_.members(group)) {
    const Session& session = sessions_[member.session];
    if (&session == without || cluster_.RouteTo(session.key) != to || !IsWorker(member)) continue;
    if (session.of_queue()) queue = &member;
    weight->stored |= session.recorded();
    fullness = std::min(fullness, session.fullness);
    connected += session.connected() ? 1 : 0;
    lagging += session.connected() && session.lagging ? 1 : 0;
  }
  const bool ordered = IsOrdered(subscriptions_.text(group));
  weight->watching = weight->connected > 0 && connected == 0;
  weight->lagging = !ordered && connected > 0 && lagging == connected;
  weight->deserted =
      weight->stored && connected == 0 && queue == nullptr && DesertedAt(group) <= env_.now;
  if (weight->stored) weight->fullness = fullness;
  if (queue == nullptr) return;
  weight->declared = true;
  weight->fullness = sessions_[queue->session].fullness;
  if (!ordered) weight->holders = PrecedenceOf(queue->handle) > 0 ? 1 : 0;
}

GroupSurvey BacklogOwners::Survey(std::string_view group) const {
  GroupSurvey survey;
  const auto add = [&](routing::Destination to, uint32_t encoded) {
    GroupWeight weight = GroupWeight::Decode(encoded);
    // A full disk does not stop a move, see Publication::frees_disk.
    const bool full = routing::Refuses(weight.fullness) &&
                      weight.fullness != routing::Fullness::kDisk && !weight.declared &&
                      !weight.has_backlog();
    if (full || (weight.watching && survey.traits.stored)) weight.connected = 0;
    const session::PartitionId partition = ClusterMap::PartitionOf(to);
    const bool served = ClusterMap::IsPartition(to)
                            ? cluster_.IsServed(partition) && !cluster_.starved().Has(partition)
                            : cluster_.IsUp(ClusterMap::AddressOf(to));
    survey.places.push_back({to, weight, served});
    if (!served) return;
    survey.any_ready |= weight.connected > 0 && !weight.watching && !weight.lagging;
    survey.sum.connected += weight.connected;
    survey.sum.holders += weight.holders;
    survey.sum.receivers += weight.receivers;
    survey.sum.moving |= weight.moving;
    survey.sum.pausing |= weight.pausing;
    if (weight.connected > 0)
      survey.connected_digest += routing::RouteHash(std::to_string(to), weight.connected);
  };
  if (!cluster_.has_others()) {  // a single shard keeps no routes
    const routing::Destination here = ClusterMap::ToRoute(cluster_.self());
    const uint32_t weight = WeightOf(group, here, nullptr);
    survey.traits.Add(GroupWeight::Decode(weight));
    if (weight != 0) add(here, weight);
    return survey;
  }
  const NodeRoutes::View routes = env_.Routes();
  if (const routing::RouteTable::SharedRoute* const route = routes->FindShared(group)) {
    survey.number = route->number;
    survey.traits = routing::GroupTraits::Of(route->shares);
    for (const routing::RouteTable::Share& share : route->shares)
      add(share.destination, share.weight);
  }
  return survey;
}

}  // namespace skein::shard::groups
