#include "broker/shard/jobs/group_offers.h"

#include <algorithm>
#include <utility>

namespace skein::shard::jobs {

void GroupOffers::Give(std::string group, std::vector<GroupOffer::Entry> entries, Terms terms,
                       Done done) {
  // A random start keeps a late answer to this node's previous process from matching an offer.
  if (last_number_ == 0) last_number_ = env_.ports.random() >> 1;
  const uint64_t number = ++last_number_;
  Round& round = rounds_[number];
  round.group = std::move(group);
  round.progress.resize(entries.size());
  round.outcome.fates.resize(entries.size(), Fate::kOpen);
  round.entries = std::move(entries);
  round.terms = std::move(terms);
  round.done = std::move(done);
  Advance(number);
}

void GroupOffers::Advance(uint64_t number) {
  Round& round = rounds_.at(number);
  const groups::GroupSurvey survey = owners_.Survey(round.group);
  round.paced = survey.traits.declared && !owners_.IsOrdered(round.group);
  while (round.stage != Stage::kOver && !round.interrupted) {
    Wave wave = round.stage == Stage::kAsk         ? PlanAsking(&round, survey)
                : round.stage == Stage::kRequester ? PlanRequested(&round)
                                                   : PlanGiving(round, survey);
    for (auto& [index, entries] : wave)
      Send(number, &round, ShardAddress::At(index), std::move(entries));
    if (!wave.empty()) return;
    EndStage(&round, survey);
  }
  Finish(number);
}

// Every shard is asked once for every QoS 2 message, since the member that has it may have left.
GroupOffers::Wave GroupOffers::PlanAsking(Round* round, const groups::GroupSurvey& survey) const {
  std::vector<size_t> entries;
  for (size_t i = 0; i < round->entries.size(); ++i) {
    if (round->entries[i].dedup_id != 0) entries.push_back(i);
  }
  if (round->terms.doubt_since == kNever || entries.empty()) return {};
  const std::optional<uint64_t> asked_at = std::exchange(round->asked_at, cluster_.moves());
  const bool reaches_all =
      cluster_.KnowsAllRoutes(env_.now) && !search_.FindAwaited(round->group) &&
      std::ranges::all_of(survey.places, &groups::GroupSurvey::Place::served) &&
      (!asked_at || asked_at == round->asked_at);
  if (!reaches_all && env_.now < round->terms.doubt_since + publish::JobSearch::kDoubtMs) {
    std::ranges::replace(round->outcome.fates, Fate::kOpen, Fate::kLater);
    return {};
  }
  if (asked_at) return {};
  Wave wave{{cluster_.self().index(), entries}};
  for (const ShardAddress other : cluster_.others())
    wave[other.index()] = entries;
  return wave;
}

GroupOffers::Wave GroupOffers::PlanRequested(Round* round) const {
  Wave wave;
  size_t next = 0;
  for (const Demand& demand : std::exchange(round->terms.demands, {})) {
    if (!cluster_.IsUp(demand.requester)) continue;
    for (const size_t end = std::min(next + demand.jobs, round->entries.size()); next < end;
         ++next) {
      if (round->outcome.fates[next] == Fate::kOpen) wave[demand.requester.index()].push_back(next);
    }
  }
  return wave;
}

GroupOffers::Wave GroupOffers::PlanGiving(const Round& round, const groups::GroupSurvey& survey) {
  const routing::RouteTable::SharedRoute route = RouteOf(round, survey);
  Wave wave;
  for (size_t i = 0; i < round.entries.size() && !route.shares.empty(); ++i) {
    if (round.outcome.fates[i] != Fate::kOpen) continue;
    if (round.stage == Stage::kQueue && round.entries[i].unwanted) continue;
    const std::optional<routing::Destination> to =
        picker_.PickDestination(route, *round.entries[i].message, round.progress[i].tried);
    if (to) wave[cluster_.ShardOf(*to).index()].push_back(i);
  }
  return wave;
}

routing::RouteTable::SharedRoute GroupOffers::RouteOf(const Round& round,
                                                      const groups::GroupSurvey& survey) const {
  routing::RouteTable::SharedRoute route{round.group, {}, survey.number};
  const std::vector<groups::GroupSurvey::Place>& first = round.terms.first.places;
  const bool returns =
      survey.traits.declared && (round.terms.dead || !owners_.IsOrdered(round.group));
  for (const groups::GroupSurvey::Place& place : survey.places) {
    if (!place.served) continue;
    if (round.stage == Stage::kQueue || round.stage == Stage::kAnybody) {
      if (returns ? !place.weight.declared : round.stage == Stage::kQueue) continue;
      route.shares.push_back({place.to, place.weight.Encode()});
      continue;
    }
    // Behind a holder's backlog these older messages would be out of order.
    if (round.stage == Stage::kIdle) {
      const routing::GroupWeight idle{.declared = place.weight.declared};
      if (owners_.IsOrdered(round.group)) route.shares.push_back({place.to, idle.Encode()});
      continue;
    }
    uint32_t members = place.weight.connected + place.weight.receivers;
    if (round.stage == Stage::kFirstMembers && first.empty()) {
      members = place.weight.receivers;
    } else if (round.stage == Stage::kFirstMembers && members > 0) {
      const auto then = std::find_if(first.begin(), first.end(),
                                     [&place](const auto& each) { return each.to == place.to; });
      members = then == first.end() ? 0 : then->weight.connected;
    }
    const routing::GroupWeight weight{.connected = members, .lagging = place.weight.lagging};
    if (members > 0) route.shares.push_back({place.to, weight.Encode()});
  }
  return route;
}

GroupOffer::Kind GroupOffers::KindOf(Stage stage) {
  switch (stage) {
    case Stage::kAsk:
      return GroupOffer::Kind::kAsk;
    case Stage::kIdle:
      return GroupOffer::Kind::kIdle;
    case Stage::kQueue:
    case Stage::kAnybody:
      return GroupOffer::Kind::kAnybody;
    default:
      return GroupOffer::Kind::kConnected;
  }
}

void GroupOffers::EndStage(Round* round, const groups::GroupSurvey& survey) const {
  const Stage ended = round->stage;
  round->stage = static_cast<Stage>(static_cast<uint8_t>(ended) + 1);
  if (round->terms.asks_only) {
    round->stage = Stage::kOver;
    std::ranges::replace(round->outcome.fates, Fate::kOpen, Fate::kNobody);
    return;
  }
  const bool only_queue = round->terms.dead || groups::IsOrderedQueue(env_, round->group);
  const bool asked_all = cluster_.KnowsAllRoutes(env_.now) &&
                         std::all_of(survey.places.begin(), survey.places.end(),
                                     [](const auto& place) { return place.served; });
  for (size_t i = 0; i < round->entries.size(); ++i) {
    Fate& fate = round->outcome.fates[i];
    Progress& progress = round->progress[i];
    if (fate != Fate::kOpen || ended == Stage::kFirstMembers) continue;
    if (ended == Stage::kRequester || ended == Stage::kQueue) {
      if (ended == Stage::kQueue && only_queue) fate = Fate::kLater;
      progress = {};
      continue;
    }
    // While a route names a connected member in vain, jobs would circle through the offline ones.
    const bool outdated =
        ended == Stage::kConnected && progress.absent && !round->entries[i].unwanted;
    if (progress.busy || outdated) {
      fate = Fate::kLater;
    } else if (ended == Stage::kAnybody) {
      fate = asked_all && !progress.absent ? Fate::kNobody : Fate::kLater;
    }
    progress = {};
  }
}

void GroupOffers::Send(uint64_t number, Round* round, ShardAddress to,
                       std::vector<size_t> entries) {
  GroupOffer offer;
  offer.token = ++last_number_;
  offer.group = round->group;
  offer.kind = KindOf(round->stage);
  offer.paced = round->paced && round->stage != Stage::kRequester;
  offer.stored = round->terms.stored;
  offer.since = round->terms.first.since;
  for (const size_t entry : entries) {
    offer.entries.push_back(round->entries[entry]);
    round->progress[entry].tried.push_back(to);
  }
  ++round->unanswered;
  sent_[offer.token] = {number, to, std::move(entries)};
  if (to == cluster_.self())
    return mail_.DeliverOwn(&receiver_, std::move(offer));  // it posts its answer
  mail_.Post(to, std::move(offer));
}

void GroupOffers::OnMail(ShardAddress from, const GroupAnswer& answer) {
  const auto found = sent_.find(answer.token);
  if (found == sent_.end() || found->second.to != from) return;
  const Sent sent = std::move(found->second);
  sent_.erase(found);
  Round& round = rounds_.at(sent.round);
  if (answer.verdicts.size() == sent.entries.size()) {
    for (size_t i = 0; i < sent.entries.size(); ++i)
      Note(&round, sent.entries[i], answer.verdicts[i]);
  } else {
    OnAnswerLost(sent);
  }
  CountAnswer(sent.round);
}

// Without a coordinator, no next owner can be asked whether a member has a QoS 2 job. Such a job
// waits for the node in an outbox, so that the rest of the backlog can move.
void GroupOffers::OnAnswerLost(const Sent& sent) {
  Round& round = rounds_.at(sent.round);
  round.interrupted = true;
  if (env_.ports.placement != nullptr || round.stage == Stage::kAsk || round.terms.dead) {
    round.outcome.answer_lost = true;
    return;
  }
  for (const size_t entry : sent.entries) {
    if (const uint64_t id = round.entries[entry].dedup_id) Publish(sent.round, entry, {id, true});
  }
}

void GroupOffers::CountAnswer(uint64_t number) {
  if (--rounds_.at(number).unanswered == 0) Advance(number);
}

void GroupOffers::Note(Round* round, size_t entry, GroupAnswer::Verdict verdict) const {
  Fate& fate = round->outcome.fates[entry];
  switch (verdict) {
    case GroupAnswer::Verdict::kTaken:
      fate = Fate::kTaken;
      round->outcome.strayed |=
          round->stage > Stage::kFirstMembers && !round->entries[entry].unwanted;
      round->outcome.returned |= round->stage == Stage::kAnybody;
      break;
    case GroupAnswer::Verdict::kBusy:
      round->progress[entry].busy = true;
      if (owners_.IsOrdered(round->group)) fate = Fate::kLater;  // no other member will do
      break;
    case GroupAnswer::Verdict::kUnwanted:
      round->entries[entry].unwanted = true;
      break;
    case GroupAnswer::Verdict::kAbsent:
      round->progress[entry].absent = true;
      break;
  }
}

void GroupOffers::OnPeerDown(NodeNumber peer) {
  std::vector<std::pair<ShardAddress, uint64_t>> lost;
  for (const auto& [token, sent] : sent_) {
    if (sent.to.node() == peer) lost.emplace_back(sent.to, token);
  }
  for (const auto& [to, token] : lost)
    OnMail(to, {token, {}});
}

void GroupOffers::Publish(uint64_t number, size_t entry, const DedupId& dedup) {
  Round& round = rounds_.at(number);
  ++round.unanswered;
  const auto answer = [this, number, entry, dedup](Fate fate) {
    Outcome& outcome = rounds_.at(number).outcome;
    outcome.fates[entry] = fate;
    outcome.answer_lost |= dedup.repeated && fate != Fate::kTaken;
    CountAnswer(number);
  };
  const auto done = [answer](bool refused) { answer(refused ? Fate::kLater : Fate::kTaken); };
  if (!dispatcher_.GiveToGroup(round.entries[entry].message, dedup, round.group, done))
    answer(dedup.repeated ? Fate::kLater : Fate::kNobody);
}

void GroupOffers::Finish(uint64_t number) {
  Round round = std::move(rounds_.extract(number).mapped());
  std::replace(round.outcome.fates.begin(), round.outcome.fates.end(), Fate::kOpen, Fate::kLater);
  round.done(std::move(round.outcome));
}

}  // namespace skein::shard::jobs
