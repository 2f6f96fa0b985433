// The operations that follow one publish through the queues of a fleet. Thread: values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/admin/operations/common.h"

namespace skein::ops {

inline constexpr char kAboutPublishId[] =
    "The id of the publish, which is its Correlation Data as a text.";

struct PendingQuery {
  SKEIN_REQUEST(PendingQuery);
  SKEIN_FIELD(std::string, id, kAboutPublishId);
  SKEIN_FIELD(
      std::string, filter,
      "Only topics that match this topic filter. It or `id` is needed. Without a filter, or with "
      "one that ends in #, `id` selects what an operator or an HTTP caller has published; a list "
      "adds requests with a Response Topic. To withdraw by `id` in a tenant's topics, give that "
      "tenant's `prefix`, or a filter inside the tenant.");
  SKEIN_FIELD(std::string, prefix, "Only clients whose id begins so.");
  SKEIN_FIELD(std::string, cursor, "`next` of the page before.");
  SKEIN_FIELD(bool, all_queues,
              "Also in the queues and dead letters of connectors, rules and declared queues.");
  SKEIN_FIELD(Texts, scheduled_by, "Also what these client ids have scheduled, on any topic.");
  SKEIN_FIELD(std::string, scheduled_by_user, "The same for a user.");
};

struct PendingClient {
  SKEIN_OBJECT(PendingClient);
  SKEIN_FIELD(std::string, client_id, "", {.holds = Holds::kClientId});
  SKEIN_FIELD(bool, connected);
  SKEIN_FIELD(bool, sent, "The client has not acknowledged the message, but may have it.");
  SKEIN_FIELD(std::string, message_id, "As the client's queue lists it.");
  SKEIN_FIELD(std::string, topic, "", {.holds = Holds::kTopic});
  SKEIN_FIELD(Nullable<Time>, received_at);
};

struct ScheduledMessage {
  SKEIN_OBJECT(ScheduledMessage);
  SKEIN_FIELD(std::string, topic, "", {.holds = Holds::kTopic});
  SKEIN_FIELD(std::optional<std::string>, id, "By which a later message replaces it.");
  SKEIN_FIELD(Nullable<Time>, due_at);
  SKEIN_FIELD(Nullable<Time>, received_at);
};

struct Pending : Page, FromAllNodes {
  SKEIN_OBJECT(Pending, "The figures are of this page. Add up all pages, also empty ones.");
  SKEIN_FIELD(uint64_t, waiting,
              "Durable clients whose queue holds it unacknowledged. After a withdrawal: those that "
              "were sent it, so that it stays. 0 does not mean that it has arrived: it may have "
              "expired, been dropped, or never been queued.");
  SKEIN_FIELD(uint64_t, offline, "Of those.");
  SKEIN_FIELD(std::optional<Map<uint64_t>>, delayed,
              "Messages that wait in rules with a `delay`, by rule; absent if there are none. "
              "After a withdrawal: those that were due, so that they stay.");
  SKEIN_FIELD(std::optional<uint64_t>, scheduled,
              "Messages that wait for their due time; absent if there are none. After a "
              "withdrawal: those that were being "
              "published, so that they stay.");
  SKEIN_FIELD(uint64_t, withdrawn, "Messages that this request has removed.");
  SKEIN_FIELD(uint64_t, unread,
              "Queues that were left out, since they are moving to another node.");
  SKEIN_FIELD(
      std::optional<std::string>, other_topic,
      "Of a message that may be meant but was left out, since it may be a reply or another "
      "tenant's, or is delayed under another topic. Give its topic as `filter` to select it.",
      {.holds = Holds::kTopic});
  SKEIN_FIELD(std::vector<PendingClient>, clients, "In no order.");
  SKEIN_FIELD(std::optional<std::vector<ScheduledMessage>>, scheduled_messages,
              "In no order; absent if there are none.");
  SKEIN_INHERIT(Page, FromAllNodes);
  SKEIN_FIELD(std::optional<uint64_t>, queued_messages,
              "In the queues of clients; only with `count_messages`.");
  SKEIN_FIELD(std::optional<Map<uint64_t>>, held,
              "Messages in the queues that `all_queues` adds, by the queue's client id; absent if "
              "there are none. After a withdrawal: those that have been sent, so that they stay.");

