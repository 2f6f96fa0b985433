// A rule in a simulated cluster, which is declared, changed and removed while its input flows.
//
// Purpose: the real Republisher runs on the node that owns the rule's sessions, and starts anew
// after each failure or change. Each message that is acknowledged while the rule is declared must
// give a result, unless the rule is removed later. Thread: confined to the run.
#pragma once

#include <cstdint>
#include <optional>
#include <random>
#include <set>

#include "broker/connectors/republisher.h"
#include "tests/sim/books.h"
#include "tests/sim/machines.h"
#include "tests/sim/simulated_link.h"
#include "tests/unit/shard/stream_client.h"

namespace skein::sim {

class RuleRun {
 public:
  RuleRun(Machines* machines, Books* books, uint64_t seed);

  void Step();
  // A step in which nothing new is published, and the rule stays as it is.
  void Rest();
  // Once the cluster is whole.
  void Judge();

  // The results that were owed, and have come.
  size_t judged() const { return judged_; }

 private:
  struct Running {
    Running(RuleRun* run, ShardId at);

    SimulatedLink queue;
    SimulatedLink dead;
    connectors::LocalSessions local;
    connectors::Republisher rule;
    bool begun = false;
  };

  void Change();
  void RunRule();
  void Serve(shard::StreamClient* client);
  bool OneIn(uint64_t n) { return random_() % n == 0; }

  Machines& machines_;
  Books& books_;
  shard::Node& node_;
  std::mt19937_64 random_;
  const Limits limits_;
  connectors::Tally tally_;
  connectors::SentRows sent_rows_;
  std::optional<connectors::Spec> spec_;  // none: it is not declared
  std::optional<Running> running_;
  shard::StreamClient writer_{&node_, {.id = "rule-input"}};
  shard::StreamClient auditor_{&node_, {.id = "rule-output", .durable = true, .window = 500}};
  bool audits_ = false;  // it has had its SUBACK
  bool asked_ = false;   // on this connection
  PacketId sent_ = 0;    // a message's payload and packet id are its number, from 1
  std::optional<PacketId> owed_after_;
  std::set<PacketId> acknowledged_;
  std::set<PacketId> results_;
  size_t judged_ = 0;
};

}  // namespace skein::sim
