#include "broker/shard/publish/due_messages.h"

#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "broker/base/hash.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/due.h"
#include "broker/shard/publish/origins.h"

namespace skein::shard::publish {
namespace {

using schedule::Timetable;

constexpr size_t kDuePageMessages = 128;
// A trickle is read in batches, and what has no event of its own is polled.
constexpr TimeMs kDueBatchMs = 10;
constexpr TimeMs kDuePollMs = 100;

}  // namespace

// The partition has to stay quiet until the hand-over asks again.
bool DueMessages::DelaysHandover(session::PartitionId partition) {
  constexpr TimeMs kPauseMs = 1'500;
  const std::shared_ptr<Table> table = schedule_.Find(partition);
  if (table == nullptr || !IsBusy(*table)) return false;
  table->paused_until = env_.now + kPauseMs;
  return true;
}

bool DueMessages::HasRoom() const {
  return under_way_->messages < kMostUnderWay && under_way_->bytes < kMostBytesUnderWay;
}

TimeMs DueMessages::ReadyAt(Table* table) const {
  if (table->read.reading()) return kNever;
  if (table->retry_at <= env_.now) {
    if (IsBusy(*table)) return kNever;
    table->next_rank = 0;
    table->blocked.clear();
    table->retry_at = kNever;
  }
  const auto next = table->waiting.by_rank().lower_bound(table->next_rank);
  if (next == table->waiting.by_rank().end()) return table->retry_at;
  const bool may_publish = cluster_.IsServedHere(table->partition) && env_.trusts_clock &&
                           (!cluster_.clustered() || cluster_.MayPromise(env_.now));
  const TimeMs allowed_at = may_publish ? table->paused_until : env_.now + kDuePollMs;
  return std::min(table->retry_at, std::max(Timetable::DueOf(next->first), allowed_at));
}

void DueMessages::Run() {
  std::vector<std::pair<uint64_t, std::shared_ptr<Table>>>
      ready;  // with the newest rank that is due
  TimeMs next = kNever;
  schedule_.ForEach([&](const std::shared_ptr<Table>& table) {
    if (const TimeMs at = ReadyAt(table.get()); at > env_.now) {
      next = std::min(next, at);
    } else {
      const auto later = table->waiting.by_rank().lower_bound(Timetable::FirstRankAt(env_.now + 1));
      ready.emplace_back(std::prev(later)->first, table);
    }
  });
  std::ranges::stable_sort(ready, std::greater<>(), [](const auto& each) { return each.first; });
  for (const auto& [rank, table] : ready) {
    if (HasRoom()) Read(table);
  }
  // A partition that leaves gives its room back without an answer.
  if (!ready.empty()) next = std::min(next, env_.now + kDuePollMs);
  schedule_.next_due = std::max(next, env_.now + kDueBatchMs);
  schedule_.UpdateGauges();
}

void DueMessages::Read(const std::shared_ptr<Table>& table) {
  const auto slice = std::make_shared<Slice>(table, under_way_);
  const Timetable::ByRank& waiting = table->waiting.by_rank();
  session::StreamRange range;
  for (auto next = waiting.lower_bound(table->next_rank);
       next != waiting.end() && Timetable::DueOf(next->first) <= env_.now &&
       slice->ranks.size() < kDuePageMessages && HasRoom();
       ++next) {
    table->next_rank = next->first + 1;
    range.only.push_back(next->second.number);
    slice->ranks.push_back(next->first);
    slice->bytes += next->second.cost;
    ++under_way_->messages;
    under_way_->bytes += next->second.cost;
  }
  pages_.Read(table->envelopes(), table->written, &table->read, slice, std::move(range));
}

void DueMessages::TakePages() {
  while (const auto read = pages_.Take()) {
    const std::shared_ptr<Table> table = read->purpose->table.lock();
    schedule_.next_due = 0;
    absl::flat_hash_map<uint64_t, const mqtt::Message*> envelopes;
    for (const session::StoredDelivery& entry : read->page.entries)
      envelopes[entry.sequence] = entry.message.get();
    for (const uint64_t rank : read->purpose->ranks) {
      const auto waiting = table->waiting.by_rank().find(rank);
      // It may have been replaced or withdrawn meanwhile.
      if (waiting == table->waiting.by_rank().end()) continue;
      if (!cluster_.IsServedHere(table->partition)) {
        Block(table.get(), 0);
      } else if (const mqtt::Message* const envelope = envelopes[waiting->second.number]) {
        Publish(table.get(), rank, *envelope, read->purpose);
      } else {  // only a repaired store can lack it
        env_.Log(LogLevel::kError, "schedule.lost", {{"partition", table->partition}});
        schedule_.Remove(table.get(), rank);
      }
    }
  }
}

mqtt::MessagePtr DueMessages::Unseal(const mqtt::Message& envelope, schedule::Contents contents) {
  mqtt::Message::Init& init = contents.message;
  if (env_.tenants.WasDeleted(init.topic, init.received_at)) return {};
  std::string properties;
  mqtt::CopyWithoutUserProperties(init.properties, mqtt::IsDueProperty, &properties);
  init.properties = properties;
  init.received_at = env_.now;
  init.fraction = mqtt::Message::kNotTimed;
  init.publisher = 0;
  const auto late = static_cast<uint32_t>(std::max<TimeMs>(env_.now - contents.due, 0) / 1'000);
  const bool expired = late > 0 && late >= init.expiry_seconds;
  if (init.expiry_seconds != mqtt::Message::kNoExpiry && !expired) init.expiry_seconds -= late;
  const mqtt::Origin publisher = envelope.origin();
  mqtt::MessagePtr message = mqtt::Message::Make(
      init, OriginFor(env_, init.topic, init.retain, publisher.client_id, publisher.user_name),
      envelope.has_large_payload() ? envelope.large_payload() : nullptr);
  if (!expired) return message;
  env_.stats.Drop(DropReason::kExpired);
  if (tracing_.on())
    tracing_.NoteStep(trace::Step::kDropped, *message, {.why = DropText(DropReason::kExpired)});
  if (!receipts_.Covers(*message)) return {};
  return receipts_.Issue({}, *message, receipts::EndingOf(DropReason::kExpired));
}

void DueMessages::Publish(Table* table, uint64_t rank, const mqtt::Message& envelope,
                          const std::shared_ptr<Slice>& slice) {
  const schedule::Contents contents = schedule::Open(envelope);
  const uint64_t topic = StableHash(contents.message.topic);
  if (table->blocked.contains(topic)) return Block(table, topic);
  const mqtt::MessagePtr message = Unseal(envelope, contents);
  if (!message) return schedule_.Remove(table, rank);
  if (quota_.tight) {
    const auto room = dispatcher_.JudgeRoom(message->topic(), message->qos(), message->cost());
    if (room.refused || room.nearly_full) return Block(table, topic);
  }
  Dispatcher::Options options{.from_store = true};
  if (message->qos() == Qos::kExactlyOnce) {
    const uint64_t number = table->waiting.by_rank().at(rank).number;
    options.dedup = {StableHash(EntryKeyOf(rank) + EntryKeyOf(number), topic) | 1,
                     Timetable::DueOf(rank) <= table->in_doubt_until};
  }
  table->publishing.insert(rank);
  const Dispatcher::Outcome outcome =
      dispatcher_.Publish(message, options, [this, slice, rank, topic](bool refused) {
        schedule_.next_due = 0;
        if (const std::shared_ptr<Table> alive = slice->table.lock())
          OnAnswer(alive.get(), rank, topic, refused);
      });
  if (!outcome.matched && !outcome.refused && !message->retain())
    env_.stats.Drop(DropReason::kNoSubscriber);
}

void DueMessages::OnAnswer(Table* table, uint64_t rank, uint64_t topic, bool refused) {
  table->publishing.erase(rank);
  if (!refused) env_.stats.scheduled_published.Add();
  if (!table->waiting.by_rank().contains(rank)) return;
  if (!refused && journal_.MayWrite(table->partition)) return schedule_.Remove(table, rank);
  table->in_doubt_until = std::max(table->in_doubt_until, env_.now);
  Block(table, topic);
}

// Each try reads all blocked messages again, so the more there are, the later it comes.
void DueMessages::Block(Table* table, uint64_t topic) const {
  constexpr TimeMs kMsPerMessage = 10;
  constexpr TimeMs kLongestRetryMs = 30'000;
  table->blocked.insert(topic);
  if (table->retry_at == kNever) table->retry_at = (table->blocked_at = env_.now) + kRetryMs;
  table->retry_at = std::min(table->retry_at + kMsPerMessage, table->blocked_at + kLongestRetryMs);
}

}  // namespace skein::shard::publish
