#include "broker/shard/node/broker.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/base/status.h"
#include "broker/net/tcp_options.h"

namespace skein::shard {
namespace {

void KeepCounters(const Definitions& before, Definitions* next) {
  for (const rules::Check& old : before.checks) {
    for (rules::Check& check : next->checks) {
      if (check.name == old.name && check.refuses == old.refuses) check.failures = old.failures;
    }
  }
  const auto same_rates = [](const TopicLimit& a, const TopicLimit& b) {
    return a.filter == b.filter && a.publish_rate == b.publish_rate &&
           a.publish_bytes == b.publish_bytes;
  };
  if (std::ranges::equal(before.topic_limits, next->topic_limits, same_rates))
    next->topic_limits = before.topic_limits;
}

}  // namespace

ShardOptions Broker::OptionsOf(ShardId id) const {
  ShardOptions shard{options_, id, options_.shards, {}};
  for (const BrokerListener& listener : options_.listeners)
    shard.listeners.push_back(listener.info);
  shard.listeners.push_back({.name = "$connectors", .internal = true});
  return shard;
}

absl::Status Broker::Start() {
  for (const BrokerListener& listener : options_.listeners) {
    ASSIGN_OR_RETURN(net::Listener bound, net::Listener::Bind(listener.endpoint));
    net::LimitUnsentBytes(bound.fd());
    net::EnableKeepAlive(bound.fd(), listener.info.tcp_keep_alive);
    shared_.bound.push_back(std::move(bound));
    shared_.listeners.Add(listener.make_transport);
  }
  shared_.listeners.set_filter(ports_.connection_filter);
  if (ports_.measure_memory) {
    const Limits& limits = options_.limits;
    const uint64_t session_bytes = limits.max_queued_bytes == Limits::kAnyBytes
                                       ? limits.max_session_memory
                                       : limits.max_queued_bytes;
    shared_.memory.Begin(limits.max_client_memory, session_bytes + limits.max_packet_size,
                         ports_.measure_memory, ports_.log);
  }
  std::vector<std::unique_ptr<net::EventLoop>> loops;
  for (ShardId id = 0; id < options_.shards; ++id) {
    ASSIGN_OR_RETURN(std::unique_ptr<net::EventLoop> loop, net::EventLoop::Create());
    loops.push_back(std::move(loop));
  }
  shared_.mailboxes.resize(options_.shards);
  for (ShardId from = 0; from < options_.shards; ++from) {
    for (ShardId to = 0; to < options_.shards; ++to) {
      shared_.mailboxes[from].push_back(from == to ? nullptr : std::make_unique<ShardMailbox>());
    }
  }
  shared_.routes = std::make_unique<NodeRoutes>(options_.shards);
  shared_.queues = std::make_unique<NodeQueues>(options_.shards);
  shared_.connector_queues = std::make_unique<NodeQueues>(options_.shards);
  for (ShardId id = 0; id < options_.shards; ++id) {
    stores_.push_back(ports_.make_store(id, [loop = loops[id].get()] { loop->Wake(); }));
    Ports ports{ports_};
    ports.store = stores_.back().get();
    ports.users = &shared_.listeners.users();
    if (!options_.rows.empty()) ports.logs = stores_.back()->logs();
    ports.routes = shared_.routes.get();
    ports.queues = shared_.queues.get();
    ports.connector_queues = shared_.connector_queues.get();
    ports.event_numbers = &shared_.event_numbers;
    shared_.shards.push_back(
        std::make_unique<Shard>(OptionsOf(id), std::move(ports), &shared_, std::move(loops[id])));
  }
  if (ports_.catalog != nullptr) {
    ports_.catalog->Attach([this] { return Now(); }, [this] { shared_.shards.front()->Wake(); });
  }
  if (ports_.rules != nullptr) SetRules(ports_.rules);
  for (auto& shard : shared_.shards)
    threads_.emplace_back([runner = shard.get()] { runner->Run(); });
  return absl::OkStatus();
}

std::shared_ptr<void> Broker::HoldListeners() {
  shared_.listeners_held = true;
  return {&shared_, [](BrokerShared* shared) {
            shared->listeners_held = false;
            for (auto& shard : shared->shards)
              shard->Wake();
          }};
}

void Broker::SetRules(const std::shared_ptr<const auth::AccessRules>& rules) {
  for (auto& shard : shared_.shards)
    shard->inbox().SetRules(rules);
  if (threads_.empty()) return;  // they begin with them
  for (auto& shard : shared_.shards)
    shard->inbox().AwaitRules();
}

void Broker::RecheckUsers() {
  for (auto& shard : shared_.shards)
    shard->inbox().NoteUsersChanged();
}

void Broker::RecheckTopics(const auth::TopicRecheck& order) {
  for (auto& shard : shared_.shards)
    shard->inbox().AddTopicRecheck(order);
}

void Broker::Redefine(Definitions next) {
  const std::shared_ptr<const Definitions> before = definitions_.Get();
  KeepCounters(*before, &next);
  ProvideCounters(before->topic_meters, options_.shards, &next.topic_meters);
  if (next == *before) return;
  ports_.retained->SetLimits(next.limits);
  shared_.memory.SetLimit(next.limits.max_client_memory);
  const auto shared = std::make_shared<const Definitions>(std::move(next));
  for (auto& shard : shared_.shards)
    shard->inbox().SetDefinitions(shared);
  for (auto& shard : shared_.shards)
    shard->inbox().AwaitDefinitions();
  definitions_.Set(shared);
}

bool Broker::AwaitQueues(TimeMs patience) {
  using Left = inspect::Question::Left;
  const auto order = [written = std::optional<Gate>()](Core* core) mutable {
    ShardState& state = core->state();
    if (!written && core->queues_provided()) {
      written.emplace();
      written->lsn = state.journal.last();
      written->routes = state.cluster.route_sequence();
    }
    const bool done = written && written->lsn <= state.journal.durable() &&
                      state.cluster.RoutesApplied(written->routes);
    return done ? Left::kNothing : Left::kWaits;
  };
  const TimeMs deadline = Now() + patience;
  return std::ranges::all_of(shared_.shards, [&](const auto& shard) {
    const auto question = std::make_shared<inspect::Question>(order);
    return shard->Ask(question) && question->Await(std::max<TimeMs>(deadline - Now(), 0));
  });
}

void Broker::AnswerCallers(TimeMs until, const std::function<bool()>& aborts) {
  if (std::ranges::none_of(options_.listeners, [](const auto& each) { return each.info.http; }))
    return;
  OnCluster(DrainBegun{.until = until, .stops = true});
  while (shared_.progress.answered.load() < options_.shards && Now() < until && !aborts())
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
}

void Broker::Stop() {
  for (auto& shard : shared_.shards)
    shard->RequestStop();
  for (std::thread& thread : threads_)
    thread.join();
  threads_.clear();
  if (ports_.catalog != nullptr) ports_.catalog->Detach();
}

std::optional<inspect::CensusFigures> Broker::TakeCensus(TimeMs patience) const {
  struct Asked {
    std::shared_ptr<inspect::Census> census = std::make_shared<inspect::Census>();
    std::shared_ptr<inspect::Question> question;
  };
  std::vector<Asked> all;
  for (const auto& shard : shared_.shards) {
    Asked& asked = all.emplace_back();
    asked.question = std::make_shared<inspect::Question>([census = asked.census](Core* core) {
      if (!census->Step(core->state(), core->job_keepers())) return inspect::Question::Left::kMore;
      census->set_streams(core->streams().figures());
      return inspect::Question::Left::kNothing;
    });
    if (!shard->Ask(asked.question)) return std::nullopt;
  }
  inspect::CensusFigures sum;
  const TimeMs deadline = Now() + patience;
  for (const Asked& asked : all) {
    if (!asked.question->Await(std::max<TimeMs>(deadline - Now(), 0))) return std::nullopt;
    sum.Merge(asked.census->figures());
  }
  shared_.queues->NotePartitions(sum.partition_bytes);
  const MutexLock lock(forecast_mutex_);
  forecast_.Update(sum.fullest, Now());
  sum.filling = forecast_.filling();
  return sum;
}

std::vector<inspect::FillingQueue> Broker::filling_queues() const {
  const MutexLock lock(forecast_mutex_);
  return forecast_.filling();
}

std::vector<net::Endpoint> Broker::endpoints() const {
  std::vector<net::Endpoint> result;
  for (const net::Listener& socket : shared_.bound)
    result.push_back(socket.endpoint());
  return result;
}

std::vector<const ShardStats*> Broker::stats() const {
  std::vector<const ShardStats*> result;
  for (const auto& shard : shared_.shards)
    result.push_back(&shard->stats());
  return result;
}

ShardStats Broker::Totals() const {
  ShardStats totals;
  for (const auto& shard : shared_.shards)
    totals.Merge(shard->stats());
  return totals;
}

}  // namespace skein::shard
