// Lists, replays and drops the dead letters of a connector or a rule.
//
// Purpose: any node answers for the one that runs the connector. Thread: any of the API's.
#include "broker/connectors/dead_letters.h"

#include <nlohmann/json.hpp>

#include "broker/admin/stored/owner.h"
#include "broker/admin/stored/routes.h"
#include "broker/admin/stored/session_source.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/template.h"

namespace skein::admin {
namespace {

// A letter is selected by the message that it holds.
absl::StatusOr<MessageBatch> ReadLetterPage(const MessageWalk& walk, const std::string& cursor,
                                            SessionSource* source) {
  const auto read = [source](const std::string& after,
                             size_t most) -> absl::StatusOr<MessageBatch> {
    ASSIGN_OR_RETURN(MessageBatch batch, source->Read(after, most));
    for (StoredEntry& entry : batch.entries) {
      const auto letter =
          entry.message ? connectors::DeadLetter::Open(*entry.message) : std::nullopt;
      entry.message = letter ? letter->delivery.message : mqtt::MessagePtr();
      if (letter) entry.other_id = connectors::IdOf(letter->delivery);
    }
    std::erase_if(batch.entries, [](const StoredEntry& entry) { return !entry.message; });
    return batch;
  };
  return walk.ReadPage(cursor, read);
}

ops::DeadLetter DeadLetterRowOf(const StoredEntry& entry, const MessageWalk& walk) {
  const connectors::DeadLetter letter = connectors::DeadLetter::Open(*entry.stored.message).value();
  ops::DeadLetter row;
  walk.Fill(*entry.message, &row);
  row.id = entry.other_id;
  row.letter_id = entry.id;
  row.direction = letter.delivery.inbound ? "in" : "out";
  row.reason = letter.reason;
  row.refused_at = ops::TimeOrNull(entry.stored.message->received_at());
  return row;
}

Result<ops::DeadLetters> ListOwnDeadLetters(const ApiOptions& api,
                                            const Call<ops::ListDeadLetters>& call) {
  const ops::ListDeadLetters::Parameters& asked = call.parameters;
  ASSIGN_OR_RETURN(const MessageWalk walk, MessageWalk::Of(api, asked, asked.limit));
  SessionSource source(api, connectors::DeadIdOf(asked.name), asked.id);
  const absl::StatusOr<MessageBatch> page = ReadLetterPage(walk, asked.cursor, &source);
  if (absl::IsNotFound(page.status())) return NoSuchConnector(asked.name);
  if (!page.ok()) return page.status();
  ops::DeadLetters letters;
  for (const StoredEntry& entry : page->entries)
    letters.messages.push_back(DeadLetterRowOf(entry, walk));
  letters.total = source.total();
  FillPage(page->next.value_or(""), page->unknown_publishers, &letters);
  return letters;
}

Result<ops::ConnectorOrder> OrderOneLetter(const ApiOptions& api, const std::string& name,
                                           const std::string& id, connectors::Order order) {
  ops::QueueQuery query;
  query.id = id;
  ASSIGN_OR_RETURN(const MessageWalk walk, MessageWalk::Of(api, query, /*limit=*/1));
  SessionSource source(api, connectors::DeadIdOf(name), id);
  const absl::StatusOr<MessageBatch> page = ReadLetterPage(walk, "", &source);
  if (absl::IsNotFound(page.status())) return NoSuchConnector(name);
  if (!page.ok()) return page.status();
  if (page->entries.empty() && page->next)
    return Fail(409, "none of the oldest dead letters has this id; give its letter_id");
  if (page->entries.empty()) return NoSuchDeadLetter();
  const StoredEntry& letter = page->entries.front();
  RETURN_IF_ERROR(
      api.connectors->CarryOne(name, order, {letter.stored.sequence, letter.stored.message}));
  // If the letter does not wait, the connector has it, or has removed it.
  const absl::Status withdrawn = WithdrawHere(api, connectors::DeadIdOf(name), letter.id);
  if (!withdrawn.ok() && !absl::IsFailedPrecondition(withdrawn))
    return Fail(503, "the dead letter may still be there; try again");
  return ops::ConnectorOrder{1};
}

template <class Op, connectors::Order kOrder>
Result<ops::ConnectorOrder> OrderOwnLetters(const ApiOptions& api, const Call<Op>& call) {
  const std::string& name = call.parameters.name;
  RETURN_IF_ERROR(RefuseLetterIdInBody(call.request));
  if (api.connectors == nullptr) return NoSuchConnector(name);
  if (call.parameters.id) return OrderOneLetter(api, name, *call.parameters.id, kOrder);
  ASSIGN_OR_RETURN(const uint64_t letters, api.connectors->Carry(name, kOrder));
  return ops::ConnectorOrder{letters};
}

template <class Op, connectors::Order kOrder>
void AddLetterOrder(const ApiOptions& api, Router* router) {
  router->Add<Op>(&api, OrderOwnLetters<Op, kOrder>,
                  AnswerOfOwner<Op, OrderOwnLetters<Op, kOrder>>);
}

}  // namespace

absl::Status RefuseLetterIdInBody(const Request& request) {
  const absl::StatusOr<ops::Any> body = ops::ReadFreeFormBody(request);
  if (!body.ok() || (!body->json().contains("id") && !body->json().contains("letter_id")))
    return absl::OkStatus();
  return absl::InvalidArgumentError("nothing was done: give a dead letter's id as ?id=ID");
}

void AddDeadLetterRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListDeadLetters>(&api, ListOwnDeadLetters,
                                    AnswerOfOwner<ops::ListDeadLetters, ListOwnDeadLetters>);
  AddLetterOrder<ops::ReplayDeadLetters, connectors::Order::kReplay>(api, router);
  AddLetterOrder<ops::DeleteDeadLetters, connectors::Order::kDrop>(api, router);
}

}  // namespace skein::admin
