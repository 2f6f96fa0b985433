#include "tests/sim/outage.h"

#include <algorithm>
#include <array>
#include <iostream>

#include "absl/algorithm/container.h"
#include "tests/sim/relay_races.h"

namespace skein::sim {

using shard::NodeNumber;

namespace {

constexpr int kDevices = 8;
constexpr TimeMs kPatienceMs = 6'000;      // then a device tries another node
constexpr int64_t kInflowBytes = 100'000;  // a tick, into a growing queue
constexpr TimeMs kHealMs = 120'000;

bool HasBacklog(uint64_t seed, Fault fault) {
  return seed % 3 == 0 && fault != Fault::kLastCopyLost && fault != Fault::kReturnsToGrowingQueue;
}

NodeNumber NodesOf(const OutageOptions& options, Fault fault) {
  if (options.nodes != 0) return options.nodes;
  const std::array<NodeNumber, 4> counts = {3, 2, 3, 5};
  const NodeNumber nodes =
      counts[(options.fault ? options.seed : options.seed / kFaults) % counts.size()];
  return IsOfSeveral(fault) ? std::max<NodeNumber>(nodes, 3) : nodes;
}

}  // namespace

Outage::Outage(const OutageOptions& options)
    : options_(options),
      random_(options.seed),
      fault_(options.fault.value_or(static_cast<Fault>(options.seed % kFaults))),
      nodes_(NodesOf(options, fault_)),
      victim_(static_cast<NodeNumber>(Chance(nodes_))),
      other_(static_cast<NodeNumber>((victim_ + 1 + Chance(nodes_ - 1u)) % nodes_)),
      starting_(nodes_) {
  if (nodes_ > 3 && Chance(3) == 0) policy_ = {3, 2};
  shard::NodeOptions node;
  node.nodes = nodes_;
  if (options.seed / 7 % 2 == 1) node.limits.ack_wait_ms = 3 * Machines::kTickMs;
  node.defer_acks_ms = static_cast<TimeMs>(options.seed / 3 % 4) * Machines::kTickMs;
  node.shards = static_cast<ShardId>(1 + Chance(2));
  Chance(4);  // seeds that have found faults rely on this draw
  node.digest_interval_ms = Chance(2) == 0 ? 10'000 : 200;  // also while partitions move
  node.keep_connections = Chance(4) != 0;
  node.drain_rate = Chance(2) == 0 ? 0 : 4;
  node.move_wait_ms = 5'000;
  if (HasBacklog(options.seed, fault_)) node.limits.max_total_queued_bytes = Backlog::kQuota;
  int64_t bytes_a_second = Chance(2) == 0 ? 0 : 20'000'000;
  if (fault_ == Fault::kReturnsToGrowingQueue) {
    node.limits.max_catch_up_bytes = 1'000'000;
    bytes_a_second = 2 * kInflowBytes * 1'000 / Machines::kTickMs;
  }
  machines_ = std::make_unique<Machines>(
      Machines::Options{node, policy_, options.flaw, options.trace, bytes_a_second}, &random_);
  PlantRelayRace(options.flaw, &machines_->node());
  machines_->on_link_end = [this] { books_.SetLastFault(books_.Next()); };
  books_.will_rules().hold_ms = node.limits.hold_ms;
  if (IsPlanned(fault_)) books_.SetAllIsPlanned();
  if (DelaysMail(fault_) || IsOfSeveral(fault_)) books_.SetLinksAreSlow();
  if (HasBacklog(options.seed, fault_)) {
    const uint32_t expiry_s = fault_ == Fault::kClockWrong ? 3'600 : UINT32_MAX;
    backlog_ =
        std::make_unique<Backlog>(&machines_->node(), &books_, 1 + Chance(3), expiry_s, [this] {
          machines_->Tick();
          for (Device& device : devices_)
            device.client->Turn(SIZE_MAX);
        });
  }
  for (int number = 0; number < kDevices; ++number) {
    const std::string id = "c" + std::to_string(number) + "-" + std::to_string(Chance(1'000));
    devices_.push_back({std::make_unique<Client>(&machines_->node(), &books_, id, number,
                                                 /*durable=*/number % 8 < 5),
                        now(), now(), now()});
    devices_.back().client->trace = options.trace;
    if (fault_ == Fault::kDropsLargePackets || fault_ == Fault::kLinksSlow)
      devices_.back().client->payload_bytes = backlog_ == nullptr ? Chance(3'000) : Chance(300);
  }
  if (!IsPlanned(fault_)) return;
  visitors_ =
      std::make_unique<Visitors>(&machines_->node(), &books_, kDevices, &random_, options.trace);
  machines_->on_round = [this] { publishing_ ? visitors_->Step(DrawShard()) : visitors_->Rest(); };
}

std::vector<std::string> Outage::Run() {
  Pass(3'000 + static_cast<TimeMs>(Chance(1'000)));
  if (options_.trace) {
    std::cout << "      " << now() << "  " << NameOf(fault_) << ": n" << victim_ << ", n" << other_
              << " of " << nodes_ << "\n";
  }
  Suffer();
  Heal();
  for (TimeMs waited = 0; waited < kHealMs && !IsWhole(); waited += 1'000)
    Pass(1'000);
  Pass(2'000);
  publishing_ = false;
  Pass(4'000);
  // A will waits for a connection that follows its session.
  if (IsPlanned(fault_)) Pass(shard::clients::Resumption::kWillWaitsMs);
  for (std::optional<ShardId> at; backlog_ != nullptr && IsWhole() && !at;) {
    if ((at = DrawShard())) backlog_->Collect(*at);
  }
  if (books_.broken().empty()) Judge();
  std::vector<std::string> broken = books_.broken();
  if (fault_ == Fault::kLastCopyLost) {
    std::erase_if(broken, [](const std::string& text) {
      return !text.ends_with("its session is gone") && !text.starts_with("the cluster");
    });
  }
  return broken;
}

void Outage::Pass(TimeMs ms) {
  for (const TimeMs end = now() + ms; now() < end;) {
    if (!books_.broken().empty() && fault_ != Fault::kLastCopyLost) return;
    machines_->Tick();
    for (Device& device : devices_)
      Drive(&device);
    JudgeTick();
  }
}

// --- clients ---

void Outage::Drive(Device* device) {
  Client& client = *device->client;
  // Before it looks at what has come. One that waits for an answer stays, to be judged by that.
  const bool may_leave = books_.all_is_planned() && publishing_ && device != &devices_.front() &&
                         now() - std::min(device->acknowledged_at, device->subscribed_at) < 3'000;
  if (may_leave && client.connected() && !client.leaving() && Chance(8) == 0) {
    client.Disconnect(/*waits=*/Chance(2) == 0);
    device->back_at = now() + 700;
  }
  client.Turn(SIZE_MAX);
  if (std::exchange(device->acknowledged, client.acknowledged()) != device->acknowledged)
    device->acknowledged_at = now();
  if (std::exchange(device->subscribed, client.subacks()) != device->subscribed)
    device->subscribed_at = now();
  if (!client.connected() && !client.connecting()) return Connect(device);
  const TimeMs silent = now() - std::max(device->acknowledged_at, device->connected_at);
  if (publishing_ && silent >= kPatienceMs) {
    books_.SetLastFault(books_.Next());
    return client.DropLink();
  }
  if (client.connected() && !client.leaving() && publishing_) Act(device);
}

// As behind a load balancer.
std::optional<ShardId> Outage::DrawShard() {
  const ShardId shards = machines_->node().shards();
  const auto at = static_cast<ShardId>(Chance(shards));
  if (!machines_->IsReady(static_cast<NodeNumber>(at / (shards / nodes_)))) return std::nullopt;
  return at;
}

void Outage::Connect(Device* device) {
  const std::optional<ShardId> at = DrawShard();
  if (!at || now() < device->back_at) return;
  books_.SetLastFault(books_.Next());
  device->connected_at = now();
  device->client->Connect(*at, /*with_will=*/Chance(2) == 0);
}

void Outage::Act(Device* device) {
  Client& client = *device->client;
  const bool only_new = now() - publish_to_new_since_ < 3'000;
  if (!client.awaits_suback() && (client.durable() || !only_new)) {
    if (!client.IsSubscribed("t/+")) return client.Subscribe("t/+");
    if (device == &devices_.front() && !client.IsSubscribed("w/+")) return client.Subscribe("w/+");
    if (now() - device->subscribed_at >= 500) {
      if (!device->keeps_probe && client.IsSubscribed(device->probe))
        client.Unsubscribe(device->probe);
      device->keeps_probe = Chance(3) == 0 || publish_to_new_since_ != 0;
      device->probe = "x/" + std::to_string(books_.Next());
      client.Subscribe(device->probe);
    }
  }
  if (device == &devices_.front() && to_retain_)
    return client.Publish("r", Qos::kAtLeastOnce, true, std::exchange(to_retain_, {})->empty());
  if (client.unacknowledged() >= 2 || (Chance(5) != 0 && now() - device->acknowledged_at < 500))
    return;
  const Qos qos =
      Chance(MostlyQos1(options_.seed) ? 24 : 2) == 1 ? Qos::kExactlyOnce : Qos::kAtLeastOnce;
  // A subscription that was acknowledged a moment ago holds on every node.
  const Device& other = devices_[Chance(devices_.size())];
  if (only_new &&
      (other.subscribed_at < publish_to_new_since_ + 500 || other.client->awaits_suback()))
    return;
  if (!only_new && Chance(8) == 0)
    return client.Publish("r/" + std::to_string(Chance(2)), qos, /*retain=*/true, Chance(3) == 0);
  if (other.keeps_probe && !other.client->awaits_suback())
    return client.Publish(other.probe, qos, false, false);
  client.Publish("t/" + std::to_string(Chance(2)), qos, false, false);
}

// --- judges ---

void Outage::JudgeTick() {
  shard::Node& node = machines_->node();
  for (ShardId shard = 0; shard < node.shards(); ++shard) {
    if (node.stats(shard).outbox_stored.value() > 0) books_.SetOutboxUsed();
    if (node.stats(shard).route_divergence.value() > 0)
      books_.Broken("shard " + std::to_string(shard) + " reports that routes have diverged");
  }
  for (NodeNumber number = 0; number < nodes_; ++number)
    JudgeReadiness(number);
  if (fault_ == Fault::kLastCopyLost) return;
  for (const Device& device : devices_) {
    const std::string& id = device.client->id();
    // A reverted store lacks frames, and is in sync until that is noticed.
    const std::string wrong = Reverts(fault_) ? "" : node.CheckCopies(node.PartitionOf(id));
    if (!wrong.empty()) books_.Broken("the partition of " + id + ": " + wrong);
    if (!publishing_ || fault_ >= Fault::kAllDisksSlow) continue;
    const TimeMs waits = now() - std::min(device.acknowledged_at, device.subscribed_at);
    longest_wait_ = std::max(longest_wait_, waits);
    if (waits <= kServiceMs) continue;
    books_.Broken(id + " has had no " +
                  (device.acknowledged_at <= device.subscribed_at ? "PUBACK" : "SUBACK") + " for " +
                  std::to_string(waits) + " ms at " + std::to_string(now()));
  }
}

void Outage::JudgeReadiness(NodeNumber number) {
  const std::string name = NodeName(number);
  const bool shows_harm = options_.flaw == Flaw::kIgnoresClock && backlog_ != nullptr;
  if (machines_->Serves(number) && machines_->node().ClockAhead(number) != 0 && !shows_harm)
    books_.Broken(name + " serves with a wrong clock");
  const auto entry = machines_->state().nodes.find(name);
  const bool known = entry != machines_->state().nodes.end();
  const bool may_be_given_up = fault_ == Fault::kLeaves || fault_ == Fault::kLongAbsence;
  if (!may_be_given_up && (!known || policy_.HasGivenUp(entry->second, now() + 10'000)) &&
      ++ticks_given_up_ > 30)
    books_.Broken(name + " is given up long before cluster.replace_after");
  if (!machines_->Runs(number)) starting_[number] = true;
  if (!starting_[number] || !machines_->IsReady(number)) return;
  starting_[number] = false;
  if (fault_ != Fault::kKilled && fault_ != Fault::kDiskEmptied) return;
  const cluster::ClusterState& state = machines_->state();
  const auto wanted = WantedBy(state, policy_, now());
  for (session::PartitionId partition = 0; partition < wanted.size(); ++partition) {
    if (absl::c_linear_search(wanted[partition], number) &&
        !machines_->node().HasCopy(partition, number))
      return books_.Broken(name + " is ready without partition " + std::to_string(partition));
  }
}

void Outage::Judge() {
  if (!IsWhole()) books_.Broken("the cluster is not whole again");
  if (fault_ >= Fault::kCutFromStore && fault_ <= Fault::kAllDisksSlow &&
      machines_->evictions() > 0)
    books_.Broken("a node was evicted without a cause");
  for (const Device& device : devices_) {
    if (!device.client->connected() || device.client->unacknowledged() > 0)
      books_.Broken(device.client->id() + " is not served in the end");
  }
  books_.Judge(/*last_fault=*/0);  // a transient subscriber misses nothing within a connection
  books_.JudgeWills(machines_->log());
  for (const std::string& wrong : machines_->node().CompareRoutes())
    books_.Broken(wrong);
  for (const std::string topic : {"r", "r/0", "r/1"}) {
    std::vector<std::optional<std::string>> retained;
    for (NodeNumber number = 0; number < nodes_; ++number) {
      if (machines_->Runs(number)) retained.push_back(machines_->node().Retains(number, topic));
    }
    books_.JudgeRetained(topic, retained);
  }
}

// --- faults ---

void Outage::Wires(Wire wire, bool all_peers, bool both_ways) {
  for (NodeNumber peer = 0; peer < nodes_; ++peer) {
    if (peer == victim_ || (!all_peers && peer != other_)) continue;
    machines_->condition(victim_).to[peer] = wire;
    if (both_ways) machines_->condition(peer).to[victim_] = wire;
  }
}

void Outage::LosePackets(int percent, bool all_peers) {
  for (NodeNumber peer = 0; peer < nodes_; ++peer) {
    if (peer == victim_ || (!all_peers && peer != other_)) continue;
    machines_->condition(victim_).loss_percent[peer] = percent;
    machines_->condition(peer).loss_percent[victim_] = percent;
  }
}

void Outage::Repeat(int times, TimeMs bad_ms, TimeMs good_ms,
                    const std::function<void(bool bad)>& set) {
  for (int i = 0; i < times; ++i) {
    set(true);
    Pass(bad_ms);
    set(false);
    Pass(good_ms);
  }
}

void Outage::SufferNetwork() {
  const bool rejects = fault_ == Fault::kRejectsAll || fault_ == Fault::kRejectsOne;
  if (fault_ == Fault::kConnectionDead) {
    machines_->KillConnection(victim_, other_);
  } else if (fault_ == Fault::kRejectsIncoming) {
    publish_to_new_since_ = now();
    for (NodeNumber peer = 0; peer < nodes_; ++peer)
      machines_->condition(peer).to[victim_] = peer == victim_ ? Wire::kOpen : Wire::kRejects;
  } else if (fault_ == Fault::kLosesPackets || fault_ == Fault::kLinkLosesPackets) {
    LosePackets(30, fault_ == Fault::kLosesPackets);
  } else if (fault_ == Fault::kDropsLargePackets) {
    machines_->condition(victim_).largest_packet = 600 + Chance(900);
  } else if (fault_ == Fault::kLinksSlow) {
    machines_->condition(victim_).bytes_a_second = 1'000 + static_cast<int64_t>(Chance(10'000));
  } else if (fault_ == Fault::kLinksFlap) {
    const bool all = Chance(2) == 0;
    const Wire wire = Chance(3) == 0 ? Wire::kRejects : Wire::kDrops;
    return Repeat(5, 500 + static_cast<TimeMs>(Chance(5'000)),
                  300 + static_cast<TimeMs>(Chance(3'000)),
                  [&](bool bad) { Wires(bad ? wire : Wire::kOpen, all, true); });
  } else {
    Wires(rejects ? Wire::kRejects : Wire::kDrops, fault_ <= Fault::kRejectsAll,
          !rejects && fault_ != Fault::kLinkCutOneWay);
  }
  const bool firewall = fault_ == Fault::kRejectsAll || fault_ == Fault::kRejectsIncoming;
  machines_->condition(victim_).reaches_store =
      fault_ != Fault::kIsolatedFully && (!firewall || Chance(2) == 0);
  if (fault_ == Fault::kIsolatedThenEmptied) {
    Pass(8'000);
    machines_->Kill(victim_);
    // With two nodes the isolated one may be the one that stays.
    if (machines_->node().MayLoseDisk(victim_) || nodes_ > 2) machines_->LoseDisk(victim_);
    return;
  }
  Pass(kFaultMs);
}

void Outage::SufferStore() {
  const bool first = fault_ == Fault::kRevertedStartsFirst;
  if (fault_ == Fault::kDamagedBesideOffline) {
    machines_->Terminate(other_);
    Pass(6'000);
  }
  if (Reverts(fault_)) {
    machines_->PhotographDisk(victim_);
    if (first || Chance(2) == 0) {
      machines_->Kill(victim_);
      machines_->Start(victim_);
      Pass(6'000);
    }
    Pass(1'000 + static_cast<TimeMs>(Chance(3'000)));
  }
  for (NodeNumber number = 0; number < nodes_; ++number) {
    if (first || number == victim_) machines_->Kill(number);
  }
  if (Reverts(fault_)) {
    machines_->RevertDisk(victim_);
  } else {
    machines_->DamageDisk(victim_);
  }
  Pass(static_cast<TimeMs>(Chance(2) * Chance(5'000)));  // before it is evicted, or after
  machines_->Start(victim_);
  Pass(kFaultMs / 2);
}

void Outage::SufferAbsence() {
  constexpr TimeMs kAbsenceMs = TimeMs{25} * 3'600'000;
  to_retain_ = "a message";
  Pass(1'000);
  machines_->Kill(victim_);
  Pass(6'000);
  to_retain_ = "";
  Pass(2'000);
  machines_->Skip(kAbsenceMs);
  for (Device& device : devices_) {
    for (TimeMs* const time :
         {&device.connected_at, &device.acknowledged_at, &device.subscribed_at})
      *time += kAbsenceMs;
  }
  Pass(kFaultMs / 2);
}

// The queue's snapshot takes longer than its frames can stay in memory.
void Outage::SufferGrowingQueue() {
  shard::Node& node = machines_->node();
  std::string id = "hot";
  while (node.OwnerOf(node.PartitionOf(id)) == victim_ ||
         !node.HasCopy(node.PartitionOf(id), victim_))
    id = "hot" + std::to_string(Chance(1'000'000));
  Client hot(&node, &books_, id, kDevices, /*durable=*/true);
  const auto pass_until = [&](TimeMs ms, const std::function<bool()>& done) {
    for (const TimeMs end = now() + ms; now() < end && books_.broken().empty() && !done();) {
      Pass(Machines::kTickMs);
      hot.Turn(SIZE_MAX);
    }
  };
  const auto owner =
      static_cast<ShardId>(node.OwnerOf(node.PartitionOf(id)) * node.shards() / nodes_);
  hot.Connect(owner, /*with_will=*/false);
  pass_until(kServiceMs, [&] { return hot.connected(); });
  if (!hot.connected()) return books_.Broken(id + " cannot connect");
  hot.Subscribe("hot");
  hot.Disconnect(/*waits=*/true);
  const auto grow = [&] {
    node.core(owner).desk().Publish(mqtt::Message::Make(
        {.topic = "hot", .payload = std::string(kInflowBytes, ' '), .qos = Qos::kAtLeastOnce}));
    return false;
  };
  pass_until(4'000, grow);
  machines_->Kill(victim_);
  machines_->LoseDisk(victim_);
  pass_until(2'000, grow);
  machines_->Start(victim_);
  pass_until(kHealMs / 2, [&] { return grow() || IsWhole(); });
  if (!IsWhole()) books_.Broken("copies are missing while a queue grows");
}

void Outage::RestartAll() {
  const auto pass_until = [this](const std::function<bool()>& done) {
    for (TimeMs waited = 0; waited < kHealMs && !done(); waited += Machines::kTickMs)
      Pass(Machines::kTickMs);
  };
  for (NodeNumber turn = 0; turn < nodes_; ++turn) {
    const auto number = static_cast<NodeNumber>((victim_ + turn) % nodes_);
    machines_->Terminate(number);
    pass_until([&] { return !machines_->Runs(number); });
    Pass(static_cast<TimeMs>(Chance(1'000)));
    machines_->Start(number);
    pass_until([&] { return machines_->IsReady(number); });
  }
  Pass(kFaultMs / 2);
}

void Outage::Suffer() {
  if (fault_ >= Fault::kIsolated && fault_ <= Fault::kLinksFlap) return SufferNetwork();
  if (Reverts(fault_) || fault_ == Fault::kDiskDamaged || fault_ == Fault::kDamagedBesideOffline)
    return SufferStore();
  if (fault_ == Fault::kLongAbsence) return SufferAbsence();
  if (fault_ == Fault::kReturnsToGrowingQueue) return SufferGrowingQueue();
  if (fault_ == Fault::kAllRestart) return RestartAll();
  Machines::Condition& is = machines_->condition(victim_);
  const auto all = [this](const std::function<void(Machines::Condition*)>& set) {
    for (NodeNumber number = 0; number < nodes_; ++number)
      set(&machines_->condition(number));
  };
  if (fault_ == Fault::kShortStalls)
    return Repeat(8, 2'400, 400, [&](bool bad) { is.stalled = bad; });
  if (fault_ == Fault::kAllStall)
    return Repeat(4, 4'000, 2'500,
                  [&](bool bad) { all([&](auto* each) { each->stalled = bad; }); });
  if (fault_ == Fault::kLastCopyLost) {
    machines_->Terminate(other_);
    Pass(6'000);
  }
  const bool emptied = fault_ == Fault::kDiskEmptied || fault_ == Fault::kLastCopyLost;
  if (fault_ <= Fault::kMachineLost || fault_ == Fault::kClockWrong || emptied)
    machines_->Kill(victim_);
  if (emptied) machines_->LoseDisk(victim_);
  is.dark = fault_ == Fault::kMachineLost;
  is.stalled = fault_ == Fault::kStalled;
  is.full = fault_ == Fault::kDiskFull;
  if (is.full) books_.SetRefusing();
  is.reaches_store = fault_ != Fault::kCutFromStore;
  if (fault_ == Fault::kDiskHangs) is.sync_ms = kNever;
  if (fault_ == Fault::kDiskSlow) is.sync_ms = 2'500;
  if (fault_ == Fault::kClockWrong) is.clock_ahead_ms = Chance(2) == 0 ? 7'200'000 : -900'000;
  if (fault_ == Fault::kStopped) machines_->Terminate(victim_);
  if (fault_ == Fault::kLeaves) machines_->Leave(victim_);
  if (fault_ == Fault::kLosesFewPackets) LosePackets(10, /*all_peers=*/true);
  if (fault_ == Fault::kStoreDown) all([](auto* each) { each->reaches_store = false; });
  if (fault_ == Fault::kAllDisksSlow) all([](auto* each) { each->sync_ms = 2'500; });
  if (fault_ == Fault::kClockWrong || emptied) {
    Pass(static_cast<TimeMs>(Chance(2'000)));
    machines_->Start(victim_);
  }
  Pass(fault_ == Fault::kKilled && Chance(2) == 0 ? static_cast<TimeMs>(Chance(4'000)) : kFaultMs);
}

void Outage::Heal() {
  if (options_.trace) std::cout << "      " << now() << "  healed\n";
  for (NodeNumber number = 0; number < nodes_; ++number) {
    machines_->condition(number) = {.to = std::vector<Wire>(nodes_)};
    if (fault_ != Fault::kLeaves) machines_->Start(number);
  }
}

}  // namespace skein::sim
