// The harness' part about several nodes: links, deaths, the coordinator, and what tests compare.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_format.h"
#include "broker/base/check.h"
#include "tests/unit/shard/harness.h"

namespace skein::shard {

void Node::Join(NodeNumber a, NodeNumber b, bool same_processes) {
  if (sees_[a][b]) Lose(a, b);
  if (sees_[b][a]) Lose(b, a);
  sees_[a][b] = sees_[b][a] = true;
  const bool syncs = a != options_.unsynced && b != options_.unsynced;
  for (const auto& [at, peer] : {std::pair{a, b}, std::pair{b, a}}) {
    Tell(at, LinkUp{.node = peer,
                    .shards = options_.shards,
                    .same_process = same_processes,
                    .retained_syncs = syncs,
                    .site = SiteOf(peer)});
    if (!options_.placement) Tell(at, EvictionChanged{.node = peer, .evicted = false});
  }
}

void Node::Ask(session::PartitionId partition, const replication::Change& change) {
  changes_.emplace_back(partition, change);
}

void Node::SetRow(session::PartitionId partition, const replication::Row& row) {
  PlacedRow& placed = placed_[partition];
  if (placed.row.owner != row.owner) placed.since = static_cast<uint32_t>(row.epoch);
  placed.row = row;
  for (auto& waiting : decided_)
    waiting.push_back(placed);
}

void Node::Decide() {
  for (const auto& [partition, change] : std::exchange(changes_, {})) {
    const replication::Row row = placed_[partition].row;
    const bool possible = std::all_of(change.to.in_sync.begin(), change.to.in_sync.end(),
                                      [&](const replication::Copy& copy) {
                                        return row.Has(copy) || copy.store == disks_[copy.node];
                                      });
    if (possible && row == change.from) {
      SetRow(partition, change.to);
    } else if (row.epoch == change.from.epoch) {
      SetRow(partition, row.TakenBy(row.owner));  // so that who asked knows
    }
  }
}

void Node::Hear(NodeNumber node) {
  std::vector<PlacedRow> rows = std::exchange(decided_[node], {});
  // Of several changes of a row a coordinator may only see the last.
  PartitionSet later;
  std::reverse(rows.begin(), rows.end());
  std::erase_if(rows, [&](const PlacedRow& placed) {
    const bool outdated = later.Has(placed.partition);
    later.Add(placed.partition);
    return outdated;
  });
  std::reverse(rows.begin(), rows.end());
  if (!rows.empty()) Tell(node, RowsChanged{std::move(rows)});
}

void Node::TellTable() {
  Decide();
  for (NodeNumber node = 0; node < options_.nodes; ++node)
    Hear(node);
}

void Node::Want(session::PartitionId partition, std::vector<NodeNumber> nodes) {
  placed_[partition].wanted = std::move(nodes);
  for (NodeNumber node = 0; node < options_.nodes; ++node) {
    decided_[node].push_back(placed_[partition]);
    if (table_runs) Hear(node);
  }
}

void Node::Copy(session::PartitionId partition, NodeNumber to) {
  Want(partition, {OwnerOf(partition), to});
  for (int rounds = 0; !HasCopy(partition, to); ++rounds) {
    SKEIN_CHECK(rounds < kMaxRounds / 100);
    Advance(partition::Copies::kLookMs);
  }
}

void Node::Give(session::PartitionId partition, NodeNumber to) {
  if (!HasCopy(partition, to) && disk_runs && mail_runs && table_runs) Copy(partition, to);
  const bool hears = std::exchange(table_runs, true);
  Want(partition, {to});
  table_runs = hears;
  Advance(partition::Copies::kLookMs);
}

void Node::Take(session::PartitionId partition, NodeNumber to) {
  const replication::Row& row = placed_[partition].row;
  SetRow(partition, HasCopy(partition, to)
                        ? row.TakenBy(to)
                        : replication::Row{row.epoch + 1, to, {{to, disks_[to]}}});
  if (table_runs) TellTable();
}

void Node::LoseDisk(NodeNumber node) {
  ++disks_[node];
  for (ShardId index = First(node); index < First(node) + options_.shards; ++index)
    stores_[index]->Lose();
}

bool Node::MayLoseDisk(NodeNumber node) const {
  const auto survives = [&](const replication::Row& row) {
    return std::any_of(row.in_sync.begin(), row.in_sync.end(), [&](const replication::Copy& copy) {
      return copy.node != node && copy.store == disks_[copy.node];
    });
  };
  return std::all_of(placed_.begin(), placed_.end(),
                     [&](const PlacedRow& placed) { return survives(placed.row); }) &&
         std::all_of(changes_.begin(), changes_.end(),
                     [&](const auto& asked) { return survives(asked.second.to); });
}

void Node::Refuse(NodeNumber node) {
  for (NodeNumber at = 0; at < options_.nodes; ++at) {
    if (at != node) Tell(at, EvictionChanged{.node = node, .evicted = true});
  }
}

void Node::LoseMail(ShardId from, ShardId to) {
  mail_[from][to].clear();
  streamed_->Cut(NodeOf(from), NodeOf(to));
}

void Node::Lose(NodeNumber at, NodeNumber peer) {
  if (!sees_[at][peer]) return;
  sees_[at][peer] = false;
  if (Alive(First(at))) MoveMail();
  for (ShardId i = First(at); i < First(at) + options_.shards; ++i) {
    for (ShardId j = First(peer); j < First(peer) + options_.shards; ++j) {
      LoseMail(i, j);
      LoseMail(j, i);
    }
  }
  Tell(at, LinkDown{peer});
}

void Node::Part(NodeNumber a, NodeNumber b) {
  Lose(a, b);
  Lose(b, a);
}

void Node::Die(NodeNumber node) {
  sockets_.CloseAllAt(node);
  for (ShardId index = First(node); index < First(node) + options_.shards; ++index) {
    cores_[index].reset();
    stores_[index]->Crash();
    // What is on its way to others may still arrive.
    for (ShardId other = 0; other < shards(); ++other)
      LoseMail(other, index);
  }
  sees_[node].assign(options_.nodes, false);
}

void Node::LoseUnsyncedRetained(NodeNumber node) {
  retained_[node] = std::make_unique<storage::MemoryRetainedStore>(options_.limits);
  for (ShardId index = First(node); index < First(node) + options_.shards; ++index) {
    for (const auto& [topic, message] : stores_[index]->retained())
      retained_[node]->Merge(message, now_);
  }
}

void Node::Kill(NodeNumber node) {
  Die(node);
  for (NodeNumber other = 0; other < options_.nodes; ++other) {
    if (other != node) Lose(other, node);
  }
  Refuse(node);
  Settle();
}

void Node::Boot(NodeNumber node, bool damaged, TimeMs clock_ahead_ms) {
  // As cluster::Register(): with another disk it has no copies any more.
  for (const PlacedRow& placed : placed_) {
    replication::Row row = placed.row;
    const auto is_lost = [&](const replication::Copy& copy) {
      return copy.node == node && copy.store != disks_[node];
    };
    if (std::erase_if(row.in_sync, is_lost) > 0)
      SetRow(placed.partition,
             row.TakenBy(row.owner == node ? row.in_sync.front().node : row.owner));
  }
  decided_[node] = placed_;
  processes_[node] = std::make_unique<Process>(options_.shards);
  processes_[node]->clock_ahead_ms = clock_ahead_ms;
  for (ShardId index = First(node); index < First(node) + options_.shards; ++index)
    Make(index, damaged);
  Load(node);
}

void Node::Load(NodeNumber node) {
  const auto end = static_cast<ShardId>(First(node) + options_.shards);
  for (ShardId index = First(node); index < end; ++index) {
    cores_[index]->BeginTick(ClockOf(index));
    if (rules_ != nullptr) cores_[index]->SetRules(rules_);
    cores_[index]->Start();
  }
  // Its shards tell each other what they found before anybody else hears of it.
  const auto unsettled = [&] {
    for (ShardId index = First(node); index < end; ++index) {
      if (!cores_[index]->loaded()) return true;
    }
    return false;
  };
  for (int rounds = 0; rounds < 2 || unsettled(); ++rounds) {
    SKEIN_CHECK(rounds < kMaxRounds);
    MakeNodeDurable(node);  // and what was asked of the disk comes
    for (ShardId index = First(node); index < end; ++index)
      Step(index);
    for (ShardId from = First(node); from < end; ++from) {
      for (ShardId to = First(node); to < end; ++to)
        DeliverAll(from, to, SIZE_MAX);
    }
  }
}

bool Node::AwaitsDisk(NodeNumber node) const {
  const auto first = stores_.begin() + First(node);
  return std::any_of(first, first + options_.shards,
                     [](const auto& store) { return store->busy(); });
}

bool Node::Joined(NodeNumber node) {
  for (ShardId index = First(node); index < First(node) + options_.shards; ++index) {
    if (!Alive(index) || !cores_[index]->state().cluster.Joined()) return false;
  }
  return true;
}

void Node::FinishBoot(NodeNumber node) {
  Tell(node, NodeAdmitted{});
  for (int rounds = 0; !Serves(node); ++rounds) {
    SKEIN_CHECK(rounds < kMaxRounds);
    for (ShardId index = First(node); index < First(node) + options_.shards; ++index)
      Tick(index);
    // The peers have to confirm its enlistment.
    const bool runs = std::exchange(mail_runs, true);
    if (processes_[node]->progress.enlisted < options_.shards) MoveMail();
    mail_runs = runs;
  }
}

void Node::SetMembers(NodeNumber node, const std::vector<NodeNumber>& members) {
  Tell(node, MembersChanged{members});
  Beat(node);
}

void Node::Beat(NodeNumber node) {
  for (ShardId index = First(node); index < First(node) + options_.shards; ++index) {
    cores_[index]->BeginTick(ClockOf(index));
    cores_[index]->Beat();
  }
}

void Node::Tell(NodeNumber node, const ClusterEvent& event) {
  for (ShardId index = First(node); index < First(node) + options_.shards; ++index) {
    if (!Alive(index)) continue;
    cores_[index]->BeginTick(ClockOf(index));
    cores_[index]->OnClusterEvent(event);
  }
}

void Node::Bring(ShardId from, ShardId to, Mail mail) {
  const NodeNumber a = NodeOf(from);
  const NodeNumber b = NodeOf(to);
  if (!Alive(to) || !Alive(from) || (a != b && !(sees_[a][b] && sees_[b][a]))) return;
  cores_[to]->BeginTick(ClockOf(to));
  Hand(from, to, std::move(mail));
}

std::optional<std::string> Node::Retains(NodeNumber node, const std::string& topic) {
  const auto reader = retained_[node]->Open(topic, [] {});
  std::vector<mqtt::MessagePtr> found;
  while (reader->Read(now_, 16, &found) != RetainedReader::Result::kDone) {
  }
  if (found.empty()) return std::nullopt;
  return std::string(found.front()->payload());
}

std::string Node::CheckCopies(session::PartitionId partition) {
  const auto index = [&](NodeNumber node) {
    return static_cast<ShardId>(First(node) + partition % options_.shards);
  };
  std::vector<uint64_t>& history = histories_[partition];
  for (NodeNumber node = 0; node < options_.nodes; ++node) {
    if (!Lives(node)) continue;
    const uint64_t applied = cores_[index(node)]->copies().table()[partition].applied;
    const uint64_t chain = stores_[index(node)]->ChainOnDisk(partition, applied);
    if (applied == 0) continue;
    if (chain == 0) return "a node has applied what is not on its disk";
    history.resize(std::max<size_t>(history.size(), applied));
    if (const uint64_t known = std::exchange(history[applied - 1], chain);
        known != 0 && known != chain)
      return "two nodes have applied different frames";
  }
  for (NodeNumber node = 0; node < options_.nodes && !history.empty(); ++node) {
    if (HasCopy(partition, node) &&
        stores_[index(node)]->ChainOnDisk(partition, history.size()) != history.back())
      return "a node in sync lacks a frame that is complete";
  }
  return {};
}

void Node::CheckInvariants() const {
  for (const auto& core : cores_) {
    if (core == nullptr) continue;
    core->CheckInvariants();
    core->CheckEverything();
  }
}

// From the sessions there are.
Node::Routes Node::RoutesOfSessions() const {
  Routes routes;
  for (ShardId index = 0; index < shards(); ++index) {
    if (!Alive(index)) continue;
    ShardState& state = cores_[index]->state();
    std::map<Routes::key_type, routing::GroupWeight> groups;
    std::set<Routes::key_type> with_clients;
    state.sessions.ForEach([&](const session::Session& session) {
      const routing::Destination to = state.cluster.RouteTo(session.key);
      for (const auto& [filter, handle] : session.subscriptions) {
        const Routes::key_type key(state.subscriptions.text(filter), to);
        const bool shared = key.first.starts_with("$share/");
        routing::GroupWeight& group = groups[key];
        const bool worker = state.subscriptions.options(handle).qos != Qos::kAtMostOnce;
        if (session.connected()) {
          group.watching = !worker && (group.watching || group.connected == 0);
          ++group.connected;
        }
        group.stored |= worker && session.recorded();
        group.declared |= session.of_queue();
        if (session.of_queue() && groups::IsOrderedQueue(state.env, key.first)) group.holders = 1;
        const routing::Fullness own =
            worker ? state.quota.FullnessOf(session) : routing::Fullness::kNone;
        const bool first = !routes.contains(key);
        group.fullness = first    ? own
                         : shared ? std::min(group.fullness, own)
                                  : std::max(group.fullness, own);
        if (!session.of_connector()) with_clients.insert(key);
        const uint32_t flag = with_clients.contains(key) ? 0 : routing::kOnlyConnectors;
        routes[key] = shared ? group.Encode() : flag | routing::WeightOf(group.fullness);
      }
    });
    for (const std::string& filter : state.quota.refused_filters) {
      uint32_t& weight = routes[{filter, ClusterMap::ToRoute(state.cluster.self())}];
      weight = routing::WeightOf(std::max(routing::FullnessOf(weight), routing::Fullness::kQueue));
    }
  }
  return routes;
}

std::vector<std::string> Node::CompareRoutes() const {
  std::vector<std::string> wrong;
  const Routes right = RoutesOfSessions();
  std::map<uint64_t, std::string> texts;
  for (const auto& [route, weight] : right)
    texts[routing::HashOfName(route.first)] = route.first;
  for (NodeNumber at = 0; at < options_.nodes; ++at) {
    if (!Lives(at)) continue;
    Routes known;
    routing::RouteTable::Cursor cursor;
    processes_[at]->routes.Read(0)->Walk(
        &cursor, UINT32_MAX, [](routing::Destination) { return true; },
        [&](std::string_view filter, routing::Destination to, uint32_t weight) {
          if (routing::KeyName::Is(filter))
            filter = texts.try_emplace(routing::HashOfName(filter), "a key").first->second;
          // This mark depends on the group's past, which the sessions do not tell.
          routing::GroupWeight group = routing::GroupWeight::Decode(weight);
          if (std::exchange(group.deserted, false)) weight = group.Encode();
          known[{std::string(filter), to}] = weight;
        });
    for (const auto& [route, weight] : right) {
      if (known[route] != weight)
        wrong.push_back(absl::StrFormat("node %d has the weight %#x and not %#x for %s", at,
                                        known[route], weight, route.first));
      known.erase(route);
    }
    for (const auto& [route, weight] : known)
      wrong.push_back("node " + std::to_string(at) + " has a route too many for " + route.first +
                      " to " + std::to_string(route.second));
  }
  return wrong;
}

void Node::AdoptDefinitions(NodeNumber node) {
  for (ShardId shard = First(node); shard < First(node) + options_.shards; ++shard) {
    if (Alive(shard)) cores_[shard]->Redefine(definitions_);
  }
}

void Node::SetLease(NodeNumber node, bool held) {
  for (ShardId index = First(node); index < First(node) + options_.shards; ++index) {
    if (!Alive(index)) continue;
    cores_[index]->BeginTick(ClockOf(index));
    cores_[index]->state().cluster.SetLease(held, kNever);
  }
}

void Node::Revive(NodeNumber node) {
  Boot(node);
  for (NodeNumber other = 0; other < options_.nodes; ++other) {
    if (other != node && Alive(First(other))) Join(node, other);
  }
  const bool mail = std::exchange(mail_runs, true);
  Settle();
  mail_runs = mail;
  FinishBoot(node);
  Settle();
}

}  // namespace skein::shard
