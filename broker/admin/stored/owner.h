// Finds the node that has a queue, and returns its answer.
//
// Thread: any of the API's.
#pragma once

#include <concepts>
#include <string>
#include <vector>

#include "broker/admin/api.h"
#include "broker/admin/operations/stored.h"

namespace skein::admin {

inline int PatienceFor(const ops::MessageQuery& query) {
  return query.whole ? kPayloadPatienceMs : kUsualPatienceMs;
}

// As the merge of an operation whose part is its whole answer.
template <class Op, auto kPart>
Response AnswerOfOwner(const ApiOptions& api, const Call<Op>& call) {
  Request request = call.request;
  if constexpr (std::derived_from<typename Op::Parameters, ops::MessageQuery>)
    request.patience_ms = PatienceFor(call.parameters);
  return FirstOf(api, request, kPart(api, call).ToResponse());
}

}  // namespace skein::admin
