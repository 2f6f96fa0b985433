// One node's broker: its listeners and its shards.
//
// Purpose: binds the listeners, starts a thread a shard, stops them. The stores and the
// authenticator are given to it; only cmd/ knows their kinds. Owner and thread: cmd/, the main
// thread. Life cycle: Start() once, Stop() once. Errors: Start() fails when a listener cannot be
// bound or the system refuses a descriptor; nothing runs then.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "broker/base/mutex.h"
#include "broker/shard/inspect/census.h"
#include "broker/shard/inspect/queue_forecast.h"
#include "broker/shard/node/shard.h"

namespace skein::shard {

struct BrokerListener {
  net::Endpoint endpoint;
  ListenerInfo info;
  clients::MakeTransport make_transport;  // empty: plain TCP
};

struct BrokerOptions : CommonOptions {
  ShardId shards = 1;
  std::vector<BrokerListener> listeners;
};

struct BrokerPorts : CommonPorts {
  // wake: to be called, on any thread, when the store has something for the shard.
  std::function<std::unique_ptr<session::SessionStore>(ShardId, std::function<void()> wake)>
      make_store;
  clients::ConnectionFilter* connection_filter = nullptr;  // null: nobody is refused
  std::shared_ptr<const auth::AccessRules> rules;          // null: everything is allowed
  // What clients use, compared with Limits::max_client_memory; one thread at a time. Empty: nobody
  // looks.
  MemoryWatch::Measure measure_memory;
};

class Broker {
 public:
  Broker(BrokerOptions options, BrokerPorts ports)
      : options_(std::move(options)), ports_(std::move(ports)) {
    ProvideCounters({}, options_.shards, &options_.topic_meters);
    definitions_.Set(std::make_shared<const Definitions>(options_));
  }
  ~Broker() { Stop(); }

  absl::Status Start();
  void Stop();

  // Before Start(). Clients wait at the listeners until the last copy of the result is gone, on any
  // thread. No copy may outlive the broker.
  std::shared_ptr<void> HoldListeners();
  bool listeners_held() const { return shared_.listeners_held.load(); }

  // Before a stop: refuses new HTTP connections, and waits for the responses of the others. Returns
  // at `until`, or once aborts() is true. The thread that starts and stops.
  void AnswerCallers(TimeMs until, const std::function<bool()>& aborts);

  // Other access rules; they hold on every shard on return. The thread that starts and stops.
  void SetRules(const std::shared_ptr<const auth::AccessRules>& rules);

  // Built-in users or roles have changed. Any thread, after Start(); it does not wait.
  void RecheckUsers();
  // The shards ask web servers about topics again. Any thread.
  void RecheckTopics(const auth::TopicRecheck& order);

  // The definitions hold on every shard on return. One thread at a time, while the shards run.
  // A check keeps its counter as long as its name and action stay.
  void Redefine(Definitions next);
  // Any thread but a shard's. Returns true once this node's declared queues are durable, and the
  // other nodes know their routes.
  bool AwaitQueues(TimeMs patience);

  // Any thread.
  rules::Checks checks() const { return definitions_.Get()->checks; }
  rules::Formats formats() const { return definitions_.Get()->formats; }
  TopicMeters topic_meters() const { return definitions_.Get()->topic_meters; }
  bool has_all_queues() const { return definitions_.Get()->has_all_queues; }
  TimeMs Now() const { return shared_.clock.Now(); }
  int64_t NowMicros() const { return shared_.clock.NowMicros(); }

  // Before Start(): who carries mail to the other nodes. It outlives the shards.
  void SetPeers(Peers* peers, Placement* placement) {
    shared_.peers = peers;
    ports_.placement = placement;
  }
  // Any thread, after Start(): what happens with a peer, for one shard.
  void OnPeer(ShardId shard, PeerEvent event) {
    shared_.shards[shard]->inbox().AddPeerEvent(std::move(event));
  }
  // The same for every shard.
  void OnCluster(const ClusterEvent& event) {
    for (ShardId shard = 0; shard < shards(); ++shard)
      OnPeer(shard, event);
  }

  // Any thread, after Start(). False: too many questions wait for the shard.
  bool Ask(ShardId shard, std::shared_ptr<inspect::Question> question) {
    return shared_.shards[shard]->Ask(std::move(question));
  }

  // Any thread, once serving(): one end of a socket pair, with a connector at the other.
  void Attach(ShardId shard, net::Fd fd) {
    shared_.shards[shard]->inbox().AddConnector(std::move(fd));
  }

  // Counts what the shards have, which costs them a look at each session. Any thread but theirs,
  // after Start(). Nothing if one of them does not answer in time; milliseconds.
  std::optional<inspect::CensusFigures> TakeCensus(TimeMs patience) const;
  // As the last census has found them. Any thread.
  std::vector<inspect::FillingQueue> filling_queues() const;
  // What the broker says about itself. Any thread, after Start().
  void PublishOwn(std::vector<OwnMessage> messages) {
    shared_.shards.front()->inbox().SetOwnMessages(std::move(messages));
  }

  // What is on disk is in memory; clients are let in. Any thread, after Start().
  bool recovered() const { return shared_.progress.loaded.load() >= options_.shards; }
  bool serving() const { return shared_.progress.serving.load() >= options_.shards; }
  // A planned NodeRetired is carried out.
  bool emptied() const { return shared_.progress.emptied.load() >= options_.shards; }
  // What counts towards Limits::max_total_queued_bytes.
  const NodeQueues& queues() const { return *shared_.queues; }
  // Any thread: see NodeProgress.
  bool peers_synced() const { return shared_.progress.peers_synced.load(); }
  bool lacks_retained() const { return shared_.progress.lacks_retained.load(); }
  Limits limits() const { return definitions_.Get()->limits; }
  ShardId shards() const { return options_.shards; }
  uint32_t partitions() const { return options_.partitions; }

  // Connections of all listeners, clients or not yet. Any thread.
  uint32_t connections() const { return shared_.listeners.connections(); }
  uint32_t connections(size_t listener) const { return shared_.listeners.connections(listener); }
  RetainedStore* retained() const { return ports_.retained; }
  const MemoryWatch& memory() const { return shared_.memory; }
  // Of the newest event, see EventLog.
  uint64_t last_event() const { return shared_.event_numbers.load(); }

  // The bound listeners with their actual ports, after Start().
  std::vector<net::Endpoint> endpoints() const;

  // Counters of the shards, any thread, after Start().
  std::vector<const ShardStats*> stats() const;
  // Their sum.
  ShardStats Totals() const;

 private:
  ShardOptions OptionsOf(ShardId id) const;

  BrokerOptions options_;
  BrokerPorts ports_;
  Guarded<std::shared_ptr<const Definitions>> definitions_;
  BrokerShared shared_;
  std::vector<std::unique_ptr<session::SessionStore>> stores_;
  std::vector<std::thread> threads_;
  mutable Mutex forecast_mutex_;
  mutable inspect::QueueForecast forecast_ ABSL_GUARDED_BY(forecast_mutex_);
};

}  // namespace skein::shard
