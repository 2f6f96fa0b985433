// The operations about stored messages: the queues of clients and connectors, the dead letters of
// connectors, and retained messages. queues.h has the jobs. Thread: values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/clients.h"
#include "broker/admin/operations/connectors.h"
#include "broker/admin/operations/decoded.h"

namespace skein::ops {

// --- the bases of every list of stored messages ---

inline constexpr size_t kUsualMessages = 20;
// The most rows of a page of queued messages or jobs.
inline constexpr size_t kMostQueuedRows = 100;

struct MessageQuery {
  SKEIN_REQUEST(MessageQuery);
  SKEIN_FIELD(std::string, cursor, "`next` of the page before.");
  SKEIN_FIELD(std::optional<std::string>, publisher, "Only messages of this client id.");
  SKEIN_FIELD(bool, whole, "Whole payloads. A page then ends after about 1 MiB.");
};

struct QueueQuery : MessageQuery {
  SKEIN_REQUEST(QueueQuery);
  SKEIN_FIELD(std::optional<std::string>, filter, "Only topics that match this topic filter.");
  SKEIN_FIELD(std::optional<std::string>, id, "Only the message with this id.");
  SKEIN_INHERIT(MessageQuery);
};

struct StoredMessage {
  SKEIN_OBJECT(StoredMessage);
  SKEIN_FIELD(Nullable<std::string>, topic,
              "null only in a client's queue: the client has the message, and only its handshake "
              "is not over.",
              {.holds = Holds::kTopic});
  SKEIN_FIELD(Nullable<std::string>, client_id,
              "Of its publisher. null: the broker has not recorded it.",
              {.holds = Holds::kClientId});
  SKEIN_FIELD(Nullable<uint64_t>, payload_bytes);
  SKEIN_FIELD(Nullable<std::string>, payload_base64, "The first 1,024 bytes, unless `whole`.");
  SKEIN_FIELD(std::optional<DecodedPayload>, decoded, "If its topic has a format.");
};

struct MessagePage {
  SKEIN_OBJECT(MessagePage);
  SKEIN_FIELD(Nullable<std::string>, next,
              "The cursor of the next page; null: this is the last one. A short or empty page may "
              "have a next one.");
  SKEIN_FIELD(std::optional<bool>, unknown_publishers,
              "true: `publisher` has left out messages whose publisher is not recorded.");
};

// A base of the parameters that replay or drop dead letters.
struct LetterChoice {
  SKEIN_REQUEST(LetterChoice);
  SKEIN_FIELD(std::optional<std::string>, id, "Only the dead letter with this id.");
};

inline constexpr char kAboutTotal[] = "Of the whole list, whatever the parameters select.";

// --- the queue of a client or a connector ---

struct QueuedMessage : StoredMessage {
  SKEIN_OBJECT(QueuedMessage);
  SKEIN_FIELD(Nullable<std::string>, id,
              "Names the message in a withdrawal and in its receipt. null: it is not stored.");
  SKEIN_INHERIT(StoredMessage);
  SKEIN_FIELD(uint8_t, qos, "", kZeroToTwo);
  SKEIN_FIELD(bool, retain);
  SKEIN_FIELD(Nullable<uint16_t>, packet_id, "null: it has not been sent.");
  SKEIN_FIELD(Nullable<std::string>, correlation_base64, "The Correlation Data.");
  SKEIN_FIELD(Nullable<Time>, received_at);
  SKEIN_FIELD(Nullable<Time>, due_at, "When a rule's delay ends. null in other queues.");
  SKEIN_FIELD(Nullable<Time>, expires_at);
};

struct Queue : MessagePage {
  SKEIN_OBJECT(Queue);
  SKEIN_FIELD(std::vector<QueuedMessage>, messages);
  SKEIN_FIELD(uint64_t, total, kAboutTotal);
  SKEIN_INHERIT(MessagePage);
};

struct SessionQueueQuery : QueueQuery {
  SKEIN_REQUEST(SessionQueueQuery);
  SKEIN_FIELD_OR(size_t, limit, kUsualMessages, "At most 100 are given.",
                 {.least = 1, .most = kMostRows});
  SKEIN_FIELD(std::optional<std::string>, after, "The id of a message. The list begins behind it.");
  SKEIN_INHERIT(QueueQuery);
};

struct ListQueuedMessages : Operation {
  SKEIN_OPERATION(ListQueuedMessages, .method = "GET", .path = "/api/v1/clients/{client_id}/queue",
                  .tag = "clients", .summary = "The messages in its queue",
                  .statuses = {{404}, {409, "The session's node is too old for a parameter."}});
  struct Parameters : OfClient, SessionQueueQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_INHERIT(OfClient, SessionQueueQuery);
  };
  using Nodes = PartsOf<Queue>;
  using Answer = Queue;
};

