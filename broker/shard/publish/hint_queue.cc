#include "broker/shard/publish/hint_queue.h"

#include <algorithm>

#include "absl/algorithm/container.h"
#include "broker/shard/acks/dedup_name.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::shard::publish {

using session::PartitionId;

bool HintQueue::RestoreQueue(const session::SessionImage& image) {
  std::optional<HintTarget> target = HintTarget::Parse(image.client_id, cluster_.partitions());
  if (!target) return HintTarget::IsClientId(image.client_id);
  if (queues_.contains(KeyOf(*target, image.key))) return true;
  // What is under way may come back, and goes first.
  if (!target->is_unrouted()) cluster_.NoteStopped(target->partition);
  target->unrouted.ForEach([this](PartitionId id) { cluster_.NoteStopped(id); });
  Queue& queue = Add(image.key, *std::move(target));
  queue.sealed |= queue.target.is_unrouted();
  queue.last_sequence = image.last_sequence;
  queue.cursor.Seek(image.first_sequence);
  for (const session::QueuedPayload& payload : image.payloads)
    queue.payloads.Add(payload);
  Count(&queue, static_cast<int>(image.queued_messages), static_cast<int64_t>(image.queued_bytes));
  if (queue.messages == 0) Close(&queue);
  return true;
}

HintQueue::Queue& HintQueue::Add(const session::SessionKey& queue_key, HintTarget target) {
  Queue* const queue = &queues_[KeyOf(target, queue_key)];
  queue->key = queue_key;
  queue->target = std::move(target);
  queue->id = next_id_++;
  queue->payloads.SetBudget(&budget_);
  const PartitionSet ordered = queue->target.Ordered();
  ordered.ForEach([this](PartitionId id) { cluster_.partition(id).hinted = true; });
  for (auto& [key, other] : queues_) {
    if (&other != queue && other.target.Ordered().Intersects(ordered))
      (other.key.number < queue->key.number ? &other : queue)->sealed = true;
  }
  return *queue;
}

HintQueue::Queue& HintQueue::Open(HintTarget target) {
  home_ = Home();
  SKEIN_CHECK(home_ != kNoPartition) << "the caller has to ask CanKeep()";
  const auto behind = queues_.lower_bound(Key(target.partition, target.group, UINT64_MAX, 0));
  if (behind != queues_.begin()) {
    Queue& last = std::prev(behind)->second;
    if (last.target.partition == target.partition && last.target.group == target.group &&
        last.target.unrouted == target.unrouted && !last.sealed && last.key.partition == home_)
      return last;
  }
  Queue& queue = Add({home_, journal_.NewKeyNumber()}, std::move(target));
  AppendName(queue);
  return queue;
}

void HintQueue::AppendName(const Queue& queue) {
  journal_.Append(queue.key, session::Connected{queue.target.ClientId(), UINT32_MAX, 5, {}});
}

PartitionId HintQueue::Home() const {
  if (home_ != kNoPartition && cluster_.IsServedHere(home_)) return home_;
  for (PartitionId id = env_.options.id; id < env_.options.partitions; id += env_.options.count) {
    // Before a partition is loaded nobody knows which numbers its sessions have.
    if (env_.ports.logs == nullptr || cluster_.IsServedHere(id)) return id;
  }
  return kNoPartition;
}

bool HintQueue::DelaysHandover(PartitionId home) {
  return absl::c_any_of(queues_,
                        [home](const auto& each) { return each.second.key.partition == home; });
}

void HintQueue::OnPartitionLeft(PartitionId home) {
  for (auto next = queues_.begin(); next != queues_.end();) {
    Queue* const queue = &(next++)->second;
    if (queue->key.partition != home) continue;
    queue->payloads.SetBudget(nullptr);
    Count(queue, -static_cast<int>(queue->messages), -queue->bytes);
    Erase(queue);
  }
}

void HintQueue::Close(Queue* queue) {
  journal_.Append(queue->key, session::Ended{});
  Erase(queue);
}

void HintQueue::Erase(Queue* queue) {
  const PartitionSet ordered = queue->target.Ordered();
  queues_.erase(KeyOf(queue->target, queue->key));
  NoteHinted(ordered);
  NoteSince();
}

void HintQueue::NoteHinted(const PartitionSet& partitions) {
  if (partitions.empty()) return;
  partitions.ForEach([this](PartitionId id) { cluster_.partition(id).hinted = false; });
  for (const auto& [key, queue] : queues_) {
    queue.target.Ordered().ForEach(
        [this](PartitionId id) { cluster_.partition(id).hinted = true; });
  }
  cluster_.NoteOpened();
}

bool HintQueue::IsBehindAnother(const Queue& queue, PartitionId partition) const {
  // Unrouted queues are the last in the map.
  const auto first = queues_.lower_bound(
      Key(queue.target.is_unrouted() ? partition : kNoPartition, std::string(), 0, 0));
  return std::any_of(first, queues_.end(), [&](const auto& each) {
    return each.second.key.number < queue.key.number && each.second.target.Ordered().Has(partition);
  });
}

