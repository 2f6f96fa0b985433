// Erases messages from a stream, and has the nodes scrub their disks.
//
// Purpose: any node answers for the whole cluster. Thread: any of the API's. Limits: a request
// works for Eraser::kSliceMs. Errors: after a 503 some messages may be gone; the same request can
// be repeated.
#include "broker/admin/stored/erasure.h"

#include <string>

#include "broker/admin/api.h"
#include "broker/admin/operations/streams.h"
#include "broker/admin/stored/message_walk.h"
#include "broker/admin/stored/stored_messages.h"
#include "broker/base/typed_text.h"

namespace skein::admin {
namespace {

// A node without a data directory has nothing to scrub.
Result<ops::None> OrderScrub(UserApi& api, const Request& request) {
  if (!api.on_disk || api.users == nullptr) return ops::None();
  const auto stored = api.writer.Commit(request, [](const catalog::Table&, UserWriter::Plan* plan) {
    AddScrubOrder(&plan->batch);
    return absl::OkStatus();
  });
  if (!stored.has_value()) return stored.ToResponse();
  return ops::None();
}

Result<ops::None> ScrubAllDisks(UserApi& api, const Call<ops::ScrubDisks>& call) {
  return OrderScrub(api, call.request);
}

// The cursor is the sequence at which the page begins.
Result<ops::ErasedMessages> EraseOwnMessages(UserApi& api,
                                             const Call<ops::EraseStreamMessages>& call) {
  const ops::EraseStreamMessages::Parameters& asked = call.parameters;
  RETURN_IF_ERROR(CheckMessageFilter(asked.filter, ops::kFilterIsNeeded));
  const uint64_t from = asked.cursor.empty() ? 1 : ParseDigits(asked.cursor).value_or(0);
  if (from == 0) return Fail(400, "cursor: not one of this API's");
  if (api.stored == nullptr) return Fail(404, "this node has no streams");
  ASSIGN_OR_RETURN(const auto erasure,
                   api.stored->EraseFromStream({asked.name, asked.filter, from, asked.dry_run}));
  // The filter names whose data it was, so it is not logged.
  if (!asked.dry_run && erasure->messages > 0) {
    api.log->Log(
        LogLevel::kAudit, "stream.erased",
        {{"operator", call.request.who}, {"stream", asked.name}, {"messages", erasure->messages}});
  }
  ops::ErasedMessages answer{erasure->messages, erasure->bytes};
  if (erasure->next != 0) answer.next = std::to_string(erasure->next);
  return answer;
}

// Also a page without messages orders the scrub, because it may repeat one that failed to.
Response EraseMessagesAnywhere(UserApi& api, const Call<ops::EraseStreamMessages>& call) {
  Response erased = FirstOf(api, call.request, EraseOwnMessages(api, call).ToResponse());
  if (erased.status != 200 || call.parameters.dry_run) return erased;
  const Result<ops::None> ordered = OrderScrub(api, call.request);
  return ordered.has_value() ? erased : ordered.ToResponse();
}

}  // namespace

void AddErasureRoutes(UserApi& api, Router* router) {
  router->Add<ops::EraseStreamMessages>(&api, EraseOwnMessages, EraseMessagesAnywhere);
  router->Add<ops::ScrubDisks>(&api, ScrubAllDisks);
}

}  // namespace skein::admin
