// Messages that are scheduled, replaced and withdrawn in a simulated cluster.
//
// Purpose: judges docs/scheduling.md. No message comes early. Each acknowledged one comes, unless
// it was replaced or withdrawn, and none comes that was replaced or withdrawn before its due time.
// The judge assumes true clocks. Thread: confined to the run.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <string>

#include "tests/sim/books.h"
#include "tests/sim/machines.h"
#include "tests/unit/shard/stream_client.h"

namespace skein::sim {

class ScheduleRun {
 public:
  struct Counts {
    size_t arrived = 0;
    size_t replaced = 0;  // in time, like the next
    size_t withdrawn = 0;
  };

  ScheduleRun(Machines* machines, Books* books, uint64_t seed)
      : machines_(*machines), books_(*books), node_(machines->node()), random_(seed) {}

  void Step();
  // A step in which nothing new is begun.
  void Rest();
  void OnDeath() { order_ = {}; }
  // Once the cluster is whole.
  void Judge();

  const Counts& counts() const { return counts_; }

 private:
  struct Sent {
    std::string topic;
    std::string id;
    TimeMs due = 0;
    int connection = 0;
    TimeMs acknowledged_at = kNever;
    PacketId replacement = 0;
    bool may_be_withdrawn = false;
    TimeMs withdrawn_at = kNever;
    bool arrived = false;
  };
  struct Order {
    PacketId message = 0;
    ShardId shard = 0;
    std::shared_ptr<shard::inspect::PendingReport> report;
  };

  // Returns true if it has begun a new connection.
  bool Serve(shard::StreamClient* client);
  PacketId Send(std::string topic, std::string id);
  void Withdraw();
  // Returns what is wrong with its fate, or null.
  const char* Judge(const Sent& sent);
  bool OneIn(uint64_t n) { return random_() % n == 0; }

  Machines& machines_;
  Books& books_;
  shard::Node& node_;
  std::mt19937_64 random_;
  shard::StreamClient writer_{&node_, {.id = "scheduler"}};
  shard::StreamClient auditor_{&node_, {.id = "due", .durable = true, .window = 500}};
  int connection_ = 0;
  bool audits_ = false;            // it has had its SUBACK
  bool asked_ = false;             // on this connection
  std::map<PacketId, Sent> sent_;  // a message's payload and packet id are its number, from 1
  Order order_;
  Counts counts_;
};

}  // namespace skein::sim
