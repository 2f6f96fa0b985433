// Ports of the admin API that answer as a test wants.
//
// Purpose: values in, values out. Thread: the test's.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/peers.h"
#include "tests/unit/admin/fake_clients.h"
#include "tests/unit/admin/fake_messages.h"
#include "tests/unit/admin/fake_node.h"
#include "tests/unit/admin/fake_settings.h"
#include "tests/unit/admin/fake_traces.h"

namespace skein::admin {

class FakePeers final : public Peers {
 public:
  PeerAnswers Ask(const Request& request, const std::string& node) override {
    asked.push_back(request);
    PeerAnswers chosen;
    for (const PeerAnswer& each : answers.answers) {
      if (node.empty() || each.node == node) chosen.answers.push_back(each);
    }
    chosen.silent = answers.silent;
    return chosen;
  }

  std::vector<Request> asked;
  PeerAnswers answers;
};

}  // namespace skein::admin
