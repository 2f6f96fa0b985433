// The routes of a node, which all of its shards share.
//
// Purpose: one table that any shard may change and all read: a change is made once, and all see it
// when the call returns. There are two copies, of which readers use one. A change is made in the
// other, readers are sent there, and when the last has left the first it is made there, too (known
// as left-right). Thread: any; each reader has a number of its own. Reading takes no lock and never
// waits; writing takes one, and waits for readers that are in the table. Limits: whoever has a View
// must not write. A single reader, who then is the only writer, needs no second copy.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "broker/base/mutex.h"
#include "broker/routing/route_table.h"

namespace skein::shard {

class NodeRoutes {
 public:
  // Of who speaks of a destination, where that changes: whoever has a lower one is not heard any
  // more.
  using Version = uint64_t;
  struct Route {
    std::string filter;  // its name, see routing::KeyName
    routing::Destination destination = 0;
    Version version = 0;
  };

  struct Entry {
    routing::RouteTable::Update update;
    Version version = 0;
  };

  // What a reader sees, the same until it lets go.
  class View {
   public:
    View(const routing::RouteTable* table, std::atomic<const routing::RouteTable*>* seat)
        : table_(table), seat_(seat) {}
    View(const View&) = delete;
    View& operator=(const View&) = delete;
    ~View() {
      if (seat_ != nullptr) seat_->store(nullptr, std::memory_order_release);
    }
    const routing::RouteTable* operator->() const { return table_; }

   private:
    const routing::RouteTable* const table_;
    std::atomic<const routing::RouteTable*>* const
        seat_;  // null: it is not this view that holds it
  };

  // Numbers of readers are less than `readers`.
  explicit NodeRoutes(uint32_t readers);

  View Read(uint32_t reader) const {
    const routing::RouteTable* table = current_.load(std::memory_order_acquire);
    if (readers_ == 1) return {table, nullptr};
    std::atomic<const routing::RouteTable*>& seat = seats_[reader].reads;
    if (const routing::RouteTable* held = seat.load(std::memory_order_relaxed))
      return {held, nullptr};
    // Either the writer sees us in the seat, or we see that it has sent readers elsewhere.
    while (true) {
      seat.store(table, std::memory_order_seq_cst);
      const routing::RouteTable* const now = current_.load(std::memory_order_seq_cst);
      if (now == table) return {table, &seat};
      table = now;
    }
  }

  size_t copies() const { return readers_ == 1 ? 1 : 2; }

  // As routing::RouteTable::Set().
  void Set(const routing::RouteTable::Update& update, Version version);
  void Set(std::string_view name, routing::Destination destination, uint32_t weight,
           Version version = 0) {
    Set({name, destination, weight}, version);
  }
  // The same for many routes, with one lock and without waiting for the memory of each.
  void Set(std::span<const Entry> entries);
  void Withdraw(const std::vector<Route>& routes, TimeMs now = 0);
  // The digest of its routes, which nothing of an earlier version changes from now on.
  uint64_t Seal(routing::Destination destination, Version version);

 private:
  struct alignas(64) Seat {
    std::atomic<const routing::RouteTable*> reads{nullptr};  // null: it is in none
  };

  bool IsHeard(routing::Destination destination, Version version)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // change: does the same to both.
  void Change(absl::FunctionRef<void(routing::RouteTable*)> change)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const uint32_t readers_;
  std::array<routing::RouteTable, 2> tables_;
  std::atomic<const routing::RouteTable*> current_{&tables_[0]};
  const std::unique_ptr<Seat[]> seats_;
  Mutex mutex_;
  absl::flat_hash_map<routing::Destination, Version> versions_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::shard