struct ListConnectorMessages : Operation {
  SKEIN_OPERATION(ListConnectorMessages, .method = "GET", .path = "/api/v1/connectors/{name}/queue",
                  .tag = "connectors", .summary = "The messages in its queue",
                  .statuses = {{404}, {409, "The connector's node is too old for a parameter."}});
  struct Parameters : OfConnector, SessionQueueQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_INHERIT(OfConnector, SessionQueueQuery);
  };
  using Answer = Queue;
};

inline constexpr char kWrongMessageId[] = "id: the id of a message, as the client's queue lists it";

struct WithdrawalQuery {
  SKEIN_REQUEST(WithdrawalQuery);
  SKEIN_FIELD(std::string, id, "The id of the message, as the queue lists it.",
              {.required = true, .problem = kWrongMessageId});
  SKEIN_FIELD(bool, force,
              "Also ends a message that was sent into a connection that has ended, or given to a "
              "rule before it restarted, and not again since. The client may have that message, "
              "and the rule may have published it.");
};

struct Withdrawn {
  SKEIN_OBJECT(Withdrawn);
  SKEIN_FIELD(bool, withdrawn);
};

inline constexpr HttpStatus kNotWaiting = {409,
                                           "The message has been sent, or is not in the queue."};

struct WithdrawMessage : Operation {
  SKEIN_OPERATION(
      WithdrawMessage, .method = "DELETE", .path = "/api/v1/clients/{client_id}/queue",
      .role = Role::kOperate, .tag = "clients", .summary = "Withdraw a message",
      .description = "Removes a waiting message, job or dead letter from the queue of a session.",
      .statuses = {{404}, kNotWaiting});
  struct Parameters : OfClient, WithdrawalQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_INHERIT(OfClient, WithdrawalQuery);
  };
  using Nodes = PartsOf<Withdrawn>;
  using Answer = Withdrawn;
};

struct WithdrawConnectorMessage : Operation {
  SKEIN_OPERATION(WithdrawConnectorMessage, .method = "DELETE",
                  .path = "/api/v1/connectors/{name}/queue", .role = Role::kOperate,
                  .tag = "connectors", .summary = "Withdraw a message from its queue",
                  .description =
                      "Removes a message that waits, for example for a rule's delay or for the end "
                      "of its pause.",
                  .statuses = {{404}, kNotWaiting});
  struct Parameters : OfConnector, WithdrawalQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_INHERIT(OfConnector, WithdrawalQuery);
  };
  using Answer = Withdrawn;
};

// --- the dead letters of a connector or a rule ---

inline constexpr auto kLetterDirections = std::to_array<std::string_view>({"in", "out"});

struct DeadLetter : StoredMessage {
  SKEIN_OBJECT(DeadLetter);
  SKEIN_FIELD(std::string, id, "The connector's id of the message. Several letters may share it.");
  SKEIN_FIELD(std::optional<std::string>, letter_id,
              "Of this letter alone. The parameter `id` takes either, and finds this one faster.");
  SKEIN_FIELD(std::string, direction, "", {.one_of = kLetterDirections});
  SKEIN_INHERIT(StoredMessage);
  SKEIN_FIELD(std::string, reason);
  SKEIN_FIELD(Nullable<Time>, refused_at);
};

