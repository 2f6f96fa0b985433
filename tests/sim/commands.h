// Commands to devices that answer, stay offline, overflow and start clean; and their receipts.
//
// Purpose: judges docs/receipts.md. Each acknowledged command has exactly one outcome, no command
// has two, and an outcome agrees with what the device saw and what the operator was told. Two
// declared queues get jobs, one for durable workers and one for a transient worker. Thread:
// confined to the run.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/books.h"
#include "tests/sim/machines.h"
#include "tests/support/server_packets.h"

namespace skein::sim {

class Commands {
 public:
  static void Configure(shard::NodeOptions* options);
  // Needs a node on which everything runs.
  Commands(Machines* machines, Books* books, uint64_t seed);

  // Clients and the operator act by chance.
  void Step();
  // All clients connect and answer.
  void Rest();
  void OnDeath() { order_ = {}; }
  // When all has come to rest. It ends the connections.
  void Judge();
  const std::set<std::string>& outcomes() const { return outcomes_; }

 private:
  struct Party {
    std::string id;
    std::string filter;  // empty: it is a sender
    uint32_t expiry_s = UINT32_MAX;
    int link = -1;
    bool accepted = false;
    std::string unread = {};
  };
  struct Command {
    std::string text;        // for people
    bool confirmed = false;  // to its sender
    bool seen = false;       // by its device
    bool withdrawn = false;
    bool may_repeat = false;  // see docs/receipts.md#jobs
    Event sent = 0;
    int failures_to_repeat = 0;  // 1 if a fault or a hand-over was under way
    uint64_t receiver = 0;
    Period under_way;  // from its PUBLISH to its acknowledgement
    std::set<std::string> receipts;
  };
  // The operator looks into a queue, and then withdraws one of its messages.
  struct Order {
    ShardId shard = 0;
    std::string client_id;
    session::SessionKey queue;
    std::shared_ptr<shard::inspect::OperatorDesk::Peek> peek;
    std::shared_ptr<const shard::receipts::Withdrawal> withdrawal;
    int command = 0;
  };

  void Connect(Party* party, bool clean);
  void Drop(Party* party);
  void Read(Party* party);
  void OnPacket(Party* party, const testing_support::ServerPacket& packet);
  void Send(const Party& sender);
  void Operate();
  std::string WhatIsWrong(const Command& command);
  shard::NodeNumber NodeOf(ShardId shard) const {
    return static_cast<shard::NodeNumber>(shard * node_.nodes() / node_.shards());
  }
  bool OneIn(uint64_t n) { return random_() % n == 0; }

  Machines& machines_;
  Books& books_;
  shard::Node& node_;
  std::mt19937_64 random_;
  std::vector<Party> parties_;
  std::map<int, Command> commands_;  // by number, which is also the packet id
  Order order_;
  std::set<std::string> ids_;
  std::set<std::string> outcomes_;
};

}  // namespace skein::sim
