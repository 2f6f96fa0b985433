// Counts, lists and withdraws a publish in all queues, and counts its receipts.
//
// Purpose: for one page, each node scans its shards in turn. The cursor has the place of each node
// that is not through. Thread: any of the API's. Limits: kPendingPageMs of scanning for a page.
#include "broker/admin/operations/pending.h"

#include <utility>

#include "broker/admin/stored/message_walk.h"
#include "broker/admin/stored/routes.h"
#include "broker/admin/stored/stored_messages.h"
#include "broker/admin/traces/traces.h"
#include "broker/base/steady_now.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::admin {
namespace {

constexpr TimeMs kPendingPageMs = 500;
// In a cursor, "NODE" has the shard and the slot, and "NODE@" the sequence.
constexpr char kSequenceMark[] = "@";

void AddPendingReport(inspect::PendingReport report, ops::Pending* page) {
  page->waiting += report.clients;
  page->offline += report.offline;
  page->withdrawn += report.withdrawn;
  page->unread += report.unread;
  if (page->queued_messages) *page->queued_messages += report.messages;
  ops::Pending::AddCounts(report.delayed, &page->delayed);
  ops::Pending::AddCounts(report.held, &page->held);
  if (!report.other_topic.empty()) page->other_topic = std::move(report.other_topic);
  page->AddScheduled(report.scheduled);
  std::vector<ops::ScheduledMessage> scheduled;
  for (inspect::ScheduledRow& row : report.scheduled_rows) {
    scheduled.push_back({std::move(row.topic), ops::UnlessEmpty(std::move(row.id)),
                         ops::TimeOrNull(row.due_at), ops::TimeOrNull(row.received_at)});
  }
  page->AddScheduledRows(ops::UnlessEmpty(std::move(scheduled)));
  for (inspect::PendingRow& row : report.rows) {
    page->clients.push_back({std::move(row.client_id), row.connected, row.sent,
                             std::move(row.message_id), std::move(row.topic),
                             ops::TimeOrNull(row.received_at)});
  }
}

// query: has what the operation adds to `asked`.
Result<ops::Pending> ScanOwnQueues(const ApiOptions& api, const ops::PendingQuery& asked,
                                   inspect::PendingQuery query) {
  if (asked.id.empty() && asked.filter.empty())
    return Fail(400, "id or filter: the id of a publish, or a topic filter, is needed");
  if (!asked.filter.empty())
    RETURN_IF_ERROR(CheckMessageFilter(asked.filter, "filter: a topic filter, as plant/+/temp"));
  auto places = AfterOf(asked.cursor);
  if (!places.ok()) return Fail(400, "cursor: not one of this API's");
  const std::string& node = api.node_name();
  ops::Pending page;
  if (query.counts_messages) page.queued_messages = 0;
  if (api.stored == nullptr || (!places->empty() && !places->contains(node))) return page;
  query.id = asked.id;
  query.filter = asked.filter;
  query.id_prefix = asked.prefix;
  query.all_queues = asked.all_queues;
  query.scheduling_clients = asked.scheduled_by;
  query.scheduling_user = asked.scheduled_by_user;
  query.from = {static_cast<uint32_t>((*places)[node]), (*places)[node + kSequenceMark]};
  uint64_t shard = (*places)[node] >> 32;
  const size_t limit = query.rows;
  const TimeMs end = SteadyNow() + kPendingPageMs;
  while ((query.patience_ms = end - SteadyNow()) > 0 && (limit == 0 || query.rows > 0)) {
    absl::StatusOr<inspect::PendingReport> report = api.stored->ScanPending(shard, query);
    if (absl::IsNotFound(report.status())) return page;
    if (!report.ok()) return report.status();
    const std::optional<inspect::PendingPlace> next = report->next;
    query.rows -= report->rows.size() + report->scheduled_rows.size();
    query.from = next.value_or(inspect::PendingPlace());
    AddPendingReport(*std::move(report), &page);
    if (next) break;
    ++shard;
  }
  page.next = AfterText(
      {{node, shard << 32 | query.from.slot}, {node + kSequenceMark, query.from.sequence}});
  return page;
}

Result<ops::Pending> ListOwnPending(const ApiOptions& api, const Call<ops::ListPending>& call) {
  return ScanOwnQueues(
      api, call.parameters,
      {.rows = call.parameters.limit, .counts_messages = call.parameters.count_messages});
}

Result<ops::Pending> WithdrawOwnPending(const ApiOptions& api,
                                        const Call<ops::WithdrawPending>& call) {
  return ScanOwnQueues(api, call.parameters, {.withdraws = true, .force = call.parameters.force});
}

template <class Op, auto kPart>
Result<ops::Pending> MergePending(const ApiOptions& api, const Call<Op>& call) {
  const Result<ops::Pending> mine = kPart(api, call);
  if (!mine.has_value()) return mine;
  auto parts = GatherParts(api, call, mine, kLongPatienceMs);
  parts.CountFailuresAsSilent();
  ops::Pending all;
  for (const auto& each : parts.answers) {
    if (!each.value) continue;
    all.AddFigures(*each.value);
    if (each.value->next) all.next = (all.next ? *all.next + "," : "") + *each.value->next;
  }
  all.clients = parts.TakeRows(&ops::Pending::clients);
  all.silent_nodes = parts.silent;
  return all;
}

Result<ops::ReceiptCounts> CountOwnReceipts(const ApiOptions& api,
                                            const Call<ops::CountReceipts>& call) {
  const std::string filter = std::string(shard::receipts::kTopicRoot) + "#";
  const absl::StatusOr<trace::FeedPage> page = api.traces->ReadFeed(
      filter, std::nullopt,
      shard::receipts::MarksOfReceipts(call.parameters.topic, call.parameters.id));
  if (absl::IsResourceExhausted(page.status()))
    return Fail(429, std::string(page.status().message()));
  if (!page.ok()) return page.status();
  ops::ReceiptCounts part;
  part.nodes = {{api.node_name(), page->last >> 16, page->counts}};
  return part;
}

Result<ops::ReceiptCounts> MergeReceiptCounts(const ApiOptions& /*api*/,
                                              const Call<ops::CountReceipts>& /*call*/,
                                              PartsFor<ops::CountReceipts> parts) {
  parts.CountFailuresAsSilent();
  ops::ReceiptCounts all;
  all.nodes = parts.TakeRows(&ops::ReceiptCounts::nodes);
  all.silent_nodes = parts.silent;
  return all;
}

}  // namespace

void AddPendingRoutes(const ApiOptions& api, Router* router) {
  router->Add<ops::ListPending>(&api, ListOwnPending,
                                MergePending<ops::ListPending, ListOwnPending>);
  router->Add<ops::WithdrawPending>(&api, WithdrawOwnPending,
                                    MergePending<ops::WithdrawPending, WithdrawOwnPending>);
  router->Add<ops::CountReceipts>(&api, CountOwnReceipts, MergeReceiptCounts);
}

}  // namespace skein::admin
