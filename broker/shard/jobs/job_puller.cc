#include "broker/shard/jobs/job_puller.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/shard/groups/queue_names.h"

namespace skein::shard::jobs {
namespace {

// The worker has no right to its declared queue, or has followed it to a filter about which acl_url
// has not answered yet. It would decline the jobs, and they would rest. In another group it has to
// decline them, so that they end.
bool IsBarredFrom(const Env& env, const Permissions& permissions, const session::Session& worker,
                  std::string_view group) {
  const bool judged = worker.access_epoch == permissions.epoch() && !worker.check_each;
  if ((judged && !worker.asks_about_topics) || groups::FindByGroup(env.options, group) == nullptr)
    return false;
  return permissions.RuleForFilter(permissions.PrincipalOf(worker), group).access ==
         auth::Access::kDeny;
}

TimeMs RestAfter(const GroupOffer& offer, const GroupAnswer& answer) {
  using Verdict = GroupAnswer::Verdict;
  const auto has = [&](Verdict each) { return std::ranges::count(answer.verdicts, each) > 0; };
  if (has(Verdict::kTaken) || offer.paced) return 0;
  if (has(Verdict::kBusy)) return JobPuller::kPatienceMs;  // a quota keeps them from the workers
  return has(Verdict::kAbsent) ? groups::kPollMs : 0;
}

}  // namespace

void JobPuller::OnMail(ShardAddress from, const JobNotice& notice) {
  Group& group = groups_[notice.group];
  Schedule(notice.group);
  if (notice.kind == JobNotice::Kind::kNone) {
    if (group.asked == from) group.asked = {};
    return;
  }
  const auto known = std::ranges::find(group.sources, from, &Source::shard);
  Source& source = known != group.sources.end() ? *known : group.sources.emplace_back();
  source = {from, notice.kind, notice.only_suspects, env_.now};
  group.hold_back = notice.hold_back;
}

void JobPuller::OnOffer(ShardAddress from, const GroupOffer& offer, const GroupAnswer& answer) {
  const auto found = groups_.find(offer.group);
  if (found == groups_.end() || found->second.asked != from ||
      offer.kind != GroupOffer::Kind::kConnected)
    return;
  found->second.asked = {};
  if (const TimeMs rest = RestAfter(offer, answer)) found->second.rests_until = env_.now + rest;
  Schedule(offer.group);
}

void JobPuller::OnPeerDown(NodeNumber peer) {
  for (auto& [name, group] : groups_) {
    if (group.asked && group.asked.node() == peer) group.asked = {};
    std::erase_if(group.sources, [peer](const Source& each) { return each.shard.node() == peer; });
  }
}

void JobPuller::OnRoom(session::Session* worker) {
  worker->awaits_room = false;
  for (const auto& [filter, member] : worker->subscriptions) {
    const auto found = groups_.find(subscriptions_.text(filter));
    if (found != groups_.end()) Schedule(found->first);
  }
}

void JobPuller::Schedule(const std::string& name) {
  due_.insert(name);
  alarm_.SetNow();
}

// The poll finds new workers, and requests without an answer.
void JobPuller::Run() {
  for (const std::string& name : std::exchange(due_, {}))
    Pull(name, &groups_.at(name));
  if (env_.now >= poll_at_) {
    for (auto each = groups_.begin(); each != groups_.end();) {
      auto& [name, group] = *each;
      Pull(name, &group);
      const bool over = group.sources.empty() && !group.asked && env_.now >= group.rests_until;
      if (over) workers_.HoldBack(name, 0);
      each = over ? groups_.erase(each) : std::next(each);
    }
    poll_at_ = groups::NextPoll(env_.now, groups_.size());
  }
  if (!groups_.empty()) alarm_.SetAt(poll_at_);
}

void JobPuller::Pull(const std::string& name, Group* group) {
  if (group->asked && env_.now < group->asked_at + kPatienceMs) return;
  group->asked = {};
  std::erase_if(group->sources, [this](const Source& source) {
    return env_.now > source.heard_at + (2 * JobNotice::kRenewMs);
  });
  if (group->sources.empty() || env_.now < group->rests_until) return;
  const Room room = RoomOf(name, group->hold_back);
  const auto fits = [&room](const Source& each) {
    return (each.only_suspects ? room.suspects : room.jobs) > 0;
  };
  const auto source = std::ranges::find_if(group->sources, [&](const Source& each) {
    return fits(each) || (each.kind == JobNotice::Kind::kOverdue && room.behind_queues > 0);
  });
  if (source == group->sources.end()) return;
  group->asked = source->shard;
  group->asked_at = env_.now;
  mail_.Post(group->asked, fits(*source) ? JobRequest{name, room.jobs, room.suspects}
                                         : JobRequest{name, room.behind_queues, 1});
  group->sources.erase(source);
}

void JobPuller::ListWorkers(const routing::SharedGroup& group) {
  workers_here_.clear();
  const bool stored = workers_.IsStored(group);
  for (const routing::Subscriber& member : group.members) {
    session::Session& worker = sessions_[member.session];
    if (!worker.connected() || !cluster_.Serves(worker.key)) continue;
    if (stored && (!groups::IsWorker(member) || (!worker.recorded() && !copies_.CanKeep(worker))))
      continue;
    if (IsBarredFrom(env_, permissions_, worker, group.text())) continue;
    workers_here_.push_back(&worker);
  }
}

JobPuller::Room JobPuller::RoomOf(const std::string& name, uint8_t hold_back) {
  Room room;
  const routing::SharedGroup* const group = subscriptions_.FindShared(name);
  if (group == nullptr) return room;
  ListWorkers(*group);
  const session::Session* const held = hold_back == 0 || workers_here_.empty()
                                           ? nullptr
                                           : workers_here_[hold_back % workers_here_.size()];
  workers_.HoldBack(name, held == nullptr ? 0 : held->token());
  const DeclaredQueue* const queue = env_.declared.Of(group->name);
  const bool declared = queue != nullptr;
  if (declared && queue->paused) return room;
  for (session::Session* const worker : workers_here_) {
    // The jobs that it is returning are older than those that it would get.
    if (worker->lagging && owners_.HasJobsInTransit(*worker, name)) continue;
    worker->awaits_room = true;
    const uint32_t jobs = workers_.RoomOf(*worker, name);
    const bool idle = jobs > 0 && (!declared || groups::TakesSuspect(env_, *worker, *queue));
    const bool rests = declared && workers_.IsHeldBack(*worker) && !(idle && worker == held);
    room.jobs += rests ? 0 : jobs;
    room.suspects += idle ? std::clamp(groups::CreditOf(env_, *worker), 1U, jobs) : 0;
    if (worker->has_queued() && workers_.IsAcknowledging(*worker))
      room.behind_queues += connections_[worker->connection].send_window();
  }
  return room;
}

}  // namespace skein::shard::jobs
