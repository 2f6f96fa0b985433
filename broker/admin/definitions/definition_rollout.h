// How far a change of definitions has come on all nodes, and what it leaves behind.
//
// Purpose: the catalog only says that the nodes have a table. This asks whether they act on it, and
// ends the sessions of what was deleted. A member that is offline is not waited for, because it
// follows the catalog before it serves again. Thread: any that may wait for the peers. Limits:
// kRolloutMs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/admin/api.h"
#include "broker/admin/operations/definitions.h"
#include "broker/server/definitions/changes.h"

namespace skein::admin {

inline constexpr int kRolloutMs = 8'000;

ops::ListDefinitions::Part ProgressOfNode(const ApiOptions& api);
// A node that refuses is silent.
PartsFor<ops::ListDefinitions> GatherProgress(const ApiOptions& api);

// Returns the nodes, connectors and queues that are still waited for after kRolloutMs.
struct Lagging {
  std::vector<std::string> nodes;
  std::vector<std::string> definitions;
  // Why a node cannot use a definition. Waiting does not help there, so any() ignores these.
  std::vector<std::string> errors = {};

  bool any() const { return !nodes.empty() || !definitions.empty(); }
};
Lagging AwaitRollout(const ApiOptions& api, catalog::Revision revision,
                     const std::vector<definitions::Step>& steps);
// See definitions::Keeper::Ports::await_peers.
void AwaitPeersShards(Peers* peers, catalog::Revision revision);

// Returns the messages and dead letters of a connector or a queue, wherever they are.
absl::StatusOr<uint64_t> CountBacklog(const ApiOptions& api, const definitions::Entry& entry);

// Of the nodes that answer.
std::vector<ops::Undeclared> ListUndeclared(const ApiOptions& api);
bool IsAmong(const definitions::Entry& named, const std::vector<ops::Undeclared>& undeclared);

// Both end the sessions of a definition that is deleted or undeclared. False: some may be left.
Result<ops::EndDefinitionSessions::Answer> EndSessionsHere(const ApiOptions& api,
                                                           const definitions::Entry& named);
bool EndSessionsEverywhere(const ApiOptions& api, const definitions::Entry& named);
// Ends the sessions of the deleted entries, and frees their names. The rest stays for a later call.
void FinishDeletions(const ApiOptions& api);

}  // namespace skein::admin
