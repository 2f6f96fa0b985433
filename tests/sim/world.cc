#include "tests/sim/world.h"

#include <algorithm>
#include <iostream>

#include "broker/retained/retained_store.h"
#include "tests/sim/presence_judge.h"

namespace skein::sim {

using shard::Mail;
using shard::NodeNumber;

namespace {

constexpr NodeNumber kNodes = 3;
constexpr ShardId kShards = 2;  // of each
constexpr int kTopics = 3;
constexpr const char* kGroup = "$share/g/s/0";

shard::OrderBug OrderBugOf(Mutation mutation) {
  if (mutation == Mutation::kIgnoresMarkers) return shard::OrderBug::kIgnoresMarkers;
  return mutation == Mutation::kAnyShardFirst ? shard::OrderBug::kAnyShardFirst
                                              : shard::OrderBug::kNone;
}

WorldOptions WithWhatItsMutationNeeds(WorldOptions options) {
  if (options.mutation == Mutation::kGhostRoutes) options.faults = false;
  if (OrderBugOf(options.mutation) == shard::OrderBug::kNone) return options;
  options.route_stream = true;
  options.faults = false;
  return options;
}

shard::NodeOptions Options(const WorldOptions& world) {
  const uint64_t seed = world.seed;
  shard::NodeOptions options;
  options.presence = world.presence;
  options.route_stream = world.route_stream;
  options.payloads = world.payloads;
  options.order_bug = OrderBugOf(world.mutation);
  options.nodes = kNodes;
  options.shards = kShards;
  options.copies = seed % 5 == 3 ? 3 : 2;
  options.min_copies = seed % 10 == 3 ? 2 : 1;
  options.limits.hold_ms = 2'000;
  if (seed % 4 == 1) options.limits.max_catch_up_bytes = 4'000;  // tails are given up
  // Long enough for faults to come between; what a node has missed meanwhile is mended in the end.
  options.digest_interval_ms = world.mutation == Mutation::kGhostRoutes ? 0 : 10'000;
  return options;
}

std::string TopicOf(const char* kind, uint64_t number) {
  return std::string(kind) + "/" + std::to_string(number);
}

}  // namespace

World::World(const WorldOptions& options)
    : options_(WithWhatItsMutationNeeds(options)),
      random_(options.seed),
      node_(std::make_unique<shard::Node>(Options(options_))),
      states_(kNodes, NodeState::kServing),
      member_(kNodes, true),
      members_heard_(kNodes, false) {
  for (int number = 0; number < options_.clients; ++number) {
    // Two of three are durable.
    clients_.push_back(std::make_unique<Client>(node_.get(), &books_, "c" + std::to_string(number),
                                                number, number % 3 != 2));
  }
  for (auto& client : clients_)
    client->trace = options_.trace;
  for (NodeNumber node = 0; node < kNodes; ++node)
    TellMembers(node);
  if (options_.presence) WatchPresence(node_.get());
  if (options_.route_stream && !options_.faults)
    requests_ = std::make_unique<Requests>(node_.get());
  node_->disk_runs = node_->mail_runs = node_->table_runs = false;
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
    text = std::string(publish->message->payload()) + " token " + std::to_string(publish->token);
    if (publish->scope.transient) text += " transient";
    if (publish->dedup.repeated) text += " repeated";
    list(publish->scope.partitions);
    for (const std::string& group : publish->groups)
      text += " " + group;
  } else if (const auto* done = std::get_if<shard::PublishDone>(&mail)) {
    text = "done " + std::to_string(done->token) + (done->refused ? " refused" : "");
    if (done->more > 0) text += " and " + std::to_string(done->more) + " more";
    if (!done->unserved.empty()) text += " unserved";
    list(done->unserved);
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
  Traffic();
  Coordinate();
  if (options_.faults && OneIn(options_.calm)) Fault();
  for (const auto& client : clients_) {
    client->Turn(Chance(3));
    const std::string wrong = node_->CheckCopies(shard::PartitionOf(client->id(), 256));
    if (!wrong.empty()) books_.Broken("the partition of " + client->id() + ": " + wrong);
  }
  NoteOutbox();
}

void World::NoteOutbox() {
  for (ShardId shard = 0; shard < node_->shards(); ++shard) {
    if (node_->stats(shard).outbox_stored.value() > 0) books_.SetOutboxUsed();
  }
}

void World::ConnectSomewhere(Client* client) {
  const auto at = static_cast<ShardId>(Chance(kNodes * kShards));
  if (states_[at / kShards] != NodeState::kServing) return;
  // A node that starts serves nobody before it has joined, also no relayed clients.
  const NodeNumber owner = node_->OwnerOf(shard::PartitionOf(client->id(), 256));
  if (client->durable() && states_[owner] == NodeState::kBooting) return;
  Say(client->id() + " connects at shard " + std::to_string(at));
  client->Connect(at, OneIn(2));
}

void World::ClientActs() {
  Client& client = *clients_[Chance(clients_.size())];
  if (!client.connected()) {
    if (!client.connecting() || OneIn(10)) ConnectSomewhere(&client);
    return;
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
      if (client.id() == "c0" && !client.IsSubscribed("w/+")) client.Subscribe("w/+");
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
      return client.Disconnect();
    case 7:
      // Another connection with its client id, while the first is open.
      if (OneIn(3)) ConnectSomewhere(&client);
      return;
    default:
      break;
  }
  if (client.unacknowledged() >= 8) return;
  const Qos qos = OneIn(2) ? Qos::kAtLeastOnce : Qos::kExactlyOnce;
  switch (Chance(6)) {
    case 0:
      return client.Publish("s/0", qos, false, false);
    case 1: {
      node_->Sneak(1);
      return client.Publish(TopicOf("r", Chance(2)), qos, true, OneIn(3));
    }
    default:
      return client.Publish(TopicOf("t", Chance(kTopics)), qos, false, false);
  }
}

void World::Traffic() {
  if (OneIn(4)) node_->Sneak(static_cast<TimeMs>(Chance(OneIn(20) ? 4'000 : 200)));
  const ShardId shards = node_->shards();
  for (int i = 0; i < 10; ++i) {
    const auto shard = static_cast<ShardId>(Chance(shards));
    if (!node_->Lives(shard / kShards)) continue;
    if (OneIn(3)) node_->MakeNodeDurable(shard / kShards);
    if (options_.mutation == Mutation::kSubackWithoutWait) {
      for (ShardId other = 0; other < shards; ++other) {
        if (other / kShards != shard / kShards)
          node_->Bring(other, shard, shard::RouteApplied{UINT64_MAX / 2});
      }
    }
    node_->Step(shard);
  }
  for (const NodeNumber node : node_->TakeDeposed()) {
    if (states_[node] == NodeState::kDead) continue;
    Kill(node);
    Boot(node);
  }
  for (int i = 0; i < 16; ++i) {
    if (options_.route_stream) CarryBetweenNodes();
    node_->DeliverMail(static_cast<ShardId>(Chance(shards)), static_cast<ShardId>(Chance(shards)),
                       OneIn(2) ? SIZE_MAX : 1 + Chance(3));
  }
  for (NodeNumber node = 0; node < kNodes; ++node)
    TryServe(node);
}

// By the seed routes are much slower than mail, about as fast, or faster.
void World::CarryBetweenNodes() {
  const auto from = static_cast<NodeNumber>(Chance(kNodes));
  const auto to = static_cast<NodeNumber>((from + 1 + Chance(kNodes - 1)) % kNodes);
  const auto shard = static_cast<ShardId>(Chance(kShards));
  if (Chance(8) <= options_.seed % 8) node_->streamed().CarryRoutes(from, to, 1);
  node_->streamed().CarryMail({from, shard}, to, OneIn(2) ? SIZE_MAX : 1 + Chance(3));
}

// What the coordinator decides, and when each node hears of it.
void World::Coordinate() {
  if (OneIn(3)) node_->Decide();
  const auto node = static_cast<NodeNumber>(Chance(kNodes));
  if (OneIn(2) && !(options_.mutation == Mutation::kTwoOwners && node == 0)) node_->Hear(node);
  if (!members_heard_[node] && OneIn(2)) TellMembers(node);
  // The lease of one that is gone runs out.
  for (NodeNumber each = 0; each < kNodes; ++each) {
    if (states_[each] != NodeState::kDead) continue;
    if (OneIn(10)) node_->Refuse(each);
    if (!member_[each] || !OneIn(30)) continue;
    Say("node " + std::to_string(each) + " is no member any more");
    member_[each] = false;
    members_heard_.assign(kNodes, false);
  }
  if (OneIn(4)) MendLink();
}

void World::TellMembers(NodeNumber node) {
  std::vector<NodeNumber> members;
  for (NodeNumber each = 0; each < kNodes; ++each) {
    if (member_[each]) members.push_back(each);
  }
  members_heard_[node] = true;
  node_->SetMembers(node, members);
}

void World::Fault() {
  const auto node = static_cast<NodeNumber>(Chance(kNodes));
  switch (Chance(5)) {
    case 0:
      if (states_[node] == NodeState::kDead) {
        if (OneIn(2) && node_->MayLoseDisk(node)) LoseDisk(node);
      } else if (OneIn(3)) {
        Kill(node);
      }
      return;
    case 1:
    case 2:
      if (states_[node] == NodeState::kDead) Boot(node);
      return;
    case 3:
      return BreakLink();
    default:
      return MovePartition();
  }
}

void World::Kill(NodeNumber node) {
  CountFault("node " + std::to_string(node) + " dies");
  states_[node] = NodeState::kDead;
  books_.NoteDeath();
  for (ShardId shard = node * kShards; shard < (node + 1) * kShards; ++shard) {
    if (node_->stats(shard).outbox_messages.value() > 0) books_.NoteHintsOrphaned(node);
  }
  node_->Die(node);
}

void World::LoseDisk(NodeNumber node) {
  CountFault("the disk of node " + std::to_string(node) + " is gone");
  node_->LoseDisk(node);
}

void World::Boot(NodeNumber node) {
  CountFault("node " + std::to_string(node) + " starts");
  states_[node] = NodeState::kBooting;
  if (!member_[node]) members_heard_.assign(kNodes, false);
  member_[node] = true;
  // Its links to the node that died are gone before there are new ones.
  for (NodeNumber other = 0; other < kNodes; ++other)
    node_->Lose(other, node);
  node_->Boot(node);
  TellMembers(node);
}

void World::TryServe(NodeNumber node) {
  if (states_[node] != NodeState::kBooting || !node_->Joined(node)) return;
  Say("node " + std::to_string(node) + " serves");
  node_->FinishBoot(node);
  states_[node] = NodeState::kServing;
}

void World::BreakLink() {
  const auto at = static_cast<NodeNumber>(Chance(kNodes));
  const auto peer = static_cast<NodeNumber>((at + 1 + Chance(kNodes - 1)) % kNodes);
  if (!node_->Sees(at, peer)) return;
  CountFault("node " + std::to_string(at) + " loses node " + std::to_string(peer));
  node_->Lose(at, peer);
}

// One side at a time notices that a link is broken; both have to, before there is a new one. And
// both must have heard that the other is a member.
void World::MendLink() {
  const auto at = static_cast<NodeNumber>(Chance(kNodes));
  const auto peer = static_cast<NodeNumber>((at + 1 + Chance(kNodes - 1)) % kNodes);
  const bool one = node_->Sees(at, peer);
  const bool other = node_->Sees(peer, at);
  if (one && !other) {
    node_->Lose(at, peer);
  } else if (!one && !other && node_->Lives(at) && node_->Lives(peer) && members_heard_[at] &&
             members_heard_[peer]) {
    Say("nodes " + std::to_string(at) + " and " + std::to_string(peer) + " find each other");
    node_->Join(at, peer);
  }
}

void World::MovePartition() {
  const Client& client = *clients_[Chance(clients_.size())];
  const session::PartitionId partition = shard::PartitionOf(client.id(), 256);
  const NodeNumber owner = node_->OwnerOf(partition);
  const auto to = static_cast<NodeNumber>((owner + 1 + Chance(kNodes - 1)) % kNodes);
  if (states_[owner] != NodeState::kServing || states_[to] != NodeState::kServing) return;
  CountFault("the partition of " + client.id() + " is to move from node " + std::to_string(owner) +
             " to " + std::to_string(to));
  node_->Want(partition, {to, owner});
}

// Everything is mended and comes to rest; then once more some traffic, of which nothing may be
// missing.
void World::Settle() {
  settling_ = true;
  Say("settling");
  for (auto& client : clients_) {
    const auto p = shard::PartitionOf(client->id(), 256);
    Say(client->id() + " partition " + std::to_string(p) + " belongs to " +
        std::to_string(node_->OwnerOf(p)));
  }
  for (NodeNumber node = 0; node < kNodes; ++node) {
    if (states_[node] == NodeState::kDead) Boot(node);
  }
  node_->disk_runs = node_->mail_runs = true;
  node_->table_runs = options_.mutation != Mutation::kTwoOwners;
  const auto rounds = [this](int count) {
    for (int i = 0; i < count && books_.broken().empty(); ++i) {
      for (int j = 0; j < 20; ++j)
        MendLink();
      Coordinate();
      for (NodeNumber node = 0; node < kNodes; ++node) {
        TellMembers(node);
        TryServe(node);
      }
      for (const auto& client : clients_) {
        if (!client->connected() && (!client->connecting() || i % 20 == 19))
          ConnectSomewhere(client.get());
        client->Turn(SIZE_MAX);
      }
      if (requests_ != nullptr) requests_->Turn();
      node_->Advance(250);
    }
  };
  rounds(120);
  last_fault_ = books_.Next();
  Say("the last word");
  for (const auto& client : clients_) {
    if (!client->connected()) continue;
    for (int topic = 0; topic < kTopics; ++topic)
      client->Publish(TopicOf("t", static_cast<uint64_t>(topic)), Qos::kExactlyOnce, false, false);
    client->Publish("s/0", Qos::kAtLeastOnce, false, false);
  }
  rounds(30);
  // A will is due.
  if (clients_.back()->connected()) clients_.back()->DropLink();
  rounds(40);
  if (books_.broken().empty()) Judge();
}

void World::Judge() {
  for (const auto& client : clients_) {
    if (!client->connected()) books_.Broken(client->id() + " cannot connect");
    if (client->unacknowledged() > 0)
      books_.Broken(client->id() + " never got an answer to what it published");
    if (!node_->IsPlaced(shard::PartitionOf(client->id(), 256)))
      books_.Broken("the partition of " + client->id() + " is not where it should be");
    if (client->HasGhost()) books_.Broken(client->id() + " is served on two connections");
  }
  for (ShardId shard = 0; shard < node_->shards(); ++shard) {
    if (!node_->store(shard).set_aside().empty()) books_.Broken("a sound copy was set aside");
  }
  books_.Judge(last_fault_);
  if (requests_ != nullptr) requests_->Judge(&books_);
  for (uint64_t number = 0; number < 2; ++number) {
    std::vector<std::optional<std::string>> at_nodes;
    for (NodeNumber node = 0; node < kNodes; ++node)
      at_nodes.push_back(node_->Retains(node, TopicOf("r", number)));
    books_.JudgeRetained(TopicOf("r", number), at_nodes);
  }
  for (const std::string& wrong : node_->CompareRoutes())
    books_.Broken(wrong);
  if (!options_.presence) return;
  std::set<std::string> online;
  for (const auto& client : clients_) {
    if (client->connected() && OneIn(2)) client->DropLink();
    if (client->connected()) online.insert(client->id());
  }
  node_->Settle();
  NoteOutbox();
  JudgePresence(node_.get(), online, &books_);
}

}  // namespace skein::sim
