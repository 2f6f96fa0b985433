#include "broker/admin/stored/owner.h"

#include <optional>

namespace skein::admin {

// This node has accepted the request, so another node's 400 is about a parameter that it lacks.
Response AskOwner(const ApiOptions& api, const Request& request, const Response& mine) {
  if (mine.status != 404 || request.from_node || api.peers == nullptr) return mine;
  PeerAnswers others = api.peers->Ask(request);
  std::optional<Response> too_old;
  for (const auto& [node, answer] : others.answers) {
    if (answer.status >= 500) {
      others.silent.push_back(node);
    } else if (answer.status == 400) {
      too_old = Fail(409, "nothing was done: the messages may be on node " + node +
                              ", which runs an older release and answers: " + ErrorOf(answer));
    } else if (answer.status != 404) {
      return answer;
    }
  }
  return others.silent.empty() ? too_old.value_or(mine) : NotAmongAnswers(others.silent);
}

}  // namespace skein::admin
