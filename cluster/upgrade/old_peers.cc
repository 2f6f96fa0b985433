#include "cluster/upgrade/old_peers.h"

#include <future>
#include <memory>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/base/status.h"
#include "cluster/coordinator/member_feed.h"
#include "cluster/coordinator/node_file.h"
#include "cluster/link/hello.h"
#include "cluster/link/stream.h"

namespace skein::cluster {
namespace {

// Each start of a node of a fixed list waits so long for a silent peer.
constexpr int kProbeMs = 1'000;
// Before the state of all nodes is converted. A node that is silent for so long has lost its lease.
constexpr int kConversionProbeMs = 5'000;
// Protocol 3 expects the cluster's name in the question; later ones read it from the greeting.
constexpr const char* kRefusalOfProtocol3 = "cluster '' instead of ";

enum class PeerAge : uint8_t { kSilent, kUntold, kOld, kCurrent };

// text: the cluster's state, or a node's status. At version 1 neither may have the field.
bool HasOldVersion(const std::string& text) {
  const nlohmann::json object = nlohmann::json::parse(text, nullptr, false);
  if (!object.is_object()) return false;
  const auto version = object.find("cluster_version");
  return version == object.end() || (version->is_number() && *version < kOldestClusterVersion);
}

PeerAge AgeOfPeer(const v1::Answer* answer, const std::string& error) {
  if (answer == nullptr) {
    if (error.starts_with(kRefusalOfProtocol3)) return PeerAge::kOld;
    return absl::StrContains(error, kNotAMember) ? PeerAge::kUntold : PeerAge::kSilent;
  }
  if (answer->status() != 200) return PeerAge::kUntold;
  return HasOldVersion(answer->body()) ? PeerAge::kOld : PeerAge::kCurrent;
}

// presumed_old: a peer counts unless it is silent or names a current version.
std::vector<std::string> AskForOldPeers(const PeerNetOptions& options, const std::string& node,
                                        int patience_ms, bool presumed_old) {
  v1::Hello hello;
  hello.set_cluster(options.cluster);
  hello.set_node(node);
  v1::Question question;
  question.set_method("GET");
  question.set_path("/api/v1/cluster");
  struct Probe {
    std::string node;
    std::shared_ptr<Asker> asker;
    std::future<PeerAge> age;
  };
  std::vector<Probe> probes;
  for (const Member& member : options.members) {
    if (member.node == node) continue;
    const auto age = std::make_shared<std::promise<PeerAge>>();
    probes.push_back({member.node, MakeAsker(member.address, options.credentials, member.node),
                      age->get_future()});
    probes.back().asker->Ask(hello, question, patience_ms,
                             [age](const v1::Answer* answer, const std::string& error) {
                               age->set_value(AgeOfPeer(answer, error));
                             });
  }
  std::vector<std::string> nodes;
  for (Probe& probe : probes) {
    const PeerAge age = probe.age.get();
    if (age == PeerAge::kOld || (age == PeerAge::kUntold && presumed_old))
      nodes.push_back(std::move(probe.node));
  }
  return nodes;
}

}  // namespace

std::vector<std::string> FindOldPeers(const PeerNetOptions& options, const std::string& node) {
  return AskForOldPeers(options, node, kProbeMs, /*presumed_old=*/false);
}

absl::StatusOr<std::vector<std::string>> FindOldMembers(PeerNetOptions options,
                                                        const std::string& node,
                                                        const std::string& data_dir,
                                                        StateStore* store) {
  NodeFile file{data_dir};
  RETURN_IF_ERROR(file.Load());
  const std::string known = file.restored ? "" : file.state;
  if (!known.empty() && !HasOldVersion(known)) return std::vector<std::string>();
  ASSIGN_OR_RETURN(const std::string stored, store->Read());
  // The nodes go on without a state that the coordinator has lost.
  const std::string& text = stored.empty() ? known : stored;
  if (!HasOldVersion(text)) return std::vector<std::string>();
  ASSIGN_OR_RETURN(const ClusterState state, ParseState(text));
  options.members = MembersIn(state);
  return AskForOldPeers(options, node, kConversionProbeMs, /*presumed_old=*/!stored.empty());
}

std::string OldNodesRun(const std::vector<std::string>& nodes) {
  if (nodes.empty()) return {};
  return absl::StrCat(
      "these nodes run below cluster version ", kOldestClusterVersion,
      ", and cannot be upgraded node by node: ", absl::StrJoin(nodes, ", "),
      ". If they run 0.2.0 (5ea6ad70), start this node with that program again, and run "
      "`skeinmqctl cluster finalize` first. Otherwise make a backup, stop all of them, and start "
      "each with this program and its own data directory. This node has changed nothing, and goes "
      "on by itself once they have stopped");
}

}  // namespace skein::cluster
