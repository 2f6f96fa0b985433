// Keeps a node from forming a cluster beside one whose state the coordinator has lost.
//
// Purpose: answers CoordinatorOptions::may_form. No node forms a cluster while a seed runs. Members
// that start at the same moment do not listen yet, so only the first pod of a StatefulSet may form
// an empty cluster. Thread: confined; waits for the seeds and the API server. Source of the rules:
// docs/adr/0028.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/base/log.h"
#include "cluster/coordinator/scale_reader.h"

namespace skein::cluster {

class FormationGuard {
 public:
  struct Options {
    std::string node;
    std::vector<std::string> seeds;  // cluster.seeds
    std::optional<StatefulSetAddress> statefulset;
    std::function<void(const std::string&)> on_waiting;  // gets the reason, for health probes
    Logger* log = nullptr;
  };

  explicit FormationGuard(Options options) : options_(std::move(options)) {}

  bool MayForm(bool brings_data);

 private:
  // Returns why the node must not form a cluster, or an empty string if it may.
  std::string WhyNot(bool brings_data);

  const Options options_;
  std::optional<uint32_t> first_ordinal_;
  std::string seen_;  // the seeds that were last seen running
  int looks_left_ = 0;
  int silent_looks_ = 0;
  int refusals_ = 0;
  std::string logged_;
};

}  // namespace skein::cluster
