// The workers of a stored group in a simulated cluster, and the publisher of their jobs.
//
// Purpose: workers are durable or transient. They hang, stop cleanly or lose their link, and their
// successors have other client ids. No acknowledged job may be lost, or wait beside an idle worker
// unless a hung worker has it in its window. Thread: confined to the run.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <random>

#include "tests/sim/client.h"

namespace skein::sim {

class WorkQueue {
 public:
  // The name of the group, and its topic.
  static constexpr const char* kName = "jobs";
  static constexpr const char* kTopic = "j/0";

  // pass: lets the whole cluster run for a moment. declared: the nodes declare the queue; else an
  // offline member keeps the group.
  WorkQueue(shard::Node* node, Books* books, uint64_t seed, bool declared,
            std::function<void()> pass);

  // One step. at: a shard that serves clients.
  void Act(ShardId at);
  // Once the cluster is whole: an idle worker takes what is left, and all leave. ordered: a hung
  // worker may keep its jobs until then.
  void Finish(bool ordered);

 private:
  struct Worker {
    std::unique_ptr<Client> client;
    bool hangs = false;  // it reads nothing
  };

  std::unique_ptr<Client> MakeClient(bool durable);
  std::unique_ptr<Client> Join(bool durable);
  void Act(Worker* worker, ShardId at);
  // Returns false if the condition does not hold within 5 s.
  bool PassUntil(Client* client, const std::function<bool()>& condition);

  shard::Node& node_;
  Books& books_;
  const std::function<void()> pass_;
  std::mt19937_64 random_;
  int clients_ = 0;
  std::unique_ptr<Client> publisher_ = MakeClient(/*durable=*/false);
  std::array<Worker, 3> workers_;
};

}  // namespace skein::sim
