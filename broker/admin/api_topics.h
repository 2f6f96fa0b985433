// GET /api/v1/topics: the topics that are being published to, on all nodes.
//
// Purpose: the dashboard's live topic tree reads it once a second, so it needs no MQTT listener and
// no MQTT user. Owner: Api. Thread: any of the API's. Limits: those of trace::TopicWatch and
// trace::TopicWatches.
#pragma once

#include <cstdint>
#include <string>

#include "broker/admin/node.h"
#include "broker/admin/peers.h"
#include "broker/admin/router.h"
#include "broker/admin/traces.h"

namespace skein::admin {

class ApiTopics {
 public:
  // peers: null if the node is not part of a cluster.
  ApiTopics(Traces* traces, Node* node, Peers* peers)
      : traces_(traces), node_(node), peers_(peers) {}

  void AddTo(Router* router);

 private:
  Response Watch(const Request& request);
  Response WatchHere(const std::string& filter, uint64_t after);

  Traces* const traces_;
  Node* const node_;
  Peers* const peers_;
};

}  // namespace skein::admin
