// The admin API's requests about the copies of partitions.
//
// Purpose: shows what each node has of each partition, and brings partitions back whose copies in
// sync are all lost. Thread: any of the API's. Errors: as Api. Nothing is given up unless the
// request says so, and not while a living node does not say what it has.
#pragma once

#include "broker/admin/node.h"
#include "broker/admin/peers.h"
#include "broker/admin/router.h"

namespace skein::admin {

class ApiCopies {
 public:
  ApiCopies(Node* node, Peers* peers) : node_(node), peers_(peers) {}

  void AddTo(Router* router);

 private:
  struct Survey;

  Response List(const Request& request);
  Response Recover(const Request& request);
  // This node's part of a survey.
  Response OwnLogs();
  // Asks all nodes, on behalf of that request's sender.
  absl::StatusOr<Survey> TakeSurvey(Request request);

  Node* const node_;
  Peers* const peers_;
};

}  // namespace skein::admin
