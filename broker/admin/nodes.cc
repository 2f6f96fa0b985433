#include "broker/admin/nodes.h"

#include "absl/strings/str_join.h"
#include "broker/admin/api.h"

namespace skein::admin {

PeerAnswers AddAnswersOfOthers(const ApiOptions& api, Request request, Response mine,
                               int patience_ms) {
  request.patience_ms = patience_ms;
  PeerAnswers all = api.peers == nullptr ? PeerAnswers() : api.peers->Ask(request);
  all.answers.insert(all.answers.begin(), {api.node_name(), std::move(mine)});
  return all;
}

Response FirstOf(const Request& request, Peers* peers, const Response& mine) {
  if (mine.status != 404 || request.from_node || peers == nullptr) return mine;
  const PeerAnswers others = peers->Ask(request);
  std::vector<std::string> silent = others.silent;
  for (const PeerAnswer& each : others.answers) {
    if (each.response.status >= 500) silent.push_back(each.node);
    if (each.response.status != 404 && each.response.status < 500) return each.response;
  }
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
