// Keeps a node's definitions as its files and the catalog have them.
//
// Purpose: the one way in which a change of either reaches the shards and the connectors
// (docs/adr/0062). The shards get any table, so that stored checks act before the listeners open.
// Subscriptions follow only a table that is known to be current. Owner: cmd/. Thread: it has one of
// its own; Start(), SetFiles() and Stop() on main; the rest on any. Life cycle: made before the
// shards start, and stopped before they and the connectors stop.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "broker/access/catalog/catalog.h"
#include "broker/base/log.h"
#include "broker/base/mutex.h"
#include "broker/server/definitions/entry.h"
#include "broker/server/definitions/filter_history.h"
#include "broker/server/definitions/prepare.h"

namespace skein::definitions {

// How far a node has followed the catalog.
struct Progress {
  catalog::Revision on_shards = 0;
  catalog::Revision applied = 0;  // its queues are provided, and its connectors are started
  std::map<std::string, std::string> flaws = {};  // see Merged
};

class Keeper {
 public:
  static constexpr int kPollMs = 100;  // no event says that the catalog has become current

  struct Ports {
    // Returns when every shard has them. current: see Definitions::has_all_queues.
    std::function<void(const config::Config& merged, const rules::Formats& formats, bool current)>
        redefine;
    // Waits a moment for Broker::AwaitQueues().
    std::function<bool()> await_queues;
    // Waits a moment until the other nodes' shards have the revision, since they add the origin
    // and keep the QoS 0 messages that a new connector needs.
    std::function<void(catalog::Revision)> await_peers;
    // wait: until they have subscribed.
    std::function<void(std::vector<PreparedConnector>, bool wait)> run_connectors;
  };

  Keeper(catalog::Catalog* catalog, const config::Config& files, Logger* log);
  Keeper(const Keeper&) = delete;
  Keeper& operator=(const Keeper&) = delete;
  ~Keeper() { Stop(); }

  // connectors: those of the files, which run already.
  void Start(Ports ports, std::vector<PreparedConnector> connectors);
  // Returns when the definitions act on this node.
  void SetFiles(const config::Config& files, std::vector<PreparedConnector> connectors);
  void Stop();

  // See shard::CommonPorts::awaits_definitions.
  bool IsBehind();
  std::shared_ptr<const config::Config> files() const { return files_.Get(); }
  rules::Formats formats() const { return formats_.Get(); }
  Progress progress() const { return progress_.Get(); }

 private:
  void OnUpdate(const catalog::Update& update);
  void Wake();
  void Run();
  // Returns false if there is more to do, for which no event will come.
  bool Follow();
  void Apply(bool for_files);
  void LogNewFlaws(const std::map<std::string, std::string>& flaws) const;

  catalog::Catalog& catalog_;
  Logger& log_;
  Guarded<std::shared_ptr<const config::Config>> files_;
  Guarded<rules::Formats> formats_;
  Guarded<Progress> progress_;
  std::atomic<uint64_t> updates_{0};   // of the table, which may concern definitions
  std::atomic<uint64_t> followed_{0};  // so many of them have reached the shards
  std::atomic<bool> current_{false};   // so was the table that the shards have

  std::mutex applying_;  // guards the next fields
  Ports ports_;
  FilterHistory filter_history_;
  std::vector<PreparedConnector> of_files_;
  std::vector<PreparedConnector> of_catalog_;  // as of the last table that was current

  std::mutex waking_;  // likewise
  std::condition_variable woken_;
  bool due_ = true;
  std::atomic<bool> stopped_{false};
  std::thread thread_;
};

}  // namespace skein::definitions
