#include "broker/protocol/ended_sessions.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/dispatch/dedup_window.h"

namespace skein::shard {

using session::Delivery;
using session::Outbound;
using session::Session;

namespace {

// The same for whoever has the queue after a crash. Deduplication windows outlive the queue, whose
// number a later one may have: the time tells their messages apart.
uint64_t DedupIdOfEntry(const session::SessionKey& queue, uint64_t sequence,
                        const mqtt::Message& message) {
  return GroupDedupId(sequence,
                      absl::StrCat(queue.partition, "/", queue.number, "/", message.received_at()));
}

}  // namespace

// --- what comes ---

bool EndedSessions::TakeOver(Session* session) {
  if (!session->shares) return false;
  if (!session->recorded()) {
    if (Outbound* const outbound = session->outbound_if_any()) Keep(outbound->TakeShared());
    return false;
  }
  stored_.Unload(session);
  if (session->stored.messages == 0) return false;
  // From here on it is a queue without a session, see Restore().
  state_.Record(*session, session::Disconnected{state_.now, 0, kNever}, nullptr);
  Add(session->key, session->stored.next);
  return true;
}

void EndedSessions::OnUnsubscribed(Session* session, std::string_view filter) {
  Outbound* const outbound = session->outbound_if_any();
  // Where nobody else is left it may as well have what waits.
  if (outbound == nullptr || session->recorded() || !dispatcher_.HasMembers(filter)) return;
  Keep(outbound->TakeWaiting(filter));
}

session::SessionKey EndedSessions::CreateStored(const Session& session) {
  // The number names its QoS 2 messages, and a single node would use it again after a restart.
  state_.SkipEarlierSessionNumbers();
  const session::SessionKey key{session.key.partition, ++state_.last_session_number};
  state_.Append(key, session::Connected{session.client_id(), 0, session.version, {}});
  state_.Append(key, session::Disconnected{state_.now, 0, kNever});
  return key;
}

void EndedSessions::Adopt(const Session& session,
                          const std::vector<session::StoredDelivery>& entries,
                          std::shared_ptr<Pace> pace, std::function<void()> done) {
  const session::SessionKey key = CreateStored(session);
  uint64_t sequence = 0;
  for (const session::StoredDelivery& entry : entries) {
    state_.Append(
        key, session::Enqueued{++sequence, entry.message, {}, entry.qos, false, 0, entry.share});
  }
  Queue& queue = Add(key, 1);
  queue.pace = std::move(pace);
  queue.done = std::move(done);
}

bool EndedSessions::Return(const Session& session, const Delivery& delivery) {
  if (!dispatcher_.HasMembers(delivery.share.text())) return false;
  if (returns_.session != session.token() || !queues_.contains(returns_.queue)) {
    const bool stored = session.recorded() && holders_.BacklogsMove();
    Add(stored ? CreateStored(session) : session::SessionKey(), 1).unwanted =
        DropReason::kNotAuthorized;
    returns_ = {last_id_, session.token(), 0};
  }
  Queue& queue = queues_.at(returns_.queue);
  if (queue.stored()) {
    queue.after = state_.Append(
        queue.key,
        session::Enqueued{
            ++returns_.sequence, delivery.message, {}, delivery.qos, false, 0, delivery.share});
  } else {
    Append(delivery, &queue);
  }
  return true;
}

bool EndedSessions::Restore(const session::SessionImage& image) {
  if (image.disconnected_at == kNever || image.expiry_seconds != 0) return false;
  Add(image.key, image.first_sequence).doubt_since = state_.now;
  state_.last_session_number = std::max(state_.last_session_number, image.key.number);
  return true;
}

EndedSessions::Queue& EndedSessions::Add(const session::SessionKey& key, uint64_t next) {
  Queue& queue = queues_[++last_id_];
  queue.key = key;
  queue.next = next;
  queue.after = state_.last_lsn;
  queue.read_all = !queue.stored();
  Schedule(last_id_, state_.now);
  return queue;
}

void EndedSessions::Append(const Delivery& delivery, Queue* queue) {
  state_.budgets.all().Add(delivery.cost);
  budgeted_ += delivery.cost;
  queue->unstored.push_back({delivery.message, delivery.share, delivery.cost});
}

void EndedSessions::Keep(std::vector<Delivery> deliveries) {
  if (deliveries.empty()) return;
  Queue& queue = Add({}, 1);
  queue.pace->offer = kPageMessages;
  for (const Delivery& delivery : deliveries)
    Append(delivery, &queue);
  // At once: what is on its way to the member that has left must not overtake these.
  if (begun_ && agenda_.erase({state_.now, last_id_}) == 1) GoOn(last_id_, &queue);
}

bool EndedSessions::HasUnstored(std::string_view group) const {
  const auto has = [group](const std::deque<Item>& items) {
    return std::any_of(items.begin(), items.end(),
                       [group](const Item& item) { return item.group.text() == group; });
  };
  return std::any_of(queues_.begin(), queues_.end(), [&has](const auto& each) {
    return !each.second.stored() && (has(each.second.items) || has(each.second.unstored));
  });
}

void EndedSessions::Forget(session::PartitionId partition) {
  std::vector<uint64_t> ids;
  for (const auto& [id, queue] : queues_) {
    if (queue.stored() && queue.key.partition == partition) ids.push_back(id);
  }
  for (const uint64_t id : ids)
    Erase(id);
}

// --- steps ---

void EndedSessions::Schedule(uint64_t id, TimeMs at) {
  agenda_.emplace(at, id);
  alarm_.SetAt(at);
}

void EndedSessions::Run() {
  if (!begun_) return;
  for (size_t left = kPages; left > 0 && !agenda_.empty(); --left) {
    const auto [at, id] = *agenda_.begin();
    if (at > state_.now) break;
    agenda_.erase(agenda_.begin());
    if (const auto found = queues_.find(id); found != queues_.end()) GoOn(id, &found->second);
  }
  for (; pages_ < kPages && !unread_.empty(); unread_.pop_front()) {
    const auto found = queues_.find(unread_.front());
    if (found == queues_.end()) continue;
    Queue& queue = found->second;
    ++pages_;
    queue.page_since = state_.now;
    state_.ports.store->ReadQueue(
        {queue.key, kPageBit | found->first, queue.next, kPageMessages, kPageBytes, queue.after});
  }
  if (!agenda_.empty()) alarm_.SetAt(agenda_.begin()->first);
}

void EndedSessions::GoOn(uint64_t id, Queue* queue) {
  if (returns_.queue == id) returns_ = {};
  // What is recorded of a partition that is leaving may be lost.
  if (queue->stored() && !state_.cluster.IsServedHere(queue->key.partition))
    return Schedule(id, state_.now + kMostRestMs);
  if (queue->outcome && !Settle(queue)) return Rest(id, queue);
  for (; !queue->unstored.empty() && queue->items.size() < kPageMessages;
       queue->unstored.pop_front())
    queue->items.push_back(std::move(queue->unstored.front()));
  std::erase_if(queue->items, [&](const Item& item) {
    const bool expired = item.message->expired(state_.ExpiryNow());
    if (expired) Drop(*queue, item, DropReason::kExpired);
    return expired;
  });
  if (!queue->items.empty()) return Offer(id, queue);
  if (!queue->unstored.empty()) return Schedule(id, state_.now);
  FreePage(queue);
  if (queue->read_all) {
    if (queue->stored()) state_.Append(queue->key, session::Ended{});
    Erase(id);
  } else if (queue->done) {
    unread_.push_front(id);  // its group may be paused
  } else {
    unread_.push_back(id);
  }
}

void EndedSessions::OnPage(session::QueuePage* page) {
  const uint64_t id = page->token & ~kPageBit;
  const auto found = queues_.find(id);
  if (found == queues_.end()) return;
  Queue& queue = found->second;
  queue.read_all = page->end;
  queue.next = page->next;
  for (session::StoredDelivery& entry : page->entries) {
    if (entry.released) continue;
    const bool begun = entry.packet_id != 0 && entry.qos == Qos::kExactlyOnce;
    if (entry.share && !begun) {
      queue.items.push_back({std::move(entry.message), std::move(entry.share),
                             static_cast<uint32_t>(entry.cost), entry.sequence});
    } else if (entry.sequence >= queue.seen) {
      state_.stats.Drop(DropReason::kSessionEnded);
    }
  }
  queue.seen = std::max(queue.seen, queue.next);
  Schedule(id, state_.now);
}

// An offer is for one group.
void EndedSessions::Offer(uint64_t id, Queue* queue) {
  const std::string group(queue->items.front().group.text());
  std::vector<GroupOffer::Entry> entries;
  uint64_t bytes = 0;
  for (Item& item : queue->items) {
    if (entries.size() >= queue->pace->offer || bytes >= kPageBytes) break;
    if (item.group.text() != group) continue;
    item.offered = true;
    bytes += item.cost;
    const bool named = queue->stored() && item.message->qos() == Qos::kExactlyOnce;
    entries.push_back(
        {item.message, named ? DedupIdOfEntry(queue->key, item.sequence, *item.message) : 0});
  }
  GroupOffers::Terms terms;
  terms.paced = queue->stored() && !holders_.KeepsOrder(group) && !IsStalled(*queue);
  terms.doubt_since = queue->doubt_since;
  terms.first = queue->pace->first;
  offers_.Give(group, std::move(entries), std::move(terms),
               [this, id](GroupOffers::Outcome outcome) {
                 const auto found = queues_.find(id);
                 if (found == queues_.end()) return;  // of a partition that has left
                 found->second.outcome = std::move(outcome);
                 Schedule(id, state_.now);
               });
}

bool EndedSessions::IsStalled(const Queue& queue) const {
  return queue.stalled_since <= state_.now - kPatienceMs;
}

bool EndedSessions::Settle(Queue* queue) {
  using Fate = GroupOffers::Fate;
  const GroupOffers::Outcome outcome = *std::exchange(queue->outcome, std::nullopt);
  if (outcome.answer_lost) queue->doubt_since = state_.now;
  if (outcome.strayed) queue->pace->first.places.clear();
  queue->pace->returned |= outcome.returned;
  const bool gives_up =
      !queue->stored() && IsStalled(*queue) && budgeted_ > state_.limits.max_session_memory;
  size_t index = 0;
  size_t taken = 0;
  std::deque<Item> left;
  for (Item& item : queue->items) {
    const Fate fate = std::exchange(item.offered, false) ? outcome.fates[index++] : Fate::kOpen;
    if (fate == Fate::kTaken) {
      ++taken;
      state_.stats.messages_redispatched.Add();
      Release(*queue, item);
    } else if (fate == Fate::kNobody || (fate == Fate::kLater && gives_up)) {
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
  queue->stalled_since = std::min(queue->stalled_since, state_.now);
  if (!unread_.empty() && queue->page_since <= state_.now - kPatienceMs) {  // others go first
    queue->next = queue->items.front().sequence;
    queue->after = state_.last_lsn;
    queue->read_all = false;
    queue->items.clear();
    FreePage(queue);
    unread_.push_back(id);
    return;
  }
  Schedule(id, state_.now + queue->rest);
  queue->rest = std::min(2 * queue->rest, kMostRestMs);
}

// --- what goes ---

void EndedSessions::Release(const Queue& queue, const Item& item) {
  if (queue.stored()) {
    state_.Append(queue.key, session::Completed{item.sequence, item.cost});
    return;
  }
  state_.budgets.all().Subtract(item.cost);
  budgeted_ -= item.cost;
}

void EndedSessions::Drop(const Queue& queue, const Item& item, DropReason reason) {
  state_.stats.Drop(reason);
  Release(queue, item);
}

void EndedSessions::FreePage(Queue* queue) {
  if (std::exchange(queue->page_since, kNever) == kNever) return;
  --pages_;
  if (!unread_.empty()) alarm_.SetNow();
}

void EndedSessions::Erase(uint64_t id) {
  Queue queue = std::move(queues_.extract(id).mapped());
  FreePage(&queue);
  if (queue.done) queue.done();
}

}  // namespace skein::shard
