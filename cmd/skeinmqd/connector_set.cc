#include "cmd/skeinmqd/connector_set.h"

#include <sys/socket.h>
#include <cerrno>
#include <chrono>
#include <future>
#include <semaphore>
#include <utility>

#include "absl/algorithm/container.h"
#include "broker/admin/backend/shards.h"
#include "broker/base/status.h"
#include "broker/connectors/io/workers.h"
#include "broker/connectors/rule_graph.h"
#include "broker/shard/kernel/state.h"
#include "broker/shard/node/core.h"
#include "broker/shard/queues/connector_holds.h"

namespace skein {
namespace {

// See connectors::TenantFacts::waiting.
std::vector<std::string> WaitingTenantsOf(shard::ShardState& state, const session::Session& queue) {
  using session::TenantPortions;
  std::vector<std::string> names;
  if (queue.portions() == nullptr) return names;
  for (const auto& [seat, portion] : queue.portions()->all()) {
    if (names.size() < 2 && portion.held[TenantPortions::kMessages] > 0)
      names.push_back(state.env.tenants[seat].tenant->name());
  }
  const uint64_t of_tenants = queue.portions()->total()[TenantPortions::kMessages];
  if (queue.portions()->counted() && queue.unsent_messages() > of_tenants) names.emplace_back();
  return names;
}

connectors::SessionFacts FactsOf(shard::ShardState& state, const std::string& client_id) {
  const session::Session* const session = state.sessions.Find(client_id);
  if (session == nullptr) return {};
  connectors::SessionFacts facts{{}, session->stored.messages, session->stored.bytes};
  const TimeMs delay_ms = shard::queues::DelayOf(*session);
  if (session->stored.messages > 0) facts.due_at = session->stored.since + delay_ms;
  if (const session::Outbound* const outbound = session->outbound_if_any()) {
    facts.messages += outbound->queued() + outbound->in_flight();
    facts.bytes += outbound->bytes();
    outbound->ForEach([&](const session::Delivery& first, PacketId) {
      if (first.message) facts.due_at = shard::queues::DueAt(*first.message, delay_ms);
      return !first.message;
    });
  }
  if (const session::QueueNotes* const notes = session->notes_if_any())
    facts.expired = notes->expired;
  facts.tenants = WaitingTenantsOf(state, *session);
  for (const auto& [filter, handle] : session->subscriptions)
    facts.filters.emplace_back(state.subscriptions.text(filter));
  return facts;
}

bool HasRoomToReplay(const shard::ShardState& state, const std::string& connector) {
  const session::Session* const queue = state.sessions.Find(connectors::QueueIdOf(connector));
  const session::Session* const dead = state.sessions.Find(connectors::DeadIdOf(connector));
  return queue == nullptr || dead == nullptr || state.quota.HasRoomToReplay(*queue, *dead);
}

// The letter is in both of the connector's sessions for a moment.
absl::Status CheckRoomForLetter(shard::Broker* broker, const std::string& connector,
                                uint64_t cost) {
  const auto check = [id = connectors::QueueIdOf(connector),
                      cost](shard::Core* core) -> std::optional<bool> {
    const shard::ShardState& state = core->state();
    const session::Session* const queue = state.sessions.Find(id);
    if (queue == nullptr) return std::nullopt;
    const uint64_t bytes = queue->held_bytes() + cost;
    return bytes <= queue->Bounds(state.env.limits).bytes &&
           !state.quota.connector_budgets.Endangers(bytes, cost);
  };
  const absl::Status moved = absl::UnavailableError("the connector moves; try again");
  ASSIGN_OR_RETURN(const bool room, admin::FindOnShards<bool>(broker, check, moved));
  return room ? absl::OkStatus()
              : absl::FailedPreconditionError("the connector's queue has no room for it");
}

void NoteProblems(shard::ProblemKind kind, const std::string& source,
                  const connectors::PublisherCounts& counts, shard::Core* core) {
  for (const auto& [publisher, count] : counts.all) {
    core->state().diagnostics.NoteForPublisher(
        publisher.second, {kind, publisher.first, count.user_name, source, count.reason,
                           count.topic, count.messages});
  }
}

shard::ConnectorReport ReportOf(const connectors::Status& status) {
  using connectors::State;
  const bool stuck = status.state == State::kRetrying || status.state == State::kFailing;
  // One that has just come to this node has not said so yet.
  const State state = status.state == State::kElsewhere ? State::kStarting : status.state;
  return {std::string(connectors::kStateNames[static_cast<size_t>(state)]),
          state != State::kRunning, stuck ? status.error : "", status.untried};
}

}  // namespace

ConnectorSet::ByName ConnectorSet::all() const {
  MutexLock lock(mutex_);
  return all_;
}

void ConnectorSet::Apply(std::vector<PreparedConnector> wanted, const std::shared_ptr<void>& hold) {
  ByName old = all();
  ByName next;
  std::vector<connectors::Spec> specs;
  for (const PreparedConnector& each : wanted)
    specs.push_back(each.spec);
  const connectors::RuleGraph rules(specs);
  security::Expiries expiries;
  for (const PreparedConnector& each : wanted) {
    security::AddExpiry(each.expiry, "connectors[" + each.spec.name + "].", &expiries);
    const auto known = old.find(each.spec.name);
    const bool stays = known != old.end() && known->second->spec() == each.spec;
    (stays ? known->second->spec() : each.spec).readers.now->store(rules.ReadersOf(each.spec.name));
    if (stays) next.insert(old.extract(known));
  }
  expiries_.Set(std::move(expiries));
  for (const auto& gone : old)
    gone.second->Stop(/*removed=*/absl::c_none_of(
        wanted, [&](const auto& each) { return each.spec.name == gone.first; }));
  for (const auto& [name, connector] : old)
    connector->Join();
  for (PreparedConnector& each : wanted) {
    const std::string name = each.spec.name;
    if (next.contains(name)) continue;
    if (auto loop = net::EventLoop::Create(); loop.ok()) {
      next[name] = std::make_shared<connectors::Connector>(
          std::move(each.spec), std::move(each.target), static_cast<Host*>(this), &log_,
          *std::move(loop), hold);
    } else {
      log_.Log(LogLevel::kError, "connector.not_started",
               {{"connector", name}, {"error", loop.status()}});
    }
  }
  MutexLock lock(mutex_);
  all_ = std::move(next);
}

void ConnectorSet::Reload(std::vector<PreparedConnector> wanted) {
  const auto released = std::make_shared<std::promise<void>>();
  const std::future<void> subscribed = released->get_future();
  Apply(std::move(wanted),
        std::shared_ptr<void>(nullptr, [released](void*) { released->set_value(); }));
  subscribed.wait_for(std::chrono::milliseconds(connectors::Connector::kLongestHoldMs));
}

void ConnectorSet::Stop() {
  const ByName stopping = all();
  for (const auto& [name, connector] : stopping)
    connector->Stop(/*removed=*/false);
  for (const auto& [name, connector] : stopping)
    connector->Join();
  MutexLock lock(mutex_);
  all_.clear();
}

// --- for connectors ---

session::PartitionId ConnectorSet::PartitionOf(const std::string& connector) const {
  return shard::clients::PartitionOf(connectors::QueueIdOf(connector), broker_->partitions());
}

connectors::Status ConnectorSet::StatusOf(const std::string& connector) const {
  MutexLock lock(mutex_);
  const auto found = all_.find(connector);
  return found == all_.end() ? connectors::Status() : found->second->status();
}

// The shard also learns how the connector is doing, for explain and traces.
std::optional<connectors::ConnectorFacts> ConnectorSet::Look(const std::string& connector) {
  if (!broker_->serving()) return std::nullopt;
  const session::PartitionId partition = PartitionOf(connector);
  const shard::ConnectorReport report = ReportOf(StatusOf(connector));
  const auto facts = std::make_shared<std::optional<connectors::ConnectorFacts>>();
  const auto question = std::make_shared<shard::inspect::Question>([=](shard::Core* core) {
    shard::ShardState& state = core->state();
    if (state.cluster.IsServedHere(partition) && !state.connections.draining) {
      state.tracing.ReportConnector(connectors::QueueIdOf(connector), report);
      *facts = {FactsOf(state, connectors::QueueIdOf(connector)),
                FactsOf(state, connectors::DeadIdOf(connector)), HasRoomToReplay(state, connector)};
    }
    return shard::inspect::Question::Left::kNothing;
  });
  const bool answered =
      broker_->Ask(partition % broker_->shards(), question) && question->Await(admin::kShardsMs);
  return answered ? *facts : std::nullopt;
}

void ConnectorSet::Report(const connectors::Spec& connector,
                          connectors::PublisherCounts dead_letters,
                          connectors::PublisherCounts unknown_fields) {
  if ((dead_letters.all.empty() && unknown_fields.all.empty()) || !broker_->serving()) return;
  const std::string source =
      (connector.type == connectors::Type::kRepublish ? "rule " : "connector ") + connector.name;
  const auto question = std::make_shared<shard::inspect::Question>(
      [source, dead = std::move(dead_letters),
       unknown = std::move(unknown_fields)](shard::Core* core) {
        NoteProblems(shard::ProblemKind::kDeadLetter, source, dead, core);
        NoteProblems(shard::ProblemKind::kUnknownFields, source, unknown, core);
        return shard::inspect::Question::Left::kNothing;
      });
  if (broker_->Ask(PartitionOf(connector.name) % broker_->shards(), question))
    question->Await(admin::kShardsMs);
}

absl::StatusOr<net::Fd> ConnectorSet::Attach(const std::string& connector) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
    return net::ErrnoStatus(errno, "socketpair");
  broker_->Attach(PartitionOf(connector) % broker_->shards(), net::Fd(ends[0]));
  return net::Fd(ends[1]);
}

