#include "broker/shard/schedule/schedule.h"

#include <algorithm>
#include <string>
#include <vector>

#include "broker/access/tenants/names.h"
#include "skein/entries/v1/entries.pb.h"

namespace skein::shard::schedule {

using session::PartitionId;

Table& Schedule::TableOf(PartitionId partition) {
  // An earlier owner's clock may have been ahead.
  constexpr TimeMs kDoubtMs = 60'000;
  std::shared_ptr<Table>& table = tables_[partition];
  if (table == nullptr) {
    table = std::make_shared<Table>(&room_, partition);
    table->in_doubt_until = env_.now + kDoubtMs;
  }
  return *table;
}

void Schedule::Add(const mqtt::MessagePtr& envelope, const DedupId& dedup, Gate* gate) {
  const Contents contents = Open(*envelope);
  const std::string_view topic = contents.message.topic;
  const PartitionId partition = PartitionOfTopic(topic, env_.options.partitions);
  SKEIN_CHECK(journal_.MayWrite(partition)) << partition;
  if (dedup.repeated && window_.Has(dedup.id, partition)) {
    gate->lsn = journal_.last();
    return;
  }
  std::string holder = env_.tenants.HolderOfTopic(topic);
  if (holder.empty())
    holder = tenants::HolderOf(envelope->origin().client_id, envelope->origin().user_name);
  Table& table = TableOf(partition);
  const uint64_t number =
      contents.id.empty() ? journal_.NewKeyNumber() : NumberOfId(topic, contents.id);
  if (journal_.disk_full()) return Refuse(*envelope, LimitHit::kReserveBytes, gate);
  // A refusal would stop all that is behind it in its outbox.
  if (const auto limit =
          contents.acknowledged ? std::nullopt : Judge(table, number, holder, envelope->cost()))
    return Refuse(*envelope, *limit, gate);

  if (const std::optional<uint64_t> earlier = table.waiting.RankOf(number)) {
    if (!table.publishing.contains(*earlier)) env_.stats.scheduled_replaced.Add();
    table.waiting.Remove(*earlier);
  }
  const uint64_t rank = table.waiting.NextRankAt(std::max(contents.due, env_.now + 1));
  table.waiting.Add(rank, number, holder, envelope->cost());
  entries::v1::ScheduledTime time;
  time.set_rank(rank);
  time.set_cost(envelope->cost());
  time.set_holder(holder);
  if (dedup.id != 0) window_.Remember(dedup.id, partition);
  const std::string key = EntryKeyOf(number);
  journal_.Append({partition},
                  session::PutEntry{EntryKind::kScheduledTime, key, time.SerializeAsString()});
  gate->lsn = table.written =
      journal_.Append({partition}, session::PutEntry{EntryKind::kScheduled, key, {}, envelope});
  next_due = std::min(next_due, Timetable::DueOf(rank));
  env_.stats.scheduled_accepted.Add();
  UpdateGauges();
}

// A replacement needs room only for what it adds.
std::optional<LimitHit> Schedule::Judge(const Table& table, uint64_t number,
                                        std::string_view holder, uint64_t cost) {
  const std::optional<uint64_t> rank = table.waiting.RankOf(number);
  const Timetable::Waiting* const earlier = rank ? &table.waiting.by_rank().at(*rank) : nullptr;
  if (earlier == nullptr || earlier->account->holder != holder)
    return room_.Judge(holder, {1, cost});
  return room_.Judge(holder, {0, cost - std::min(cost, earlier->cost)});
}

void Schedule::Refuse(const mqtt::Message& envelope, LimitHit limit, Gate* gate) {
  gate->refused = true;
  const DropReason reason =
      limit == LimitHit::kReserveBytes ? DropReason::kDiskFull : DropReason::kScheduleFull;
  env_.stats.Drop(reason);
  env_.stats.Hit(limit);
  const mqtt::Origin publisher = envelope.origin();
  const std::string_view topic = Open(envelope).message.topic;
  if (publisher.known()) {
    diagnostics_.NoteDenial(nullptr, {ProblemKind::kPublishDenied, publisher.client_id,
                                      publisher.user_name, topic, DropText(reason)});
  }
  if (!env_.client_log.Admits(ClientLog::Kind::kQueue,
                              {{}, publisher.user_name, publisher.client_id}, env_.now))
    return;
  env_.Log(LogLevel::kWarn, "schedule.refused",
           {{"client_id", publisher.client_id},
            {"topic", topic},
            {"limit", kLimitNames.at(static_cast<size_t>(limit))}});
}

void Schedule::Remove(Table* table, uint64_t rank) {
  const std::string key = EntryKeyOf(table->waiting.by_rank().at(rank).number);
  table->waiting.Remove(rank);
  for (const EntryKind kind : {EntryKind::kScheduledTime, EntryKind::kScheduled})
    journal_.Append({table->partition}, session::EraseEntry{kind, key});
  UpdateGauges();
}

uint64_t Schedule::RemoveOfHolder(std::string_view holder, uint64_t most) {
  const Room::Account* const account = room_.Find(holder);
  const uint64_t had = account == nullptr ? 0 : account->held.messages;
  uint64_t left = std::min(had, most);
  ForEach([&](const std::shared_ptr<Table>& table) {
    if (left == 0 || !cluster_.IsServedHere(table->partition)) return;
    std::vector<uint64_t> ranks;
    for (const auto& [rank, waiting] : table->waiting.by_rank()) {
      if (waiting.account == account && ranks.size() < left) ranks.push_back(rank);
    }
    left -= ranks.size();
    for (const uint64_t rank : ranks)
      Remove(table.get(), rank);
  });
  return had;
}

void Schedule::UpdateGauges() const {
  env_.stats.scheduled_messages.Set(static_cast<int64_t>(room_.held().messages));
  env_.stats.scheduled_bytes.Set(static_cast<int64_t>(room_.held().bytes));
}

void Schedule::RestoreStoredEntry(PartitionId partition, const session::StoredEntry& stored) {
  if (stored.name.kind != EntryKind::kScheduledTime) return;
  entries::v1::ScheduledTime time;
  SKEIN_CHECK(time.ParseFromString(stored.value))
      << "a scheduled message of partition " << partition << " cannot be read";
  const uint64_t number = BigEndianOf(stored.name.key);
  if (number < kFirstNumberOfId) journal_.SkipKeyNumbers(number);
  TableOf(partition).waiting.Add(time.rank(), number, time.holder(), time.cost());
  quota_.budgets.InheritFor(time.holder());
  if (tenants::Seat* const seat = env_.tenants.OfClient(time.holder()))
    seat->inherited_bytes += time.cost();
  next_due = std::min(next_due, Timetable::DueOf(time.rank()));
  UpdateGauges();
}

}  // namespace skein::shard::schedule
