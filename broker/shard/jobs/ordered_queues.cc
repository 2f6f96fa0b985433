#include "broker/shard/jobs/ordered_queues.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/session/job_labels.h"
#include "broker/shard/groups/queue_names.h"

namespace skein::shard::jobs {

using Outcome = LaneReport::Outcome;
using session::Session;
using session::StoredDelivery;

namespace {

// A lane has one failed job at most. A queue receives no PUBLISH, so the job and the number of its
// next delivery are stored in the place of an inbound packet id (docs/internals/formats.md).
constexpr int kSequenceAt = 16;
constexpr uint32_t kMostStoredDeliveries = 0x7FFF;

PacketId SlotOf(Lane lane) {
  return static_cast<PacketId>(lane + 1);
}

session::InboundTaken RecordOfFailure(Lane lane, uint64_t sequence, uint32_t delivery) {
  return {SlotOf(lane),
          sequence << kSequenceAt | std::min(delivery, kMostStoredDeliveries) << 1 | 1};
}

std::map<uint64_t, uint32_t> StoredDeliveriesOf(const Session& queue) {
  std::map<uint64_t, uint32_t> deliveries;
  if (queue.inbound_if_any() == nullptr) return deliveries;
  for (const session::InboundTaken& each : queue.inbound_if_any()->taken())
    deliveries[each.once >> kSequenceAt] = each.once >> 1 & kMostStoredDeliveries;
  return deliveries;
}

}  // namespace

// --- queues ---

void OrderedQueues::Serve(const Session& queue) {
  const std::string_view name = session::QueueNameOf(queue.client_id());
  const auto known = queues_.find(name);
  if (known != queues_.end() && known->second.session.token == queue.token()) return;
  if (known != queues_.end()) EndUnserved();
  const ShareStrategy strategy = env_.shares.Of(name);
  if (!IsHash(strategy) || !ended_.begun() || !cluster_.Serves(queue.key)) return;
  Queue& added = queues_[std::string(name)];
  added.name = name;
  added.session = {queue.slot(), queue.token()};
  added.key = queue.key;
  added.strategy = strategy;
  added.doubt_below = queue.last_sequence() + 1;
  added.deliveries = StoredDeliveriesOf(queue);
  Restart(&added);
}

void OrderedQueues::Purge(std::string_view client_id, absl::FunctionRef<void()> replace) {
  Session* session = sessions_.Find(client_id);
  const auto found = std::ranges::find_if(
      queues_, [&](const auto& each) { return SessionOf(each.second) == session; });
  if (session == nullptr || found == queues_.end()) return replace();
  Queue& queue = found->second;
  for (auto& [sequence, job] : queue.lanes.jobs()) {
    if (job.lent_to && job.stored) stored_.Remove(session, job.entry);
  }
  replace();
  session = sessions_.Find(client_id);
  if (session == nullptr) return;
  const routing::ShareRef group(GroupOf(*session));
  queue.lanes.KeepOnlyLent([&](Lanes::Job* job) {
    if (job->stored) {
      publish::Publication again{job->entry.message, nullptr, nullptr, &group};
      job->entry = deliverer_.Requeue(&again, *session).value();
      stored_.MarkLent(session, &job->entry);
    } else {
      job->entry.sequence = session->NextSequence();
    }
    queue.renumbered[job->lent_as] = job->entry.sequence;
  });
  owners_.OnGiven(group.text(), *session, groups::Backlog::State::kHolding);
  queue.session = {session->slot(), session->token()};
  queue.key = session->key;
  queue.cursor.Cancel();
  queue.deliveries.clear();
  queue.doubts.clear();
  queue.doubt_below = 0;
  queue.asks_at = 0;
}

Session* OrderedQueues::SessionOf(const Queue& queue) const {
  Session* const session = sessions_.Find(queue.session);
  const bool serves = session != nullptr && cluster_.Serves(session->key) &&
                      !session->subscriptions.empty() &&
                      groups::FindDeclared(env_.options, session->client_id()) != nullptr;
  return serves ? session : nullptr;
}

void OrderedQueues::OnRedefined(const Definitions& /*before*/) {
  for (auto& [name, queue] : queues_) {
    const bool changed = env_.shares.Of(name) != queue.strategy;
    queue.ends_at = changed ? std::min(queue.ends_at, env_.now + kMostWaitMs) : kNever;
  }
  EndUnserved();
}

void OrderedQueues::EndUnserved() {
  for (auto next = queues_.begin(); next != queues_.end();) {
    const auto each = next++;
    if (Session* const session = SessionOf(each->second)) {
      const TimeMs ends_at = each->second.ends_at;
      if (ends_at == kNever || (session->stored.sent > 0 && env_.now < ends_at)) continue;
      if (!IsHash(env_.shares.Of(each->first))) ForgetInheritedJobs(&journal_, session);
    }
    EndLoans(&each->second);
    for (const auto& [shard, known] : each->second.shards)
      mail_.Post(shard, LaneOffer{each->first});
    queues_.erase(each);
  }
}

const Lanes* OrderedQueues::LanesOf(std::string_view name) const {
  const auto found = queues_.find(name);
  return found == queues_.end() ? nullptr : &found->second.lanes;
}

void OrderedQueues::Run() {
  const bool polls = env_.now >= poll_at_;
  if (polls) {
    EndUnserved();
    poll_at_ = groups::NextPoll(env_.now, queues_.size());
  }
  for (auto& [name, queue] : queues_) {
    Session* const session = sessions_.Find(queue.session);
    if (session == nullptr || session->stored.messages > 0 || queue.phase != Phase::kLending ||
        queue.ends_at != kNever)
      alarm_.SetAt(poll_at_);
    if (session == nullptr || queue.ends_at != kNever) continue;
    queue.due |= std::exchange(queue.seen, session->last_sequence()) != session->last_sequence();
    if ((!std::exchange(queue.due, false) && !polls) || SessionOf(queue) == nullptr) continue;
    if (polls) Poll(&queue, session);
    if (queue.phase != Phase::kLending) AwaitReports(&queue, polls);
    if (queue.phase != Phase::kLending) continue;
    AskAboutDoubts(&queue, *session);
    if (queue.asks_at != 0) continue;
    Lend(&queue, session);
    queue.lanes.Shrink();
    Read(&queue, *session);
  }
}

void OrderedQueues::Poll(Queue* queue, Session* session) {
  session::StoredQueue& stored = session->stored;
  if (stored.messages == 0) {
    queue->unmatched.clear();
    return;
  }
  queue->unmatched.erase(queue->unmatched.begin(),
                         queue->unmatched.lower_bound(queue->lanes.FirstUnread()));
  if (env_.now >= queue->retry_at) {
    queue->retry_at = env_.now + kRetryMs;
    queue->lanes.RetryDeclined();
    WarnOfExcess(env_, *session, &queue->logged_excess);
  }
  const TimeMs since = session->unsent_messages() == 0 ? env_.now : queue->lanes.WaitingSince();
  if (since != kNever) stored.since = since;
}

void OrderedQueues::CheckEverything() const {
  for (const auto& [name, queue] : queues_) {
    queue.lanes.CheckInvariants();
    const Session* const session = sessions_.Find(queue.session);
    const auto lent = std::ranges::count_if(queue.lanes.jobs(), [](const auto& each) {
      return each.second.lent_to && each.second.stored;
    });
    SKEIN_CHECK(session == nullptr || session->stored.sent == lent) << name;
  }
}

// --- epochs ---

void OrderedQueues::EndLoans(Queue* queue) {
  Session* const session = sessions_.Find(queue->session);
  for (auto& [sequence, job] : queue->lanes.jobs()) {
    if (!job.lent_to || !job.stored) continue;
    journal_.queues().SetLent(queue->key, sequence, false);
    if (session != nullptr) stored_.MarkReturned(session, &job.entry);
  }
  queue->doubt_below = std::max(queue->doubt_below, queue->lanes.frontier());
  queue->lanes = {};
  queue->renumbered.clear();
  queue->cursor.Cancel();
}

void OrderedQueues::Restart(Queue* queue) {
  EndLoans(queue);
  queue->phase = Phase::kAwaitsCluster;
  queue->epoch = 0;
  queue->waits_until = env_.now + kMostWaitMs;
  queue->doubt_since = env_.now;
  queue->doubts.clear();
  queue->asks_at = 0;
  queue->due = true;
  alarm_.SetNow();
}

void OrderedQueues::AskForReports(Queue* queue) {
  const auto ask = [&](ShardAddress shard) {
    if (queue->shards.try_emplace(shard).second)
      mail_.Post(shard, LaneOffer{queue->name, queue->epoch});
  };
  ask(cluster_.self());
  std::ranges::for_each(cluster_.others(), ask);
}

// A node that is neither linked nor evicted may have workers that still run jobs.
void OrderedQueues::AwaitReports(Queue* queue, bool polls) {
  const bool overdue = env_.now >= queue->waits_until;
  if (queue->phase == Phase::kAwaitsCluster) {
    if (env_.now < queue->begins_at) return;
    if (!overdue && (cluster_.InDoubt(env_.now) || cluster_.AwaitsTables())) return;
    queue->phase = Phase::kAwaitsReports;
    queue->epoch = env_.ports.random() | 1;
    queue->asked_at = env_.now;
    queue->shards.clear();
    queue->covered.Clear();
    EndLoans(queue);
    return AskForReports(queue);
  }
  const auto has_reported = [](const auto& each) { return each.second.reported; };
  if (!std::ranges::all_of(queue->shards, has_reported)) {
    if (env_.now >= queue->asked_at + kAnswerMs) queue->phase = Phase::kLending;
    return;
  }
  // Any partition may have a QoS 2 job, since a worker that has unsubscribed is in no route.
  // Without a coordinator, the partitions of a failed node return only with that node.
  bool whole = true;
  std::set<ShardAddress> owners;
  for (session::PartitionId id = 0; id < cluster_.partitions(); ++id) {
    if (queue->covered.Has(id) || (env_.ports.placement == nullptr && !cluster_.IsOwnerUp(id)))
      continue;
    whole = false;
    if (polls && cluster_.IsServed(id)) owners.insert(cluster_.OwnerShard(id));
  }
  if (whole || overdue) queue->phase = Phase::kLending;
  for (const ShardAddress owner : owners)
    mail_.Post(owner, LaneOffer{queue->name, queue->epoch});
}

void OrderedQueues::OnPeerUp(NodeNumber /*peer*/) {
  for (auto& [name, queue] : queues_) {
    if (queue.phase != Phase::kAwaitsCluster) AskForReports(&queue);
  }
}

void OrderedQueues::OnPeerDown(NodeNumber peer) {
  for (auto& [name, queue] : queues_) {
    std::erase_if(queue.shards, [peer](const auto& each) { return each.first.node() == peer; });
    if (queue.phase != Phase::kLending || queue.lanes.HasWorkerOn(peer)) Restart(&queue);
  }
}

void OrderedQueues::OnMail(ShardAddress from, const LaneReport& report) {
  const auto found = queues_.find(report.queue);
  if (found == queues_.end() || found->second.epoch != report.epoch) return;
  Queue& queue = found->second;
  Session* const session = SessionOf(queue);
  const auto shard = queue.shards.find(from);
  if (session == nullptr || shard == queue.shards.end()) return;
  if (report.restart) {
    // Until a replaced owner learns of it, each epoch of one owner ends that of the other.
    queue.begins_at = queue.asked_at + groups::kPollMs;
    return Restart(&queue);
  }
  shard->second = {true, shard->second.received + report.results.size()};
  report.served.ForEach([&queue](session::PartitionId id) { queue.covered.Add(id); });
  for (const Result& result : report.results)
    OnResult(&queue, session, from, result);
  for (const LaneReport::Worker& worker : report.workers)
    queue.lanes.SetWorker(from, worker, env_.now);
  if (!report.workers.empty()) queue.lanes.Deal();
  quota_.Review(*session);
  queue.due = true;
  alarm_.SetNow();
}

// --- jobs that leave ---

void OrderedQueues::Lend(Queue* queue, Session* session) {
  std::map<ShardAddress, std::vector<LaneOffer::Job>> offers;
  queue->lanes.ForEachLendable([&](Lanes::Job* job, Lanes::WorkerId worker) {
    StoredDelivery& entry = job->entry;
    if (!queues::StillWaits(*session, entry)) return queue->lanes.Remove(job);
    if (entry.message->expired(env_.ExpiryNow())) {
      const StoredDelivery expired = entry;
      queue->lanes.Remove(job);
      stored_.EndIfWaiting(session, expired, queues::Fate::Dropped(DropReason::kExpired));
      return;
    }
    stored_.MarkLent(session, &entry);
    job->lent_as = DedupIdOfEntry(queue->key, entry.sequence, *entry.message);
    const LentJob name{worker.token, entry.sequence, job->lent_as, job->lane};
    offers[worker.shard].push_back({name, queue->lanes.Lend(job, env_.now), entry.message});
  });
  for (auto& [shard, jobs] : offers) {
    const uint64_t received = queue->shards.at(shard).received;
    for (auto next = jobs.begin(); next != jobs.end();) {
      LaneOffer offer{queue->name, queue->epoch, received};
      for (uint64_t bytes = 0; next != jobs.end() && bytes < pages_.bytes; ++next)
        bytes += offer.jobs.emplace_back(std::move(*next)).message->cost();
      mail_.Post(shard, std::move(offer));
    }
  }
  quota_.Review(*session);
}

void OrderedQueues::Read(Queue* queue, const Session& session) {
  if (queue->cursor.reading() || pages_.free_reads == 0 || session.unsent_messages() == 0) return;
  const uint64_t last = session.last_sequence();
  const uint64_t ahead = last + 1 - queue->lanes.frontier();
  const bool too_far = session.stored.messages > ahead + kMostPassed;
  const std::optional<uint64_t> from = queue->lanes.NextRead(too_far ? 0 : last);
  if (!from) return;
  queue->cursor.Seek(*from);
  pages_.Read(queue->key, session.stored.last_lsn, &queue->cursor, {queue, last});
}

void OrderedQueues::TakePages() {
  while (auto read = pages_.Take())
    OnPage(read->purpose.queue, read->purpose.last, &read->page);
}

void OrderedQueues::OnPage(Queue* queue, uint64_t last, CursorPage* page) {
  queue->due = true;
  alarm_.SetNow();
  Session* const session = SessionOf(*queue);
  if (session == nullptr || page->stale) return;
  std::vector<Lanes::Job> jobs;
  for (StoredDelivery& entry : page->entries) {
    if (!queues::StillWaits(*session, entry)) continue;
    if (const auto earlier = queue->unmatched.extract(entry.sequence);
        earlier && queue->lanes.Find(entry.sequence) == nullptr &&
        SettleEarlier(queue, session, earlier.mapped(), &entry))
      continue;
    if (const auto failed = queue->deliveries.find(entry.sequence);
        failed != queue->deliveries.end())
      entry.message = session::WithLabels(*entry.message, {failed->second});
    const mqtt::Message& message = *entry.message;
    const bool acknowledged = publish::IsJob(env_.options.queues, GroupOf(*session), message);
    const Qos qos = acknowledged ? entry.qos : Qos::kAtMostOnce;
    if (qos == Qos::kExactlyOnce && entry.sequence < queue->doubt_below)
      queue->doubts.push_back(entry.sequence);
    const Lane lane = groups::LaneOf(queue->strategy, message);
    jobs.push_back({std::move(entry), lane, qos});
  }
  queue->lanes.OnPage(page->from, std::max(page->next, page->end ? last + 1 : 0), std::move(jobs));
}

void OrderedQueues::AskAboutDoubts(Queue* queue, const Session& session) {
  if (env_.now < queue->asks_at) return;
  queue->asks_at = 0;
  if (queue->doubts.empty()) return;
  const mqtt::MessagePtr stand_in = mqtt::Message::Make({.topic = "job"});  // only the id counts
  std::vector<uint64_t> asked;
  std::vector<GroupOffer::Entry> entries;
  for (const uint64_t sequence : std::exchange(queue->doubts, {})) {
    const Lanes::Job* const job = queue->lanes.Find(sequence);
    if (job == nullptr || job->lent_to) continue;
    asked.push_back(sequence);
    entries.push_back({stand_in, DedupIdOfEntry(queue->key, sequence, *job->entry.message)});
  }
  if (asked.empty()) return;
  queue->asks_at = kNever;
  GroupOffers::Terms terms;
  terms.asks_only = true;
  terms.doubt_since = queue->doubt_since;
  offers_.Give(std::string(GroupOf(session)), std::move(entries), std::move(terms),
               [this, name = queue->name, epoch = queue->epoch, token = session.token(),
                asked](const auto& outcome) {
                 // After a purge, the sequences name other jobs.
                 const auto found = queues_.find(name);
                 if (found != queues_.end() && found->second.epoch == epoch &&
                     found->second.session.token == token)
                   OnAnswerAboutDoubts(&found->second, asked, outcome.fates);
               });
}

void OrderedQueues::OnAnswerAboutDoubts(Queue* queue, const std::vector<uint64_t>& asked,
                                        const std::vector<GroupOffers::Fate>& fates) {
  queue->asks_at = 0;
  queue->due = true;
  alarm_.SetNow();
  Session* const session = SessionOf(*queue);
  for (size_t i = 0; session != nullptr && i < asked.size(); ++i) {
    Lanes::Job* const job = queue->lanes.Find(asked[i]);
    if (job == nullptr || job->lent_to || fates[i] == GroupOffers::Fate::kNobody) continue;
    if (fates[i] == GroupOffers::Fate::kTaken) {
      if (queues::StillWaits(*session, job->entry)) stored_.Remove(session, job->entry);
      queue->lanes.Remove(job);
    } else {
      queue->doubts.push_back(asked[i]);
      queue->asks_at = env_.now + groups::kPollMs;
    }
  }
}

// --- jobs that end or return ---

void OrderedQueues::OnResult(Queue* queue, Session* session, ShardAddress from,
                             const Result& result) {
  uint64_t sequence = result.name.sequence;
  if (const auto now = queue->renumbered.find(result.name.id); now != queue->renumbered.end()) {
    sequence = now->second;
    if (result.outcome != Outcome::kMoved) queue->renumbered.erase(now);
  }
  Lanes::Job* const job = queue->lanes.Find(sequence);
  if (job == nullptr) {
    Result& known = queue->unmatched[sequence];
    if (known.outcome <= result.outcome) known = result;
    return;
  }
  if (!job->lent_to) {  // the loan was one of an earlier epoch
    if (queues::StillWaits(*session, job->entry) &&
        SettleEarlier(queue, session, result, &job->entry))
      queue->lanes.Remove(job);
    return;
  }
  if (*job->lent_to != Lanes::WorkerId{from, result.name.worker} || result.name.id != job->lent_as)
    return;
  job->stored = job->stored && !Settle(queue, session, result, &job->entry);
  if (result.outcome < Outcome::kMoved) {
    if (job->stored) stored_.MarkReturned(session, &job->entry);
    queue->lanes.Return(job, /*declined=*/result.outcome == Outcome::kUnfit);
  } else if (result.outcome != Outcome::kMoved) {
    queue->lanes.Remove(job);
  }
}

bool OrderedQueues::SettleEarlier(Queue* queue, Session* session, const Result& result,
                                  StoredDelivery* job) {
  return result.name.id == DedupIdOfEntry(queue->key, job->sequence, *job->message) &&
         Settle(queue, session, result, job);
}

void OrderedQueues::CountFailure(Queue* queue, Session* session, const Result& result,
                                 StoredDelivery* job) {
  queue->deliveries[job->sequence] = result.delivery;
  job->message = session::WithLabels(*job->message, {result.delivery});
  const session::InboundTaken record =
      RecordOfFailure(result.name.lane, job->sequence, result.delivery);
  session->inbound().Restore(record);
  journal_.Record(*session, record, nullptr);
}

// The worker's shard has counted and traced the outcome. The receipt and the dead letter have to be
// in the commit that ends the job.
bool OrderedQueues::Settle(Queue* queue, Session* session, const Result& result,
                           StoredDelivery* job) {
  if (result.outcome < Outcome::kMoved) {
    if (result.delivery > session::NumberOfDelivery(*job->message))
      CountFailure(queue, session, result, job);
    return false;
  }
  if (queue->deliveries.erase(job->sequence) > 0 &&
      session->inbound().Forget(SlotOf(result.name.lane)))
    journal_.Record(*session, session::InboundReleased{SlotOf(result.name.lane)}, nullptr);
  stored_.Remove(session, *job);
  CountFinishedJob(&journal_, session, job->cost);
  if (result.outcome >= Outcome::kDone && receipts_.Covers(*job->message)) {
    const receipts::Ending ending =
        result.outcome == Outcome::kExhausted
            ? kExhaustedEnding
            : receipts::EndingOfAnswer(result.outcome != Outcome::kDone);
    receipts_.Write({queue->key, result.client_id, job->sequence, GroupOf(*session)}, *job->message,
                    ending);
  }
  if (!result.dead_for.empty()) {
    ended_.Bury(*session, *job->message, job->qos, routing::ShareRef(GroupOf(*session)),
                {result.delivery, result.dead_for});
  }
  return true;
}

void OrderedQueues::OnRemoved(const Session& queue, uint64_t sequence) {
  const auto found = queues_.find(session::QueueNameOf(queue.client_id()));
  if (found == queues_.end() || found->second.session.token != queue.token()) return;
  found->second.deliveries.erase(sequence);
  Lanes::Job* const job = found->second.lanes.Find(sequence);
  if (job == nullptr) return;
  if (job->lent_to) {
    job->stored = false;
  } else {
    found->second.lanes.Remove(job);
  }
}

}  // namespace skein::shard::jobs
