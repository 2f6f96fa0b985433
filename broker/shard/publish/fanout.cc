#include "broker/shard/publish/fanout.h"

#include <algorithm>
#include <utility>

#include "broker/base/absl_view.h"
#include "broker/routing/topic.h"
#include "broker/session/job_labels.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/publish/moving_topics.h"

namespace skein::shard::publish {
namespace {

// What one of them costs against Env::steps.
constexpr size_t kReceiversAStep = 8;

std::span<const uint32_t> IdsOf(const uint32_t& identifier) {
  return identifier == 0 ? std::span<const uint32_t>{} : std::span(&identifier, 1);
}

}  // namespace

using routing::Fullness;
using session::Session;

// Each receiver's record may have a copy of the properties, until it is durable.
size_t Fanout::SliceOf(const mqtt::Message& message) const {
  const size_t properties = message.properties().size();
  if (properties < kBulkyBytes) return env_.limits.fanout_slice;
  return std::clamp<size_t>(env_.limits.max_waiting_bytes / 8 / properties, 1,
                            env_.limits.fanout_slice);
}

bool Fanout::AwaitsDisk() const {
  return jobs_.front().message->properties().size() >= kBulkyBytes && journal_.too_many_bytes();
}

void Fanout::SetTaps(Taps taps) {
  taps_ = std::move(taps);
  adjusts_ = has_callers_ || !taps_.empty();
  subscribed_ = true;
  last_list_.reset();
}

// One caller always stays, so the message still has a subscriber.
void Fanout::SelectCallers(const routing::Subscribers& all, const mqtt::MessagePtr& message,
                           routing::Subscribers* selected) {
  const size_t unkeyed = routing::CountUnkeyed(all);
  selected->assign(all.begin(), all.begin() + unkeyed);
  const routing::FilterId filter = subscriptions_.filter(all.back().handle);
  std::vector<ConnectionSlot> callers;
  connections_.waiting_callers.Find(subscriptions_.text(filter), message, env_.options.formats,
                                    &callers);
  for (const ConnectionSlot caller : callers) {
    if (connections_[caller].session == kNoSession) continue;
    const auto& own = sessions_[connections_[caller].session].subscriptions;
    if (const auto found = own.find(filter); found != own.end())
      selected->push_back(subscriptions_.At(found->second));
  }
  if (selected->size() == unkeyed) selected->push_back(all.back());
  last_list_.reset();
}

[[gnu::noinline]] void Fanout::AdjustMatches(const mqtt::MessagePtr& message) {
  subscribed_ = !matches_.plain.empty();
  for (size_t i = 0; i < matches_.plain.size(); ++i) {
    const routing::Subscribers& list = *matches_.plain[i];
    if (list.size() < 2 || !list[list.size() - 2].keyed) continue;
    if (selected_.size() < matches_.plain.size()) selected_.resize(matches_.plain.size());
    SelectCallers(list, message, &selected_[i]);
    matches_.plain[i] = &selected_[i];
  }
  MatchTaps(message->topic());
}

void Fanout::MatchTaps(std::string_view topic) {
  if (taps_.empty()) return;
  for (const uint32_t position : env_.definitions.Of(topic).streams) {
    const auto tap = taps_.find(env_.options.streams[position].name);
    if (tap != taps_.end() && StreamTakes(env_, position, topic))
      matches_.plain.push_back(&tap->second);
  }
}

bool Fanout::Match(const mqtt::MessagePtr& message) {
  const std::string_view topic = message->topic();
  env_.steps += subscriptions_.Match(topic, &matches_);
  if (adjusts_) [[unlikely]]
    AdjustMatches(message);
  receivers_ = 0;
  for (const auto* list : matches_.plain)
    receivers_ += list->size();
  if (receivers_ == 0) return sliced_ = false;
  env_.steps += receivers_ / kReceiversAStep;
  const bool topic_busy = !job_topics_.empty() && job_topics_.contains(AsAbsl(topic));
  sliced_ = (receivers_ > 1 && receivers_ > SliceOf(*message)) || topic_busy;
  if (sliced_ && !topic_busy) env_.stats.Hit(LimitHit::kFanoutSlice);
  return sliced_;
}

bool Fanout::HasReceiver(std::string_view topic) {
  routing::SubscriptionTable::Matches matches;
  env_.steps += subscriptions_.Match(topic, &matches);
  const auto receives = [this](const routing::Subscriber& each) {
    return !sessions_[each.session].of_connector();
  };
  return !matches.shared.empty() || std::ranges::any_of(matches.plain, [&](const auto* list) {
    return std::ranges::any_of(*list, receives);
  });
}

bool Fanout::Deliver(Publication* publication, const Asker& asker, const PartitionSet& unserved) {
  if (receivers_ == 0) return false;
  const bool retained = publication->message->retain();
  if (retained) [[unlikely]]
    NoteRetained(*publication);
  if (sliced_) {
    StartJob(*publication, asker, unserved);
    return subscribed_;
  }
  images_.Begin(receivers_ < 3);
  publication->images = &images_;
  if (matches_.plain.size() == 1) {
    DeliverList(publication, *matches_.plain[0]);
  } else {
    Collect(*publication->message, &merged_);
    for (const Target& target : merged_.targets)
      DeliverTarget(publication, merged_, target);
  }
  if (retained) [[unlikely]]
    NoteGiven(*publication);
  if (publication->dedup.id != 0) deliverer_.Remember(publication);
  return subscribed_;
}

[[gnu::noinline]] void Fanout::NoteRetained(const Publication& publication) {
  retained_.OnDelivering({publication.message, publication.scope, publication.dedup,
                          deliverer_.AnybodyHas(publication.dedup), matches_});
}

[[gnu::noinline]] void Fanout::NoteGiven(const Publication& publication) {
  retained_.OnDelivered(*publication.message, publication.scope, publication.dedup,
                        publication.given);
}

bool Fanout::DeliverToSomeGroups(Publication* publication, std::vector<std::string>* groups) {
  images_.Begin(true);
  publication->images = &images_;
  if (groups == nullptr) {
    env_.steps += matches_.shared.size();
    for (routing::SharedGroup* group : matches_.shared)
      DeliverToGroup(publication, group);
    return true;
  }
  bool matched = false;
  env_.steps += groups->size();
  std::erase_if(*groups, [&](const std::string& text) {
    routing::SharedGroup* const group = subscriptions_.FindShared(text);
    matched |= group != nullptr;
    return group != nullptr && DeliverToGroup(publication, group);
  });
  return matched;
}

bool Fanout::DeliverToGroup(Publication* publication, routing::SharedGroup* group) {
  const mqtt::Message& message = *publication->message;
  if (message.has_properties_or_origin() && !env_.options.queues.empty() &&
      session::LabelsOf(message).any() &&
      groups::FindByGroup(env_.options, group->text()) != nullptr) [[unlikely]]
    return DeliverWithoutLabels(*publication, group);
  const DedupId dedup{GroupDedupId(publication->dedup.id, group->text()),
                      publication->dedup.repeated};
  if (deliverer_.AnybodyHas(dedup)) return true;
  const auto [member, needs_copy] = chooser_.Choose(group, message);
  if (member == nullptr) return !cluster_.has_others() && DropForGroup(group->text(), message);
  Session& session = sessions_[member->session];
  // The group has its own copy, whoever of its members has one by a subscription of its own.
  Publication own{publication->message, publication->gate, publication->images, &group->name};
  own.dedup = dedup;
  own.stored_job = needs_copy;
  deliverer_.Offer(&own, session, member->qos(), message.retain() && member->retain_as_published(),
                   IdsOf(member->identifier));
  if (dedup.id != 0 && (own.gate == nullptr || !own.gate->refused)) deliverer_.Remember(&own);
  if (IsJob(env_.options.queues, group->text(), message) || session.queues_qos0())
    owners_.OnGiven(group->text(), session, groups::BacklogOwners::State::kHolding);
  return true;
}

bool Fanout::DropForGroup(std::string_view group, const mqtt::Message& message) {
  if (!report_.LostQos0Job(group, message)) return false;
  env_.stats.Drop(DropReason::kQos0Job);
  if (tracing_.on()) [[unlikely]]
    tracing_.NoteStep(trace::Step::kDropped, message, {.why = DropText(DropReason::kQos0Job)});
  return true;
}

// A worker may publish its result with the properties of its job.
[[gnu::noinline]] bool Fanout::DeliverWithoutLabels(const Publication& publication,
                                                    routing::SharedGroup* group) {
  const mqtt::MessagePtr job = session::WithLabels(*publication.message, {});
  Publication unlabelled{job, publication.gate};
  unlabelled.dedup = publication.dedup;
  return DeliverToGroup(&unlabelled, group);
}

bool Fanout::IsOwn(const routing::Subscriber& subscriber, Session& session,
                   const mqtt::Message& message) {
  if (!subscriber.no_local() || session.token() != message.publisher()) return false;
  session.hid_own_retained |= message.retain();
  if (tracing_.on()) [[unlikely]]
    tracing_.Note(trace::Step::kDropped, session, message, kNoLocalText);
  return true;
}

void Fanout::DeliverList(Publication* publication, const routing::Subscribers& list) {
  const mqtt::Message& message = *publication->message;
  for (const routing::Subscriber& subscriber : list) {
    Session& session = sessions_[subscriber.session];
    if (IsOwn(subscriber, session, message)) continue;
    deliverer_.Offer(publication, session, subscriber.qos(),
                     message.retain() && subscriber.retain_as_published(),
                     IdsOf(subscriber.identifier));
  }
}

void Fanout::Collect(const mqtt::Message& message, TargetList* list) {
  list->targets.clear();
  list->ids.clear();
  list->by_partition = false;
  ++stamp_;
  for (const auto* subscribers : matches_.plain) {
    for (const routing::Subscriber& subscriber : *subscribers) {
      Session& session = sessions_[subscriber.session];
      if (IsOwn(subscriber, session, message)) continue;
      if (session.match_stamp == stamp_) {
        Merge(subscriber, list, &list->targets[session.match_position]);
        continue;
      }
      session.match_stamp = stamp_;
      session.match_position = static_cast<uint32_t>(list->targets.size());
      list->targets.push_back({subscriber.session, subscriber.identifier, session.token(), -1,
                               subscriber.qos(), subscriber.retain_as_published()});
    }
  }
}

// One copy, the highest QoS, all subscription identifiers.
void Fanout::Merge(const routing::Subscriber& subscriber, TargetList* list, Target* target) {
  target->qos = std::max(target->qos, subscriber.qos());
  target->retain_as_published |= subscriber.retain_as_published();
  if (subscriber.identifier == 0) return;
  if (target->identifier == 0) {
    target->identifier = subscriber.identifier;
    return;
  }
  if (target->more_ids < 0) {
    target->more_ids = static_cast<int32_t>(list->ids.size());
    list->ids.push_back({target->identifier});
  }
  list->ids[static_cast<size_t>(target->more_ids)].push_back(subscriber.identifier);
}

void Fanout::DeliverTarget(Publication* publication, const TargetList& list, const Target& target) {
  Session* session = sessions_.Find(SessionRef{target.session, target.token});
  if (session == nullptr) return;
  const std::span<const uint32_t> ids =
      target.more_ids >= 0 ? std::span(list.ids[static_cast<size_t>(target.more_ids)])
                           : IdsOf(target.identifier);
  deliverer_.Offer(publication, *session, target.qos,
                   publication->message->retain() && target.retain_as_published, ids);
}

session::PartitionId Fanout::PartitionOf(const Target& target) const {
  const Session* const session = sessions_.Find(SessionRef{target.session, target.token});
  return session == nullptr || !session->recorded() ? kNoPartition : session->key.partition;
}

// No Local makes the list depend on the publisher, so only messages of one publisher may share it.
std::shared_ptr<const Fanout::TargetList> Fanout::ListFor(const Publication& publication) {
  const mqtt::Message& message = *publication.message;
  // What a partition has of a QoS 2 message is remembered for all of its sessions at once.
  const bool by_partition = publication.dedup.id != 0;
  const bool reusable = last_list_ != nullptr && last_epoch_ == subscriptions_.version() &&
                        last_topic_ == message.topic() && last_publisher_ == message.publisher() &&
                        (last_list_->by_partition || !by_partition);
  if (reusable) return last_list_;
  auto list = std::make_shared<TargetList>();
  list->targets.reserve(receivers_);
  Collect(message, list.get());
  if (by_partition) {
    std::stable_sort(
        list->targets.begin(), list->targets.end(),
        [this](const Target& a, const Target& b) { return PartitionOf(a) < PartitionOf(b); });
    list->by_partition = true;
  }
  last_list_ = std::move(list);
  last_epoch_ = subscriptions_.version();
  last_topic_ = std::string(message.topic());
  last_publisher_ = message.publisher();
  return last_list_;
}

void Fanout::DeliverLater(const mqtt::MessagePtr& message,
                          const routing::Subscribers& subscribers) {
  matches_.plain = {&subscribers};
  auto list = std::make_shared<TargetList>();
  Collect(*message, list.get());
  matches_.plain.clear();
  AddJob(message, std::move(list));
}

Fanout::Job& Fanout::AddJob(const mqtt::MessagePtr& message,
                            std::shared_ptr<const TargetList> list) {
  ++jobs_begun_;
  ++job_topics_[AsAbsl(message->topic())];
  return jobs_.emplace_back(Job{.message = message, .list = std::move(list)});
}

void Fanout::StartJob(const Publication& publication, const Asker& asker,
                      const PartitionSet& unserved) {
  Job& job = AddJob(publication.message, ListFor(publication));
  if (publication.scope != nullptr) job.scope = *publication.scope;
  job.dedup = publication.dedup;
  job.asker = asker;
  job.unserved = unserved;
  if (publication.gate != nullptr) {
    job.gate = *publication.gate;
    publication.gate->publication = kNoPublication;  // the job answers for the deferred records
  }
}

void Fanout::RunSlice(Job* job, size_t end) {
  const std::vector<Target>& targets = job->list->targets;
  Publication publication{job->message, &job->gate, &images_};
  publication.scope = job->scope ? &*job->scope : nullptr;
  publication.dedup = job->dedup;
  // All of a partition in one commit, with the note that it has the message.
  while (job->dedup.id != 0 && end > 0 && end < targets.size() &&
         PartitionOf(targets[end]) == PartitionOf(targets[end - 1]))
    ++end;
  images_.Begin(false);
  for (; job->next < end; ++job->next)
    DeliverTarget(&publication, *job->list, targets[job->next]);
  if (job->message->retain()) NoteGiven(publication);
  deliverer_.Remember(&publication);
}

void Fanout::RunSomeJobs() {
  size_t left = env_.limits.fanout_slice;
  while (can_run() && left > 0) {
    Job& job = jobs_.front();
    const size_t end =
        std::min(job.list->targets.size(), job.next + std::min(left, SliceOf(*job.message)));
    left -= end - job.next;
    RunSlice(&job, end);
    if (job.next < job.list->targets.size()) break;
    const Job done = std::move(job);
    jobs_.pop_front();
    const auto topic = job_topics_.find(AsAbsl(done.message->topic()));
    if (--topic->second == 0) job_topics_.erase(topic);
    tracker_.Answer(done.asker, done.gate, done.unserved);
  }
  if (jobs_.empty()) last_list_.reset();
}

Fullness Fanout::FullnessFor(const routing::Subscriber& subscriber, uint64_t cost,
                             const Session* own) {
  if (subscriber.qos() == Qos::kAtMostOnce) return Fullness::kNone;
  const Session& session = sessions_[subscriber.session];
  if (&session == own) return Fullness::kNone;
  const Fullness fullness = quota_.FullnessOf(session);
  if (routing::Refuses(fullness) || !session.budgeted()) return fullness;
  const Connection* connection = ServingConnection(connections_, session);
  const bool at_once = connection != nullptr && HasRoom(*connection, env_.limits) &&
                       session.SendsAtOnce(connection->send_window(), env_.limits);
  const bool fits = at_once || session.RoomFor(cost, env_.limits) != session::Room::kFullTotal;
  return fits ? fullness : Fullness::kNode;
}

Fullness Fanout::FullnessFor(std::string_view topic, uint64_t cost, const Session* own) {
  subscriptions_.Match(topic, &matches_);
  MatchTaps(topic);
  Fullness fullest = Fullness::kNone;
  for (const auto* subscribers : matches_.plain) {
    for (const routing::Subscriber& subscriber : *subscribers) {
      fullest = std::max(fullest, FullnessFor(subscriber, cost, own));
      if (routing::Refuses(fullest)) return fullest;
    }
  }
  if (cluster_.has_others()) return fullest;
  for (const routing::SharedGroup* group : matches_.shared)
    fullest = std::max(fullest, FullnessFor(*group, cost, own));
  return fullest;
}

// As GroupTraits::WaitsAt() decides by routes, which a single shard does not keep.
Fullness Fanout::FullnessFor(const routing::SharedGroup& group, uint64_t cost, const Session* own) {
  const bool backlog = owners_.HasBacklog(group.text());
  const routing::SubscriptionHandle* const queue = owners_.DeclaredQueueOf(group);
  if (queue != nullptr && !backlog) return FullnessFor(subscriptions_.At(*queue), cost, own);
  const bool stored = workers_.IsStored(group);
  Fullness least = Fullness::kDisk;
  for (size_t i = 0; i < group.members.size() && least != Fullness::kNone; ++i) {
    const routing::Subscriber& member = group.members[i];
    if (backlog ? owners_.PrecedenceOf(member.handle) > 0 : !stored || groups::IsWorker(member))
      least = std::min(least, FullnessFor(member, cost, own));
  }
  return least != Fullness::kNone && PassesQueues(group.text()) ? Fullness::kNone : least;
}

}  // namespace skein::shard::publish
