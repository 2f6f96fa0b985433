#include "broker/shard/publish/dispatcher.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "broker/shard/groups/queue_names.h"
#include "broker/shard/groups/queue_successor.h"
#include "broker/shard/publish/identities.h"

namespace skein::shard::publish {
namespace {

// Out of line, because its log fields would give Publish() a stack protector.
[[gnu::noinline]] bool IsForgedOutOfLine(Env& env, const mqtt::Message& message) {
  return clients::IsForged(env, message);
}

retained::Retained::Publish ToRetain(const mqtt::MessagePtr& message, Gate* gate,
                                     const Dispatcher::Options& options) {
  return {message, gate, options.dedup, options.anyhow, options.retain_at, options.will_partition};
}

}  // namespace

Dispatcher::Outcome Dispatcher::Publish(const mqtt::MessagePtr& message, Gate* gate,
                                        const Options& options) {
  if (message->topic().starts_with('$') || message->retain() || !env_.options.streams.empty() ||
      receipts_.on() || tracing_.on())
    return PublishWithChecks(message, gate, options);
  return Route(message, gate, options);
}

[[gnu::noinline]] Dispatcher::Outcome Dispatcher::PublishWithChecks(const mqtt::MessagePtr& message,
                                                                    Gate* gate,
                                                                    const Options& options) {
  if (message->topic().starts_with('$')) [[unlikely]] {
    if (IsForgedOutOfLine(env_, *message)) return {};
    if (schedule::IsEnvelope(*message)) return PublishEnvelope(message, gate, options);
  }
  if (!env_.options.streams.empty() && LacksIdentity(env_, *message)) [[unlikely]]
    return PublishWithIdentity(*message, gate, options);
  if (message->retain() && gate != nullptr && !options.anyhow && journal_.disk_full())
    return Refuse(*message, DropReason::kDiskFull, gate);
  const Outcome outcome = Route(message, gate, options);
  if (outcome.refused) return outcome;
  if (!outcome.matched && tracing_.on()) [[unlikely]]
    tracing_.NoteStep(trace::Step::kNoRoute, *message,
                      {.why = "no subscription on any node matches"});
  if (gate != nullptr && receipts_.Covers(*message) && !message->retain() &&
      !FindsReceiver(outcome, *message))
    IssueNoSubscriber(message, gate, options);
  return outcome;
}

[[gnu::noinline]] bool Dispatcher::FindsReceiver(const Outcome& outcome,
                                                 const mqtt::Message& message) {
  if (!outcome.matched || schedule::IsEnvelope(message)) return outcome.matched;
  if (!cluster_.has_others()) return fanout_.HasReceiver(message.topic());
  bool found = !cluster_.routes_missing().empty();
  env_.Routes()->ForEachMatch(message.topic(), [&](std::string_view filter, auto shares) {
    for (const routing::RouteTable::Share& share : shares)
      found |= routing::LeadsToReceiver(filter, share.weight);
  });
  return found;
}

// The tracker sends its message again after a failure.
[[gnu::noinline]] Dispatcher::Outcome Dispatcher::PublishWithIdentity(const mqtt::Message& message,
                                                                      Gate* gate,
                                                                      const Options& options) {
  const mqtt::MessagePtr named =
      message.With(message.ToInit(), NextIdentity(env_, message.received_at()));
  if (options.number != kNoPublication) tracker_.Find(options.number)->message = named;
  return Publish(named, gate, options);
}

// This shard may own no partition that could store the receipt. So the receipt is published in the
// message's place, and the publisher's acknowledgement waits for it.
[[gnu::noinline]] void Dispatcher::IssueNoSubscriber(const mqtt::MessagePtr& message, Gate* gate,
                                                     const Options& options) {
  const PublicationId open = options.number != kNoPublication ? options.number : gate->publication;
  const PublicationId number =
      open != kNoPublication ? open : tracker_.Open(message, options.dedup.id);
  const auto done = [this, asker = tracker_.Await(number)](bool refused) {
    tracker_.Answer(asker, session::kNoLsn, refused);
  };
  // The first attempt of a repeated message may have found a subscriber.
  const receipts::Ending ending{ReceiptOutcome::kNoSubscriber, {}, options.dedup.repeated};
  Publish(receipts_.Issue({}, *message, ending), Options{.anyhow = options.anyhow}, done);
  if (open == kNoPublication) tracker_.Leave(number, gate);
}

// A second copy would have an outcome of its own. So the message gets a deduplication id, and an
// edge leaves it to the owner, which would repeat it after a failure.
[[gnu::noinline]] Dispatcher::Outcome Dispatcher::PublishOnce(const mqtt::MessagePtr& message,
                                                              Gate* gate, Options options) {
  if (options.at_edge()) return {.refused = true};
  options.dedup.id = NewDedupId();
  if (options.number != kNoPublication) tracker_.Find(options.number)->dedup_id = options.dedup.id;
  gate->may_defer = false;
  return PublishEverywhere(message, gate, options);
}

Dispatcher::Outcome Dispatcher::Refuse(const mqtt::Message& message, DropReason reason,
                                       Gate* gate) {
  env_.stats.Drop(reason);
  if (reason != DropReason::kPeerDown) {
    env_.stats.Hit(reason == DropReason::kDiskFull ? LimitHit::kReserveBytes
                                                   : LimitHit::kMaxOutboxBytes);
  }
  if (tracing_.on()) [[unlikely]]
    TraceDropped(message, reason);
  gate->refused = true;
  Outcome outcome;
  outcome.refused = true;
  return outcome;
}

// On the only shard of a node without a cluster.
Dispatcher::Outcome Dispatcher::PublishHere(const mqtt::MessagePtr& message, Gate* gate,
                                            const Options& options) {
  Outcome outcome;
  Publication publication{.message = message, .gate = gate, .anyhow = options.anyhow};
  if (message->retain()) {
    PublicationId unopened = kNoPublication;  // there is no other disk to wait for
    outcome.retained_full = retained_.OnPublish(ToRetain(message, gate, options), &unopened) == 0;
    publication.dedup = options.dedup;  // a correction must not repeat such a message
  }
  const bool sliced = fanout_.Match(message);
  if (tracing_.on()) [[unlikely]]
    TraceMatched(*message, nullptr);
  // What takes several commits needs a name, so that a crash in between doubles nothing.
  if ((sliced && gate != nullptr) || options.from_store) publication.dedup = options.dedup;
  if (!fanout_.matches().shared.empty()) {
    if (gate != nullptr && (paused_.any() || options.dedup.repeated)) [[unlikely]] {
      outcome.matched = DeliverBesidePause(&publication, options, sliced);
      return outcome;
    }
    outcome.matched = fanout_.DeliverToGroups(&publication, nullptr);
  }
  if (!sliced || gate == nullptr) {
    outcome.matched |= fanout_.Deliver(&publication, {});
    return outcome;
  }
  const PublicationId number =
      options.number != kNoPublication ? options.number : tracker_.Open(message, options.dedup.id);
  outcome.matched |= fanout_.Deliver(&publication, tracker_.Await(number));
  if (options.number == kNoPublication) tracker_.Leave(number, gate);
  return outcome;
}

[[gnu::noinline]] bool Dispatcher::DeliverBesidePause(Publication* publication,
                                                      const Options& options, bool sliced) {
  const mqtt::MessagePtr& message = publication->message;
  publication->dedup = options.dedup;
  const PublicationId number =
      options.number != kNoPublication ? options.number : tracker_.Open(message, options.dedup.id);
  std::vector<std::string> groups;
  for (const routing::SharedGroup* group : fanout_.matches().shared)
    groups.emplace_back(group->text());
  paused_.Hold({message, options.dedup, number}, &groups);
  fanout_.DeliverToGroups(publication, &groups);
  fanout_.Deliver(publication, sliced ? tracker_.Await(number) : Asker());
  if (options.number == kNoPublication) tracker_.Leave(number, publication->gate);
  return true;
}

Dispatcher::Outcome Dispatcher::PublishEverywhere(const mqtt::MessagePtr& message, Gate* gate,
                                                  const Options& options) {
  Forwarder::Plan& plan = forwarder_.planner().MakePlan(*message, options.node_only);
  if (options.at_edge() && (forwarder_.planner().WhyNoPromise(plan, *message) ||
                            !forwarder_.planner().LeavesAtOnce(plan)))
    return {.refused = true};
  if (gate != nullptr && !options.anyhow) {
    if (receipts_.Covers(*message) && options.dedup.id == 0 && cluster_.clustered()) [[unlikely]]
      return PublishOnce(message, gate, options);
    const std::optional<DropReason> reason = forwarder_.planner().WhyNoPromise(plan, *message);
    if (reason) return Refuse(*message, *reason, gate);
  }
  Passage passage{message, options, plan, gate, options.number, fanout_.Match(message)};
  if (tracing_.on()) [[unlikely]]
    TraceMatched(*message, &plan);
  passage.outcome.matched = plan.leaves() && !plan.only_streams;
  if (message->retain()) RetainEverywhere(&passage);
  SendToOthers(&passage);
  DeliverHere(&passage);
  if (passage.number != options.number) tracker_.Leave(passage.number, passage.gate);
  return passage.outcome;
}

void Dispatcher::RetainEverywhere(Passage* passage) {
  const Forwarder::Plan& plan = passage->plan;
  retained::Retained::Publish publish = ToRetain(passage->message, passage->gate, passage->options);
  publish.skipped = plan.skipped;
  const TimeMs retained_at = retained_.OnPublish(publish, &passage->number);
  if (passage->gate == nullptr && plan.waits() && forwarder_.MayHoldQos0(plan))
    passage->gate = &passage->unanswered.emplace();
  passage->outcome.retained_full = retained_at == 0;
  if (retained_at != 0)
    forwarder_.planner().PlanRetained(retained_at, retained_.NeedsStartingDisks());
}

// Opens the publication if its acknowledgement has to wait for anything but the disk.
[[gnu::always_inline]] inline void Dispatcher::SendToOthers(Passage* passage) {
  const Forwarder::Plan& plan = passage->plan;
  const Options& options = passage->options;
  const bool doubt = passage->gate != nullptr && !options.anyhow && cluster_.InDoubt(env_.now);
  if (plan.queues_qos0 && passage->gate == nullptr && FollowsQos0(plan, *passage->message))
      [[unlikely]]
    passage->gate = &passage->unanswered.emplace();
  const bool waits = passage->gate != nullptr &&
                     (doubt || plan.leaves() || passage->sliced || !plan.here.groups.empty());
  if (waits && passage->number == kNoPublication)
    passage->number = tracker_.Open(passage->message, options.dedup.id);
  if (doubt) [[unlikely]]
    forwarder_.doubtful().Add(passage->number);
  forwarder_.Send(plan, passage->message, options.dedup, passage->number, passage->gate);
}

[[gnu::always_inline]] inline void Dispatcher::DeliverHere(Passage* passage) {
  const mqtt::MessagePtr& message = passage->message;
  const DedupId& dedup = passage->options.dedup;
  const PublicationId number = passage->number;
  bool& matched = passage->outcome.matched;
  Publication publication{message, passage->gate};
  publication.dedup = dedup;
  std::vector<std::string> groups = std::move(passage->plan.here.groups);
  if (!groups.empty() && !dedup.repeated) {
    if (paused_.any()) matched |= paused_.Hold({message, dedup, number}, &groups);
    matched |= fanout_.DeliverToGroups(&publication, &groups);
  }
  for (const std::string& group : groups)
    matched |= forwarder_.PassToGroup(message, dedup, number, group, {});
  const DeliveryScope scope = passage->plan.here.scope;
  publication.scope = passage->plan.all_here ? nullptr : &scope;
  const bool later = passage->sliced && passage->gate != nullptr;
  matched |= fanout_.Deliver(&publication, later ? tracker_.Await(number) : Asker());
}

// Only the gate says whether the schedule has had room, as it does if that is another shard's.
[[gnu::noinline]] Dispatcher::Outcome Dispatcher::PublishEnvelope(const mqtt::MessagePtr& envelope,
                                                                  Gate* gate,
                                                                  const Options& options) {
  Gate nobody;
  if (!cluster_.has_others()) {
    schedule_.Add(envelope, options.dedup, gate == nullptr ? &nobody : gate);
    return {.matched = true};
  }
  const session::PartitionId partition =
      schedule::PartitionOfTopic(schedule::Open(*envelope).message.topic, env_.options.partitions);
  Forwarder::Plan& plan = forwarder_.planner().PlanEnvelope(partition, *envelope);
  if (const auto reason = gate ? forwarder_.planner().WhyNoPromise(plan, *envelope) : std::nullopt)
    return Refuse(*envelope, *reason, gate);
  const bool here = !plan.here.scope.empty();
  Passage passage{envelope, options, plan, gate, options.number};
  SendToOthers(&passage);
  if (here)
    schedule_.Add(envelope, options.dedup, passage.gate == nullptr ? &nobody : passage.gate);
  if (passage.number != options.number) tracker_.Leave(passage.number, passage.gate);
  return {.matched = true};
}

[[gnu::noinline]] bool Dispatcher::FollowsQos0(const Forwarder::Plan& plan,
                                               const mqtt::Message& message) {
  if (!plan.waits() && !plan.unrouted) return forwarder_.MayAwaitQos0();
  if (forwarder_.MayHoldQos0(plan)) return true;
  Gate nobody;
  Refuse(message, journal_.disk_full() ? DropReason::kDiskFull : DropReason::kOutboxFull, &nobody);
  if (env_.client_log.Admits(ClientLog::Kind::kPublish, {}, env_.now))
    env_.Log(LogLevel::kWarn, "outbox.qos0_dropped", {{"topic", message.topic()}});
  return false;
}

Dispatcher::Outcome Dispatcher::Publish(const mqtt::MessagePtr& message, const Options& options,
                                        std::function<void(bool refused)> done) {
  Options known = options;
  known.number = tracker_.Open(message, options.dedup.id);
  AckTracker::Publication& publication = *tracker_.Find(known.number);
  publication.done = std::move(done);
  publication.client_owner = options.client_owner;
  Gate gate{.may_defer = options.at_edge()};
  const Outcome outcome = Publish(message, &gate, known);
  tracker_.Answer(tracker_.Asked(known.number), gate);
  return outcome;
}

Dispatcher::RoomVerdict Dispatcher::JudgeRoom(std::string_view topic, Qos qos, uint64_t cost,
                                              const session::Session* own) {
  if (quota_.pressure == Pressure::kNoPublishes)
    return {FullQueue{DropReason::kClientMemory, LimitHit::kMaxClientMemory}};
  if (qos == Qos::kAtMostOnce) return {};
  const routing::Fullness fullness = FullnessFor(topic, cost, own);
  if (routing::Refuses(fullness)) return {WhyRefused(fullness)};
  return {std::nullopt, fullness == routing::Fullness::kNearly};
}

bool Dispatcher::CountRefusal(const RoomVerdict& room) {
  if (!room.refused) return false;
  env_.stats.Drop(room.refused->reason);
  env_.stats.Hit(room.refused->limit);
  return true;
}

routing::Fullness Dispatcher::FullnessFor(std::string_view topic, uint64_t cost,
                                          const session::Session* own) {
  using routing::Fullness;
  const bool own_portions = own != nullptr && own->portions() != nullptr;
  if (!own_portions && quota_.RefusesTopic(topic)) return Fullness::kQueue;
  Fullness fullest = fanout_.FullnessFor(topic, cost, own);
  if (!cluster_.has_others() || routing::Refuses(fullest)) return fullest;
  // The mark of an owner that has failed says nothing any more: the message waits for the next one.
  const auto mark_of = [&](const routing::RouteTable::Share& share) {
    // The other queues behind these marks are on this shard, and have been asked.
    if ((own != nullptr && share.destination == cluster_.RouteTo(own->key)) ||
        (own_portions && share.destination == ClusterMap::ToRoute(cluster_.self())))
      return Fullness::kNone;
    const Fullness mark = routing::FullnessOf(share.weight);
    const bool stale = mark != Fullness::kNone && ClusterMap::IsPartition(share.destination) &&
                       !cluster_.IsServed(ClusterMap::PartitionOf(share.destination));
    return stale ? Fullness::kNone : mark;
  };
  env_.Routes()->ForEachMatch(topic, [&](std::string_view filter, auto shares) {
    const bool any_will_do = filter.starts_with("$share/");
    const auto group = any_will_do ? routing::GroupTraits::Of(shares) : routing::GroupTraits();
    Fullness of_filter = any_will_do ? Fullness::kDisk : Fullness::kNone;
    for (const routing::RouteTable::Share& share : shares) {
      if (!group.WaitsAt(routing::GroupWeight::Decode(share.weight))) continue;
      of_filter =
          any_will_do ? std::min(of_filter, mark_of(share)) : std::max(of_filter, mark_of(share));
    }
    if (group.deserted() && fanout_.PassesQueues(filter)) return;
    fullest = std::max(fullest, of_filter);
  });
  return fullest;
}

bool Dispatcher::HasMembers(std::string_view group) const {
  return cluster_.has_others() ? env_.Routes()->FindShared(group) != nullptr
                               : subscriptions_.Find(group) != routing::kNoFilter;
}

bool Dispatcher::GiveToGroup(const mqtt::MessagePtr& message, const DedupId& dedup,
                             std::string_view group, std::function<void(bool refused)> done) {
  if (!HasMembers(group)) return false;
  const PublicationId number = tracker_.Open(message, dedup.id);
  Gate gate;
  const bool given = SendToGroup({message, dedup, number}, group, &gate);
  AckTracker::Publication* const publication = tracker_.Find(number);
  if (given) publication->done = std::move(done);
  tracker_.Answer(tracker_.Asked(number), gate.lsn, gate.refused);
  return given;
}

bool Dispatcher::SendToGroup(const groups::PausedGroups::Held& held, std::string_view group,
                             Gate* gate) {
  if (cluster_.has_others())
    return forwarder_.SendToGroup(held.message, held.dedup, held.number, group, {});
  Publication publication{held.message, gate};
  publication.dedup = held.dedup;
  std::vector<std::string> groups(1, std::string(group));
  return fanout_.DeliverToGroups(&publication, &groups) && groups.empty();
}

void Dispatcher::ResumeGroups() {
  for (const auto& [group, messages] : paused_.TakeDue()) {
    for (const groups::PausedGroups::Held& held : messages) {
      Gate gate;
      if (!SendToGroup(held, group, &gate)) {
        const auto successor = groups::FindSuccessor(env_, cluster_, group, held.message->topic());
        if (!successor || !SendToGroup(held, *successor, &gate))
          env_.stats.Drop(DropReason::kNoSubscriber);
      }
      tracker_.Answer(tracker_.Asked(held.number), gate.lsn, gate.refused);
    }
  }
}

bool Dispatcher::ExceedsMatchSteps(std::string_view topic) {
  const size_t most = env_.limits.max_match_steps + size_t{1};
  const size_t steps =
      cluster_.has_others() ? env_.Routes()->Steps(topic, most) : subscriptions_.Steps(topic, most);
  env_.steps += steps;
  return steps >= most;
}

bool Dispatcher::CostsTooMuch(std::string_view topic) {
  if (!ExceedsMatchSteps(topic)) return false;
  env_.stats.Hit(LimitHit::kMaxMatchSteps);
  return true;
}

void Dispatcher::TraceMatched(const mqtt::Message& message, const Forwarder::Plan* plan) {
  tracing_.Published(env_.now, message);
  if (!tracing_.follows()) return;
  if (auth::IsDeadLetterTopic(message.topic())) tracing_.NoteDeadLetter(message);
  if (env_.definitions.Of(message.topic()).stamps.covered())
    tracing_.NoteStep(trace::Step::kStamped, message, {.why = stamps::Describe(message)});
  std::vector<ShardAddress> others;
  if (plan != nullptr) {
    for (const Forwarder::Part& part : plan->parts)
      others.push_back(part.to);
  }
  tracing_.NoteMatch(trace::Step::kMatched, message, fanout_.matches(), others);
}

void Dispatcher::TraceDropped(const mqtt::Message& message, DropReason reason) {
  tracing_.NoteStep(trace::Step::kDropped, message,
                    {.why = DropText(reason), .retain = message.retain()});
}

}  // namespace skein::shard::publish
