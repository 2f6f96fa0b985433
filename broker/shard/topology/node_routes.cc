#include "broker/shard/topology/node_routes.h"

#include <thread>

namespace skein::shard {

NodeRoutes::NodeRoutes(uint32_t readers)
    : readers_(readers), seats_(std::make_unique<Seat[]>(readers)) {}

bool NodeRoutes::IsHeard(routing::Destination destination, Version version) {
  if (version == 0) return true;
  Version& known = versions_[destination];
  if (version < known) return false;
  known = version;
  return true;
}

void NodeRoutes::Set(const routing::RouteTable::Update& update, Version version) {
  MutexLock lock(mutex_);
  if (!IsHeard(update.destination, version)) return;
  Change([&](routing::RouteTable* table) { table->Set(update); });
}

void NodeRoutes::Set(std::span<const Entry> entries) {
  if (entries.empty()) return;
  std::vector<routing::RouteTable::Update> heard;
  heard.reserve(entries.size());
  MutexLock lock(mutex_);
  for (const auto& [update, version] : entries) {
    if (IsHeard(update.destination, version)) heard.push_back(update);
  }
  Change([&](routing::RouteTable* table) { table->SetAll(heard); });
}

void NodeRoutes::Withdraw(const std::vector<Route>& routes, TimeMs now) {
  std::vector<Entry> entries;
  entries.reserve(routes.size());
  for (const Route& route : routes)
    entries.push_back({{route.filter, route.destination, 0, now}, route.version});
  Set(entries);
}

uint64_t NodeRoutes::Seal(routing::Destination destination, Version version) {
  MutexLock lock(mutex_);
  IsHeard(destination, version);
  return tables_[0].DigestOf(destination);
}

void NodeRoutes::Change(absl::FunctionRef<void(routing::RouteTable*)> change) {
  if (readers_ == 1) return change(&tables_[0]);
  const bool first = current_.load(std::memory_order_relaxed) == &tables_[0];
  routing::RouteTable* const old = &tables_[first ? 0 : 1];
  routing::RouteTable* const next = &tables_[first ? 1 : 0];
  change(next);
  current_.store(next, std::memory_order_seq_cst);
  for (uint32_t reader = 0; reader < readers_; ++reader) {
    while (seats_[reader].reads.load(std::memory_order_seq_cst) == old)
      std::this_thread::yield();
  }
  change(old);
}

}  // namespace skein::shard
