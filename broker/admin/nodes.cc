#include "broker/admin/nodes.h"

#include "broker/admin/api.h"

namespace skein::admin {

PeerAnswers AddAnswersOfOthers(const ApiOptions& api, Request request, Response mine,
                               int patience_ms) {
  request.patience_ms = patience_ms;
  PeerAnswers all = api.peers == nullptr ? PeerAnswers() : api.peers->Ask(request);
  all.answers.insert(all.answers.begin(), {api.node_name(), std::move(mine)});
  return all;
}

PeerAnswers AskPeers(Peers* peers, Request request, const Asking& asking) {
  request.who = asking.who;
  request.patience_ms = asking.patience_ms;
  return peers == nullptr ? PeerAnswers() : peers->Ask(request, asking.node);
}

}  // namespace skein::admin
