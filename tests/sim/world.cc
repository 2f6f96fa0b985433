#include "tests/sim/world.h"

#include <algorithm>
#include <array>
#include <iostream>

#include "broker/shard/topology/retained_store.h"
#include "tests/sim/presence_judge.h"

namespace skein::sim {

using shard::Mail;
using shard::NodeNumber;

namespace {

constexpr ShardId kShards = kWorldShards;
constexpr int kTopics = 3;
constexpr const char* kGroup = "$share/g/s/0";

std::string TopicOf(const char* kind, uint64_t number) {
  return std::string(kind) + "/" + std::to_string(number);
}

}  // namespace

World::World(const WorldOptions& options)
    : options_(WithWhatItsMutationNeeds(options)),
      random_(options.seed),
      machines_(MachinesOf(options_), &random_),
      stopping_(options_.nodes) {
  machines_.on_death = [this](NodeNumber node) { OnDeath(node); };
  machines_.on_link_end = [this] { CountFault("a link ends"); };
  if (options_.mutation == Mutation::kTwoOwners) {
    machines_.on_decision = [](NodeNumber node, const shard::ClusterEvent& event) {
      return node != 0 || !std::holds_alternative<shard::RowsChanged>(event);
    };
  }
  for (int number = 0; number < options_.clients; ++number) {
    // Two of three are durable.
    clients_.push_back(std::make_unique<Client>(node_, &books_, "c" + std::to_string(number),
                                                number, number % 3 != 2));
  }
  for (auto& client : clients_)
    client->trace = options_.trace;
  node_->disk_runs = node_->mail_runs = true;
  books_.SetLinksAreSlow();
  const shard::NodeOptions configured = MachinesOf(options_).node;
  books_.will_rules().hold_ms = configured.limits.hold_ms;
  books_.will_rules().holds_wills = configured.hold_wills_ms > 0;
  if (options_.presence) WatchPresence(node_);
  if (options_.route_stream && !options_.faults) requests_ = std::make_unique<Requests>(node_);
  const auto pass = [this] {
    machines_.TickMembership();
    node_->Settle();
  };
  if (options_.receipts) commands_ = std::make_unique<Commands>(&machines_, &books_, options_.seed);
  if (options_.tenants)
    tenancy_ = std::make_unique<Tenancy>(&machines_, &books_, options_.seed, options_.changes);
  if (options_.changes)
    redefinitions_ =
        std::make_unique<Redefinitions>(&machines_, &books_, options_.seed, options_.trace, pass);
  if (options_.rule) rule_ = std::make_unique<RuleRun>(&machines_, &books_, options_.seed);
  if (options_.schedule && !options_.streams)  // its judge assumes true clocks
    schedule_ = std::make_unique<ScheduleRun>(&machines_, &books_, options_.seed);
  if (options_.streams) history_ = std::make_unique<History>(&machines_, &books_, options_.seed);
  if (HasStatuses(options_))
    statuses_ = std::make_unique<Statuses>(&machines_, &books_, options_.seed, options_.trace);
  if (HasBacklog(options_)) {
    backlog_ = std::make_unique<Backlog>(node_, &books_, 1 + Chance(3),
                                         /*session_expiry_s=*/UINT32_MAX, pass);
  }
  if (HasWorkQueue(options_))
    work_queue_ =
        std::make_unique<WorkQueue>(node_, &books_, options_.seed, WorkQueueOf(options_), pass);
  // A replayed dead letter goes to the end of its queue.
  if (HasOrderedJobs(options_) && WorkQueueOf(options_) == WorkQueue::Kind::kDeclared)
    books_.SetOrderedJobs(WorkQueue::kTopic);
  node_->disk_runs = node_->mail_runs = false;
  if (options_.mutation != Mutation::kNone)
    node_->on_mail = [this](ShardId from, ShardId to, Mail* mail) {
      return Mutate(from, to, mail);
    };
  if (options_.trace && options_.mutation == Mutation::kNone)
    node_->on_mail = [this](ShardId from, ShardId to, Mail* mail) {
      TellMail(from, to, *mail);
      return true;
    };
  MutateRecords();
}

void World::Say(const std::string& text) const {
  if (options_.trace) std::cout << books_.now() << "  " << node_->now() << "  " << text << "\n";
}

shard::PartitionSet One(session::PartitionId partition) {
  shard::PartitionSet set;
  set.Add(partition);
  return set;
}

// Publishes between shards, their answers, routes, and who serves a partition.
void World::TellMail(ShardId from, ShardId to, const Mail& mail) const {
  std::string text;
  const auto list = [&text](const shard::PartitionSet& partitions) {
    partitions.ForEach([&](session::PartitionId id) { text += " " + std::to_string(id); });
  };
  if (const auto* publish = std::get_if<shard::ForwardedPublish>(&mail)) {
    text = std::string(publish->message->payload()) + " token " +
           std::to_string(static_cast<uint64_t>(publish->token));
    if (publish->scope.transient) text += " transient";
    if (publish->dedup.repeated) text += " repeated";
    list(publish->scope.partitions);
    for (const std::string& group : publish->groups)
      text += " " + group;
  } else if (const auto* done = std::get_if<shard::PublishDone>(&mail)) {
    text = "done " + std::to_string(static_cast<uint64_t>(done->token)) +
           (done->refused ? " refused" : "");
    if (done->more > 0) text += " and " + std::to_string(done->more) + " more";
    if (!done->unserved.empty()) text += " unserved";
    list(done->unserved);
  } else if (const auto* offer = std::get_if<shard::GroupOffer>(&mail)) {
    text = "offer to " + offer->group + ", kind " + std::to_string(static_cast<int>(offer->kind));
    for (const auto& entry : offer->entries)
      text += " " + std::string(entry.message->payload());
  } else if (const auto* request = std::get_if<shard::JobRequest>(&mail)) {
    text = "request to " + request->group + " for " + std::to_string(request->jobs);
  } else if (const auto* row = std::get_if<shard::RowChange>(&mail)) {
    const bool moves = row->row.epoch > 1 || !row->serving;
    if (moves)
      text = "partition " + std::to_string(row->partition) + " epoch " +
             std::to_string(row->row.epoch) + " of node " + std::to_string(row->row.node) +
             (row->serving ? " is served" : " is not served");
  } else if (const auto* route = std::get_if<shard::RouteChange>(&mail)) {
    text = "route " + route->filter + " weight " + std::to_string(route->weight);
    if (route->partition != shard::kNoPartition) list(One(route->partition));
  } else if (const auto* claim = std::get_if<shard::ClientClaim>(&mail)) {
    text = claim->client_id + " claims as " + std::to_string(claim->id % 1'000);
  } else if (const auto* release = std::get_if<shard::ClientRelease>(&mail)) {
    text = release->client_id + " releases " + std::to_string(release->id % 1'000);
  } else if (const auto* answer = std::get_if<shard::ClaimAnswer>(&mail)) {
    text = "claim " + std::to_string(answer->id % 1'000) + " gets answer " +
           std::to_string(static_cast<int>(answer->kind));
  } else if (const auto* ready = std::get_if<shard::RouteReady>(&mail)) {
    text = "all routes of " + std::to_string(ready->partitions.size()) + " partitions";
  }
  if (!text.empty()) Say("  " + std::to_string(from) + " to " + std::to_string(to) + ": " + text);
}

void World::CountFault(const std::string& what) {
  ++faults_;
  last_fault_ = books_.Next();
  books_.SetLastFault(last_fault_);
  Say(what);
}

std::vector<std::string> World::Run() {
  for (int step = 0; step < options_.steps && books_.broken().empty(); ++step)
    Step();
  if (books_.broken().empty()) Settle();
  return books_.broken();
}

void World::Step() {
  ClientActs();
  if (requests_ != nullptr) {
    requests_->Turn();
    const uint64_t dice = random_();
    if (OneIn(4)) requests_->Ask(dice, dice >> 16, dice >> 32);
  }
  if (commands_ != nullptr) commands_->Step();
  if (tenancy_ != nullptr) tenancy_->Step();
  if (history_ != nullptr) history_->Step();
  if (statuses_ != nullptr) statuses_->Step();
  if (redefinitions_ != nullptr) redefinitions_->Step();
  if (rule_ != nullptr) rule_->Step();
  if (schedule_ != nullptr) schedule_->Step();
  Traffic();
  if (OneIn(2)) machines_.TickMembership();
  for (NodeNumber node = 0; node < nodes(); ++node) {
    if (OneIn(100)) Heal(node);
    if (!stopping_[node] || machines_.Runs(node)) continue;
    stopping_[node] = false;
    machines_.Start(node);
  }
  if (options_.faults && OneIn(options_.calm)) Fault();
  for (const auto& client : clients_) {
    client->Turn(Chance(3));
    const std::string wrong = node_->CheckCopies(node_->PartitionOf(client->id()));
    if (!wrong.empty()) books_.Broken("the partition of " + client->id() + ": " + wrong);
  }
  NoteExceptions();
  CheckPictures();
}

void World::CheckPictures() {
  for (const auto& client : clients_) {
    for (uint64_t number = 0; number < 2; ++number)
      pictures_.Check(*client, TopicOf("r", number));
  }
  if (statuses_ != nullptr) statuses_->CheckPictures(&pictures_);
}

void World::NoteExceptions() {
  for (ShardId shard = 0; shard < node_->shards(); ++shard) {
    if (node_->stats(shard).outbox_stored.value() > 0) books_.SetOutboxUsed();
    const uint64_t refusals = node_->Dropped(DropReason::kPeerDown, shard);
    if (refusals > std::exchange(refusals_[shard], refusals)) books_.NoteRefusal();
  }
}

void World::ConnectSomewhere(Client* client) {
  const auto at = static_cast<ShardId>(Chance(node_->shards()));
  if (!machines_.Serves(at / kShards)) return;
  Say(client->id() + " connects at shard " + std::to_string(at));
  client->Connect(at, OneIn(2));
}

void World::ClientActs() {
  if (work_queue_ != nullptr && OneIn(2)) {
    const auto at = static_cast<ShardId>(Chance(node_->shards()));
    if (machines_.Serves(at / kShards)) work_queue_->Act(at);
  }
  Client& client = *clients_[Chance(clients_.size())];
  if (!client.connected()) {
    if (!client.connecting() || OneIn(10)) ConnectSomewhere(&client);
    return;
  }
  if (options_.leavers && client.durable() && OneIn(2)) {
    if (!OneIn(4) && client.unacknowledged() < 8)
      return client.Publish("s/0", Qos::kExactlyOnce, false, false);
    // One member stays, so that the group is stored.
    if (!client.IsSubscribed(kGroup)) return client.Subscribe(kGroup);
    if (client.id() != "c0") return client.Unsubscribe(kGroup);
  }
  const bool wide = client.id().back() % 2 == 0;
  const std::string filter = wide ? "t/+" : TopicOf("t", Chance(kTopics));
  switch (Chance(16)) {
    case 0:
    case 1:
      if (!client.IsSubscribed(filter)) client.Subscribe(filter);
      return;
    case 2:
      // A message that was given to a member whose session ends goes with it.
      if (client.durable() && !client.IsSubscribed(kGroup)) client.Subscribe(kGroup);
      return;
    case 3:
      if (client.id() == "c0" && !client.IsSubscribed("w/+")) return client.Subscribe("w/+");
      if (!client.IsSubscribed(kRetainedFilter)) client.Subscribe(kRetainedFilter);
      return;
    case 4:
      if (OneIn(4) && client.IsSubscribed(filter)) client.Unsubscribe(filter);
      return;
    case 5:
      if (!OneIn(3)) return;
      Say(client.id() + " loses its connection");
      return client.DropLink();
    case 6:
      if (!OneIn(3)) return;
      Say(client.id() + " disconnects");
      return client.Disconnect(/*waits=*/!OneIn(3));
    case 7:
      // Another connection with its client id, while the first is open.
      if (!OneIn(3)) return;
      if (MostlyQos1(options_.seed) && client.durable() && lag_.steps == 0)
        lag_ = {node_->OwnerOf(node_->PartitionOf(client.id())), client.edge() / kShards, 40};
      return ConnectSomewhere(&client);
    default:
      break;
  }
  if (client.unacknowledged() >= 8) return;
  if (MostlyQos1(options_.seed) && !OneIn(8))
    return client.Publish(TopicOf("t", Chance(kTopics)), Qos::kAtLeastOnce, false, false);
  const Qos qos = OneIn(2) ? Qos::kAtLeastOnce : Qos::kExactlyOnce;
  switch (Chance(6)) {
    case 0:
      return client.Publish("s/0", qos, false, false);
    case 1: {
      if (options_.streams) return;  // the judges of retained values assume true clocks
      node_->Sneak(1);
      return client.Publish(TopicOf("r", Chance(2)), qos, true, OneIn(3));
    }
    default:
      return client.Publish(TopicOf("t", Chance(kTopics)), qos, false, false);
  }
}

void World::Traffic() {
  if (lag_.steps > 0) --lag_.steps;
  const ShardId shards = node_->shards();
  for (int i = 0; i < shards * 5 / 3; ++i) {
    const auto shard = static_cast<ShardId>(Chance(shards));
    if (!machines_.Acts(shard / kShards)) continue;
    if (OneIn(3)) machines_.RunDisk(shard / kShards);
    if (options_.mutation == Mutation::kSubackWithoutWait) {
      for (ShardId other = 0; other < shards; ++other) {
        if (other / kShards != shard / kShards)
          node_->Bring(other, shard, shard::RouteApplied{UINT64_MAX / 2});
      }
    }
    node_->Step(shard);
  }
  for (int i = 0; i < shards * shards / 2; ++i) {
    if (options_.route_stream) CarryBetweenNodes();
    const auto from = static_cast<ShardId>(Chance(shards));
    const auto to = static_cast<ShardId>(Chance(shards));
    if (lag_.steps > 0 && lag_.from != lag_.to && from / kShards == lag_.from &&
        to / kShards == lag_.to)
      continue;
    if (machines_.CarriesMail(from / kShards, to / kShards))
      node_->DeliverMail(from, to, OneIn(2) ? SIZE_MAX : 1 + Chance(3));
  }
}

// By the seed routes are much slower than mail, about as fast, or faster.
void World::CarryBetweenNodes() {
  const auto from = static_cast<NodeNumber>(Chance(nodes()));
  const auto to = static_cast<NodeNumber>((from + 1 + Chance(nodes() - 1u)) % nodes());
  const auto shard = static_cast<ShardId>(Chance(kShards));
  if (!machines_.CarriesMail(from, to)) return;
  if (Chance(8) <= options_.seed % 8) node_->streamed().CarryRoutes(from, to, 1);
  node_->streamed().CarryMail({from, shard}, to, OneIn(2) ? SIZE_MAX : 1 + Chance(3));
}

// --- faults ---

void World::Fault() {
  const auto node = static_cast<NodeNumber>(Chance(nodes()));
  const std::string name = NodeName(node);
  const uint64_t dice = Chance(15);
  if (dice >= 12) return HurtNetwork(node);
  if (!machines_.Runs(node)) {
    if (dice < 2 && node_->MayLoseDisk(node)) {
      CountFault("the disk of " + name + " is gone");
      machines_.LoseDisk(node);
    } else if (dice < 9) {
      CountFault(name + " starts");
      machines_.Start(node);
    }
  } else if (dice == 0) {
    machines_.condition(node).dark = OneIn(3);
    machines_.Kill(node);
  } else if (dice == 1 && machines_.IsReady(node)) {
    CountFault(name + " is stopped");
    stopping_[node] = true;
    machines_.Terminate(node);
  }
}

// All but a reset last until Heal().
void World::HurtNetwork(NodeNumber node) {
  const auto peer = static_cast<NodeNumber>((node + 1 + Chance(nodes() - 1u)) % nodes());
  const std::string link = "the link from " + NodeName(node) + " to " + NodeName(peer);
  Machines::Condition& is = machines_.condition(node);
  const uint64_t dice = Chance(12);
  books_.NoteFailure();
  if (dice < 2) {
    CountFault(link + (dice == 0 ? " drops" : " rejects"));
    is.to[peer] = dice == 0 ? Wire::kDrops : Wire::kRejects;
  } else if (dice == 2) {
    CountFault(NodeName(node) + " is cut from the store");
    is.reaches_store = false;
  } else if (node_->Sees(node, peer)) {
    Say(link + " is reset");
    machines_.ResetLink(node, peer);
  }
}

void World::Heal(NodeNumber node) {
  machines_.condition(node) = {.to = std::vector<Wire>(nodes())};
}

void World::OnDeath(NodeNumber node) {
  CountFault(NodeName(node) + " ends, or sends its clients away");
  books_.NoteFailure();
  if (commands_ != nullptr) commands_->OnDeath();
  if (schedule_ != nullptr) schedule_->OnDeath();
  for (ShardId shard = node * kShards; shard < (node + 1) * kShards; ++shard) {
    if (node_->stats(shard).outbox_messages.value() > 0) books_.NoteHintsOrphaned(node);
  }
}

// --- the end ---

void World::Rest(int ticks) {
  for (int i = 0; i < ticks && books_.broken().empty(); ++i) {
    machines_.TickMembership();
    for (NodeNumber node = 0; node < nodes(); ++node)
      machines_.Start(node);
    for (const auto& client : clients_) {
      if (!client->connected() && (!client->connecting() || i % 50 == 49))
        ConnectSomewhere(client.get());
      client->Turn(SIZE_MAX);
    }
    if (requests_ != nullptr) requests_->Turn();
    if (commands_ != nullptr) commands_->Rest();
    if (history_ != nullptr) history_->Rest();
    if (statuses_ != nullptr) statuses_->Rest();
    if (redefinitions_ != nullptr) redefinitions_->Rest();
    if (rule_ != nullptr) rule_->Rest();
    if (schedule_ != nullptr) schedule_->Rest();
    if (options_.mutation == Mutation::kTwoOwners) {
      node_->Step();  // two owners pass messages to and fro without end
    } else {
      node_->Settle();
    }
    NoteExceptions();
    CheckPictures();
  }
}

// Everything is mended and comes to rest; then once more some traffic, of which nothing may be
// missing.
void World::Settle() {
  constexpr int kMostTicks = 2'000;  // a node that was out again and again waits for 64 s
  constexpr int kQuietTicks = 250;   // two digests
  Say("settling");
  for (NodeNumber node = 0; node < nodes(); ++node)
    Heal(node);
  node_->disk_runs = node_->mail_runs = true;
  for (int ticks = 0, quiet = 0; quiet < kQuietTicks && ticks < kMostTicks; ticks += 50) {
    const int faults = faults_;
    Rest(50);
    quiet = faults == faults_ && machines_.IsWhole(nodes()) ? quiet + 50 : 0;
  }
  if (tenancy_ != nullptr) tenancy_->Finish();
  if (backlog_ != nullptr) backlog_->Collect(0);
  if (work_queue_ != nullptr) work_queue_->Finish(HasOrderedJobs(options_));
  last_fault_ = books_.Next();
  Say("the last word");
  for (const auto& client : clients_) {
    if (!client->connected()) continue;
    for (int topic = 0; topic < kTopics; ++topic)
      client->Publish(TopicOf("t", static_cast<uint64_t>(topic)), Qos::kExactlyOnce, false, false);
    client->Publish("s/0", Qos::kAtLeastOnce, false, false);
    client->Subscribe("last/" + client->id());
  }
  Rest(20);
  // A will is due.
  if (clients_.back()->connected()) clients_.back()->DropLink();
  if (statuses_ != nullptr) statuses_->LoseDevice();
  Rest(30);
  if (books_.broken().empty()) Judge();
}

void World::Judge() {
  if (!machines_.IsWhole(nodes())) books_.Broken("the cluster is not whole again");
  for (const auto& client : clients_) {
    if (!client->connected()) books_.Broken(client->id() + " cannot connect");
    if (client->unacknowledged() > 0)
      books_.Broken(client->id() + " never got an answer to what it published");
    if (client->awaits_suback()) books_.Broken(client->id() + " gets no SUBACK in the end");
    if (client->HasGhost()) books_.Broken(client->id() + " is served on two connections");
  }
  for (ShardId shard = 0; shard < node_->shards(); ++shard) {
    if (!node_->store(shard).set_aside().empty()) books_.Broken("a sound copy was set aside");
  }
  books_.Judge(last_fault_);
  books_.JudgeWills(machines_.log());
  if (requests_ != nullptr) requests_->Judge(&books_);
  for (uint64_t number = 0; number < 2; ++number) {
    std::vector<std::optional<std::string>> at_nodes;
    for (NodeNumber node = 0; node < nodes(); ++node)
      at_nodes.push_back(node_->Retains(node, TopicOf("r", number)));
    books_.JudgeRetained(TopicOf("r", number), at_nodes);
    for (const auto& client : clients_) {
      if (client->connected())
        books_.JudgePicture(client->session(), TopicOf("r", number), at_nodes[0].value_or(""),
                            machines_.log());
    }
  }
  for (const std::string& wrong : node_->CompareRoutes())
    books_.Broken(wrong);
  if (commands_ != nullptr) commands_->Judge();
  if (history_ != nullptr) history_->Judge();
  if (statuses_ != nullptr) statuses_->Judge();
  if (rule_ != nullptr) rule_->Judge();
  if (schedule_ != nullptr) schedule_->Judge();
  if (options_.presence) JudgePresenceOfClients();
}

// Some of the world's own clients stay, and all others lose their connections.
void World::JudgePresenceOfClients() {
  std::set<std::string> online;
  std::set<int> staying;
  for (const auto& client : clients_) {
    if (!client->connected() || OneIn(2)) continue;
    online.insert(client->id());
    staying.insert(client->link());
  }
  for (int link = 0; std::cmp_less(link, node_->links()); ++link) {
    if (!staying.contains(link) && !node_->link(link).closed()) node_->Drop(link);
  }
  node_->Settle();
  NoteExceptions();
  JudgePresence(node_, online, &books_);
}

}  // namespace skein::sim
