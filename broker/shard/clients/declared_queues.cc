#include "broker/shard/clients/declared_queues.h"

#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/groups/queue_followers.h"
#include "broker/shard/groups/queue_names.h"

namespace skein::shard::groups {

using session::PartitionId;
using session::Session;

QueueRules DeclaredQueues::WithOwnRules(const QueueRules& rules) const {
  QueueRules all;
  for (const DeclaredQueue& queue : env_.options.queues) {
    QueueRule& rule = all.emplace_back();
    rule.client_id = ClientIdOf(queue);
    rule.max_queued_messages = queue.max_messages;
    rule.max_queued_bytes = queue.max_bytes;
    rule.queue_drop = queue.queue_drop;
    rule.when_full = queue.when_full;
    rule.queue_qos0 = queue.queue_qos0;
    rule.upgrade_qos0 = queue.upgrade_qos0;
    all.emplace_back(QueueRule(rule)).client_id += session::kDeadLettersSuffix;
  }
  for (const DeclaredStream& stream : env_.options.streams) {
    QueueRule& rule = all.emplace_back();
    rule.client_id = session::StreamIdOf(stream.name);
    rule.when_full = WhenFull::kDrop;
    rule.queue_qos0 = true;
  }
  all.insert(all.end(), rules.begin(), rules.end());
  return all;
}

void DeclaredQueues::ProvideStreams(PartitionId partition) {
  for (const DeclaredStream& stream : env_.options.streams) {
    const std::string client_id = session::StreamIdOf(stream.name);
    if (stream.unconfirmed || clients::PartitionOf(client_id, env_.options.partitions) != partition)
      continue;
    Session* const known = sessions_.Find(client_id);
    if (known != nullptr && known->of_stream) continue;
    // An earlier release let a client have this id.
    if (known != nullptr) manager_.End(*known, SessionEndCause::kCleanStart);
    Create(client_id, partition);
    env_.Log(LogLevel::kInfo, "stream.declared", {{"stream", stream.name}});
  }
}

void DeclaredQueues::Provide(PartitionId partition) {
  ProvideStreams(partition);
  for (const DeclaredQueue& queue : env_.options.queues) {
    if (queue.unconfirmed ||
        clients::PartitionOf(ClientIdOf(queue), env_.options.partitions) != partition)
      continue;
    Provide(queue, partition);
  }
}

void DeclaredQueues::OnRedefined(const Definitions& before) {
  if (before.queues == env_.options.queues && before.streams == env_.options.streams &&
      before.connectors == env_.options.connectors &&
      before.has_all_queues == env_.options.has_all_queues)
    return;
  for (const DeclaredQueue& old : before.queues) {
    const std::string group = old.Group();
    const routing::SharedGroup* const members = subscriptions_.FindShared(group);
    if (members == nullptr || FindByGroup(env_.options, group) != nullptr) continue;
    for (const routing::Subscriber& member : members->members) {
      Session& worker = sessions_[member.session];
      if (worker.of_client()) NoteFollowing(&worker, group, group);
    }
  }
  PostponeAll();
  ReviewSessions({});
  poll_at_ = env_.now;
}

void DeclaredQueues::PostponeAll() {
  for (PartitionId id = env_.options.id; id < env_.options.partitions; id += env_.options.count) {
    if (cluster_.IsMine(id)) postponed_.Add(id);
  }
}

void DeclaredQueues::ProvidePostponed() {
  PartitionSet served;
  PartitionSet(postponed_).ForEach([&](PartitionId partition) {
    if (cluster_.IsServedHere(partition)) served.Add(partition);
    if (served.Has(partition) || !cluster_.IsMine(partition)) postponed_.Remove(partition);
  });
  poll_at_ = postponed_.empty() ? kNever : env_.now + kPollMs;
  if (served.empty()) return;
  served.ForEach([this](PartitionId partition) { Provide(partition); });
  ReviewSessions(served);
}

void DeclaredQueues::ReviewSessions(const PartitionSet& partitions) {
  sessions_.ForEach([&](Session& session) {
    if (session.recorded() && !partitions.Has(session.key.partition)) return;
    manager_.WarnIfUndeclared(session);
    manager_.StopIfUndeclared(session);
    if (!session.shares || !session.of_client()) return;
    manager_.FollowQueues(session);
    if (session.connected()) pump_(session);
  });
}

void DeclaredQueues::Provide(const DeclaredQueue& queue, PartitionId partition) {
  const std::string client_id = ClientIdOf(queue);
  Session* session = sessions_.Find(client_id);
  if (session != nullptr && session->user_name() != client_id) {
    manager_.End(*session,
                 SessionEndCause::kCleanStart);  // an earlier release let a client have this id
    session = nullptr;
  }
  if (session == nullptr) session = &Create(client_id, partition);
  quota_.Review(*session);  // its dead letters may have been purged
  const std::string group = queue.Group();
  if (session->subscriptions.contains(subscriptions_.Find(group))) return;
  manager_.ReplaceSubscriptions(*session, group, {Qos::kExactlyOnce});
  env_.Log(LogLevel::kInfo, "queue.declared", {{"queue", queue.name}, {"from", queue.from}});
}

Session& DeclaredQueues::DeadLettersOf(const Session& queue) {
  const std::string client_id = session::DeadLettersIdOf(queue.client_id());
  Session* const letters = sessions_.Find(client_id);
  return letters != nullptr ? *letters : Create(client_id, queue.key.partition);
}

Session& DeclaredQueues::Create(const std::string& client_id, PartitionId partition) {
  // The number names its QoS 2 messages, and a single node would use it again after a restart.
  journal_.SkipEarlierKeyNumbers();
  session::SessionImage image;
  image.key = {partition, journal_.NewKeyNumber()};
  image.client_id = client_id;
  image.of_stream = !session::IsQueueId(client_id);
  if (!image.of_stream) image.user_name = client_id;  // no user's bound holds for a stream
  image.expiry_seconds = session::kExpiryNever;
  image.version = 5;
  image.disconnected_at = env_.now;
  journal_.Append(image.key, session::Connected{client_id,
                                                image.expiry_seconds,
                                                image.version,
                                                {},
                                                image.user_name,
                                                0,
                                                {},
                                                image.of_stream});
  journal_.Append(image.key, session::Disconnected{env_.now, image.expiry_seconds, kNever});
  return manager_.Restore(image);
}

}  // namespace skein::shard::groups