std::optional<connectors::RetainedFacts> ConnectorSet::FindRetained(std::string_view topic) const {
  using Read = shard::RetainedReader::Result;
  const auto woken = std::make_shared<std::counting_semaphore<>>(0);
  const auto reader = broker_->retained()->Open(topic, [woken] { woken->release(); });
  std::vector<mqtt::MessagePtr> found;
  for (Read read = Read::kMore; read != Read::kDone && found.empty();
       read = reader->Read(Now(), 1, &found)) {
    if (read == Read::kPending &&
        !woken->try_acquire_for(std::chrono::milliseconds(admin::kShardsMs)))
      return std::nullopt;
  }
  return connectors::RetainedFacts{found.empty() ? mqtt::MessagePtr() : found[0],
                                   broker_->retained()->RemovedBy(topic), started_at_};
}

// --- for operators ---

std::vector<connectors::Status> ConnectorSet::List() const {
  std::vector<connectors::Status> list;
  for (const auto& [name, connector] : all())
    list.push_back(connector->status());
  return list;
}

absl::StatusOr<std::shared_ptr<connectors::Connector>> ConnectorSet::Find(
    const std::string& name) const {
  const ByName now = all();
  if (!now.contains(name)) return absl::NotFoundError("there is no connector '" + name + "'");
  return now.at(name);
}

