#include "broker/shard/groups/member_chooser.h"

#include <optional>
#include <string>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"

namespace skein::shard::groups {

using session::Session;

MemberChooser::Chosen MemberChooser::Choose(routing::SharedGroup* group,
                                            const mqtt::Message& message) {
  if (const DeclaredQueue* const queue = env_.declared.Of(group->name);
      queue != nullptr && IsOrderedQueue(env_, *queue) && queue->Keeps(message.qos())) {
    const routing::Subscriber* const here = QueueBefore(*group, /*always=*/true);
    if (here != nullptr && tracing_.on()) TracePicked(message, *group, sessions_[here->session]);
    if (here != nullptr || owners_.Survey(group->text()).traits.declared) return {here};
  }
  const bool job = publish::IsJob(env_.options.queues, group->text(), message);
  const bool backlog = job && owners_.HasBacklog(group->text());
  std::optional<bool> stored;  // looked up only for members that are no durable workers
  const auto look = [&](const routing::Subscriber& each) {
    const Session& session = sessions_[each.session];
    if (job && (!IsWorker(each) || !session.recorded())) {
      if (!stored) stored = workers_.IsStored(*group);
      if (*stored && (!IsWorker(each) || journal_.disk_full() || !copies_.CanKeep(session)))
        return Member();
    }
    Member member{StateOf(*group, each, message, job), session.client_hash()};
    if (backlog && member.state != MemberState::kUnfit)
      member.precedence = owners_.PrecedenceOf(each.handle);
    return member;
  };
  const routing::Subscriber* member = job && !backlog && !owners_.groups().empty()
                                          ? QueueBefore(*group, /*always=*/false)
                                          : nullptr;
  if (job && group->had_qos0_member && env_.declared.Of(group->name) == nullptr &&
      workers_.IsDeserted(*group, message.received_at()))
    member = ChooseQos0(group, message);
  if (member == nullptr) member = picker_.PickMember(group, message, look, backlog);
  if (member == nullptr) {
    if (tracing_.on()) [[unlikely]]
      TraceNoMember(message, *group);
    return {};
  }
  const Session& session = sessions_[member->session];
  if (tracing_.on()) [[unlikely]]
    TracePicked(message, *group, session);
  if (!stored || session.recorded()) return {member};
  // A partition whose routes are missing may have a durable member.
  const bool may_be_stored = !cluster_.routes_missing().empty() && IsWorker(*member) &&
                             !journal_.disk_full() && copies_.CanKeep(session);
  return {member, *stored || may_be_stored};
}

// The picker sees only the candidates, so that no number of offline workers can hide them.
[[gnu::noinline]] const routing::Subscriber* MemberChooser::ChooseQos0(
    routing::SharedGroup* group, const mqtt::Message& message) {
  // A job that is so much older than a connection has waited in an outbox: it is backlog.
  constexpr TimeMs kUnderWayMs = 5'000;
  routing::SharedGroup candidates{group->name, group->share_name_size, group->next,
                                  group->id,   group->entry,           {}};
  for (const routing::Subscriber& member : group->members) {
    if (IsWorker(member)) continue;
    const Session& session = sessions_[member.session];
    if (publish::ServingConnection(connections_, session) != nullptr &&
        session.connected_at <= message.received_at() + kUnderWayMs)
      candidates.members.push_back(member);
  }
  const auto look = [&](const routing::Subscriber& each) {
    return Member{StateOf(*group, each, message, /*job=*/true),
                  sessions_[each.session].client_hash()};
  };
  const routing::Subscriber* const picked = picker_.PickMember(&candidates, message, look);
  if (picked == nullptr) return nullptr;
  group->next = candidates.next;
  WarnOfQos0(group, sessions_[picked->session]);
  return &subscriptions_.At(picked->handle);
}

void MemberChooser::WarnOfQos0(routing::SharedGroup* group, const Session& member) {
  constexpr TimeMs kWarnEveryMs = 600'000;
  if (env_.now < group->next_warning) return;
  group->next_warning = env_.now + kWarnEveryMs;
  const ClientLog::Source client{{}, member.user_name(), member.client_id()};
  if (!env_.client_log.Admits(ClientLog::Kind::kQueue, client, env_.now)) return;
  env_.Log(LogLevel::kWarn, "group.deserted",
           {{"client_id", member.client_id()}, {"group", group->text()}, {"text", kDesertedText}});
}

const routing::Subscriber* MemberChooser::QueueBefore(const routing::SharedGroup& group,
                                                      bool always) const {
  const routing::SubscriptionHandle* const queue = owners_.DeclaredQueueOf(group);
  if (queue == nullptr || !(always || owners_.TakesNew(*queue))) return nullptr;
  const routing::Subscriber& member = subscriptions_.At(*queue);
  return cluster_.Serves(sessions_[member.session].key) ? &member : nullptr;
}

MemberState MemberChooser::StateOf(const routing::SharedGroup& group,
                                   const routing::Subscriber& member, const mqtt::Message& message,
                                   bool job) const {
  const Session& session = sessions_[member.session];
  if (!access_.MayReceive(session, message.topic(), &group.name)) return MemberState::kUnfit;
  // It is about to be somewhere else, or not all here yet.
  if (!cluster_.Serves(session.key)) return MemberState::kUnfit;
  const bool full = job && routing::Refuses(session.fullness) && IsWorker(member);
  if (publish::ServingConnection(connections_, session) == nullptr) {
    if (!job && !session.queues_qos0()) return MemberState::kUnfit;
    if (session.of_queue()) return MemberState::kQueue;
    return full ? MemberState::kFull : MemberState::kAway;
  }
  // What leaves with QoS 0 passes the window, which is how a pause holds other jobs.
  if (message.qos() == Qos::kAtMostOnce && (!job || journal_.disk_full())) {
    const DeclaredQueue* const queue = env_.declared.Of(group.name);
    if (queue != nullptr && queue->paused) return MemberState::kUnfit;
  }
  const bool ready =
      workers_.IsReady(session) && (!job || FitsJobWindow(env_, session, group.name, message));
  if (!env_.options.queues.empty() && IsBetterQueued(group, member, message, job, ready) &&
      owners_.Survey(group.text()).traits.declared)
    return MemberState::kUnfit;
  if (full) return MemberState::kFull;
  if (ready) return MemberState::kReady;
  return session.lagging || !workers_.MayBuffer(session, group.text()) ? MemberState::kLagging
                                                                       : MemberState::kBusy;
}

bool MemberChooser::IsBetterQueued(const routing::SharedGroup& group,
                                   const routing::Subscriber& member, const mqtt::Message& message,
                                   bool job, bool ready) const {
  const auto keeps_qos0 = [&group](const DeclaredQueue& queue) {
    return queue.queue_qos0 && queue.name == group.share_name();
  };
  if (!job && absl::c_none_of(env_.options.queues, keeps_qos0)) return false;
  const Session& session = sessions_[member.session];
  if (publish::TooLarge(connections_[session.connection], message,
                        job ? Qos::kAtLeastOnce : Qos::kAtMostOnce, member.identifiers()))
    return true;
  if (!job) return !ready || !IsWorker(member);
  if (workers_.IsHeldBack(session) && !owners_.IsOrdered(group.text())) return true;
  if (ready) return false;
  const session::Room room = session.RoomFor(message.cost(), env_.limits, &message);
  // Behind a job that no other worker may have, it would not return to the queue.
  return owners_.StateOf(member.handle) == Backlog::State::kUnwanted ||
         room != session::Room::kFree || !env_.tenants.HasRoomFor(session, message.cost());
}

void MemberChooser::TraceNoMember(const mqtt::Message& message, const routing::SharedGroup& group) {
  const std::string why = absl::StrCat("no member of ", std::string(group.text()),
                                       " here is connected, or waits for it, and may have it");
  tracing_.NoteStep(trace::Step::kDropped, message, {.why = why, .retain = message.retain()});
}

void MemberChooser::TracePicked(const mqtt::Message& message, const routing::SharedGroup& group,
                                const Session& member) {
  const ShareStrategy strategy = env_.shares.Of(group.share_name());
  const std::string why =
      absl::StrCat("one of ", group.members.size(), " members of ", std::string(group.text()),
                   " here, by ", std::string(kShareStrategyNames[static_cast<size_t>(strategy)]));
  tracing_.Note(trace::Step::kPicked, member, message, why);
}

}  // namespace skein::shard::groups
