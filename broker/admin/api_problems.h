// The list of clients that have a problem.
//
// Purpose: GET /api/v1/problems. It asks all nodes for their suspects, and then for their evidence
// on these. Owner: Api. Thread: any of the API's. Limits: shard::inspect::kMaxSuspects clients are
// examined.
#pragma once

#include "broker/admin/clients.h"
#include "broker/admin/gather.h"
#include "broker/admin/node.h"
#include "broker/admin/peers.h"
#include "broker/admin/router.h"

namespace skein::admin {

class ApiProblems {
 public:
  // peers: null if the node is alone.
  ApiProblems(Clients* clients, Node* node, Peers* peers)
      : clients_(*clients), node_(*node), peers_(peers) {}

  void AddTo(Router* router);

 private:
  Response List(const Request& request);
  Response MySuspects(const shard::inspect::SuspectQuery& query);
  // On the suspects in the body.
  Response MyEvidence(const Request& request);
  Parts GatherEvidence(Request request, const shard::inspect::ClientIds& suspects);

  Clients& clients_;
  Node& node_;
  Peers* const peers_;
};

}  // namespace skein::admin
