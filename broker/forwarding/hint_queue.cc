#include "broker/forwarding/hint_queue.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "broker/dispatch/dedup_name.h"

namespace skein::shard {
namespace {

using session::PartitionId;

// No client id has U+0000 in it [MQTT-1.5.4-2].
constexpr std::string_view kPrefix("\0outbox/", 8);

std::string ClientIdOf(PartitionId partition, std::string_view group) {
  return absl::StrCat(std::string(kPrefix), partition, "/", std::string(group));
}

// For whom a queue is.
struct HintTarget {
  PartitionId partition = 0;
  std::string_view group;
};

std::optional<HintTarget> TargetOf(std::string_view client_id, size_t partitions) {
  if (!client_id.starts_with(kPrefix)) return std::nullopt;
  std::string_view name = client_id.substr(kPrefix.size());
  PartitionId partition = 0;
  const auto number = std::from_chars(name.data(), name.data() + name.size(), partition);
  name.remove_prefix(static_cast<size_t>(number.ptr - name.data()));
  if (number.ec != std::errc() || !name.starts_with('/') || partition >= partitions)
    return std::nullopt;
  return HintTarget{partition, name.substr(1)};
}

}  // namespace

bool HintQueue::IsQueue(const session::SessionImage& image) {
  return image.client_id.starts_with(kPrefix);
}

void HintQueue::Restore(const session::SessionImage& image) {
  state_.last_session_number = std::max(state_.last_session_number, image.key.number);
  const std::optional<HintTarget> target = TargetOf(image.client_id, state_.cluster.partitions());
  if (!target) return;
  auto queue = std::make_unique<Queue>();
  queue->partition = target->partition;
  queue->group = target->group;
  queue->key = image.key;
  if (queues_.contains(KeyOf(*queue))) return;
  queue->last_sequence = image.last_sequence;
  queue->read_from = image.first_sequence;
  state_.cluster.NoteStopped(queue->partition);  // what is under way may come back, and goes first
  Queue& added = Add(std::move(queue));
  for (const session::QueuedPayload& payload : image.payloads)
    added.payloads.Add(payload);
  Count(&added, static_cast<int>(image.queued_messages), static_cast<int64_t>(image.queued_bytes));
  if (added.messages == 0) Close(&added);
}

HintQueue::Queue& HintQueue::Add(std::unique_ptr<Queue> queue) {
  queue->id = next_id_++;
  queue->payloads.SetBudget(&budget_);
  if (queue->group.empty()) state_.cluster.partition(queue->partition).hinted = true;
  by_id_[queue->id] = queue.get();
  auto& entry = queues_[KeyOf(*queue)];
  entry = std::move(queue);
  return *entry;
}

HintQueue::Queue& HintQueue::Open(PartitionId partition, std::string_view group) {
  const auto behind = queues_.lower_bound(Key(partition, group, UINT64_MAX, 0));
  if (behind != queues_.begin()) {
    Queue& last = *std::prev(behind)->second;
    if (last.partition == partition && last.group == group &&
        state_.cluster.MayWrite(last.key.partition))
      return last;
  }
  auto queue = std::make_unique<Queue>();
  queue->partition = partition;
  queue->group = group;
  queue->key = {Home(), ++state_.last_session_number};
  state_.Append(queue->key, session::Connected{ClientIdOf(partition, group), UINT32_MAX, 5, {}});
  return Add(std::move(queue));
}

PartitionId HintQueue::Home() const {
  for (PartitionId id = state_.options.id; id < state_.options.partitions;
       id += state_.options.count) {
    // Before a partition is loaded nobody knows which numbers its sessions have.
    if (state_.ports.logs == nullptr || state_.cluster.IsServedHere(id)) return id;
  }
  return kNoPartition;
}

bool HintQueue::IsHome(PartitionId partition) const {
  return std::any_of(queues_.begin(), queues_.end(), [partition](const auto& each) {
    return each.second->key.partition == partition;
  });
}

void HintQueue::Forget(PartitionId home) {
  std::vector<Queue*> gone;
  for (const auto& [key, queue] : queues_) {
    if (queue->key.partition == home) gone.push_back(queue.get());
  }
  for (Queue* const queue : gone) {
    queue->payloads.SetBudget(nullptr);
    Count(queue, -static_cast<int>(queue->messages), -queue->bytes);
    Erase(queue);
  }
}

void HintQueue::Close(Queue* queue) {
  state_.Append(queue->key, session::Ended{});
  Erase(queue);
}

void HintQueue::Erase(Queue* queue) {
  const PartitionId partition = queue->partition;
  const bool plain = queue->group.empty();
  by_id_.erase(queue->id);
  queues_.erase(KeyOf(*queue));
  if (plain) {
    const auto other = queues_.lower_bound(Key(partition, "", 0, 0));
    state_.cluster.partition(partition).hinted = other != queues_.end() &&
                                                 other->second->partition == partition &&
                                                 other->second->group.empty();
    state_.cluster.NoteOpened();
  }
  NoteSince();
}

void HintQueue::NoteSince() {
  TimeMs since = 0;
  for (const auto& [key, queue] : queues_) {
    if (queue->since != 0 && (since == 0 || queue->since < since)) since = queue->since;
  }
  state_.stats.outbox_since.Set(since);
}

HintQueue::Queue* HintQueue::Find(uint64_t id) {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

void HintQueue::Count(Queue* queue, int messages, int64_t bytes) {
  queue->messages += static_cast<uint64_t>(messages);
  queue->bytes += bytes;
  budget_.used += static_cast<uint64_t>(bytes);
  if (messages > 0 && queue->since == 0) {
    queue->since = state_.now;
    NoteSince();
  }
  state_.stats.outbox_messages.Add(messages);
  state_.stats.outbox_bytes.Set(static_cast<int64_t>(budget_.counted()));
}

session::Lsn HintQueue::Put(PartitionId partition, std::string_view group,
                            const mqtt::MessagePtr& message, uint64_t dedup_id) {
  Queue& queue = Open(partition, group);
  const auto ids = SplitDedupId(dedup_id);
  state_.Append(queue.key, session::Enqueued{++queue.last_sequence, message, ids, message->qos(),
                                             message->retain(), 0});
  if (state_.SharedBytes(*message) > 0)
    queue.payloads.Add(session::PayloadOf(queue.last_sequence, *message));
  Count(&queue, 1, static_cast<int64_t>(message->cost()));
  state_.stats.outbox_stored.Add();
  if (state_.tracer.on()) [[unlikely]]
    Trace(queue, *message);
  return state_.last_lsn;
}

std::optional<session::Lsn> HintQueue::Adopt(std::string_view client_id,
                                             std::span<const session::StoredDelivery> messages) {
  if (!CanKeep()) return std::nullopt;
  if (const std::optional<HintTarget> target = TargetOf(client_id, state_.cluster.partitions())) {
    for (const session::StoredDelivery& each : messages)
      Put(target->partition, target->group, each.message, JoinDedupId(each.subscription_ids));
  }
  return state_.last_lsn;
}

void HintQueue::Trace(const Queue& queue, const mqtt::Message& message) {
  trace::Detail detail;
  detail.why = queue.group.empty()
                   ? "durable sessions of a node that cannot be reached want it"
                   : "all members of a shared group are on nodes that cannot be reached";
  detail.qos = message.qos();
  const NodeNumber owner = state_.cluster.OwnerOf(queue.partition);
  if (owner != kNoNode) detail.nodes = {owner};
  state_.tracer.Message(state_.now, trace::Step::kOutbox, message, detail);
}

bool HintQueue::MayGo(Queue* queue) {
  if (!state_.cluster.TakesHeld(queue->partition)) return false;
  if (queue->rewind_to == 0) return true;
  if (!queue->under_way.empty() || queue->page_waits || state_.now < queue->rests_until)
    return false;
  queue->read_from = std::exchange(queue->rewind_to, 0);
  queue->page.clear();
  return true;
}

bool HintQueue::Next(Hint* hint) {
  std::vector<Queue*> empty;
  bool found = false;
  const Queue* older = nullptr;
  for (auto& [key, queue] : queues_) {
    const Queue* const before = std::exchange(older, queue.get());
    const bool waits =
        before != nullptr && before->partition == queue->partition && before->group == queue->group;
    if (waits || !MayGo(queue.get())) continue;
    found = Take(queue.get(), hint);
    if (found) break;
    if (queue->messages == 0) empty.push_back(queue.get());  // all that was left has expired
  }
  for (Queue* const queue : empty)
    Close(queue);
  return found;
}

bool HintQueue::Take(Queue* queue, Hint* hint) {
  if (queue->under_way.size() >= kWindow) return false;
  DropExpired(queue);
  if (queue->page.empty()) {
    Fetch(queue);
    return false;
  }
  // A large payload crosses the link once for each partition; not for all of them at once.
  if (queue->page.front().message->has_large_payload() &&
      state_.forwarded_bytes > state_.limits.max_waiting_bytes / 2)
    return false;
  session::StoredDelivery entry = std::move(queue->page.front());
  queue->page.pop_front();
  queue->read_from = entry.sequence + 1;
  queue->under_way.push_back({entry.sequence, entry.message->cost()});
  hint->partition = queue->partition;
  hint->group = queue->group;
  hint->message = std::move(entry.message);
  hint->dedup.id = JoinDedupId(entry.subscription_ids);
  hint->dedup.repeated = hint->dedup.id != 0;
  hint->ticket = {queue->id, entry.sequence};
  return true;
}

void HintQueue::DropExpired(Queue* queue) {
  while (!queue->page.empty() && queue->page.front().message->expired(state_.now)) {
    const session::StoredDelivery& entry = queue->page.front();
    state_.stats.Drop(DropReason::kExpired);
    queue->read_from = entry.sequence + 1;
    Finish(queue, entry.sequence, entry.message->cost());
    queue->page.pop_front();
  }
}

void HintQueue::Fetch(Queue* queue) {
  if (queue->page_waits || queue->read_from > queue->last_sequence) return;
  queue->page_waits = true;
  queue->asked_for = queue->last_sequence;
  session::QueueRead read;
  read.key = queue->key;
  read.token = kPageBit | queue->id;
  read.from = queue->read_from;
  read.max_messages = state_.limits.queue_page_messages;
  read.max_bytes = state_.limits.queue_page_bytes;
  read.after = state_.last_lsn;
  state_.ports.store->ReadQueue(read);
}

void HintQueue::OnPage(session::QueuePage* page) {
  Queue* const queue = Find(page->token & ~kPageBit);
  if (queue == nullptr) return;
  queue->page_waits = false;
  for (session::StoredDelivery& entry : page->entries) {
    if (entry.message) queue->page.push_back(std::move(entry));
  }
  // Nothing is left there but what is under way.
  if (page->entries.empty() && page->end) queue->read_from = queue->asked_for + 1;
}

void HintQueue::Finish(Queue* queue, uint64_t sequence, uint64_t cost) {
  state_.Append(queue->key, session::Completed{sequence, cost});
  queue->payloads.Remove(sequence);
  Count(queue, -1, -static_cast<int64_t>(cost));
  state_.stats.outbox_sent.Add();
}

void HintQueue::OnAnswer(const Ticket& ticket, bool refused) {
  Queue* const queue = Find(ticket.queue);
  if (queue == nullptr) return;
  const auto found =
      std::find_if(queue->under_way.begin(), queue->under_way.end(),
                   [&](const UnderWay& each) { return each.sequence == ticket.sequence; });
  if (found == queue->under_way.end()) return;
  const UnderWay answered = *found;
  queue->under_way.erase(found);
  if (refused) {
    if (queue->rewind_to == 0 || answered.sequence < queue->rewind_to)
      queue->rewind_to = answered.sequence;
    queue->rests_until = state_.now + kRestMs;
    return;
  }
  Finish(queue, answered.sequence, answered.cost);
  if (queue->messages == 0) Close(queue);
}

}  // namespace skein::shard