absl::StatusOr<uint64_t> ConnectorSet::Carry(const std::string& name, connectors::Order order) {
  ASSIGN_OR_RETURN(const auto connector, Find(name));
  return connector->Carry(order);
}

absl::Status ConnectorSet::CarryOne(const std::string& name, connectors::Order order,
                                    const connectors::StoredLetter& letter) {
  ASSIGN_OR_RETURN(const auto connector, Find(name));
  if (order == connectors::Order::kReplay) {
    RETURN_IF_ERROR(CheckRoomForLetter(broker_, name, letter.message->cost()));
  }
  return connector->Carry(order, letter).status();
}

absl::StatusOr<connectors::Trial> ConnectorSet::Try(const std::string& name,
                                                    mqtt::MessagePtr message) {
  ASSIGN_OR_RETURN(const auto connector, Find(name));
  if (trying_.exchange(true))
    return absl::UnavailableError("another trial is under way; try again");
  auto trial = connectors::TryMessage(connector->spec(), message->ReceivedAt(Now()), formats());
  trying_ = false;
  return trial;
}

void ConnectorSet::AddMetrics(metrics::Sheet* sheet) const {
  using connectors::Status;
  const std::vector<Status> list = List();
  metrics::Family states = sheet->Gauge("skeinmq_connector_state",
                                        "1 for the state that a connector is in on this node.");
  for (const Status& status : list) {
    for (size_t i = 0; i < connectors::kStateNames.size(); ++i)
      states.Set({{"connector", status.name}, {"state", std::string(connectors::kStateNames[i])}},
                 static_cast<size_t>(status.state) == i);
  }
  metrics::Family messages = sheet->Counter("skeinmq_connector_messages_total",
                                            "Messages of a connector, by what became of them.");
  for (const Status& status : list) {
    for (size_t i = 0; i < status.tally.size(); ++i)
      messages.Set(
          {{"connector", status.name}, {"result", std::string(connectors::kOutcomeNames[i])}},
          status.tally[i]);
  }
  metrics::Family rows = sheet->Counter("skeinmq_connector_rows_total",
                                        "Rows that the statement of a connector has written.");
  for (const Status& status : list) {
    if (status.type == connectors::Type::kPostgres)
      rows.Set({{"connector", status.name}}, status.tally.rows);
  }
  metrics::Family notices = sheet->Counter(
      "skeinmq_connector_notices_total", "What a connector has noticed while it went on working.");
  for (const Status& status : list) {
    for (size_t i = 0; i < status.notices.size(); ++i)
      notices.Set({{"connector", status.name}, {"kind", std::string(connectors::kNoticeNames[i])}},
                  status.notices[i]);
  }
  const auto gauge = [&](const char* name, const char* help, const auto& read, double unit = 1) {
    metrics::Family family = sheet->Gauge(name, help);
    for (const Status& status : list)
      family.Set({{"connector", status.name}},
                 static_cast<double>(std::invoke(read, status)) * unit);
  };
  gauge("skeinmq_connector_queue_messages", "Messages that its target does not have yet.",
        &Status::queued_messages);
  gauge("skeinmq_connector_queue_bytes", "Their size.", &Status::queued_bytes);
  gauge("skeinmq_connector_queue_limit_bytes", "How large they may be.",
        [this](const Status&) { return limits().max_connector_queued_bytes; });
  gauge("skeinmq_connector_oldest_seconds", "The age of the oldest of them.", &Status::oldest_ms,
        metrics::kMilli);
  gauge("skeinmq_connector_dead_letters", "Messages that wait to be replayed or dropped.",
        &Status::dead_letters);
}

}  // namespace skein
