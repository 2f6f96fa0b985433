#include "broker/shard/inspect/scheduled_scans.h"

#include <algorithm>
#include <string>
#include <utility>

#include "broker/mqtt/client_codec.h"
#include "broker/shard/inspect/pending_selection.h"

namespace skein::shard::inspect {
namespace {

bool HasScheduled(const mqtt::Origin& publisher, const PendingQuery& query) {
  return (!publisher.user_name.empty() && publisher.user_name == query.scheduling_user) ||
         (publisher.known() &&
          std::ranges::count(query.scheduling_clients, publisher.client_id) > 0);
}

}  // namespace

Question::Left ScheduledScans::Step(const PendingQuery& query,
                                    const std::shared_ptr<PendingReport>& report) {
  scans_.remove_if([](const Scan& each) { return each.report.use_count() == 1; });
  auto scan = std::ranges::find(scans_, report, &Scan::report);
  if (scan == scans_.end())
    scan = scans_.emplace(scan, query, report, env_.now + query.patience_ms);
  if (scan->cursor.reading()) return Question::Left::kWaits;
  const bool goes_on = (env_.now < scan->until || !scan->begun) && !IsFull(*scan);
  if ((goes_on && ReadNext(&*scan)) || scan->lsn > journal_.durable())
    return Question::Left::kWaits;
  if (scan->partition < env_.options.partitions)
    report->next = {scan->partition, scan->cursor.next()};
  scans_.erase(scan);
  return Question::Left::kNothing;
}

bool ScheduledScans::ReadNext(Scan* scan) {
  scan->begun = true;
  for (; scan->partition < env_.options.partitions; ++scan->partition, scan->cursor.Seek(0)) {
    const std::shared_ptr<schedule::Table> table = schedule_.Find(scan->partition);
    if (table == nullptr || table->waiting.by_rank().empty()) continue;
    if (cluster_.IsServedHere(scan->partition)) {
      pages_.Read(table->envelopes(), table->written, &scan->cursor, scan);
      return true;
    }
    ++scan->report->unread;
  }
  return false;
}

void ScheduledScans::TakePages() {
  while (const auto read = pages_.Take())
    OnPage(read->purpose, read->page);
}

void ScheduledScans::OnPage(Scan* scan, const session::QueuePage& page) {
  const std::shared_ptr<schedule::Table> table = schedule_.Find(scan->partition);
  const bool served = table != nullptr && cluster_.IsServedHere(scan->partition);
  for (size_t i = 0; served && i < page.entries.size(); ++i) {
    if (IsFull(*scan)) return scan->cursor.Seek(page.entries[i].sequence);
    Examine(scan, table.get(), page.entries[i]);
  }
  if (served && !page.end) return;
  scan->report->unread += served ? 0 : 1;
  ++scan->partition;
  scan->cursor.Seek(0);
}

void ScheduledScans::Examine(Scan* scan, schedule::Table* table,
                             const session::StoredDelivery& entry) {
  const PendingQuery& query = scan->query;
  PendingReport& report = *scan->report;
  const std::optional<uint64_t> rank = table->waiting.RankOf(entry.sequence);
  const schedule::Contents contents = schedule::Open(*entry.message);
  const std::string_view topic = contents.message.topic;
  const bool has_id = query.id.empty() || query.id == contents.id ||
                      query.id == mqtt::PropertiesOf(*entry.message).correlation_data;
  const bool in_scope = MatchesFilter(topic, query) || HasScheduled(entry.message->origin(), query);
  if (!rank || !has_id || !in_scope || !IsDelayedForPrefix(env_, topic, query)) return;
  if (query.withdraws && !query.id.empty() && !IsInTenantOfQuery(env_, topic, query)) {
    report.other_topic = topic;
  } else if (query.withdraws && !table->publishing.contains(*rank)) {
    schedule_.Remove(table, *rank);
    env_.stats.messages_withdrawn.Add();
    ++report.withdrawn;
    scan->lsn = journal_.last();
  } else {
    ++report.scheduled;
    if (query.rows == 0) return;
    report.scheduled_rows.push_back(
        {std::string(topic), std::string(contents.id), contents.due, entry.message->received_at()});
  }
}

}  // namespace skein::shard::inspect
