#include "broker/shard/publish/forwarder.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "broker/shard/groups/queue_successor.h"

namespace skein::shard::publish {
namespace {

using session::PartitionId;

// How often it is looked whether something has been held for too long.
constexpr TimeMs kLookMs = 250;
constexpr size_t kMostAwaitedForQos0 = 65'536;

}  // namespace

// Once it has begun it goes on, also while an owner that returns is still loading.
void Forwarder::CheckUnrouted() {
  if (cluster_.routes_missing().empty()) return;
  bool older = false;  // messages that would be overtaken
  cluster_.routes_missing().ForEach([&](PartitionId id) {
    older |= cluster_.partition(id).held > 0 || cluster_.partition(id).unanswered > 0;
  });
  const bool may_begin = begun_ && !older && cluster_.Settled();
  cluster_.SetKeepsUnrouted((cluster_.keeps_unrouted() || may_begin) && hints_.CanKeep());
}

bool Forwarder::MayAwaitQos0() const {
  return tracker_.size() - hold_.entries().size() < kMostAwaitedForQos0 &&
         mail_.unanswered_bytes <= env_.limits.max_waiting_bytes;
}

// --- to others ---

void Forwarder::SendPart(const Part& part, const mqtt::MessagePtr& message, const DedupId& dedup,
                         PublicationId number, GroupTrail* trail) {
  if (tracing_.on()) [[unlikely]]
    tracing_.NoteForwarded(part.to, part.groups, *message);
  if (part.to.node() != cluster_.self().node()) {
    env_.stats.forwarded_out[static_cast<size_t>(message->qos())].Add();
    if (cluster_.IsSlow(part.to.node())) mail_.slow_node = part.to.node();
  }
  const auto fill = [&](ForwardedPublish& mail) {
    mail.message = message;
    mail.dedup = dedup;
    if (trail != nullptr) mail.trail = std::make_unique<GroupTrail>(std::move(*trail));
    if (number != kNoPublication)
      mail.token = tracker_.AddPart(number, part.to, part.scope, part.groups);
    mail.scope = part.scope;
    mail.scope.resumed = cluster_.Resume(part.scope.partitions);
    if (part.scope.queue != kNoPartition) [[unlikely]]
      AskToReturnJob(&mail);
    if (!part.groups.empty()) mail.groups = part.groups;
    mail.retained_at = part.retained_at;
  };
  if (part.to != cluster_.self()) {
    Mail& mail = mail_.To(part.to).emplace_back(std::in_place_type<ForwardedPublish>);
    return fill(std::get<ForwardedPublish>(mail));
  }
  ForwardedPublish mail;
  fill(mail);
  mail_.DeliverOwn(this, std::move(mail));
}

// Without that, the receiver passes the job on, and later ones can overtake it.
[[gnu::noinline]] void Forwarder::AskToReturnJob(ForwardedPublish* mail) {
  if (mail->token == kNoToken) {
    mail->scope.queue = kNoPartition;
    return;
  }
  PartitionSet queue;
  queue.Add(mail->scope.queue);
  mail->scope.resumed = cluster_.Resume(queue);
}

void Forwarder::Send(const Plan& plan, const mqtt::MessagePtr& message, const DedupId& dedup,
                     PublicationId number, Gate* gate) {
  for (const Part& part : plan.parts)
    SendPart(part, message, dedup, part.awaited ? number : kNoPublication);
  if (plan.unrouted && number != kNoPublication && hints_.CanKeep())
    gate->lsn = KeepUnrouted(plan, message, dedup.id);
  if (number == kNoPublication || !plan.waits()) return;
  if (tracing_.on()) [[unlikely]]
    tracing_.NoteHeld(*message);
  HoldQueue::Entry& entry = tracker_.Hold(number);
  plan.held.ForEach([&](PartitionId partition) {
    // Hints that a failed node has left may be there while older messages of ours are not.
    const PartitionView& each = cluster_.partition(partition);
    if (each.hinted && each.held == 0 && each.settling == 0 && hints_.CanKeep()) {
      gate->lsn = hints_.Put(partition, {}, message, dedup.id);
    } else {
      hold_.Add(&entry, partition);
    }
  });
  for (const HoldQueue::Group& group : plan.held_groups)
    hold_.Add(&entry, {group.partition, group.text, dedup.repeated, group.in_order});
  if (!entry.empty()) return;
  hold_.entries().erase(number);
  tracker_.Answered(number, false);
}

session::Lsn Forwarder::KeepUnrouted(const Plan& plan, const mqtt::MessagePtr& message,
                                     uint64_t dedup_id) {
  std::vector<GroupHash> served;
  absl::c_transform(plan.here.groups, std::back_inserter(served), HashOfGroup);
  for (const Part& part : plan.parts)
    absl::c_transform(part.groups, std::back_inserter(served), HashOfGroup);
  for (const HoldQueue::Group& group : plan.held_groups)
    served.push_back(HashOfGroup(group.text));
  return hints_.PutUnrouted(message, dedup_id, served);
}

bool Forwarder::SendToGroup(const mqtt::MessagePtr& message, const DedupId& dedup,
                            PublicationId number, std::string_view group, GroupTrail trail) {
  std::optional<routing::Destination> to;
  {
    const NodeRoutes::View routes = env_.Routes();
    const routing::RouteTable::SharedRoute* const route = routes->FindShared(group);
    if (route == nullptr) return false;
    to = picker_.PickDestination(*route, *message, trail.tried);
    if (!to && number != kNoPublication) to = picker_.PickAgain(*route, trail.tried);
    if (!to) return false;
    if (!dedup.repeated) to = search_.Choose(GroupDedupId(dedup.id, group), *route, trail, *to);
  }
  const PartitionId partition = ClusterMap::PartitionOf(*to);
  if (search_.Answers(*to)) {
    SendGroupPart(cluster_.ShardOf(*to), group, message, dedup, number, std::move(trail));
  } else if (number != kNoPublication && (planner_.WaitsFor(partition, *message) ||
                                          IsJob(env_.options.queues, group, *message))) {
    hold_.Add(&tracker_.Hold(number),
              {partition, std::string(group), dedup.repeated || trail.concluded});
  } else {
    fanout_.DropForGroup(group, *message);
  }
  return true;
}

bool Forwarder::PassToGroup(const mqtt::MessagePtr& message, const DedupId& dedup,
                            PublicationId number, std::string_view group, GroupTrail trail) {
  // Only an ordered queue itself can have its job, and later jobs would overtake a search.
  if (dedup.repeated && groups::IsOrderedQueue(env_, group))
    return SendToGroup(message, {dedup.id}, number, group, {.concluded = true});
  trail.tried.push_back(cluster_.self());
  if (!dedup.repeated) {
    return SendToGroup(message, dedup, number, group, std::move(trail)) ||
           fanout_.DropForGroup(group, *message);
  }
  if (search_.Visit(GroupDedupId(dedup.id, group), &trail)) return true;
  const std::optional<PartitionId> awaited = search_.FindAwaited(group, trail.searched);
  if (awaited && number != kNoPublication) {
    hold_.Add(&tracker_.Hold(number), {*awaited, std::string(group), /*repeated=*/true});
    return true;
  }
  const std::optional<ShardAddress> next = search_.NextOf(group, trail);
  if (!next) return false;
  if (!*next) return SendToGroup(message, {dedup.id}, number, group, {.concluded = true});
  SendGroupPart(*next, group, message, dedup, number, std::move(trail));
  return true;
}

void Forwarder::SendToSuccessor(const mqtt::MessagePtr& message, uint64_t dedup_id,
                                PublicationId number, std::string_view group) {
  const DedupId dedup{dedup_id, /*repeated=*/dedup_id != 0};
  if (const auto successor = groups::FindSuccessor(env_, cluster_, group, message->topic()))
    SendGroupPart(cluster_.self(), *successor, message, dedup, number, {});
}

// --- from others ---

PartitionSet Forwarder::TakeUnserved(ShardAddress from, ForwardedPublish* mail) {
  PartitionSet unserved;
  PartitionSet& partitions = mail->scope.partitions;
  const PartitionId queue = mail->scope.queue;
  if (partitions.empty() && queue == kNoPartition) return unserved;
  PartitionSet& stopped = cluster_.other(from).stopped;
  mail->scope.resumed.ForEach([&](PartitionId partition) { stopped.Remove(partition); });
  const auto check = [&](PartitionId partition) {
    if (!cluster_.IsServedHere(partition) || stopped.Has(partition)) unserved.Add(partition);
  };
  queue == kNoPartition ? partitions.ForEach(check) : check(queue);
  if (queue != kNoPartition && !unserved.empty()) mail->groups.clear();
  unserved.ForEach([&](PartitionId partition) {
    partitions.Remove(partition);
    if (mail->token != kNoToken) stopped.Add(partition);
  });
  return unserved;
}

void Forwarder::OnMail(ShardAddress from, ForwardedPublish mail) {
  Asker asker{from, mail.token};
  if (from.node() != cluster_.self().node())
    env_.stats.forwarded_in[static_cast<size_t>(mail.message->qos())].Add();
  if (clients::IsForged(env_, *mail.message)) return tracker_.Answer(asker, session::kNoLsn, false);
  if (schedule::IsEnvelope(*mail.message)) [[unlikely]]
    return OnEnvelope(asker, &mail);
  Gate gate;
  // What it was given before has to be durable, too.
  const bool only_retained = mail.retained_at != 0 && mail.scope.empty() && mail.groups.empty();
  if (mail.dedup.repeated ? !only_retained : mail.dedup.id != 0 && search_.MeetsOtherCopy(&mail))
    gate.lsn = journal_.last();
  PartitionSet unserved = TakeUnserved(from, &mail);
  if (mail.message->retain())
    gate.lsn = std::max(gate.lsn, retained_.OnForwarded(from, mail, unserved));
  gate.may_defer = mail.message->qos() == Qos::kAtLeastOnce && mail.dedup.id == 0 &&
                   mail.token != kNoToken && unserved.empty();
  const bool sliced = fanout_.Match(mail.message);
  if (tracing_.on()) [[unlikely]]
    tracing_.NoteTaken(from, mail, fanout_.matches());
  Publication publication{mail.message, &gate};
  publication.dedup = mail.dedup;
  if (!mail.dedup.repeated) fanout_.DeliverToGroups(&publication, &mail.groups);
  if (!mail.groups.empty()) asker = PassOn(&mail, asker, std::exchange(unserved, {}));
  if (!mail.scope.empty()) {
    publication.scope = mail.scope.all ? nullptr : &mail.scope;
    // The sender knows whether a message is only for streams.
    const bool matched = fanout_.Deliver(&publication, asker, unserved) || fanout_.has_receivers();
    if (matched && sliced) return;
    if (!matched && receipts_.Covers(*mail.message)) receipts_.EndUnmatched(mail, &window_, &gate);
  }
  tracker_.Answer(asker, gate, std::move(unserved));
}

[[gnu::noinline]] void Forwarder::OnEnvelope(const Asker& asker, ForwardedPublish* mail) {
  Gate gate;
  PartitionSet unserved = TakeUnserved(asker.at, mail);
  if (unserved.empty()) schedule_.Add(mail->message, mail->dedup, &gate);
  tracker_.Answer(asker, gate, std::move(unserved));
}

Asker Forwarder::PassOn(ForwardedPublish* mail, const Asker& asker, const PartitionSet& unserved) {
  PublicationId number = kNoPublication;
  if (asker.token != kNoToken) {
    number = tracker_.Open(mail->message, mail->dedup.id);
    // Only the asker can put its messages for these partitions back in order.
    tracker_.Find(number)->done = [this, asker, unserved](bool refused) {
      tracker_.Answer(asker, session::kNoLsn, refused, unserved);
    };
  }
  for (const std::string& group : mail->groups) {
    const bool passed = PassToGroup(mail->message, mail->dedup, number, group,
                                    mail->trail == nullptr ? GroupTrail() : *mail->trail);
    if (passed || number == kNoPublication) continue;
    // There may be members whose nodes have not said so yet, as when this one has just started.
    if (!cluster_.KnowsAllRoutes(env_.now)) {
      tracker_.Find(number)->refused = true;
    } else {
      SendToSuccessor(mail->message, mail->dedup.id, number, group);
    }
  }
  return number == kNoPublication ? asker : tracker_.Asked(number);
}

void Forwarder::OnPeerDown(NodeNumber peer) {
  for (auto& [number, part] : tracker_.TakePartsOf(peer)) {
    const AckTracker::Publication& publication = *tracker_.Find(number);
    const bool stored = publication.stored;
    if (!stored) {
      const mqtt::MessagePtr message = publication.message;
      const DedupId dedup{publication.dedup_id, publication.dedup_id != 0};
      if (!part.partitions.empty()) {
        HoldQueue::Entry& entry = tracker_.Hold(number);
        part.partitions.ForEach([&](PartitionId partition) { hold_.Add(&entry, partition); });
      }
      if (part.queue != kNoPartition) {
        tracker_.HoldJob(number, part);
      } else {  // somebody else of each group gets it
        for (const std::string& group : part.groups) {
          if (!SendToGroup(message, dedup, number, group, {}))
            SendToSuccessor(message, dedup.id, number, group);
        }
      }
    }
    if (!stored) doubtful_.AddIfInDoubt(number);
    tracker_.Answered(number, stored);
  }
}

// --- what had to wait ---

void Forwarder::BeginStop() {
  for (const auto& [number, entry] : hold_.entries()) {
    const mqtt::Message& message = *tracker_.Find(number)->message;
    if (message.retain()) retained_.OnStranded(message, entry.partitions);
  }
}

bool Forwarder::RunWaiting() {
  CheckUnrouted();
  if (!hold_.empty() && (seen_version_ != cluster_.version() || env_.now >= look_at_)) RunHeld();
  if (hints_.empty()) return false;
  HintQueue::Hint hint;
  for (uint32_t left = env_.limits.fanout_slice; left > 0; --left) {
    if (!hints_.Next(&hint)) return false;
    SendHint(hint);
  }
  return true;
}

// Those that something has waited for too long for, or that there is too much for; not while an
// older publication may still come back from an owner before.
PartitionSet Forwarder::LatePartitions() const {
  PartitionSet late;
  if (journal_.disk_full() || !hints_.CanKeep()) return late;
  const bool too_much = hold_.bytes() > env_.PartOf(env_.limits.max_held_bytes);
  const auto check = [&](const HoldQueue::Entry& entry, PartitionId partition, bool at_once) {
    const PartitionView& each = cluster_.partition(partition);
    const bool due =
        at_once || too_much || !each.routes_known || env_.now - entry.since >= env_.limits.hold_ms;
    if (due && each.unanswered == 0 && !cluster_.TakesHeld(partition)) late.Add(partition);
  };
  for (const auto& held : hold_.entries()) {
    const HoldQueue::Entry& entry = held.second;
    entry.partitions.ForEach([&](PartitionId partition) { check(entry, partition, false); });
    for (const HoldQueue::Group& group : entry.groups)
      check(entry, group.partition, group.repeated && search_.AwaitsRestart(group.partition));
  }
  return late;
}

void Forwarder::RunHeld() {
  seen_version_ = cluster_.version();
  look_at_ = env_.now + kLookMs;
  const PartitionSet late = LatePartitions();
  std::vector<PublicationId> numbers;
  for (const auto& [number, entry] : hold_.entries())
    numbers.push_back(number);
  for (const PublicationId number : numbers) {
    const auto found = hold_.entries().find(number);
    if (found != hold_.entries().end()) RunEntry(number, &found->second, late);
  }
}

void Forwarder::RunEntry(PublicationId number, HoldQueue::Entry* entry, const PartitionSet& late) {
  AckTracker::Publication& publication = *tracker_.Find(number);
  const mqtt::MessagePtr message = publication.message;
  const DedupId dedup{publication.dedup_id, publication.dedup_id != 0};
  const auto put_into_outbox = [&](PartitionId partition, std::string_view group) {
    publication.refused |= publication.at_edge();
    if (publication.may_be_stored()) entry->lsn = hints_.Put(partition, group, message, dedup.id);
  };
  planner_.plan().Clear();
  // Returns true if it goes on, behind all earlier ones. queue: empty for the durable sessions.
  const auto release_in_order = [&](PartitionId partition, std::string_view queue) {
    // Behind what is on the disk already.
    const bool hinted =
        cluster_.partition(partition).hinted || (!queue.empty() && hints_.Has(partition, queue));
    if (hinted && (!hints_.CanKeep() || cluster_.partition(partition).settling > 0)) return false;
    if (hinted || late.Has(partition) || !publication.may_wait()) {
      put_into_outbox(partition, queue);
    } else if (!cluster_.TakesHeld(partition)) {
      return false;
    } else if (queue.empty()) {
      planner_.PartFor(cluster_.OwnerShard(partition)).scope.partitions.Add(partition);
    } else {
      planner_.PlanQueue(partition, queue);
    }
    hold_.Release(*entry, partition);
    return true;
  };
  PartitionSet(entry->partitions).ForEach([&](PartitionId partition) {
    if (release_in_order(partition, {})) entry->partitions.Remove(partition);
  });
  std::vector<HoldQueue::Group> ready;
  std::erase_if(entry->groups, [&](const HoldQueue::Group& group) {
    if (group.in_order) return release_in_order(group.partition, group.text);
    if (cluster_.IsServed(group.partition) && publication.may_wait()) {
      ready.push_back(group);
    } else if (late.Has(group.partition) || !publication.may_wait()) {
      put_into_outbox(group.partition, group.text);
    } else {
      return false;
    }
    hold_.Release(*entry, group.partition);
    return true;
  });
  const session::Lsn lsn = entry->lsn;
  const bool over = entry->empty();
  if (over) hold_.entries().erase(number);
  SendPlanned(message, dedup, number);
  for (const HoldQueue::Group& group : ready) {
    const DedupId job{dedup.id, dedup.repeated && group.repeated};
    SendGroupPart(cluster_.OwnerShard(group.partition), group.text, message, job, number, {});
  }
  // The entry itself counts as an answer; what went to the disk is safe when that has it.
  if (over) tracker_.Answer(tracker_.Asked(number), lsn, false);
}

void Forwarder::SendPlanned(const mqtt::MessagePtr& message, const DedupId& dedup,
                            PublicationId number) {
  Plan plan = std::exchange(planner_.plan(), {});
  if (!plan.here.scope.partitions.empty() || !plan.here.groups.empty()) {
    plan.here.to = cluster_.self();
    plan.parts.push_back(std::move(plan.here));
  }
  for (Part& part : plan.parts)
    SendPart(part, message, dedup, number);
}

void Forwarder::SendHint(const HintQueue::Hint& hint) {
  const PublicationId number = tracker_.Open(hint.message, hint.dedup.id);
  AckTracker::Publication& publication = *tracker_.Find(number);
  publication.stored = true;
  publication.done = [this, ticket = hint.ticket](bool refused) {
    hints_.OnAnswer(ticket, refused);
  };
  planner_.plan().Clear();
  const HintTarget& target = hint.target;
  if (target.is_unrouted()) {
    RouteHint(hint);
  } else if (target.group.empty()) {
    planner_.PartFor(cluster_.OwnerShard(target.partition)).scope.partitions.Add(target.partition);
  } else if (groups::IsOrderedQueue(env_, target.group)) {
    planner_.PlanQueue(target.partition, target.group);
  } else {
    planner_.PartFor(cluster_.OwnerShard(target.partition)).groups.push_back(target.group);
  }
  const bool scheduled = schedule::IsEnvelope(*hint.message);
  SendPlanned(scheduled ? schedule::AsAcknowledged(*hint.message) : hint.message, hint.dedup,
              number);
  tracker_.Answered(number, false);
}

void Forwarder::RouteHint(const HintQueue::Hint& hint) {
  const auto is_in_pass = [&hint](routing::Destination to) {
    return ClusterMap::IsPartition(to) && hint.target.unrouted.Has(ClusterMap::PartitionOf(to));
  };
  const NodeRoutes::View routes = env_.Routes();
  routes->Match(hint.message->topic(), &matches_);
  for (const routing::Destination to : matches_.destinations) {
    if (is_in_pass(to))
      planner_.PartFor(cluster_.ShardOf(to)).scope.partitions.Add(ClusterMap::PartitionOf(to));
  }
  planner_.StreamsOf(*hint.message).ForEach([&](session::PartitionId partition) {
    if (hint.target.unrouted.Has(partition))
      planner_.PartFor(cluster_.OwnerShard(partition)).scope.partitions.Add(partition);
  });
  for (const routing::RouteTable::SharedRoute* route : matches_.shared) {
    const auto share = absl::c_find_if(
        route->shares, [&](const auto& each) { return is_in_pass(each.destination); });
    const GroupHash group = HashOfGroup(route->text);
    if (share == route->shares.end() || absl::c_linear_search(hint.target.served_groups, group))
      continue;
    planner_.PartFor(cluster_.ShardOf(share->destination)).groups.emplace_back(route->text);
    hints_.NoteGroup(hint.ticket, group);
  }
}

}  // namespace skein::shard::publish
