// What each tenant has waiting in a queue that is not its own.
//
// Purpose: a back end, a connector or a declared queue holds the messages of many tenants. A
// portion counts those of one tenant, in memory or in the store, and adds them to that tenant's
// budget. Messages in flight are in no portion. Nothing is stored, so a loaded queue is counted
// anew (docs/adr/0048). Owner and thread: its session. Limits: about 80 bytes a tenant.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>

#include "absl/container/btree_map.h"
#include "broker/base/types.h"
#include "broker/session/queue_budget.h"

namespace skein::session {

// A tenant's number on its shard; see tenants::Seats. 0: no tenant.
using SeatNumber = uint16_t;

class TenantPortions {
 public:
  enum Measure : uint8_t { kMessages, kBytes };
  using Amount = std::array<uint64_t, 2>;  // by Measure

  struct Portion {
    uint64_t limit() const { return std::min(cap, tenant_cap); }

    std::shared_ptr<QueueBudget> budget;  // the tenant's
    Amount held = {};
    uint64_t first = 0;  // none of its stored messages has a lower sequence
    // As in QueueNotes.
    uint64_t cap = UINT64_MAX;
    uint64_t tenant_cap = UINT64_MAX;
    bool refused = false;   // as queues::FullPortions has last found it
    TimeMs refused_at = 0;  // when that began
  };

  TenantPortions() = default;
  ~TenantPortions() { Clear(); }
  TenantPortions(const TenantPortions&) = delete;
  TenantPortions& operator=(const TenantPortions&) = delete;

  // Makes the seat's portion if there is none. The result is valid until the next call.
  Portion& Open(SeatNumber seat, const std::shared_ptr<QueueBudget>& budget);
  Portion* Find(SeatNumber seat);
  // Needs Open().
  void Add(SeatNumber seat, uint64_t cost);
  // A message may be older than its tenant, and was not added then. So no sum falls below 0.
  void Remove(SeatNumber seat, uint64_t cost);
  // Gives the portion's messages to the rest.
  void Clear(SeatNumber seat);
  // Empties all portions. They keep their caps.
  void Clear();

  // Empty portions are among them.
  absl::btree_map<SeatNumber, Portion>& all() { return portions_; }
  const absl::btree_map<SeatNumber, Portion>& all() const { return portions_; }
  const Amount& total() const { return total_; }
  // How many portions have messages.
  size_t occupied() const { return occupied_; }
  // Needs occupied() == 1.
  SeatNumber Only();
  // What the largest portion holds, or up to a thirty-second more.
  uint64_t Most(Measure measure);

  // --- stored messages with sequences from `uncounted_from` to `uncounted_last` are in no portion
  bool counted() const { return uncounted_from > uncounted_last; }
  bool Counts(uint64_t sequence) const {
    return sequence < uncounted_from || sequence > uncounted_last;
  }
  uint64_t uncounted_from = 1;
  uint64_t uncounted_last = 0;

  uint64_t first_of_rest = 0;  // as Portion::first, for the messages without a tenant
  bool any_cap = false;        // some Portion::cap is set

 private:
  absl::btree_map<SeatNumber, Portion> portions_;
  Amount total_ = {};
  size_t occupied_ = 0;
  SeatNumber only_ = 0;  // the last result of Only()
  Amount most_ = {};
  Amount removed_ = {};  // since most_ was exact
};

}  // namespace skein::session
