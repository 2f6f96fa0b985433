#include "broker/shard/jobs/ordered_workers.h"

#include <algorithm>

#include "broker/session/job_labels.h"
#include "broker/shard/groups/queue_names.h"
#include "broker/shard/groups/share_picker.h"
#include "broker/shard/publish/make_delivery.h"

namespace skein::shard::jobs {
namespace {

bool IsJobOf(std::string_view queue, const routing::ShareRef& share) {
  return share && routing::ParseFilter(share.text()).share_name == queue;
}

}  // namespace

using session::Session;

// --- epochs ---

void OrderedWorkers::OnMail(ShardAddress from, LaneOffer offer) {
  Queue& queue = queues_[offer.queue];
  queue.name = offer.queue;
  if (offer.epoch == 0) {
    if (!queue.owner || queue.owner == from) BeginEpoch(&queue, {}, 0);
    return;
  }
  if (queue.owner != from || queue.epoch != offer.epoch) {
    // This mail may be a late one of an earlier owner.
    if (queue.owner && queue.owner != from)
      mail_.Post(queue.owner, LaneReport{queue.name, queue.epoch, /*restart=*/true});
    if (offer.jobs.empty()) return BeginEpoch(&queue, from, offer.epoch);
    return mail_.Post(from, LaneReport{queue.name, offer.epoch, /*restart=*/true});
  }
  if (offer.jobs.empty()) {
    queue.owes_partitions = true;
    to_report_.insert(queue.name);
  }
  for (; queue.confirmed < offer.received && queue.sent > 0; ++queue.confirmed, --queue.sent)
    queue.results.pop_front();
  for (LaneOffer::Job& job : offer.jobs) {
    if (Worker* const worker = Find(queue, job.name.worker)) {
      worker->inbox.push_back(std::move(job));
      Schedule(worker);
    } else {
      queue.results.push_back({job.name});
      to_report_.insert(queue.name);
    }
  }
  alarm_.SetNow();
}

void OrderedWorkers::BeginEpoch(Queue* queue, ShardAddress owner, uint64_t epoch) {
  queue->owner = owner;
  queue->epoch = epoch;
  queue->reported = false;
  queue->owes_partitions = true;
  queue->confirmed = queue->sent = 0;
  queue->changes.clear();
  for (auto& [token, worker] : workers_) {
    if (worker.queue != queue) continue;
    worker.told = {};
    worker.inbox.clear();
    worker.unbroken.reset();
    for (auto& [id, job] : worker.running) {
      if (job.kind == Running::Kind::kMoved) job.kind = Running::Kind::kStored;
      if (job.holds_until == 0) job.holds_until = kNever;
    }
    Schedule(&worker);
  }
  AddWorkers(queue);
}

void OrderedWorkers::AddWorkers(Queue* queue) {
  const DeclaredQueue* const declared = FindQueue(env_.options.queues, queue->name);
  const std::string text = declared == nullptr ? "" : declared->Group();
  if (const routing::SharedGroup* const group = subscriptions_.FindShared(text)) {
    for (const routing::Subscriber& member : group->members)
      AddIfWorker(queue, sessions_[member.session]);
  }
  if (const auto group = owners_.groups().find(text); group != owners_.groups().end()) {
    for (const auto& [token, backlog] : group->second.in(groups::Backlog::State::kLeft))
      AddIfWorker(queue, owners_.SessionOf(*backlog));
  }
  to_report_.insert(queue->name);
  alarm_.SetNow();
}

void OrderedWorkers::OnPeerDown(NodeNumber peer) {
  std::erase_if(unsent_, [peer](const Unsent& each) { return each.to.node() == peer; });
  for (auto& [name, queue] : queues_) {
    if (queue.owner && queue.owner.node() == peer) BeginEpoch(&queue, {}, 0);
  }
}

// A queue's window, its filter or its pause may have changed.
void OrderedWorkers::OnRedefined(const Definitions& /*before*/) {
  for (auto& [token, worker] : workers_)
    Schedule(&worker);
  for (auto& [name, queue] : queues_)
    AddWorkers(&queue);
}

// The sessions' next shard reports their holds, but perhaps later than this one would lift them.
void OrderedWorkers::OnPartitionLeft(session::PartitionId partition) {
  for (auto& [token, worker] : workers_) {
    const Session* const session = sessions_.Find(worker.session);
    if (session == nullptr || !session->recorded() || session->key.partition != partition) continue;
    Queue* const queue = worker.queue;
    if (queue->owner && (!worker.running.empty() || !worker.scanned))
      mail_.Post(queue->owner, LaneReport{queue->name, queue->epoch, /*restart=*/true});
  }
}

// --- workers ---

OrderedWorkers::Worker* OrderedWorkers::Find(const Queue& queue, uint64_t token) {
  for (auto [each, end] = workers_.equal_range(token); each != end; ++each) {
    if (each->second.queue == &queue) return &each->second;
  }
  return nullptr;
}

void OrderedWorkers::AddIfWorker(Queue* queue, const Session& session) {
  Worker* worker = Find(*queue, session.token());
  if (worker == nullptr) {
    if (!queue->owner || session.of_queue() || (!session.connected() && session.stored.sent == 0))
      return;
    worker = &workers_.emplace(std::piecewise_construct, std::tuple(session.token()), std::tuple())
                  ->second;
    worker->queue = queue;
    worker->session = {session.slot(), session.token()};
    ++queue->workers;
    ++queue->unscanned;
  }
  Schedule(worker);
}

void OrderedWorkers::Schedule(Worker* worker) {
  if (!std::exchange(worker->due, true)) due_.push_back(worker);
  alarm_.SetNow();
}

void OrderedWorkers::OnRoom(const Session& session) {
  for (auto [each, end] = workers_.equal_range(session.token()); each != end; ++each)
    Schedule(&each->second);
}

void OrderedWorkers::ForEachUnsent(
    const Session& session,
    absl::FunctionRef<void(const std::string&, const LaneOffer::Job&)> visit) const {
  for (auto [each, end] = workers_.equal_range(session.token()); each != end; ++each) {
    for (const LaneOffer::Job& job : each->second.inbox)
      visit(each->second.queue->name, job);
  }
}

void OrderedWorkers::Run() {
  for (const auto& [token, slot, name] : owners_.TakeChangedWorkers()) {
    const auto queue = queues_.find(name);
    if (queue == queues_.end()) continue;
    if (const Session* const session = sessions_.Find(SessionRef{slot, token})) {
      AddIfWorker(&queue->second, *session);
    } else if (Worker* const ended = Find(queue->second, token)) {
      Schedule(ended);
    }
  }
  if (env_.now >= poll_at_) {
    poll_at_ = kNever;
    for (auto& [token, worker] : workers_) {
      if (worker.needs_scan || !worker.inbox.empty() || worker.told.window == 0) Schedule(&worker);
    }
  }
  for (Worker* const worker : std::exchange(due_, {})) {
    worker->due = false;
    Queue* const queue = worker->queue;
    if (Review(worker) || worker->due) continue;
    --queue->workers;
    auto each = workers_.lower_bound(worker->session.token);
    while (&each->second != worker)
      ++each;
    workers_.erase(each);
  }
  for (const std::string& name : std::exchange(to_report_, {})) {
    Queue& queue = queues_.at(name);
    Report(&queue);
    if (!queue.owner && queue.workers == 0 && FindQueue(env_.options.queues, name) == nullptr)
      queues_.erase(name);
  }
  for (; !unsent_.empty() && unsent_.front().after <= journal_.durable(); unsent_.pop_front())
    mail_.Post(unsent_.front().to, std::move(unsent_.front().report));
  alarm_.SetAt(poll_at_);
}

const routing::Subscriber* OrderedWorkers::MemberOf(const Queue& queue,
                                                    const Session& session) const {
  const DeclaredQueue* const declared = FindQueue(env_.options.queues, queue.name);
  const Connection* const connection = publish::ServingConnection(connections_, session);
  if (declared == nullptr || declared->paused || connection == nullptr ||
      connection->send_window() == 0 || !cluster_.Serves(session.key))
    return nullptr;
  for (const auto& [filter, handle] : session.subscriptions) {
    const routing::Subscriber& member = subscriptions_.At(handle);
    if (declared->HasGroup(subscriptions_.text(filter)))
      return groups::IsWorker(member) ? &member : nullptr;
  }
  return nullptr;
}

bool OrderedWorkers::Review(Worker* worker) {
  Queue& queue = *worker->queue;
  to_report_.insert(queue.name);
  Session* const session = sessions_.Find(worker->session);
  if (session == nullptr) {
    OnScan(worker, {});
  } else if (worker->needs_scan) {
    Scan(worker, *session);
  }
  const routing::Subscriber* const member =
      session == nullptr || !worker->scanned ? nullptr : MemberOf(queue, *session);
  SendInbox(worker, session, member);
  const bool connected = session != nullptr && session->connected();
  if (connected) session->awaits_room = true;
  LaneReport::Worker now{worker->session.token, worker->told.client_id, 0, {}};
  if (session != nullptr) now.client_id = session->client_id();
  if (member != nullptr) {
    now.window = static_cast<uint32_t>(std::min<size_t>(
        connections_[session->connection].send_window(),
        groups::JobWindowOf(env_, *session, *FindQueue(env_.options.queues, queue.name))));
  }
  if (worker->needs_scan || !worker->told.held.empty() || worker->told.token == 0) {
    for (const auto& [id, job] : worker->running) {
      if (env_.now < job.holds_until) now.held.push_back(job.name.lane);
    }
  }
  now.gone = worker->scanned && worker->running.empty() && (!connected || !queue.owner);
  if (worker->scanned && now != worker->told) queue.changes.push_back(worker->told = now);
  if (!now.gone && (worker->needs_scan || !worker->inbox.empty()))
    poll_at_ = std::min(poll_at_, groups::NextPoll(env_.now, workers_.size()));
  return !now.gone;
}

// --- jobs that the session has stored ---

void OrderedWorkers::Scan(Worker* worker, const Session& session) {
  if (session.stored.sent == 0) {
    Sent sent;
    const session::Outbound* const outbound = session.outbound_if_any();
    if (outbound != nullptr) {
      outbound->ForEach([&](const session::Delivery& each, PacketId id) {
        if (id != 0 && IsJobOf(worker->queue->name, each.share)) sent[id] = each.message;
        return id != 0;
      });
    }
    OnScan(worker, sent);
    worker->needs_scan = std::ranges::any_of(worker->running,
                                             [](const auto& each) {
                                               return each.second.kind == Running::Kind::kStored;
                                             }) ||
                         (outbound != nullptr && outbound->PeekResend() != nullptr);
    return;
  }
  // A connected session is about to load them.
  if (session.connected() || worker->scanned_sent == session.stored.sent ||
      worker->cursor.reading() || pages_.free_reads == 0)
    return;
  pages_.messages = session.stored.sent;  // they come before the waiting messages
  worker->cursor.Seek(session.stored.cursor.next());
  pages_.Read(session, journal_.last(), &worker->cursor, {worker, session.stored.sent});
}

void OrderedWorkers::TakePages() {
  while (const auto read = pages_.Take())
    OnPage(read->purpose, read->page);
}

void OrderedWorkers::OnPage(const StoredScan& scan, const CursorPage& page) {
  Worker* const worker = scan.worker;
  Schedule(worker);
  const Session* const offline = sessions_.Find(worker->session);
  if (page.stale || offline == nullptr || offline->connected()) return;
  Sent sent;
  for (const session::StoredDelivery& each : page.entries) {
    if (each.packet_id != 0 && IsJobOf(worker->queue->name, each.share))
      sent[each.packet_id] = each.message;
  }
  worker->scanned_sent = scan.sent;
  OnScan(worker, sent);
}

void OrderedWorkers::OnScan(Worker* worker, const Sent& sent) {
  if (!std::exchange(worker->scanned, true)) --worker->queue->unscanned;
  std::erase_if(worker->running, [&](const auto& each) {
    const bool ended = each.second.kind != Running::Kind::kLent && !sent.contains(each.first);
    if (ended) End(worker, each.second, {});
    return ended;
  });
  const ShareStrategy strategy = env_.shares.Of(worker->queue->name);
  for (const auto& [id, job] : sent) {
    const LentJob name{.lane = job ? groups::LaneOf(strategy, *job) : kAnyLane};
    worker->running.try_emplace(
        id, Running{Running::Kind::kStored, name, job ? kNever : env_.now + kAnyLaneMs});
  }
}

// --- sending ---

void OrderedWorkers::SendInbox(Worker* worker, Session* session,
                               const routing::Subscriber* member) {
  for (; !worker->inbox.empty(); worker->inbox.pop_front()) {
    const LaneOffer::Job& job = worker->inbox.front();
    const mqtt::Message& message = *job.message;
    if (job.first) worker->unbroken.set(job.name.lane);
    if (member == nullptr || !worker->unbroken[job.name.lane] ||
        message.expired(env_.ExpiryNow())) {
      Return(worker, job.name, message, Outcome::kReturned);
      continue;
    }
    const routing::ShareRef& group =
        subscriptions_.GroupAt(subscriptions_.filter(member->handle)).name;
    if (!access_.MayReceive(*session, message.topic(), &group) ||
        publish::TooLarge(connections_[session->connection], message, Qos::kAtLeastOnce,
                          member->identifiers())) {
      Return(worker, job.name, message, Outcome::kUnfit);
    } else if (!Send(worker, session, *member, group, job)) {
      return;
    }
  }
}

bool OrderedWorkers::Send(Worker* worker, Session* session, const routing::Subscriber& member,
                          const routing::ShareRef& group, const LaneOffer::Job& job) {
  const mqtt::Message& message = *job.message;
  Connection& connection = connections_[session->connection];
  session->had_retry |= session::IsRetried(message);
  if (!readiness_.IsReadyFor(*session, group.text(), message)) return false;
  const bool retain = message.retain() && member.retain_as_published();
  publish::Publication publication{job.message, nullptr, nullptr, &group};
  session::Outbound& outbound = session->outbound();
  if (std::min(message.qos(), member.qos()) == Qos::kExactlyOnce) {
    if (session->RoomToSend(message, env_.limits) != session::Room::kFree ||
        (!session->recorded() && !copies_.CanKeep(*session)))
      return false;
    publication.dedup.id = publish::GroupDedupId(job.name.id, group.text());
    publication.stored_job = !session->recorded();
    publication.frees_disk = publication.lent = true;
    const size_t before = outbound.in_flight();
    deliverer_.Offer(&publication, *session, member.qos(), retain, member.identifiers());
    deliverer_.Remember(&publication);
    worker->queue->moved_at = journal_.last();
    worker->queue->results.push_back({job.name, Outcome::kMoved});
    const Running moved{Running::Kind::kMoved, job.name};
    if (outbound.in_flight() > before) {
      worker->running[outbound.last_id()] = moved;
    } else {  // the session has had it before
      End(worker, moved, {});
    }
    return true;
  }
  if (connection.waiting_sends > 0) return false;
  if (!publish::IsJob(env_.options.queues, group.text(), message)) {
    sender_.SendLentJob(connection,
                        {job.message, Qos::kAtMostOnce, retain, false, 0, member.identifiers()},
                        job.name.id);
    End(worker, {Running::Kind::kLent, job.name}, {.outcome = Outcome::kDone});
    return true;
  }
  if (outbound.in_flight() == 0) outbound.NoteMove(env_.now);
  const InFlight& sent = outbound.Send(
      publish::MakeDelivery(publication, Qos::kAtLeastOnce, retain, member.identifiers()));
  if (session->had_retry) groups::NoteSent(env_, session, sent);
  journal_.OnPacketIdUsed(*session, sent.id);
  worker->running[sent.id] = {Running::Kind::kLent, job.name};
  sender_.SendLentJob(
      connection, {job.message, Qos::kAtLeastOnce, retain, false, sent.id, member.identifiers()},
      job.name.id);
  return true;
}

// --- results ---

std::pair<OrderedWorkers::Worker*, OrderedWorkers::Running*> OrderedWorkers::FindRunning(
    const Session& session, PacketId id) {
  for (auto [each, end] = workers_.equal_range(session.token()); each != end; ++each) {
    const auto found = each->second.running.find(id);
    if (found != each->second.running.end()) return {&each->second, &found->second};
  }
  return {};
}

std::optional<Lane> OrderedWorkers::LaneOf(const Session& session, PacketId id) {
  const Running* const job = FindRunning(session, id).second;
  return job == nullptr ? std::nullopt : std::optional(job->name.lane);
}

void OrderedWorkers::Return(Worker* worker, const LentJob& name, const mqtt::Message& job,
                            Outcome outcome) {
  worker->unbroken.reset(name.lane);
  worker->queue->results.push_back({name, outcome, session::LabelsOf(job).delivery});
}

void OrderedWorkers::End(Worker* worker, const Running& job, LaneReport::Result result) {
  if (job.kind == Running::Kind::kStored) return;
  if (job.kind == Running::Kind::kMoved) result = {.outcome = Outcome::kReleased};
  result.name = job.name;
  if (!env_.options.receipt_filters.empty()) {
    if (const Session* const session = sessions_.Find(worker->session))
      result.client_id = session->client_id();
  }
  worker->queue->results.push_back(std::move(result));
}

void OrderedWorkers::OnEnded(const Session& session, PacketId id, Outcome outcome) {
  const auto [worker, job] = FindRunning(session, id);
  if (job == nullptr) return;
  End(worker, *job, {.outcome = outcome});
  worker->running.erase(id);
  Schedule(worker);
}

// A QoS 2 job stays in the window until PUBCOMP, but no longer holds its lane.
bool OrderedWorkers::OnDeadLetter(const Session& session, const InFlight& sent, Outcome outcome,
                                  std::string_view reason) {
  const auto [worker, job] = FindRunning(session, sent.id);
  if (job == nullptr) return false;
  const uint32_t delivery = session::NumberOfDelivery(*sent.delivery.message);
  End(worker, *job, {{}, outcome, delivery, std::string(reason)});
  const bool lent = job->kind == Running::Kind::kLent;
  *job = {Running::Kind::kStored, job->name, /*holds_until=*/env_.now};
  Schedule(worker);
  return lent;
}

void OrderedWorkers::OnConnectionEnd(Session* session) {
  for (auto [each, end] = workers_.equal_range(session->token()); each != end; ++each) {
    Worker* const worker = &each->second;
    std::erase_if(worker->running, [&](const auto& job) {
      if (job.second.kind != Running::Kind::kLent) return false;
      InFlight* const sent = session->outbound().Find(job.first);
      Return(worker, job.second.name, *sent->delivery.message, Outcome::kReturned);
      session->outbound().Discard(sent);
      return true;
    });
    SendInbox(worker, session, /*member=*/nullptr);
    worker->unbroken.reset();
    worker->needs_scan = true;
    worker->scanned_sent = 0;
    Schedule(worker);
  }
}

void OrderedWorkers::Report(Queue* queue) {
  if (!queue->owner) return queue->changes.clear();
  const bool tells_partitions = queue->owes_partitions && queue->unscanned == 0;
  const bool has_news = queue->sent < queue->results.size() || !queue->changes.empty();
  if (!tells_partitions && !(queue->reported && has_news)) return;
  LaneReport report{queue->name, queue->epoch};
  for (; queue->sent < queue->results.size(); ++queue->sent)
    report.results.push_back(queue->results[queue->sent]);
  report.workers = std::exchange(queue->changes, {});
  for (session::PartitionId id = 0; tells_partitions && id < cluster_.partitions(); ++id)
    report.served.Set(id, cluster_.IsServedHere(id));
  queue->reported = true;
  if (tells_partitions) queue->owes_partitions = false;
  unsent_.push_back({queue->moved_at, queue->owner, std::move(report)});
}

}  // namespace skein::shard::jobs
