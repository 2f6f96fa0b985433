// Lists and withdraws the messages in the queue of a client or a connector.
//
// Purpose: any node answers for the one that has the session. Thread: any of the API's.
#include <algorithm>

#include "broker/admin/stored/owner.h"
#include "broker/admin/stored/routes.h"
#include "broker/admin/stored/session_source.h"
#include "broker/base/base64.h"
#include "broker/connectors/local_sessions.h"
#include "broker/mqtt/client_codec.h"
#include "broker/shard/queues/connector_holds.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::admin {
namespace {

ops::QueuedMessage QueuedMessageOf(const StoredEntry& entry, const MessageWalk& walk,
                                   TimeMs delay_ms) {
  ops::QueuedMessage row;
  row.id = ops::OrNull(entry.id);
  row.qos = static_cast<uint8_t>(entry.stored.qos);
  row.retain = entry.stored.retain;
  if (entry.stored.packet_id != 0) row.packet_id = entry.stored.packet_id;
  if (!entry.message) return row;
  const mqtt::Message& message = *entry.message;
  walk.Fill(message, &row);
  row.correlation_base64 = ops::OrNull(Base64(mqtt::PropertiesOf(message).correlation_data));
  row.received_at = ops::TimeOrNull(message.received_at());
  if (delay_ms > 0) row.due_at = ops::TimeOrNull(shard::queues::DueAt(message, delay_ms));
  row.expires_at = ops::TimeOrNull(message.expires_at());
  return row;
}

Result<ops::Queue> ListOwnQueue(const ApiOptions& api, const Call<ops::ListQueuedMessages>& call) {
  const ops::ListQueuedMessages::Parameters& asked = call.parameters;
  std::string after = asked.cursor;
  if (asked.after && after.empty()) {
    const uint64_t sequence = shard::receipts::SequenceOf(*asked.after);
    if (sequence == 0) return Fail(400, "after: the id of a message, as the queue lists it");
    after = PlaceInQueue(sequence);
  }
  ASSIGN_OR_RETURN(const MessageWalk walk,
                   MessageWalk::Of(api, asked, std::min(asked.limit, ops::kMostQueuedRows)));
  SessionSource source(api, asked.client_id, asked.id);
  const auto read = [&](const auto& place, size_t most) { return source.Read(place, most); };
  ASSIGN_OR_RETURN(const MessageBatch page, walk.ReadPage(after, read));
  ops::Queue queue;
  for (const StoredEntry& entry : page.entries)
    queue.messages.push_back(QueuedMessageOf(entry, walk, source.delay_ms()));
  queue.total = source.total();
  FillPage(page.next.value_or(""), page.unknown_publishers, &queue);
  return queue;
}

Result<ops::Withdrawn> WithdrawOwnMessage(const ApiOptions& api,
                                          const Call<ops::WithdrawMessage>& call) {
  const ops::WithdrawMessage::Parameters& asked = call.parameters;
  if (shard::receipts::SequenceOf(asked.id) == 0) return Fail(400, ops::kWrongMessageId);
  RETURN_IF_ERROR(WithdrawHere(api, asked.client_id, asked.id, asked.force));
  return ops::Withdrawn{true};
}

// Other nodes are asked about the connector's session.
Response ListConnectorQueue(const ApiOptions& api, const Call<ops::ListConnectorMessages>& call) {
  using Op = ops::ListQueuedMessages;
  const ops::SessionQueueQuery& query = call.parameters;
  const Op::Parameters asked{{connectors::QueueIdOf(call.parameters.name)}, query};
  const Response answer =
      AnswerOfOwner<Op, ListOwnQueue>(api, {RequestInsteadOf<Op>(call.request, asked), asked});
  return answer.status == 404 ? NoSuchConnector(call.parameters.name) : answer;
}

Response WithdrawFromConnector(const ApiOptions& api,
                               const Call<ops::WithdrawConnectorMessage>& call) {
  const ops::WithdrawalQuery& query = call.parameters;
  const Response answer =
      WithdrawAnywhere(api, call.request, {{connectors::QueueIdOf(call.parameters.name)}, query});
  return answer.status == 404 ? NoSuchConnector(call.parameters.name) : answer;
}

}  // namespace

Response WithdrawAnywhere(const ApiOptions& api, const Request& asked,
                          const ops::WithdrawMessage::Parameters& message) {
  using Op = ops::WithdrawMessage;
  return AnswerOfOwner<Op, WithdrawOwnMessage>(api,
                                               {RequestInsteadOf<Op>(asked, message), message});
}

void AddSessionQueueRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListQueuedMessages>(&api, ListOwnQueue,
                                       AnswerOfOwner<ops::ListQueuedMessages, ListOwnQueue>);
  router->Add<ops::WithdrawMessage>(&api, WithdrawOwnMessage,
                                    AnswerOfOwner<ops::WithdrawMessage, WithdrawOwnMessage>);
  router->Add<ops::ListConnectorMessages>(&api, ListConnectorQueue);
  router->Add<ops::WithdrawConnectorMessage>(&api, WithdrawFromConnector);
}

}  // namespace skein::admin
