#include "broker/shard/inspect/explain.h"

#include <algorithm>
#include <optional>

#include "broker/access/auth/topic_rules.h"
#include "broker/routing/topic.h"
#include "broker/shard/groups/job_window.h"
#include "broker/shard/groups/queue_advice.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/groups/workers.h"
#include "broker/shard/kernel/state.h"
#include "broker/shard/queues/connector_holds.h"
#include "broker/shard/queues/delivery_policy.h"
#include "broker/shard/receipts/receipt.h"
#include "broker/shard/streams/wish.h"
#include "broker/shard/topology/partition_of.h"

namespace skein::shard::inspect {
namespace {

using session::Outbound;
using session::Session;

// Gives the client what a login of its built-in user would get now. Returns why that login would be
// refused; empty: it would not.
std::string TakeRightsOfUser(const ShardState& state, auth::Principal* client,
                             std::string* remark) {
  if (client->user_name.empty()) return {};
  const std::optional<auth::Rights> rights =
      state.env.ports.authenticator->RightsOf(client->user_name);
  if (!rights) {
    if (client->account.id != 0) return "the user has been deleted";
    if (state.env.ports.authenticator->IsRemoved(client->user_name, /*listed=*/false))
      *remark = "no authenticator knows this user: judged by the name alone";
    return {};
  }
  client->superuser = rights->superuser;
  client->own_rules = rights->rules;
  client->account.id = rights->account_id;
  if (client->client_id.empty()) client->client_id = rights->client_id;
  if (rights->disabled) return "the user is disabled";
  if (!rights->client_id.empty() && rights->client_id != client->client_id)
    return "the user may log in only with the client id " + rights->client_id;
  return {};
}

// The subscription that a SUBSCRIBE with this filter makes.
std::string SubscriptionFor(const ShardState& state, const std::string& filter) {
  return groups::GroupMeantBy(state.env.options, filter).value_or(filter);
}

// Returns why a SUBSCRIBE with this filter misses a declared queue; empty: it misses none.
std::string AdviceOnFilter(const ShardState& state, const auth::Principal& client,
                           const std::string& filter) {
  const std::string group = SubscriptionFor(state, filter);
  const std::string prefix =
      client.prefix_bytes == 0 ? "" : state.env.tenants.PrefixOf(client.tenant());
  if (!routing::ParseFilter(group).topic_filter.starts_with(prefix)) return {};
  const auto missed = groups::FindMissedQueue(state.env, prefix, group, session::IsQueueId(filter));
  return missed ? missed->Advice(prefix) : "";
}

// The client may subscribe to the reader's filter.
void ExplainRightToHistory(const ShardState& state, const auth::Principal& client,
                           const session::StreamReader& reader, ExplainPublisher* subscriber) {
  const auto verdict = state.permissions.RuleForHistory(client, reader.filter);
  subscriber->allowed = verdict.allowed;
  if (!subscriber->why.empty()) subscriber->why += "; ";
  subscriber->why += verdict.allowed ? "it reads the stream " + session::StreamNamesOf(reader)
                                     : std::string(streams::kNeedsHistory);
  if (!verdict.allowed) subscriber->rule = RuleText(verdict);
}

// For a QoS 0 message that the group's queue, if it has one, does not upgrade.
void ExplainQos0Job(const ShardState& state, const Session& member,
                    const routing::SharedGroup& group, ExplainRow* row) {
  if (member.of_queue() && !member.queues_qos0()) row->why = DropText(DropReason::kQos0Job);
  if (!member.connected() || groups::AdviceOnPause(state.env, group.text()).empty()) return;
  row->would = Would::kDrop;
  row->why = "the queue is paused, so no worker gets the job";
}

}  // namespace

bool Explain::Step(const ShardState& state) {
  if (!began_) {
    began_ = true;
    if (!query_.publisher.empty() || !query_.user_name.empty()) JudgeClient(state);
    if (routing::HasWildcard(query_.topic)) return true;
    const std::string payload(query_.payload_bytes, '\0');
    mqtt::Message::Init init;
    init.topic = query_.topic;
    init.payload = payload;
    init.qos = query_.qos;
    init.retain = query_.retain;
    init.received_at = state.env.now;
    const TopicDefinitions& defined = state.env.definitions.Of(query_.topic);
    std::string stamped;
    defined.stamps.Apply({query_.publisher, result_.publisher.user_name}, &init, &stamped, nullptr);
    result_.stamps = defined.stamps.Properties();
    for (const uint32_t position : defined.checks)
      result_.checks.push_back(state.env.options.checks[position]);
    message_ = mqtt::Message::Make(init);
    Receivers(state);
    AddStreams(state);
    if (Speaks(state)) OutOfReach(state);
  }
  if (Speaks(state) && !Retained(state)) return false;
  reader_.reset();
  return true;
}

bool Explain::Speaks(const ShardState& state) const {
  return query_.as_publisher && state.env.options.id == 0;
}

void Explain::JudgeClient(const ShardState& state) {
  const Session* const session = state.sessions.Find(query_.publisher);
  const DepartedClients::Entry* const departed = state.diagnostics.departed.Find(query_.publisher);
  ExplainPublisher& publisher = result_.publisher;
  publisher.known = session != nullptr;
  publisher.connected = publisher.known && session->connected();
  auth::Principal client;
  client.client_id = query_.publisher;
  if (session != nullptr) {
    client = state.permissions.PrincipalOf(*session);
  } else if (departed != nullptr) {
    client.user_name = departed->user_name;
    client.listener = departed->last_seen.Unpack().listener;
    if (query_.user_name.empty())
      publisher.why = "the client has no session: judged as it was last seen";
  }
  // The session has the rights that its login was granted, unless they come from a built-in user.
  bool granted = session != nullptr && !session->rules_unknown && client.account.id == 0;
  if (!query_.user_name.empty() && client.user_name != query_.user_name) {
    client = {client.client_id, query_.user_name, client.address, client.listener};
    granted = false;
  }
  const std::string refusal = granted ? "" : TakeRightsOfUser(state, &client, &publisher.why);
  if (client.client_id.empty()) client.client_id = state.env.tenants.IdLike(client.user_name);
  state.env.tenants.Confine(&client);
  publisher.client_id = client.client_id;
  publisher.user_name = client.user_name;
  const bool unknown = session == nullptr && departed == nullptr && client.user_name.empty();
  if (unknown) publisher.why = "the client has no session: judged as an anonymous client";
  if (!refusal.empty()) publisher.why = refusal;
  result_.subscriber = publisher;
  result_.subscriber.subscribed =
      session != nullptr &&
      (session->subscriptions.contains(
           state.subscriptions.Find(SubscriptionFor(state, query_.topic))) ||
       std::ranges::count(session->readers(), query_.topic, &session::StreamReader::key) > 0);
  if (!refusal.empty()) return;
  if (!query_.subscribes) JudgePublish(state, client, unknown);
  JudgeSubscribe(state, client, unknown);
}

void Explain::JudgePublish(const ShardState& state, const auth::Principal& client, bool unknown) {
  ExplainPublisher& publisher = result_.publisher;
  const auto verdict = state.permissions.RuleForPublish(client, query_.topic, query_.retain);
  publisher.allowed = verdict.allowed;
  if (state.permissions.rules() != nullptr || !verdict.source.empty())
    publisher.rule = RuleText(verdict);
  publisher.undecided = unknown && !verdict.allowed && auth::ClientMayPublishTo(query_.topic);
  if (verdict.source == kNotAsked) {
    publisher.undecided = true;
    publisher.why = kNotAsked;
  }
  if (client.prefix_bytes != 0 && !query_.topic.starts_with('$')) {
    const std::string prefix = state.env.tenants.PrefixOf(client.tenant());
    if (!query_.topic.starts_with(prefix))
      publisher.why =
          "the topic is outside its tenant; its own topic of that name is " + prefix + query_.topic;
  }
  if (!verdict.allowed && publisher.why.empty()) publisher.why = "the client may not publish it";
}

void Explain::JudgeSubscribe(const ShardState& state, const auth::Principal& client, bool unknown) {
  ExplainPublisher& subscriber = result_.subscriber;
  auto wish = streams::WishOf(state.env, /*prefix=*/"", query_.topic, {});
  if (wish && wish->flaw.empty()) wish->Plan(state.env);
  const std::string flaw = wish ? wish->flaw : AdviceOnFilter(state, client, query_.topic);
  if (!flaw.empty()) {
    subscriber.why = flaw;
    return;
  }
  const auto [access, source] = state.permissions.RuleForFilter(
      client, wish ? wish->reader.filter : SubscriptionFor(state, query_.topic));
  subscriber.allowed = access != auth::Access::kDeny;
  if (state.permissions.rules() != nullptr || !source.empty())
    subscriber.rule = RuleText({false, source});
  subscriber.undecided = unknown && !subscriber.allowed && auth::ClientMayRead(query_.topic);
  if (source == kNotAsked) {
    subscriber.undecided = true;
    subscriber.why = kNotAsked;
  }
  if (wish && subscriber.allowed) {
    ExplainRightToHistory(state, client, wish->reader, &subscriber);
    if (!subscriber.allowed) return;
  }
  if (const auto group = groups::GroupMeantBy(state.env.options, query_.topic))
    subscriber.why += (subscriber.why.empty() ? "" : "; ") + groups::AdviceOnAlias({}, *group);
  if (access == auth::Access::kAllow || subscriber.undecided) return;
  if (!subscriber.why.empty()) subscriber.why += "; ";
  subscriber.why += subscriber.allowed ? "the client gets only the messages that the rules allow it"
                                       : "the client may not subscribe to it";
}

void Explain::Receivers(const ShardState& state) {
  // What one session matches more than once is one copy with the highest QoS.
  state.subscriptions.ForEachMatch(
      query_.topic, [&](const routing::Subscribers& members, const routing::SharedGroup* group) {
        for (const routing::Subscriber& subscriber : members) {
          if (group != nullptr || merged_.size() >= query_.limit || IsOwn(state, subscriber))
            continue;
          Merged& merged = merged_[subscriber.session];
          ++merged.subscriptions;
          merged.qos = std::max(merged.qos, subscriber.qos());
        }
      });
  state.subscriptions.ForEachMatch(
      query_.topic, [&](const routing::Subscribers& members, const routing::SharedGroup* group) {
        for (const routing::Subscriber& subscriber : members) {
          if (Full()) return;
          Add(state, subscriber, group);
        }
      });
}

// A stream has no subscription. Its own shard names it, or the publisher's if no node serves it.
void Explain::AddStreams(const ShardState& state) {
  const auto matches = [this](const std::string& filter) {
    return routing::TopicMatchesFilter(query_.topic, filter);
  };
  for (const uint32_t position : state.env.definitions.Of(query_.topic).streams) {
    const DeclaredStream& stream = state.env.options.streams[position];
    if (std::ranges::none_of(stream.from, matches)) continue;  // it has given the topic up
    const std::string id = session::StreamIdOf(stream.name);
    const session::PartitionId partition = clients::PartitionOf(id, state.env.options.partitions);
    const bool away = !state.cluster.IsServed(partition);
    if (!(away ? Speaks(state) : state.sessions.Find(id) != nullptr) || Full()) continue;
    ExplainRow& row = result_.rows.emplace_back();
    row.client_id = id;
    row.node = row.owner = state.cluster.OwnerOf(partition);
    row.filter = *std::ranges::find_if(stream.from, matches);
    row.qos = Qos::kAtLeastOnce;
    row.durable = true;
    if (away) {
      JudgeHeld(state, &row);
    } else if (state.journal.disk_full()) {
      row.would = Would::kDrop;
      row.why = DropText(DropReason::kDiskFull);
    } else {
      row.would = Would::kQueue;
      row.why = "the stream keeps it for its readers";
    }
  }
}

bool Explain::IsOwn(const ShardState& state, const routing::Subscriber& subscriber) const {
  return subscriber.no_local() && !query_.subscribes &&
         state.sessions[subscriber.session].client_id() == query_.publisher;
}

void Explain::Add(const ShardState& state, const routing::Subscriber& subscriber,
                  const routing::SharedGroup* group) {
  const Session& session = state.sessions[subscriber.session];
  ExplainRow& row = result_.rows.emplace_back();
  row.client_id = session.client_id();
  row.node = state.env.options.node;
  row.owner = state.cluster.OwnerOf(session.key.partition);
  if (session.connected())
    row.edge = state.connections.EdgeOf(state.connections[session.connection]);
  row.qos = subscriber.qos();
  row.connected = session.connected();
  row.durable = session.durable();
  if (group == nullptr) {
    row.filter = state.subscriptions.text(state.subscriptions.filter(subscriber.handle));
  } else {
    row.filter = group->topic_filter();
    row.share = group->share_name();
    const ShareStrategy strategy = state.env.shares.Of(group->share_name());
    row.strategy = kShareStrategyNames[static_cast<size_t>(strategy)];
  }
  Judge(state, subscriber, &row);
  if (group != nullptr && publish::IsJob(state.env.options.queues, group->text(), *message_))
    JudgeMember(state, subscriber, *group, &row);
  else if (group != nullptr)
    ExplainQos0Job(state, session, *group, &row);
  if (session.of_connector()) JudgeConnector(state, session, &row);
  if (!receipts::WantsReceipt(state.env.definitions, *message_)) return;
  const bool copied =
      group != nullptr && !session.recorded() && groups::Workers(state.services).IsStored(*group);
  const bool gives = (receipts::GivesReceipts(session) || copied) && row.qos != Qos::kAtMostOnce;
  const std::string share(group == nullptr ? "" : group->text());
  const bool gets = state.permissions.MayDeliver(session, query_.topic, share) &&
                    (group != nullptr || !IsOwn(state, subscriber));
  row.receipt = gives && gets;
  if (!gets) return;
  row.why += gives ? "; receipts are on"
                   : "; no receipt: that needs a client with a durable session and QoS 1 or 2";
}

void Explain::JudgeMember(const ShardState& state, const routing::Subscriber& member,
                          const routing::SharedGroup& group, ExplainRow* row) {
  if (row->would == Would::kDrop) return;
  const Session& session = state.sessions[member.session];
  groups::Workers workers(state.services);
  const bool stored = workers.IsStored(group);
  const std::string paused = groups::AdviceOnPause(state.env, group.text());
  const bool ordered = groups::IsOrderedQueue(state.env, group.text());
  if (session.of_queue()) {
    row->why = ordered ? "the ordered queue keeps it until a worker acknowledges it"
                       : "the declared queue keeps it if no worker has room";
    if (!paused.empty()) row->why = paused;
    row->why.append("; workers subscribe to ").append(group.text());
    const std::string in_tenant = groups::FilterInTenant(state.env, group.text());
    if (!in_tenant.empty()) row->why += ", or inside the tenant to " + in_tenant;
  } else if (session.connected() && workers.IsDeserted(group, state.env.now)) {
    row->why.append("; ").append(groups::kDesertedText);
  } else if (stored && !groups::IsWorker(member)) {
    row->would = Would::kDrop;
    row->why = workers.WhyQos0Starves(group);
    if (row->why.empty()) row->why = "offline: the job waits for a member with QoS 1 or 2";
  } else if (!paused.empty()) {
    row->would = Would::kQueue;
    row->why = paused;
  } else if (ordered) {
    row->would = Would::kQueue;
    row->why = "it enters the ordered queue, and goes to the worker that holds its key";
  } else if (session.lagging && !IsHash(state.env.shares.Of(group.share_name()))) {
    row->why = "the member lags: members with room come first, and take the jobs that wait for it";
  } else if (stored && !session.recorded()) {
    row->why += "; the group keeps the job on disk for this transient member";
  }
}

void Explain::JudgeConnector(const ShardState& state, const Session& queue, ExplainRow* row) {
  const auto held_by = [](const Session& session) {
    const Outbound* const outbound = session.outbound_if_any();
    return session.waiting_messages() + (outbound == nullptr ? 0 : outbound->in_flight());
  };
  const ConnectorReport* const report =
      state.tracing.connectors.Find(queue.client_id(), state.env.now);
  row->connector_state = report != nullptr ? report->state : "offline";
  if (const Session* const dead = state.sessions.Find(queue.client_id() + "/dead"))
    row->dead_letters = held_by(*dead);
  const std::string trouble = state.tracing.ConnectorTrouble(queue);
  if (row->would == Would::kDrop) {
    if (!trouble.empty()) row->why += "; " + trouble;
  } else if (!trouble.empty()) {
    row->would = Would::kQueue;
    row->why = trouble + "; messages waiting: " + std::to_string(held_by(queue));
  } else if (queues::DelayOf(queue) > 0) {
    row->would = Would::kQueue;
    row->why = "it waits for the rule's delay; messages waiting: " + std::to_string(held_by(queue));
  } else if (row->would == Would::kDeliver) {
    row->why = "the connector passes it on to its target";
    if (report != nullptr && report->untried) row->why += "; the target is untried";
  }
  if (row->dead_letters > 0) row->why += "; dead letters: " + std::to_string(row->dead_letters);
}

void Explain::Judge(const ShardState& state, const routing::Subscriber& subscriber,
                    ExplainRow* row) {
  const Session& session = state.sessions[subscriber.session];
  const Connection* const connection = publish::ServingConnection(state.connections, session);
  const std::string group = row->share.empty() ? "" : "$share/" + row->share + "/" + row->filter;
  const auto verdict = state.permissions.RuleForDelivery(session, query_.topic, group);
  if (state.permissions.rules() != nullptr || !verdict.source.empty())
    row->rule = RuleText(verdict);
  Merged merged{subscriber.qos(), 1};
  if (const auto found = merged_.find(subscriber.session);
      found != merged_.end() && row->share.empty())
    merged = found->second;
  const auto say = [&](Would would, std::string_view why) {
    row->would = would;
    row->why = why;
  };
  if (row->share.empty() && IsOwn(state, subscriber)) return say(Would::kDrop, kNoLocalText);
  if (!state.permissions.MayDeliver(session, query_.topic, group))
    return say(Would::kDrop, DropText(DropReason::kNotAuthorized));
  if (session.recorded() && !state.cluster.IsServedHere(session.key.partition))
    return say(Would::kQueue, "its partition is moving: the message waits until it has arrived");
  const bool acknowledged = std::min(query_.qos, merged.qos) != Qos::kAtMostOnce;
  if (acknowledged && !group.empty() && groups::Workers(state.services).PassesQueues(group))
    return say(Would::kDrop, groups::kDesertedText);
  if (acknowledged && routing::Refuses(session.fullness))
    return say(Would::kDrop, DropText(publish::WhyRefused(session.fullness).reason));
  const bool disk_full = session.recorded() && state.journal.disk_full();
  const routing::ShareRef share(group);
  const publish::Grant grant = publish::GrantFor(state.env.options.queues, session, &share,
                                                 *message_, merged.qos, disk_full);
  const publish::Judgement judgement = publish::JudgeDelivery(session, connection, *message_, grant,
                                                              {}, state.env.limits, disk_full);
  if (judgement.verdict == publish::Verdict::kDrop)
    return say(Would::kDrop, DropText(judgement.reason));
  if (judgement.verdict == publish::Verdict::kBuffer)
    return say(Would::kQueue, "QoS 0: it waits in memory until the client has read its output");
  if (judgement.verdict == publish::Verdict::kQueue) {
    say(Would::kQueue, session.connected() ? "others wait before it, or the client reads too slowly"
                                           : "offline: it waits until the client comes back");
    if (session.queues_qos0() && std::min(query_.qos, merged.qos) == Qos::kAtMostOnce) {
      if (session.of_connector()) row->why = "it stays on disk until the target has it";
      row->why += grant.upgraded ? " (upgrade_qos0)" : " (queue_qos0)";
    }
    if (query_.retain && retained::FollowsRetained(session, *message_, merged.qos))
      row->why = "an older retained message of its topic may be on its way: it waits behind that";
    if (!row->share.empty()) row->why += "; members that can have it at once come first";
    if (judgement.room == session::Room::kFullMemory) {
      say(Would::kDrop, "limits.max_session_memory waits for the client: it loses its connection");
    } else if (judgement.room != session::Room::kFree) {
      row->why = "the queue is full: with queue_drop = oldest it takes the oldest one's place";
    }
    return;
  }
  say(Would::kDeliver,
      row->share.empty() ? "connected" : "connected; one member of the group is picked");
  if (grant.upgraded) row->why += "; it is sent with QoS 1 (upgrade_qos0)";
  if (row->share.empty() && merged.subscriptions > 1)
    row->why += "; one copy for all of its subscriptions that match, with the highest QoS";
}

// What a publisher here could not give to anybody now.
void Explain::OutOfReach(const ShardState& state) {
  const ClusterMap& cluster = state.cluster;
  if (!cluster.unserved()) return;
  state.env.Routes()->ForEachMatch(query_.topic, [&](std::string_view filter, auto shares) {
    const bool shared = filter.starts_with("$share/");
    const auto away = [&](const auto& share) {
      return ClusterMap::IsPartition(share.destination) &&
             !cluster.IsServed(ClusterMap::PartitionOf(share.destination));
    };
    // A group with members that can be reached goes to them.
    if (shared && !std::all_of(shares.begin(), shares.end(), away)) return;
    for (const auto& share : shares) {
      if (!away(share) || Full()) continue;
      Away(state, filter, ClusterMap::PartitionOf(share.destination));
      if (shared) break;
    }
  });
}

void Explain::Away(const ShardState& state, std::string_view filter, uint32_t partition) {
  const routing::ParsedFilter parsed = routing::ParseFilter(filter);
  const NodeNumber owner = state.cluster.OwnerOf(partition);
  // One row for all partitions of a node with the same filter.
  for (const ExplainRow& row : result_.rows) {
    if (row.client_id.empty() && row.node == owner && row.filter == parsed.topic_filter &&
        row.share == parsed.share_name)
      return;
  }
  ExplainRow& row = result_.rows.emplace_back();
  row.node = owner;
  row.filter = parsed.topic_filter;
  row.share = parsed.share_name;
  row.durable = true;
  if (query_.qos == Qos::kAtMostOnce && !state.cluster.queuing_qos0().Has(partition)) {
    row.would = Would::kDrop;
    row.why = "QoS 0, and the node cannot be reached";
    if (query_.retain) row.why += "; it is kept only behind older messages that wait for that node";
  } else {
    JudgeHeld(state, &row);
  }
}

void Explain::JudgeHeld(const ShardState& state, ExplainRow* row) const {
  const uint64_t waiting = state.quota.budgets.node().outbox()->counted();
  if (waiting + message_->cost() > state.env.limits.max_outbox_bytes) {
    row->would = Would::kDrop;
    row->why = DropText(DropReason::kOutboxFull);
  } else {
    row->would = Would::kQueue;
    row->why = "the node cannot be reached: it waits on the disk of the publisher's node";
  }
}

bool Explain::Retained(const ShardState& state) {
  // A topic name is a filter that matches itself only.
  if (reader_ == nullptr)
    reader_ = state.env.ports.retained->Open(query_.topic, state.env.ports.wake);
  std::vector<mqtt::MessagePtr> found;
  const auto result = reader_->Read(state.env.ExpiryNow(), 1, &found);
  result_.retained |= !found.empty();
  return result == RetainedReader::Result::kDone || result_.retained;
}

}  // namespace skein::shard::inspect
