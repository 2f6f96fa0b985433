// An operator who declares, changes and removes a queue and streams in a simulated cluster.
//
// Purpose: each node hears of a change at its own time, while jobs and wills flow to the queue's
// group. The group has durable workers throughout, so the books find any acknowledged job that is
// lost, unless the operator has deleted it. Thread: confined to the run.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/client.h"
#include "tests/sim/machines.h"

namespace skein::sim {

class Redefinitions {
 public:
  static void Configure(uint64_t seed, shard::NodeOptions* options);

  // pass: lets the whole cluster run for a moment.
  Redefinitions(Machines* machines, Books* books, uint64_t seed, bool trace,
                const std::function<void()>& pass);

  void Step();
  // A step in which nothing new is published. The queue is declared as at first, on all nodes.
  void Rest();

  // The kinds of changes that the run has made.
  const std::set<std::string>& seen() const { return seen_; }

 private:
  std::unique_ptr<Client> MakeClient(const std::string& id, bool durable);
  void Serve(Client* client, bool with_will);
  // Returns true if it was declared.
  bool RemoveQueue();
  void ChangeQueue();
  void ChangeStreams();
  // Ends the session at the shard that serves it. Returns false if none does.
  bool Delete(const std::string& client_id);
  void Note(const std::string& change);
  void Spread(uint64_t one_in);
  bool OneIn(uint64_t n) { return random_() % n == 0; }

  Machines& machines_;
  Books& books_;
  shard::Node& node_;
  const bool trace_;
  std::mt19937_64 random_;
  int clients_ = 0;
  std::vector<std::unique_ptr<Client>> workers_;
  std::vector<size_t> worker_sessions_;  // in the books
  std::vector<std::unique_ptr<Client>> devices_;
  DeclaredQueue queue_;                 // as it was declared last
  std::set<shard::NodeNumber> behind_;  // they have not heard of the last change
  bool rests_ = false;
  std::set<std::string> seen_;
};

}  // namespace skein::sim