void HintQueue::NoteSince() {
  TimeMs since = 0;
  for (const auto& [key, queue] : queues_) {
    if (queue.since != 0 && (since == 0 || queue.since < since)) since = queue.since;
  }
  env_.stats.outbox_since.Set(since);
}

HintQueue::Queue* HintQueue::Find(const Ticket& ticket) {
  const auto found = queues_.find(ticket.key);
  return found == queues_.end() || found->second.id != ticket.queue ? nullptr : &found->second;
}

void HintQueue::Count(Queue* queue, int messages, int64_t bytes) {
  queue->messages += static_cast<uint64_t>(messages);
  queue->bytes += bytes;
  budget_.Add(static_cast<uint64_t>(bytes));
  if (messages > 0 && queue->since == 0) {
    queue->since = env_.now;
    NoteSince();
  }
  env_.stats.outbox_messages.Add(messages);
  env_.stats.outbox_bytes.Set(static_cast<int64_t>(budget_.counted()));
}

session::Lsn HintQueue::Put(PartitionId partition, std::string_view group,
                            const mqtt::MessagePtr& message, uint64_t dedup_id) {
  return Append(&Open({partition, std::string(group)}), message, SplitDedupId(dedup_id));
}

session::Lsn HintQueue::PutUnrouted(const mqtt::MessagePtr& message, uint64_t dedup_id,
                                    std::span<const GroupHash> served_groups) {
  std::vector<uint32_t> ids;
  const auto add = [&ids](uint64_t id) { absl::c_copy(SplitDedupId(id), std::back_inserter(ids)); };
  add(dedup_id);
  absl::c_for_each(served_groups, add);
  return Append(&Open({kNoPartition, {}, cluster_.routes_missing()}), message, ids);
}

session::Lsn HintQueue::Append(Queue* queue, const mqtt::MessagePtr& message,
                               std::span<const uint32_t> ids) {
  journal_.Append(queue->key, session::Enqueued{++queue->last_sequence, message, ids,
                                                message->qos(), message->retain(), 0});
  if (journal_.SharedBytes(*message) > 0)
    queue->payloads.Add(session::PayloadOf(queue->last_sequence, *message));
  Count(queue, 1, static_cast<int64_t>(message->cost()));
  env_.stats.outbox_stored.Add();
  if (tracing_.on()) [[unlikely]]
    Trace(*queue, *message);
  return journal_.last();
}

std::optional<session::Lsn> HintQueue::Adopt(std::string_view client_id,
                                             std::span<const session::StoredDelivery> messages) {
  if (!CanKeep()) return std::nullopt;
  if (const auto target = HintTarget::Parse(client_id, cluster_.partitions())) {
    for (const session::StoredDelivery& each : messages)
      Append(&Open(*target), each.message, SplitDedupId(JoinDedupId(each.subscription_ids)));
  }
  return journal_.last();
}

void HintQueue::Trace(const Queue& queue, const mqtt::Message& message) {
  trace::Detail detail;
  if (queue.target.is_unrouted()) {
    detail.why = "the subscriptions of offline partitions are not known on this node";
  } else {
    detail.why = queue.target.group.empty()
                     ? "durable sessions of a node that cannot be reached want it"
                     : "all members of a shared group are on nodes that cannot be reached";
    const NodeNumber owner = cluster_.OwnerOf(queue.target.partition);
    if (owner != kNoNode) detail.nodes = {owner};
  }
  tracing_.NoteStep(trace::Step::kOutbox, message, detail);
}

bool HintQueue::MayGo(Queue* queue) {
  const HintTarget& target = queue->target;
  if (target.is_unrouted()) {
    if (!(queue->pass.partitions.empty() ? BeginPass(queue) : ContinuePass(queue))) return false;
  } else if (!cluster_.TakesHeld(target.partition) || IsBehindAnother(*queue, target.partition)) {
    return false;
  }
  if (queue->rewind_to == 0) return true;
  if (!queue->under_way.empty() || queue->cursor.reading() || env_.now < queue->rests_until)
    return false;
  queue->cursor.Seek(std::exchange(queue->rewind_to, 0));
  queue->page.clear();
  return true;
}

bool HintQueue::BeginPass(Queue* queue) {
  if (queue->cursor.reading()) return false;
  queue->target.unrouted.ForEach([&](PartitionId id) {
    if (cluster_.TakesHeld(id) && !IsBehindAnother(*queue, id)) queue->pass.partitions.Add(id);
  });
  if (queue->pass.partitions.empty()) return false;
  queue->sealed = true;
  queue->cursor.Seek(1);
  queue->rewind_to = 0;
  queue->page.clear();
  return true;
}

