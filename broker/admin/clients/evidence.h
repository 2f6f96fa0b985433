// Evidence as nodes send it to each other, and problems as operators get them.
//
// Purpose: each node adds its evidence to its part of an answer, and the node that was asked makes
// the diagnosis. Thread: any of the API's. Errors: an
// incident of an unknown kind is skipped.
#pragma once

#include <string>
#include <vector>

#include "broker/admin/clients/clients.h"
#include "broker/admin/nodes.h"
#include "broker/admin/operations/problems.h"

namespace skein::admin {

// Adds this node's evidence on those clients. Unavailable: the shards are busy.
absl::Status AddEvidence(Clients& clients, const inspect::ClientIds& client_ids,
                         ops::WithEvidence* part);

void MergeEvidence(const ops::WithEvidence& part, inspect::EvidenceByClient* all);

template <class Part>
inspect::EvidenceByClient EvidenceIn(const NodeAnswers<Part>& parts) {
  inspect::EvidenceByClient all;
  for (const NodeAnswer<Part>& each : parts.answers) {
    if (each.value) MergeEvidence(*each.value, &all);
  }
  return all;
}

// Without a session, user and address are those of the client's first problem.
ops::ClientProblems DiagnosisOf(const std::string& client_id, const inspect::Evidence& evidence);

ops::CommandOutcome OutcomeOfCommand(const shard::CommandOutcome& command);
// Newest first.
std::vector<ops::CommandOutcome> CommandsOf(const inspect::Evidence& evidence);

}  // namespace skein::admin
