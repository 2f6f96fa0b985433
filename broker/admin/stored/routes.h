// The routes of stored messages, which AddQueueRoutes() adds. `api` outlives the router.
#pragma once

#include <string>

#include "broker/admin/api.h"
#include "broker/admin/operations/stored.h"

namespace skein::admin {

void AddSessionQueueRoutes(const ApiOptions& api, Router* router);
void AddStreamRoutes(const ApiOptions& api, Router* router);
void AddDeadLetterRoutes(const ApiOptions& api, Router* router);
void AddPendingRoutes(const ApiOptions& api, Router* router);
void AddRetainedRoutes(const ApiOptions& api, Router* router);

// Answers an operator's `asked` as the withdrawal of that message, on whichever node has it.
Response WithdrawAnywhere(const ApiOptions& api, const Request& asked,
                          const ops::WithdrawMessage::Parameters& message);

// Returns the operation Op as a request of the operator who has sent `asked`.
template <class Op>
Request RequestInsteadOf(const Request& asked, const typename Op::Parameters& parameters) {
  Request request = ops::RequestOf<Op>(parameters);
  request.who = asked.who;
  request.from_node = asked.from_node;
  return request;
}

inline Response NoSuchConnector(const std::string& name) {
  return Fail(404, "there is no connector '" + name + "'");
}

inline Response NoSuchDeadLetter() {
  return Fail(409, "there is no dead letter with this id");
}

// A replay or a drop reads no body, so an id in it would select all dead letters.
absl::Status RefuseLetterIdInBody(const Request& request);

}  // namespace skein::admin
