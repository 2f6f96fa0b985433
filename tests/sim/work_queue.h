// The workers of a stored group in a simulated cluster, and the publisher of their jobs.
//
// Purpose: workers are durable or transient. They hang, stop cleanly or lose their link, and their
// successors have other client ids. No acknowledged job may be lost, or wait beside an idle worker
// unless a hung worker has it in its window. Where jobs fail, workers reject some jobs and die of
// others. Those must arrive once the workers are mended and the dead letters are replayed. Thread:
// confined to the run.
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

  enum class Kind : uint8_t {
    kUndeclared,  // an offline member keeps the group
    kDeclared,
    kFailing,  // declared, and some jobs fail
  };

  static DeclaredQueue Declaration(Kind kind, uint64_t seed);

  // pass: lets the whole cluster run for a moment.
  WorkQueue(shard::Node* node, Books* books, uint64_t seed, Kind kind, std::function<void()> pass);

  // One step. at: a shard that serves clients.
  void Act(ShardId at);
  // Once the cluster is whole: an idle worker takes what is left, and all leave. ordered: a hung
  // worker may keep its jobs until then.
  void Finish(bool ordered);

 private:
  struct Worker {
    std::unique_ptr<Client> client;
    bool hangs = false;  // it reads nothing
    // Of the jobs that it has read in this turn, and so has not answered.
    uint32_t jobs = 0;
    bool has_suspect = false;
    bool dies = false;
    TimeMs read_at = 0;                // of its last turn
    TimeMs first_suspect_at = kNever;  // from the next turn on, it may have answered one
  };

  std::unique_ptr<Client> MakeClient(bool durable);
  std::unique_ptr<Client> Join(bool durable, decltype(Client::react) react = nullptr);
  void Act(Worker* worker, ShardId at);
  Client::Reaction React(Worker* worker, const testing_support::ServerPacket& job);
  void ReplayDeadLetters();
  // A worker that replaces another has to get as many jobs at once.
  void ReplaceWorker(bool ordered);
  // Returns false if the condition does not hold within 5 s.
  bool PassUntil(Client* client, const std::function<bool()>& condition);

  shard::Node& node_;
  Books& books_;
  const std::function<void()> pass_;
  const Kind kind_;
  const DeclaredQueue queue_;
  std::mt19937_64 random_;
  int clients_ = 0;
  std::unique_ptr<Client> publisher_ = MakeClient(/*durable=*/false);
  std::array<Worker, 3> workers_;
};

}  // namespace skein::sim
