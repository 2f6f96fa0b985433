#include "broker/groups/ended_sessions.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/groups/job_records.h"
#include "broker/groups/queue_names.h"

namespace skein::shard::groups {

using session::Delivery;
using session::Outbound;
using session::Session;

// --- what comes ---

bool EndedSessions::TakeOver(Session* session) {
  if (session->of_queue()) {
    Purge(*session);
    if (!receipts_.on()) return false;
  }
  if (!session->shares && !receipts_.Watches(*session)) return false;
  if (!session->recorded()) {
    if (Outbound* const outbound = session->outbound_if_any())
      Adopt(session, outbound->TakeShared());
    receipts_.EndWithWorker(*session);
    copies_.Discard(session);
    return false;
  }
  stored_.Unload(session);
  if (session->stored.messages == 0) return false;
  // From here on it is a queue without a session, see RestoreQueue().
  journal_.Record(*session, session::Disconnected{env_.now, 0, kNever}, nullptr);
  Queue& queue =
      Add(session->key, session->stored.cursor.next(), session->client_id(), session->user_name());
  queue.purged = session->of_queue();
  if (!queue.charge) return true;
  queue.charge->Add(session->stored.bytes);
  if (session->has_payloads()) queue.charge->payloads().AddAll(*session->payloads());
  return true;
}

void EndedSessions::Purge(const Session& declared) {
  if (!receipts_.on()) env_.stats.Drop(DropReason::kSessionEnded, declared.offered_jobs());
  for (auto next = queues_.begin(); next != queues_.end();) {
    auto& [id, queue] = *next++;
    if (queue.client_id != declared.client_id()) continue;
    queue.purged = true;
    if (receipts_.on()) continue;
    journal_.Append(queue.key, session::Ended{});
    Erase(id);
  }
}

void EndedSessions::OnUnsubscribed(Session* session, std::string_view filter) {
  Outbound* const outbound = session->outbound_if_any();
  // Where nobody else is left it may as well have what waits.
  if (outbound == nullptr || session->recorded() || !dispatcher_.HasMembers(filter)) return;
  Adopt(session, outbound->TakeWaiting(filter));
}

EndedSessions::Queue& EndedSessions::AddFor(const Session& session, bool stored) {
  const session::SessionKey beside = session.recorded() ? session.key : JobCopies::KeyOf(session);
  const session::SessionKey key = stored && beside.number != 0
                                      ? copies_.CreateQueue(beside.partition, session)
                                      : session::SessionKey();
  return Add(key, 1, session.client_id(), session.user_name());
}

void EndedSessions::Store(const session::Enqueued& record, Queue* queue) {
  queue->after = journal_.Append(queue->key, record);
  if (!IsReadable(*queue))
    queue->unstored.push_back({record.message, record.share, record.counted, record.sequence});
  if (!queue->charge) return;
  queue->charge->Add(record.cost());
  if (journal_.SharedBytes(*record.message) > 0)
    queue->charge->payloads().Add(session::PayloadOf(record.sequence, *record.message));
}

void EndedSessions::Adopt(Session* session, const std::vector<session::StoredDelivery>& entries,
                          std::shared_ptr<Pace> pace, std::function<void()> done) {
  Queue& queue = AddFor(*session, /*stored=*/true);
  uint64_t sequence = 0;
  for (const session::StoredDelivery& entry : entries) {
    Store(RecordOf(++sequence, entry), &queue);
    stored_.Remove(session, entry);
  }
  quota_.Review(*session);
  queue.pace = std::move(pace);
  queue.done = std::move(done);
}

bool EndedSessions::Return(const Session& session, const Delivery& delivery) {
  if (!dispatcher_.HasMembers(delivery.share.text())) return false;
  if (returns_.session != session.token() || !queues_.contains(returns_.queue)) {
    AddFor(session, owners_.BacklogsMove()).unwanted = DropReason::kNotAuthorized;
    returns_ = {last_id_, session.token(), 0};
  }
  Queue& queue = queues_.at(returns_.queue);
  if (queue.stored()) {
    Store(RecordOf(++returns_.sequence, delivery), &queue);
  } else {
    Append(delivery, &queue);
  }
  return true;
}

bool EndedSessions::RestoreQueue(const session::SessionImage& image) {
  if (image.disconnected_at == kNever || image.expiry_seconds != 0) return false;
  Queue& queue = Add(image.key, image.first_sequence, image.client_id, image.user_name);
  queue.doubt_since = env_.now;
  // Unlike the pages that it offers, a declared queue has a subscription.
  queue.purged = session::IsQueueId(image.client_id) && !image.subscriptions.empty();
  if (!queue.charge) return true;
  queue.charge->Add(image.queued_bytes);
  for (const session::QueuedPayload& payload : image.payloads)
    queue.charge->payloads().Add(payload);
  return true;
}

EndedSessions::Queue& EndedSessions::Add(const session::SessionKey& key, uint64_t next,
                                         std::string_view client_id, std::string_view user_name) {
  Queue& queue = queues_[++last_id_];
  queue.key = key;
  queue.cursor.Seek(next);
  queue.client_id = client_id;
  queue.user_name = user_name;
  if (queue.stored() && !session::IsConnectorId(client_id))
    queue.charge.emplace(quota_.budgets.Of(queue.holder()));
  queue.after = journal_.last();
  queue.read_all = !IsReadable(queue);
  Schedule(last_id_, env_.now);
  return queue;
}

void EndedSessions::Append(const Delivery& delivery, Queue* queue) {
  unstored_bytes_[KeyOfUser(queue->holder())] += delivery.cost;
  queue->unstored.push_back({delivery.message, delivery.share, delivery.cost});
}

void EndedSessions::Adopt(Session* session, const std::vector<Delivery>& deliveries,
                          std::function<void()> done) {
  if (deliveries.empty()) return;
  const auto is_stored = [](const Delivery& each) { return each.sequence != 0; };
  Queue& queue = AddFor(*session, std::any_of(deliveries.begin(), deliveries.end(), is_stored));
  queue.pace->offer = kPageMessages;
  queue.done = std::move(done);
  queue.of_transient = !session->recorded();
  uint64_t sequence = 0;
  uint64_t bytes = 0;
  for (const Delivery& each : deliveries) {
    if (!queue.stored()) {
      Append(each, &queue);
      continue;
    }
    Store(RecordOf(++sequence, each), &queue);
    stored_.RemoveLoaded(session, each);
    if (queue.of_transient && IsReadable(queue) && sequence <= kPageMessages && bytes < kPageBytes)
      queue.items.push_back({each.message, each.share, each.cost, sequence});
    bytes += each.cost;
  }
  queue.cursor.Seek(queue.items.size() + 1);
  queue.read_all |= queue.items.size() == sequence;
  quota_.Review(*session);
  // At once: what is on its way to the member that has left must not overtake these.
  if (begun_ && !queue.done && agenda_.erase({env_.now, last_id_}) == 1) Advance(last_id_, &queue);
}

bool EndedSessions::HasJobsOfTransient(std::string_view group) const {
  const auto has = [group](const std::deque<Item>& items) {
    return std::any_of(items.begin(), items.end(),
                       [group](const Item& item) { return item.group.text() == group; });
  };
  return std::any_of(queues_.begin(), queues_.end(), [&has](const auto& each) {
    const Queue& queue = each.second;
    if (queue.stored() && !queue.of_transient) return false;
    return !queue.read_all || has(queue.items) || has(queue.unstored);
  });
}

bool EndedSessions::DelaysHandover(session::PartitionId partition) {
  bool delays = false;
  for (auto& [id, queue] : queues_) {
    if (!queue.stored() || queue.key.partition != partition) continue;
    queue.next_offer = env_.now + kMostRestMs;
    delays |= queue.offered_at > env_.now - kPatienceMs;
  }
  return delays;
}

void EndedSessions::OnPartitionLeft(session::PartitionId partition) {
  std::vector<uint64_t> ids;
  for (const auto& [id, queue] : queues_) {
    if (queue.stored() && queue.key.partition == partition) ids.push_back(id);
  }
  for (const uint64_t id : ids)
    Erase(id);
}

void EndedSessions::LeaveToLender(session::PartitionId partition) {
  for (const auto& [id, queue] : queues_) {
    if (!queue.stored() || queue.key.partition != partition) continue;
    session::SessionImage image;
    image.key = queue.key;
    image.client_id = queue.client_id;
    image.user_name = queue.user_name;
    image.disconnected_at = env_.now;
    image.queued_bytes = queue.charge ? queue.charge->bytes() : 0;
    journal_.AppendBorrowed(partition, std::move(image));
  }
  OnPartitionLeft(partition);
}

// --- what it counts, and giving way ---

std::vector<EndedSessions::Charged> EndedSessions::charged() const {
  std::vector<Charged> all;
  for (const auto& [id, queue] : queues_) {
    if (!queue.charge) continue;
    const QueueRule* const rule = FindQueueRule(quota_.rules, queue.user_name, queue.client_id);
    all.push_back({id, KeyOfUser(queue.holder()), queue.charge->bytes(), queue.charge->weight(),
                   queue.refuses || session::RefusesAtQuota(rule, env_.limits), queue.declared});
  }
  return all;
}

void EndedSessions::WeighUnstored(Tally* memory) const {
  for (const auto& [user, bytes] : unstored_bytes_)
    memory->Add(user, bytes);
}

bool EndedSessions::Cut(uint64_t id, uint64_t keep_bytes, LimitHit limit) {
  const auto found = queues_.find(id);
  if (found == queues_.end() || !begun_) return false;
  Queue& queue = found->second;
  if (!queue.being_cut()) ++cutting_;
  queue.keep_bytes = keep_bytes;
  queue.cut_by = limit;
  // Else its page or the outcome of its offer is on the way.
  if (agenda_.erase({queue.due, id}) == 1 || std::erase(unread_, id) == 1) Schedule(id, env_.now);
  return true;
}

void EndedSessions::CutItems(Queue* queue) {
  const uint64_t before = queue->cut_messages;
  const auto is_spared = [queue] {
    return queue->cut_by == LimitHit::kTenantQueuedBytes ? queue->declared : queue->refuses;
  };
  for (; queue->charge->bytes() > queue->keep_bytes && !queue->items.empty();
       queue->items.pop_front()) {
    const std::string_view group = queue->items.front().group.text();
    queue->declared = FindByGroup(env_.options, group) != nullptr;
    queue->refuses = IsRefusingQueue(env_.options, group);
    if (is_spared()) break;
    Drop(*queue, queue->items.front(), DropReason::kLargestQueue);
    ++queue->cut_messages;
  }
  if (queue->cut_messages > before) {
    report_.LostWithoutSession({queue->client_id, queue->user_name, queue->cut_by,
                                queue->cut_messages, queue->items.size(), queue->charge->bytes()},
                               &queue->next_warning);
  }
  if (queue->charge->bytes() > queue->keep_bytes && !is_spared()) return;
  queue->keep_bytes = UINT64_MAX;
  --cutting_;
}

bool EndedSessions::AwaitsMember(const Queue& queue, const Item& item) const {
  const Session* const source = sessions_.Find(queue.client_id);
  return queue.stored() && source != nullptr && source->recorded() && source->shares &&
         env_.ClusterVersion() >= kWorkQueuesVersion && !dispatcher_.HasMembers(item.group.text());
}

bool EndedSessions::GivesUp(const Queue& queue) const {
  const auto held = unstored_bytes_.find(KeyOfUser(queue.holder()));
  if (queue.stored() || held == unstored_bytes_.end()) return false;
  return (IsStalled(queue) && held->second > env_.limits.max_session_memory) ||
         (quota_.LosesBacklogs(queue.holder()) && held->second > MemoryWatch::kSmallBacklog);
}

// --- steps ---

void EndedSessions::Schedule(uint64_t id, TimeMs at) {
  queues_.at(id).due = at;
  agenda_.emplace(at, id);
  alarm_.SetAt(at);
}

void EndedSessions::Run() {
  if (!begun_) return;
  for (size_t left = kPages; left > 0 && !agenda_.empty(); --left) {
    const auto [at, id] = *agenda_.begin();
    if (at > env_.now) break;
    agenda_.erase(agenda_.begin());
    if (const auto found = queues_.find(id); found != queues_.end()) Advance(id, &found->second);
  }
  for (; pages_ < kPages && !unread_.empty(); unread_.pop_front()) {
    const auto found = queues_.find(unread_.front());
    if (found != queues_.end()) ReadPage(found->first, &found->second);
  }
  if (!agenda_.empty()) alarm_.SetAt(agenda_.begin()->first);
}

void EndedSessions::ReadPage(uint64_t id, Queue* queue) {
  ++pages_;
  queue->page_since = env_.now;
  journal_.queues().Read(queue->key, queue->after, &queue->cursor, &page_budget_,
                         [this, id](CursorPage* page) { OnPage(id, page); });
}

void EndedSessions::Advance(uint64_t id, Queue* queue) {
  if (returns_.queue == id) returns_ = {};
  // What is recorded of a partition that is leaving may be lost.
  if (IsReadable(*queue) && !cluster_.IsServedHere(queue->key.partition))
    return Schedule(id, env_.now + kMostRestMs);
  const bool declined = queue->outcome && !Settle(queue);
  if (queue->being_cut()) CutItems(queue);
  if (declined && !queue->items.empty()) return Rest(id, queue);
  for (; !queue->unstored.empty() && queue->items.size() < kPageMessages;
       queue->unstored.pop_front())
    queue->items.push_back(std::move(queue->unstored.front()));
  std::erase_if(queue->items, [&](const Item& item) {
    // A member may have the job, so the offer's receiver has to write the receipt.
    const bool in_doubt = queue->doubt_since != kNever && GetsReceipt(*queue, *item.message);
    const bool expired = item.message->expired(env_.ExpiryNow()) && !in_doubt;
    if (!expired && !queue->purged) return false;
    Drop(*queue, item, expired ? DropReason::kExpired : DropReason::kSessionEnded);
    return true;
  });
  if (!queue->items.empty()) return Offer(id, queue);
  if (!queue->unstored.empty()) return Schedule(id, env_.now);
  FreePage(queue);
  if (queue->read_all) {
    if (queue->stored()) journal_.Append(queue->key, session::Ended{});
    Erase(id);
  } else if (queue->being_cut()) {
    ReadPage(id, queue);
  } else if (queue->done) {
    unread_.push_front(id);  // its group may be paused
  } else {
    unread_.push_back(id);
  }
}

void EndedSessions::OnPage(uint64_t id, session::QueuePage* page) {
  Queue& queue = queues_.at(id);
  queue.read_all = page->end;
  for (session::StoredDelivery& entry : page->entries) {
    const bool sent = entry.packet_id != 0;
    const bool ends = !entry.share || queue.purged || (sent && entry.qos == Qos::kExactlyOnce);
    const bool covered = ends && !entry.released && GetsReceipt(queue, *entry.message);
    if (covered && (!cluster_.Serves(queue.key) || (receipts_.congested() && !queue.being_cut()))) {
      queue.cursor.Seek(entry.sequence);
      queue.read_all = false;
      return Schedule(id, env_.now + kMostRestMs);
    }
    Item item{std::move(entry.message), std::move(entry.share), static_cast<uint32_t>(entry.cost),
              entry.sequence, sent};
    if (entry.released) {
      Release(queue, item);
    } else if (ends) {
      Drop(queue, item, DropReason::kSessionEnded);
    } else {
      queue.items.push_back(std::move(item));
    }
  }
  Schedule(id, env_.now);
}

// An offer is for one group.
void EndedSessions::Offer(uint64_t id, Queue* queue) {
  if (env_.now < queue->next_offer) return Schedule(id, queue->next_offer);
  queue->offered_at = env_.now;
  const std::string group(queue->items.front().group.text());
  std::vector<GroupOffer::Entry> entries;
  uint64_t bytes = 0;
  for (Item& item : queue->items) {
    if (entries.size() >= queue->pace->offer || bytes >= kPageBytes) break;
    if (item.group.text() != group) continue;
    item.offered = true;
    bytes += item.cost;
    const bool named = queue->stored() && (item.message->qos() == Qos::kExactlyOnce ||
                                           receipts_.Covers(*item.message));
    entries.push_back(
        {item.message, named ? DedupIdOfEntry(queue->key, item.sequence, *item.message) : 0});
  }
  GroupOffers::Terms terms;
  // New jobs cannot starve a declared queue, because they enter it while the workers lag.
  const bool starves = IsStalled(*queue) && !session::IsQueueId(queue->client_id);
  terms.paced = (queue->stored() || queue->done) && !owners_.IsOrdered(group) && !starves;
  terms.stored = queue->stored() && env_.ClusterVersion() >= kWorkQueuesVersion;
  terms.doubt_since = queue->doubt_since;
  terms.first = queue->pace->first;
  offers_.Give(group, std::move(entries), std::move(terms),
               [this, id](GroupOffers::Outcome outcome) {
                 const auto found = queues_.find(id);
                 if (found == queues_.end()) return;  // of a partition that has left
                 found->second.outcome = std::move(outcome);
                 Schedule(id, env_.now);
               });
}

bool EndedSessions::IsStalled(const Queue& queue) const {
  return queue.stalled_since <= env_.now - kPatienceMs;
}

bool EndedSessions::Settle(Queue* queue) {
  using Fate = GroupOffers::Fate;
  const GroupOffers::Outcome outcome = *std::exchange(queue->outcome, std::nullopt);
  queue->offered_at = 0;
  if (outcome.answer_lost) queue->doubt_since = env_.now;
  if (outcome.strayed) queue->pace->first.places.clear();
  queue->pace->returned |= outcome.returned;
  const bool gives_up = GivesUp(*queue);
  size_t index = 0;
  size_t taken = 0;
  std::deque<Item> left;
  for (Item& item : queue->items) {
    const Fate fate = std::exchange(item.offered, false) ? outcome.fates[index++] : Fate::kOpen;
    if (fate == Fate::kTaken) {
      ++taken;
      env_.stats.messages_redispatched.Add();
      Release(*queue, item);
    } else if ((fate == Fate::kNobody && !AwaitsMember(*queue, item)) ||
               (fate == Fate::kLater && gives_up)) {
      Drop(*queue, item, queue->unwanted);
    } else {
      left.push_back(std::move(item));
    }
  }
  const bool all = left.size() + index == queue->items.size();
  queue->items = std::move(left);
  if (taken > 0) {
    queue->rest = kLeastRestMs;
    queue->stalled_since = kNever;
  }
  uint32_t& offer = queue->pace->offer;
  offer = std::clamp(all ? 2 * offer : offer / 2, kLeastOffer, kPageMessages);
  return all;
}

void EndedSessions::Rest(uint64_t id, Queue* queue) {
  queue->stalled_since = std::min(queue->stalled_since, env_.now);
  if (!unread_.empty() && queue->page_since <= env_.now - kPatienceMs) {  // others go first
    queue->cursor.Seek(queue->items.front().sequence);
    queue->after = journal_.last();
    queue->read_all = false;
    queue->items.clear();
    FreePage(queue);
    unread_.push_back(id);
    return;
  }
  Schedule(id, env_.now + queue->rest);
  queue->rest = std::min(2 * queue->rest, kMostRestMs);
}

// --- what goes ---

void EndedSessions::Release(Queue& queue, const Item& item) {
  if (queue.stored()) {
    journal_.Append(queue.key, session::Completed{item.sequence, item.cost});
    if (queue.charge) queue.charge->Remove(item.sequence, item.cost);
    Session* const source = queue.done && !queue.purged ? sessions_.Find(queue.client_id) : nullptr;
    if (source != nullptr && source->offered_jobs() > 0) --source->notes().offered_jobs;
    return;
  }
  const auto held = unstored_bytes_.find(KeyOfUser(queue.holder()));
  if ((held->second -= item.cost) == 0) unstored_bytes_.erase(held);
}

void EndedSessions::Drop(Queue& queue, const Item& item, DropReason reason) {
  env_.stats.Drop(reason);
  Release(queue, item);
  if (!GetsReceipt(queue, *item.message)) return;
  receipts_.Write({queue.key, queue.client_id, item.sequence, item.group.text()}, *item.message,
                  receipts::EndingOf(reason, item.sent));
}

void EndedSessions::FreePage(Queue* queue) {
  if (std::exchange(queue->page_since, kNever) == kNever) return;
  --pages_;
  if (!unread_.empty()) alarm_.SetNow();
}

void EndedSessions::Erase(uint64_t id) {
  auto ended = queues_.extract(id);
  Queue& queue = ended.mapped();
  if (queue.being_cut()) --cutting_;
  queue.charge.reset();
  FreePage(&queue);
  if (queue.done) queue.done();
}

}  // namespace skein::shard::groups
