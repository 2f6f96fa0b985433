// The admin API's requests about connectors.
//
// Purpose: any node answers for the one that runs a connector. Thread: any of the API's.
#pragma once

#include <string>

#include "broker/admin/clients.h"
#include "broker/admin/node.h"
#include "broker/admin/peers.h"
#include "broker/admin/router.h"
#include "broker/connectors/control.h"

namespace skein::admin {

class ApiConnectors {
 public:
  // control: null: there are none.
  ApiConnectors(connectors::Control* control, Clients* clients, Node* node, Peers* peers)
      : control_(control), clients_(clients), node_(node), peers_(peers) {}

  void AddTo(Router* router);

 private:
  Response List(const Request& request);
  Response Show(const Request& request, const std::string& name);
  Response Dead(const Request& request, const std::string& name);
  Response Try(const Request& request, const std::string& name);
  Response Carry(const Request& request, const std::string& name, connectors::Order order);

  connectors::Control* const control_;
  Clients* const clients_;
  Node* const node_;
  Peers* const peers_;
};

}  // namespace skein::admin
