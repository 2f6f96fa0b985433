#include "cluster/upgrade/old_peers.h"

#include <future>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/link/stream.h"

namespace skein::cluster {
namespace {

constexpr int kProbeMs = 1'000;
// Protocol 3 expects the cluster's name in the question; later ones read it from the greeting.
constexpr const char* kRefusalOfProtocol3 = "cluster '' instead of ";

}  // namespace

std::vector<std::string> FindOldPeers(const PeerNetOptions& options) {
  v1::Hello hello;
  hello.set_cluster(options.cluster);
  for (const Member& member : options.members) {
    if (member.number == options.self) hello.set_node(member.node);
  }
  v1::Question question;
  question.set_method("GET");
  question.set_path("/livez");
  struct Probe {
    std::string node;
    std::shared_ptr<Asker> asker;
    std::future<bool> old;
  };
  std::vector<Probe> probes;
  for (const Member& member : options.members) {
    if (member.number == options.self) continue;
    const auto old = std::make_shared<std::promise<bool>>();
    probes.push_back({member.node, MakeAsker(member.address, options.credentials, member.node),
                      old->get_future()});
    probes.back().asker->Ask(hello, question, kProbeMs,
                             [old](const v1::Answer*, const std::string& error) {
                               old->set_value(error.starts_with(kRefusalOfProtocol3));
                             });
  }
  std::vector<std::string> nodes;
  for (Probe& probe : probes) {
    if (probe.old.get()) nodes.push_back(std::move(probe.node));
  }
  return nodes;
}

std::string OldNodesRun(const std::vector<std::string>& nodes) {
  return absl::StrCat(
      "these nodes run skeinmqd 43dda70, which cannot be upgraded node by node: ",
      absl::StrJoin(nodes, ", "),
      ". Stop all of them, then start each with this program and its own data directory. This "
      "node has changed nothing, and goes on by itself once they have stopped");
}

}  // namespace skein::cluster