struct DeadLetters : MessagePage {
  SKEIN_OBJECT(DeadLetters);
  SKEIN_FIELD(std::vector<DeadLetter>, messages);
  SKEIN_FIELD(uint64_t, total, kAboutTotal);
  SKEIN_INHERIT(MessagePage);
};

struct ListDeadLetters : Operation {
  SKEIN_OPERATION(ListDeadLetters, .method = "GET", .path = "/api/v1/connectors/{name}/dead",
                  .tag = "connectors", .summary = "Its dead letters, the oldest first",
                  .statuses = {{404}, {409, "The connector's node is too old for a parameter."}});
  struct Parameters : OfConnector, QueueQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD_OR(size_t, limit, kUsualMessages, "Rows of a page.",
                   {.least = 1, .most = kMostRows});
    SKEIN_INHERIT(OfConnector, QueueQuery);
  };
  using Nodes = PartsOf<DeadLetters>;
  using Answer = DeadLetters;
};

struct DeadLetterOperation : Operation {
  struct Parameters : OfConnector, LetterChoice {
    SKEIN_REQUEST(Parameters);
    SKEIN_INHERIT(OfConnector, LetterChoice);
  };
  using Nodes = PartsOf<ConnectorOrder>;
  using Answer = ConnectorOrder;
};

struct ReplayDeadLetters : DeadLetterOperation {
  SKEIN_OPERATION(ReplayDeadLetters, .method = "POST",
                  .path = "/api/v1/connectors/{name}/dead/replay", .role = Role::kOperate,
                  .tag = "connectors",
                  .summary = "Put its dead letters, or one, at the end of its queue",
                  .statuses = {{404}, {409}});
};

struct DeleteDeadLetters : DeadLetterOperation {
  SKEIN_OPERATION(DeleteDeadLetters, .method = "DELETE", .path = "/api/v1/connectors/{name}/dead",
                  .role = Role::kAdmin, .tag = "connectors",
                  .summary = "Drop its dead letters, or one", .statuses = {{404}, {409}});
};

// --- retained messages ---

inline constexpr char kFilterIsNeeded[] = "filter: a topic filter is needed, as plant/+/temp";

struct OfRetained {
  SKEIN_REQUEST(OfRetained);
  SKEIN_FIELD(std::string, filter, "A topic filter.",
              {.required = true, .problem = kFilterIsNeeded});
};

struct RetainedMessage : StoredMessage {
  SKEIN_OBJECT(RetainedMessage);
  SKEIN_INHERIT(StoredMessage);
  SKEIN_FIELD(uint8_t, qos, "", kZeroToTwo);
  SKEIN_FIELD(Nullable<Time>, stored_at);
  SKEIN_FIELD(Nullable<Time>, expires_at);
};

struct Retained : MessagePage {
  SKEIN_OBJECT(Retained);
  SKEIN_FIELD(std::vector<RetainedMessage>, messages);
  SKEIN_INHERIT(MessagePage);
};

struct ListRetained : Operation {
  SKEIN_OPERATION(ListRetained, .method = "GET", .path = "/api/v1/retained", .tag = "messages",
                  .summary = "Retained messages", .description = "Every node has them all.");
  struct Parameters : OfRetained, MessageQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD_OR(size_t, limit, kDefaultRows, "Rows of a page.", {.least = 1, .most = kMostRows});
    SKEIN_INHERIT(OfRetained, MessageQuery);
  };
  using Answer = Retained;
};

struct Removed {
  SKEIN_OBJECT(Removed);
  SKEIN_FIELD(uint64_t, deleted);
  SKEIN_FIELD(bool, more, "Ask again: one request removes 5000.");
};

struct DeleteRetained : Operation {
  SKEIN_OPERATION(DeleteRetained, .method = "DELETE", .path = "/api/v1/retained",
                  .role = Role::kOperate, .tag = "messages", .summary = "Remove retained messages",
                  .description =
                      "As a client does that publishes an empty retained message: subscribers are "
                      "sent it, and every node forgets.");
  using Parameters = OfRetained;
  using Answer = Removed;
};

}  // namespace skein::ops
