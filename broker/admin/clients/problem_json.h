// Evidence as nodes send it to each other, and problems as operators get them.
//
// Purpose: each node adds its evidence to its part of an answer, and the node that was asked makes
// the diagnosis. A node of an older release adds none. Thread: any of the API's. Errors: a field of
// an unknown form is skipped.
#pragma once

#include <string>
#include <vector>

#include "broker/admin/answers.h"
#include "broker/admin/clients/clients.h"
#include "broker/admin/gather.h"
#include "broker/shard/inspect/evidence_scan.h"

namespace skein::admin {

// This node's part of an answer, with its evidence on those clients; 503 if the shards are busy.
Response WithEvidence(Json part, const inspect::ClientIds& client_ids, Clients& clients,
                      int status = 200);

// Takes the evidence out of the parts, and merges it.
inspect::EvidenceByClient TakeEvidence(Parts* parts);

// "username", "address", "connected" and "problems" of a client. Without a session, user and
// address are those of its first problem.
Json DiagnosisJson(const inspect::LastLogin& login, const std::vector<inspect::Problem>& problems);
// The same from the parts of an answer about one client, and its "commands", newest first.
Json TakeDiagnosis(Parts* parts, const std::string& client_id);

}  // namespace skein::admin
