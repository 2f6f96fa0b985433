#include "broker/admin/nodes.h"

#include "absl/strings/str_join.h"
#include "broker/admin/api.h"
#include "broker/admin/cluster/node.h"

namespace skein::admin {

std::string NameOfOwnNode(const ApiOptions& api) {
  return api.node_name();
}

PeerAnswers AskOthersTheSame(const ApiOptions& api, Request request, int patience_ms) {
  request.patience_ms = patience_ms;
  return api.peers == nullptr ? PeerAnswers() : api.peers->Ask(request);
}

ops::Texts FailedOverNodes(const ApiOptions& api) {
  const absl::StatusOr<ops::Cluster> view = api.node->Cluster();
  if (!view.ok() || view->offline > 0) return {};
  ops::Texts nodes;
  for (const ops::Member& member : view->members) {
    if (member.state != ops::MemberState::kOffline) continue;
    if (member.self || member.partitions > 0) return {};
    nodes.push_back(member.node);
  }
  // A new owner has to load a partition's sessions first.
  return nodes.empty() || api.node->CountUnserved().value_or(1) > 0 ? ops::Texts() : nodes;
}

void RemoveNodes(const ops::Texts& removed, ops::Texts* nodes) {
  for (const std::string& node : removed)
    std::erase(*nodes, node);
}

Response FirstOf(const ApiOptions& api, const Request& request, const Response& mine) {
  if (mine.status != 404 || request.from_node || api.peers == nullptr) return mine;
  const ops::Texts failed_over = FailedOverNodes(api);
  const PeerAnswers others = api.peers->Ask(request);
  std::vector<std::string> silent = others.silent;
  for (const PeerAnswer& each : others.answers) {
    if (each.response.status >= 500) silent.push_back(each.node);
    if (each.response.status != 404 && each.response.status < 500) return each.response;
  }
  RemoveNodes(failed_over, &silent);
  return silent.empty() ? mine : NotAmongAnswers(silent);
}

Response NotAmongAnswers(const std::vector<std::string>& silent) {
  return Fail(503,
              "no node that answers has it; without an answer: " + absl::StrJoin(silent, ", "));
}

PeerAnswers AskPeers(Peers* peers, Request request, const Asking& asking) {
  request.who = asking.who;
  request.patience_ms = asking.patience_ms;
  return peers == nullptr ? PeerAnswers() : peers->Ask(request, asking.node);
}

}  // namespace skein::admin
