// What is wrong with a client now.
//
// Purpose: the one decision behind every answer about a client's problems. It takes the evidence of
// all nodes, because a client can be refused by one node and served by another. Thread: pure.
// Limits: one problem of each kind.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "broker/base/types.h"
#include "broker/shard/kernel/command_log.h"
#include "broker/shard/kernel/incident_log.h"

namespace skein::shard::inspect {

// A window is stalled when no message in flight has been acknowledged for this long.
inline constexpr TimeMs kStalledMs = 10'000;

// The newest accepted connection of a client.
struct LastLogin {
  TimeMs at = 0;  // 0: none is known
  bool connected = false;
  bool durable = false;
  std::string user_name = {};
  std::string address = {};
};

struct Evidence {
  // Adds what another shard or node knows about the same client.
  void Merge(Evidence other);

  TimeMs now = 0;  // when the evidence was collected
  LastLogin login = {};
  std::vector<Incident> incidents = {};
  std::vector<CommandOutcome> commands = {};  // the latest, oldest first
};
using EvidenceByClient = std::map<std::string, Evidence>;

struct Problem {
  ProblemKind kind = ProblemKind::kLoginRefused;
  uint64_t count = 0;
  TimeMs since = 0;
  TimeMs at = 0;
  ClientEvent event = {};  // the newest event
  std::string text = {};   // sentences for operators

  DeniedAction action = DeniedAction::kNone;  // of `event`
};

// Returns the client's current problems, in the order of ProblemKind.
std::vector<Problem> Diagnose(const Evidence& evidence);

// Returns true if evidence from other nodes could complete a reconnect loop.
bool MayBeLooping(const Evidence& evidence);

// "1 message", "2 messages".
std::string Counted(uint64_t count, const char* noun);
// In one unit, from seconds to days.
std::string SpanText(TimeMs span);

}  // namespace skein::shard::inspect
