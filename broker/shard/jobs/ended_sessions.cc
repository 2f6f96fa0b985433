#include "broker/shard/jobs/ended_sessions.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace skein::shard::jobs {

using session::Delivery;
using session::Outbound;
using session::Session;

// --- what comes ---

bool EndedSessions::TakeOver(Session* session, bool is_problem) {
  if (session->of_queue()) {
    Purge(*session);
    if (!receipts_.Watches(*session)) return false;
  }
  if (!session->shares && !receipts_.Watches(*session)) return false;
  if (!session->recorded()) {
    if (Outbound* const outbound = session->outbound_if_any())
      Adopt(session, outbound->TakeShared());
    ends_.EndJobsOfTransient(*session);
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
  queue.loss_is_problem = is_problem;
  queue.Charge(*session);
  return true;
}

void EndedSessions::Purge(const Session& declared) {
  for (auto next = queues_.begin(); next != queues_.end();) {
    auto& [id, queue] = *next++;
    if (queue.client_id != declared.client_id()) continue;
    queue.purged = true;
    if (queue.in_place || !receipts_.on()) End(id, queue);
  }
}

void EndedSessions::OnUnsubscribed(Session* session, std::string_view filter) {
  Outbound* const outbound = session->outbound_if_any();
  // Where nobody else is left it may as well have what waits.
  if (outbound == nullptr || session->recorded() || !dispatcher_.HasMembers(filter)) return;
  Adopt(session, outbound->TakeWaiting(filter));
}

EndedSessions::Queue& EndedSessions::AddFor(const Session& session, bool stored) {
  const session::SessionKey beside =
      session.recorded() ? session.key : groups::JobCopies::KeyOf(session);
  const session::SessionKey key = stored && beside.number != 0
                                      ? copies_.CreateQueue(beside.partition, session)
                                      : session::SessionKey();
  return Add(key, 1, session.client_id(), session.user_name());
}

void EndedSessions::Store(const session::Enqueued& record, Queue* queue) {
  queue->after = journal_.Append(queue->key, record);
  if (!IsReadable(*queue))
    queue->unstored.push_back({record.message, record.share, record.counted, record.sequence});
  queue->Charge(record, /*shares_payload=*/journal_.SharedBytes(*record.message) > 0);
}

void EndedSessions::Adopt(Session* session, const std::vector<session::StoredDelivery>& entries,
                          Errand errand) {
  // A job with an id is offered only when a restart would find it in transit.
  const bool at_once =
      !errand.demands.empty() &&
      std::ranges::none_of(entries, [this](const auto& job) { return NeedsId(*job.message); });
  const bool in_place =
      at_once && session->of_queue() && std::ranges::all_of(entries, [session](const auto& job) {
        return job.sequence < queues::FirstStored(*session);
      });
  Queue& queue = in_place ? Add(session->key, 1, session->client_id(), session->user_name())
                          : AddFor(*session, /*stored=*/true);
  queue.errand = std::move(errand);
  queue.in_place = in_place;
  queue.read_all = at_once;
  if (in_place) queue.charge.reset();
  uint64_t sequence = 0;
  for (const session::StoredDelivery& entry : entries) {
    sequence = in_place ? entry.sequence : sequence + 1;
    if (!in_place) Store(RecordOf(sequence, entry), &queue);
    in_place ? stored_.Lend(session, entry) : stored_.Remove(session, entry);
    if (at_once)
      queue.items.push_back(
          {entry.message, entry.share, static_cast<uint32_t>(entry.cost), sequence});
  }
  quota_.Review(*session);
}

bool EndedSessions::Return(const Session& session, const Delivery& delivery) {
  const std::string_view group = delivery.share.text();
  if (!dispatcher_.HasMembers(group) && !IsDeadLetter(env_, group, *delivery.message)) return false;
  if (returns_.session != session.token() || !queues_.contains(returns_.queue)) {
    AddFor(session, /*stored=*/true).unwanted = DropReason::kNotAuthorized;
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
  Add(image.key, image.first_sequence, image.client_id, image.user_name).Restore(image, env_.now);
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
                          Errand errand) {
  if (deliveries.empty()) return;
  const auto is_stored = [](const Delivery& each) { return each.sequence != 0; };
  Queue& queue = AddFor(*session, std::any_of(deliveries.begin(), deliveries.end(), is_stored));
  queue.errand = std::move(errand);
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
  if (begun_ && !queue.errand.done && agenda_.erase({env_.now, last_id_}) == 1)
    Advance(last_id_, &queue);
}

bool EndedSessions::HasJobsOfTransient(std::string_view group) const {
  return std::any_of(queues_.begin(), queues_.end(), [group](const auto& each) {
    const Queue& queue = each.second;
    if (queue.stored() && !queue.of_transient) return false;
    return !queue.read_all || queue.Count(group) > 0;
  });
}

bool EndedSessions::DelaysHandover(session::PartitionId partition) {
  held_until_[partition] = env_.now + kMostRestMs;
  return std::ranges::any_of(queues_, [&](const auto& each) {
    return each.second.IsIn(partition) && each.second.offered_at > env_.now - kPatienceMs;
  });
}

void EndedSessions::OnPartitionLeft(session::PartitionId partition) {
  for (auto next = queues_.begin(); next != queues_.end();) {
    const auto& [id, queue] = *next++;
    if (queue.IsIn(partition)) Erase(id);
  }
}

void EndedSessions::LeaveToLender(session::PartitionId partition) {
  for (const auto& [id, queue] : queues_) {
    if (queue.IsIn(partition)) journal_.AppendBorrowed(partition, queue.ToImage(env_.now));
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
                   queue.cut.refuses || session::RefusesAtQuota(queue.client_id, rule, env_.limits),
                   queue.cut.declared});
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
  queue.cut.keep_bytes = keep_bytes;
  queue.cut.by = limit;
  // Else its page or the outcome of its offer is on the way.
  if (agenda_.erase({queue.due, id}) == 1 || std::erase(unread_, id) == 1) Schedule(id, env_.now);
  return true;
}

void EndedSessions::CutItems(Queue* queue) {
  const uint64_t before = queue->cut.messages;
  for (; queue->CutsFirstJob(env_.options); queue->items.pop_front()) {
    Drop(*queue, queue->items.front(), DropReason::kLargestQueue);
    ++queue->cut.messages;
  }
  if (queue->cut.messages > before) {
    report_.LostWithoutSession({queue->client_id, queue->user_name, queue->cut.by,
                                queue->cut.messages, queue->items.size(), queue->charge->bytes()},
                               &queue->cut.next_warning);
  }
  if (queue->MustShrink()) return;
  queue->cut.keep_bytes = UINT64_MAX;
  --cutting_;
}

bool EndedSessions::AwaitsMember(const Queue& queue, const Item& item) const {
  // In a rolling restart, the declared queue may still have its former group.
  const bool job = queue.stored() && item.message->qos() != Qos::kAtMostOnce;
  if (job && FindWithDeadLetters(env_, item.group.text()) != nullptr) return true;
  const Session* const source = sessions_.Find(queue.client_id);
  return queue.stored() && source != nullptr && source->recorded() && source->shares &&
         !dispatcher_.HasMembers(item.group.text());
}

bool EndedSessions::GivesUp(const Queue& queue) const {
  const auto held = unstored_bytes_.find(KeyOfUser(queue.holder()));
  if (queue.stored() || held == unstored_bytes_.end()) return false;
  return (queue.IsStalled(env_.now) && held->second > env_.limits.max_session_memory) ||
         (quota_.LosesBacklogs(queue.holder()) && held->second > MemoryWatch::kSmallBacklog);
}

// --- steps ---

void EndedSessions::Schedule(uint64_t id, TimeMs at) {
  queues_.at(id).state = State::kScheduled;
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
  queue->state = State::kReading;
  queue->page_since = env_.now;
  page_reads_.Read(queue->key, queue->after, &queue->cursor, id);
}

void EndedSessions::Advance(uint64_t id, Queue* queue) {
  if (returns_.queue == id) returns_ = {};
  // What is recorded of a partition that is leaving may be lost.
  if (IsReadable(*queue) && !cluster_.IsServedHere(queue->key.partition))
    return Schedule(id, env_.now + kMostRestMs);
  const bool declined = queue->outcome && !Settle(queue);
  if (queue->being_cut()) CutItems(queue);
  if (declined && !queue->items.empty()) return Rest(id, queue);
  queue->Refill();
  std::erase_if(queue->items, [&](const Item& item) {
    // A member may have the job, so the offer's receiver has to write the receipt.
    const bool in_doubt = queue->doubt_since != kNever && GetsReceipt(*queue, item);
    const bool expired = item.message->expired(env_.ExpiryNow()) && !in_doubt;
    if (!expired && !queue->purged) return false;
    Drop(*queue, item, expired ? DropReason::kExpired : DropReason::kSessionEnded);
    return true;
  });
  if (!queue->items.empty()) return Offer(id, queue);
  if (!queue->unstored.empty()) return Schedule(id, env_.now);
  FreePage(queue);
  if (queue->read_all) {
    End(id, *queue);
  } else if (queue->being_cut()) {
    ReadPage(id, queue);
  } else {
    AwaitRoom(id, queue, /*first=*/queue->errand.done != nullptr);  // a worker or a pause waits
  }
}

void EndedSessions::AwaitRoom(uint64_t id, Queue* queue, bool first) {
  queue->state = State::kAwaitsRoom;
  unread_.insert(first ? unread_.begin() : unread_.end(), id);
}

void EndedSessions::OnPage(uint64_t id, session::QueuePage* page) {
  Queue& queue = queues_.at(id);
  queue.read_all = page->end;
  for (session::StoredDelivery& entry : page->entries) {
    const bool sent = entry.packet_id != 0;
    const bool ends = !entry.share || queue.purged || (sent && entry.qos == Qos::kExactlyOnce);
    Item item{std::move(entry.message), std::move(entry.share), static_cast<uint32_t>(entry.cost),
              entry.sequence, sent};
    const bool covered = ends && !entry.released && GetsReceipt(queue, item);
    if (covered && (!cluster_.Serves(queue.key) || (receipts_.congested() && !queue.being_cut()))) {
      queue.cursor.Seek(entry.sequence);
      queue.read_all = false;
      return Schedule(id, env_.now + kMostRestMs);
    }
    if (entry.released) {
      EndItem(queue, item, queues::Fate());
    } else if (ends && !queue.purged && FindWithDeadLetters(env_, item.group.text()) != nullptr) {
      item.message = BuryWithSession(*item.message);
      queue.items.push_back(std::move(item));
    } else if (ends) {
      Drop(queue, item, DropReason::kSessionEnded);
    } else {
      queue.items.push_back(std::move(item));
    }
  }
  Schedule(id, env_.now);
}

bool EndedSessions::IsPulled(const Queue& queue, std::string_view group) const {
  if (!IsReadable(queue) || queue.of_transient || queue.errand.done) return false;
  const groups::GroupSurvey survey = owners_.Survey(group);
  return !owners_.IsOrdered(group) && !survey.traits.declared && survey.sum.connected > 0;
}

bool EndedSessions::IsPulled(uint64_t id, std::string_view group) const {
  const auto found = queues_.find(id);
  return found != queues_.end() && IsPulled(found->second, group) && found->second.Count(group) > 0;
}

void EndedSessions::Serve(uint64_t id, const std::string& group, std::vector<Demand>* demands) {
  Queue& queue = queues_.at(id);
  if (demands->empty() || queue.outcome || !queue.requested.empty() ||
      agenda_.erase({queue.due, id}) == 0)
    return;
  queue.TakeDemands(group, demands);
  Schedule(id, env_.now);
}

const TransitJob* EndedSessions::NextToOffer(uint64_t id, Queue* queue) {
  if (const Item* const requested = queue->FindRequested()) return requested;
  std::set<std::string_view> pulled;
  for (const Item& item : queue->items) {
    const std::string_view group = item.group.text();
    if (!pulled.insert(group).second) continue;
    if (!IsPulled(*queue, group)) return &item;
    owners_.groups()[std::string(group)].ended.insert(id);
    owners_.Touch(group);
  }
  return nullptr;
}

// An offer is for one group.
void EndedSessions::Offer(uint64_t id, Queue* queue) {
  if (queue->stored() && IsHeld(queue->key.partition))
    return Schedule(id, held_until_[queue->key.partition]);
  const Item* const first = NextToOffer(id, queue);
  if (first == nullptr) return Rest(id, queue);
  const std::string group(first->group.text());
  GroupOffers::Terms terms = queue->BeginOffer(env_.now);
  terms.dead = IsDead(*first);
  std::vector<GroupOffer::Entry> entries;
  uint64_t bytes = 0;
  for (Item& item : queue->items) {
    if (entries.size() >= queue->offer_size || bytes >= kPageBytes) break;
    if (item.group.text() != group || IsDead(item) != terms.dead) continue;
    item.offered = true;
    bytes += item.cost;
    const bool named = queue->stored() && NeedsId(*item.message);
    entries.push_back(
        {item.message, named ? DedupIdOfEntry(queue->key, item.sequence, *item.message) : 0});
  }
  terms.stored = queue->stored();
  offers_.Give(group, std::move(entries), std::move(terms),
               [this, id](GroupOffers::Outcome outcome) {
                 const auto found = queues_.find(id);
                 if (found == queues_.end()) return;  // of a partition that has left
                 found->second.outcome = std::move(outcome);
                 Schedule(id, env_.now);
               });
}

bool EndedSessions::Settle(Queue* queue) {
  using Fate = GroupOffers::Fate;
  const std::vector<Fate> fates = queue->EndOffer(env_.now);
  const bool gives_up = GivesUp(*queue);
  size_t index = 0;
  std::deque<Item> left;
  for (Item& item : queue->items) {
    const Fate fate = std::exchange(item.offered, false) ? fates[index++] : Fate::kOpen;
    if (fate == Fate::kTaken) {
      env_.stats.messages_redispatched.Add();
      EndItem(*queue, item,
              item.sent && IsDead(item) ? LostWithSession() : queues::Fate::PassedOn());
    } else if ((fate == Fate::kNobody &&
                !groups::FollowQueue(env_, cluster_, queue->client_id, *item.message,
                                     &item.group) &&
                !AwaitsMember(*queue, item)) ||
               (fate == Fate::kLater && gives_up)) {
      Drop(*queue, item, queue->unwanted);
    } else {
      left.push_back(std::move(item));
    }
  }
  const bool all = left.size() + index == queue->items.size();
  queue->items = std::move(left);
  return all;
}

void EndedSessions::Rest(uint64_t id, Queue* queue) {
  if (unread_.empty() || queue->page_since > env_.now - kPatienceMs)
    return Schedule(id, queue->RestUntil(env_.now));
  queue->DropPage(journal_.last());  // others go first
  FreePage(queue);
  AwaitRoom(id, queue, /*first=*/false);
}

// --- what goes ---

void EndedSessions::EndItem(Queue& queue, const Item& item, const queues::Fate& fate) {
  const receipts::Position at{queue.key, queue.client_id, item.sequence, item.group.text()};
  const bool covered = fate.receipt && GetsReceipt(queue, item);
  ends_.EndInTransit({at, queue.user_name, &item.group, item.message.get(), item.cost, covered},
                     fate);
  if (queue.stored()) {
    if (queue.charge) queue.charge->Remove(item.sequence, item.cost);
    return;
  }
  const auto held = unstored_bytes_.find(KeyOfUser(queue.holder()));
  if ((held->second -= item.cost) == 0) unstored_bytes_.erase(held);
}

void EndedSessions::Drop(Queue& queue, const Item& item, DropReason reason) {
  queues::Fate fate = queues::Fate::Dropped(reason, item.sent);
  fate.is_problem = queue.loss_is_problem && reason == DropReason::kSessionEnded;
  if (reason == DropReason::kLargestQueue) fate.bound = queue.cut.by;
  EndItem(queue, item, fate);
}

void EndedSessions::FreePage(Queue* queue) {
  if (std::exchange(queue->page_since, kNever) == kNever) return;
  --pages_;
  if (!unread_.empty()) alarm_.SetNow();
}

void EndedSessions::End(uint64_t id, const Queue& queue) {
  if (queue.stored() && !queue.in_place) journal_.Append(queue.key, session::Ended{});
  Erase(id);
}

void EndedSessions::CheckEverything() const {
  for (const auto& [id, queue] : queues_)
    queue.CheckState(agenda_.contains({queue.due, id}), std::ranges::count(unread_, id) == 1);
}

void EndedSessions::Erase(uint64_t id) {
  auto ended = queues_.extract(id);
  Queue& queue = ended.mapped();
  if (queue.being_cut()) --cutting_;
  queue.charge.reset();
  FreePage(&queue);
  if (queue.errand.done) queue.errand.done();
}

}  // namespace skein::shard::jobs