  // Adds the figures and the scheduled messages of another page, or of another node's part.
  void AddFigures(const Pending& other) {
    waiting += other.waiting;
    offline += other.offline;
    AddScheduled(other.scheduled.value_or(0));
    withdrawn += other.withdrawn;
    unread += other.unread;
    AddScheduledRows(other.scheduled_messages);
    if (other.queued_messages)
      queued_messages = queued_messages.value_or(0) + *other.queued_messages;
    if (other.other_topic) other_topic = other.other_topic;
    AddCounts(other.delayed.value_or(Map<uint64_t>()), &delayed);
    AddCounts(other.held.value_or(Map<uint64_t>()), &held);
  }
  void AddScheduled(uint64_t messages) {
    if (messages > 0) scheduled = scheduled.value_or(0) + messages;
  }
  void AddScheduledRows(const std::optional<std::vector<ScheduledMessage>>& rows) {
    if (!rows) return;
    auto& all = scheduled_messages ? *scheduled_messages : scheduled_messages.emplace();
    all.insert(all.end(), rows->begin(), rows->end());
  }
  static void AddCounts(const auto& counts, std::optional<Map<uint64_t>>* to) {
    for (const auto& [name, messages] : counts)
      (*to ? **to : to->emplace())[name] += messages;
  }
};

struct ListPending : Operation {
  SKEIN_OPERATION(
      ListPending, .method = "GET", .path = "/api/v1/pending", .tag = "messages",
      .summary =
          "Where a publish waits: for its due time, for durable clients, or in delaying rules",
      .description = "For each page, every node reads its queues for about half a second.");
  struct Parameters : PendingQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD_OR(size_t, limit, kDefaultRows,
                   "Rows from each node. 0: only count, with fewer pages.", {.most = kMostRows});
    SKEIN_INHERIT(PendingQuery);
    SKEIN_FIELD(bool, count_messages, "Read whole queues, and count messages instead of clients.");
  };
  using Nodes = PartsOfOwners<Pending>;
  using Answer = Pending;
};

struct WithdrawPending : Operation {
  SKEIN_OPERATION(WithdrawPending, .method = "DELETE", .path = "/api/v1/pending",
                  .role = Role::kOperate, .tag = "messages",
                  .summary = "Withdraw a publish wherever it waits",
                  .description = "Repeat it with `cursor` until `next` is null.");
  struct Parameters : PendingQuery {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(bool, force, "Also from offline clients that were sent it, and may have it.");
    SKEIN_INHERIT(PendingQuery);
  };
  using Nodes = PartsOfOwners<Pending>;
  using Answer = Pending;
};

struct ReceiptsOfNode {
  SKEIN_OBJECT(ReceiptsOfNode);
  SKEIN_FIELD(std::string, node);
  SKEIN_FIELD(uint64_t, count_id, "It changes when the node's count begins anew.");
  SKEIN_FIELD(Map<uint64_t>, outcomes, "Receipts by their outcome.");
};

struct ReceiptCounts : FromAllNodes {
  SKEIN_OBJECT(ReceiptCounts);
  SKEIN_FIELD(std::vector<ReceiptsOfNode>, nodes);
  SKEIN_INHERIT(FromAllNodes);
};

struct CountReceipts : Operation {
  SKEIN_OPERATION(CountReceipts, .method = "GET", .path = "/api/v1/receipt-counts",
                  .role = Role::kOperate, .tag = "messages",
                  .summary = "Count the receipts of a publish",
                  .description =
                      "The first request begins the count on all nodes, so make it before the "
                      "publish. The count ends 15 to 30 s after the last request.",
                  .statuses = {{429, "Sixteen other filters or publishes are being followed."}});
  struct Parameters {
    SKEIN_REQUEST(Parameters);
    SKEIN_FIELD(std::string, id, kAboutPublishId, {.required = true});
    SKEIN_FIELD(std::string, topic, "Of the publish.", {.required = true});
  };
  using Nodes = PartsOfOwners<ReceiptCounts>;
  using Answer = ReceiptCounts;
};

}  // namespace skein::ops
