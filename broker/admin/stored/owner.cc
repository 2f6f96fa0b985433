#include "broker/admin/stored/owner.h"

namespace skein::admin {

Response AskOwner(const ApiOptions& api, const Request& request, const Response& mine) {
  if (mine.status != 404 || request.from_node || api.peers == nullptr) return mine;
  PeerAnswers others = api.peers->Ask(request);
  for (const auto& [node, answer] : others.answers) {
    if (answer.status >= 500) {
      others.silent.push_back(node);
    } else if (answer.status != 404) {
      return answer;
    }
  }
  return others.silent.empty() ? mine : NotAmongAnswers(others.silent);
}

}  // namespace skein::admin