// A partition that moves is waited for. One that is offline again is left to a later pass.
bool HintQueue::ContinuePass(Queue* queue) {
  Pass& pass = queue->pass;
  PartitionSet served;
  pass.partitions.ForEach([&](PartitionId id) { served.Set(id, cluster_.TakesHeld(id)); });
  if (served == pass.partitions) {
    pass.stalled_since = kNever;
    return true;
  }
  pass.stalled_since = std::min(pass.stalled_since, env_.now);
  if (!queue->under_way.empty() || env_.now - pass.stalled_since < env_.limits.hold_ms)
    return false;
  // Groups that were served so far may have no member left in this pass.
  pass = {served};
  return false;
}

void HintQueue::EndPass(Queue* queue) {
  const Pass pass = std::exchange(queue->pass, {});
  pass.partitions.ForEach([queue](PartitionId id) { queue->target.unrouted.Remove(id); });
  absl::c_copy(pass.groups, std::back_inserter(queue->target.served_groups));
  AppendName(*queue);
  NoteHinted(pass.partitions);
}

void HintQueue::NoteGroup(const Ticket& ticket, GroupHash group) {
  Queue* const queue = Find(ticket);
  if (queue != nullptr && !absl::c_linear_search(queue->pass.groups, group))
    queue->pass.groups.push_back(group);
}

bool HintQueue::Next(Hint* hint) {
  std::vector<Queue*> empty;
  bool found = false;
  const Queue* older = nullptr;
  for (auto& [key, queue] : queues_) {
    const Queue* const before = std::exchange(older, &queue);
    const HintTarget& target = queue.target;
    const bool waits = before != nullptr && !target.is_unrouted() &&
                       before->target.partition == target.partition &&
                       before->target.group == target.group;
    if (waits || !MayGo(&queue)) continue;
    found = Take(&queue, hint);
    if (found) break;
    if (queue.messages == 0) empty.push_back(&queue);  // all that was left has expired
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
    if (!queue->cursor.reading() && queue->under_way.empty() && !queue->is_last_pass())
      EndPass(queue);
    return false;
  }
  // A large payload crosses the link once for each partition; not for all of them at once.
  if (queue->page.front().message->has_large_payload() &&
      mail_.unanswered_bytes > env_.limits.max_waiting_bytes / 2)
    return false;
  session::StoredDelivery entry = std::move(queue->page.front());
  queue->page.pop_front();
  queue->under_way.push_back({entry.sequence, entry.message->cost()});
  hint->target = queue->target;
  hint->target.unrouted = queue->pass.partitions;
  const std::vector<uint32_t>& ids = entry.subscription_ids;
  for (size_t at = 2; at + 1 < ids.size(); at += 2)
    hint->target.served_groups.push_back(JoinDedupId({ids[at], ids[at + 1]}));
  hint->message = std::move(entry.message);
  hint->dedup.id = JoinDedupId(entry.subscription_ids);
  hint->dedup.repeated = hint->dedup.id != 0;
  hint->ticket = {KeyOf(queue->target, queue->key), queue->id, entry.sequence};
  return true;
}

// A message that gets receipts expires where its sessions are.
void HintQueue::DropExpired(Queue* queue) {
  while (!queue->page.empty() && queue->page.front().message->expired(env_.ExpiryNow())) {
    if (receipts::WantsReceipt(env_.definitions, *queue->page.front().message)) return;
    const session::StoredDelivery& entry = queue->page.front();
    env_.stats.Drop(DropReason::kExpired);
    if (tracing_.on()) [[unlikely]]
      tracing_.NoteStep(trace::Step::kDropped, *entry.message,
                        {.why = DropText(DropReason::kExpired)});
    Finish(queue, entry.sequence, entry.message->cost());
    queue->page.pop_front();
  }
}

void HintQueue::Fetch(Queue* queue) {
  if (queue->cursor.reading() || queue->cursor.next() > queue->last_sequence) return;
  pages_.Read(queue->key, journal_.last(), &queue->cursor, {queue, queue->last_sequence});
}

void HintQueue::TakePages() {
  while (auto read = pages_.Take()) {
    const auto [queue, last] = read->purpose;
    for (session::StoredDelivery& entry : read->page.entries) {
      if (entry.message) queue->page.push_back(std::move(entry));
    }
    // Nothing is left there but what is under way.
    if (read->page.entries.empty() && read->page.end) queue->cursor.Seek(last + 1);
  }
}

void HintQueue::Finish(Queue* queue, uint64_t sequence, uint64_t cost) {
  journal_.Append(queue->key, session::Completed{sequence, cost});
  queue->payloads.Remove(sequence);
  Count(queue, -1, -static_cast<int64_t>(cost));
  env_.stats.outbox_sent.Add();
}

void HintQueue::OnAnswer(const Ticket& ticket, bool refused) {
  Queue* const queue = Find(ticket);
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
    queue->rests_until = env_.now + kRestMs;
    return;
  }
  if (!queue->is_last_pass()) return;
  Finish(queue, answered.sequence, answered.cost);
  if (queue->messages == 0) Close(queue);
}

}  // namespace skein::shard::publish
