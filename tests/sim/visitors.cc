#include "tests/sim/visitors.h"

#include <string>

namespace skein::sim {
namespace {

constexpr int kVisitors = 16;
constexpr uint64_t kVisitRounds = 40;  // on average
constexpr TimeMs kAwayMs = 700;        // a connection that overtakes the DISCONNECT is a takeover

}  // namespace

Visitors::Visitors(shard::Node* node, Books* books, int first, std::mt19937_64* random, bool trace)
    : node_(*node), random_(*random) {
  for (int number = first; number < first + kVisitors; ++number) {
    visitors_.push_back({std::make_unique<Client>(node, books, "v" + std::to_string(number), number,
                                                  /*durable=*/true)});
    visitors_.back().client->trace = trace;
  }
}

void Visitors::Step(std::optional<ShardId> door) {
  for (Visitor& visitor : visitors_) {
    Client& client = *visitor.client;
    if (client.connected() && !client.leaving() && random_() % kVisitRounds == 0) {
      client.Disconnect(/*waits=*/random_() % 2 == 0);
      visitor.back_at = node_.now() + kAwayMs;
    }
    client.Turn(SIZE_MAX);
    if (door && !client.connected() && !client.connecting() && node_.now() >= visitor.back_at) {
      client.Connect(*door, /*with_will=*/true);
    }
  }
}

void Visitors::Rest() {
  for (Visitor& visitor : visitors_)
    visitor.client->Turn(SIZE_MAX);
}

}  // namespace skein::sim
