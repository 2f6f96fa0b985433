// Who waits for a worker: tenants take turns, and so do the sources of each tenant.
//
// Purpose: a tenant or source that asks for much waits for itself, and not others for it. Items
// that are `first` go before the others of their tenant. Owner: a pool or a client of back ends,
// which locks. Thread: confined to its owner. Limits: about `maximum` places, and as many items
// that are first; when it is full, the largest source of the largest tenant loses its newest.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <optional>
#include <set>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/container/node_hash_map.h"
#include "broker/access/auth/turn.h"

namespace skein::auth {

template <typename Item>
class TurnQueue {
 public:
  // batch: so many items of a source go in one turn, and none of them makes room for another source
  // of its tenant.
  explicit TurnQueue(size_t maximum, size_t batch = 1)
      : maximum_(std::max<size_t>(maximum, 1)), batch_(batch) {}

  // Returns what finds no room: nothing, `item` itself, or another source's. A large item takes
  // several places.
  std::optional<Item> Push(const Turn& turn, Item item, size_t places = 1) {
    if (turn.first && first_ < maximum_) {
      ++first_;
      Enter(turn.tenant).first.push_back(std::move(item));
      return std::nullopt;
    }
    std::optional<Item> out;
    if (lengths_.total() >= maximum_) {
      out = MakeRoomFor(turn, places);
      if (!out.has_value()) return item;
    }
    Tenant& tenant = Enter(turn.tenant);
    Source& source = tenant.sources[turn.source];
    if (source.items.empty()) tenant.turns.push_back(turn.source);
    source.items.emplace_back(std::move(item), places);
    SetLength(turn.tenant, turn.source, source.length + places);
    return out;
  }

  // Returns the tenant whose turn it is, passing over `busy`. Nothing: no other one waits.
  std::optional<size_t> NextTenant(std::optional<size_t> busy = std::nullopt) const {
    const auto next = std::ranges::find_if(turns_, [&](size_t each) { return each != busy; });
    return next == turns_.end() ? std::nullopt : std::optional(*next);
  }

  // Returns the next item of NextTenant().
  std::optional<Item> Pop(std::optional<size_t> busy = std::nullopt) {
    const std::optional<size_t> key = NextTenant(busy);
    if (!key.has_value()) return std::nullopt;
    turns_.erase(std::ranges::find(turns_, *key));
    Item item = PopOf(*key);
    if (tenants_.at(*key).empty()) {
      tenants_.erase(*key);
    } else {
      turns_.push_back(*key);
    }
    return item;
  }

  bool empty() const { return turns_.empty(); }

  void Clear() { *this = TurnQueue(maximum_, batch_); }

 private:
  // How many places each key has.
  template <typename Key>
  class Lengths {
   public:
    void Change(const Key& key, size_t before, size_t now) {
      ordered_.erase({before, key});
      if (now > 0) ordered_.insert({now, key});
      total_ = total_ + now - before;
    }
    std::pair<size_t, Key> longest() const { return *ordered_.rbegin(); }
    size_t total() const { return total_; }

   private:
    std::set<std::pair<size_t, Key>> ordered_;
    size_t total_ = 0;
  };

  struct Source {
    std::deque<std::pair<Item, size_t>> items;  // with their places
    size_t length = 0;                          // the sum of those
  };

  struct Tenant {
    bool empty() const { return first.empty() && turns.empty(); }

    std::deque<Item> first;
    absl::flat_hash_map<IpBytes, Source> sources;  // those that wait
    std::deque<IpBytes> turns;                     // each of them once
    Lengths<IpBytes> lengths;
    size_t served = 0;  // items of the current turn
  };

  Tenant& Enter(size_t key) {
    const auto [found, added] = tenants_.try_emplace(key);
    if (added) turns_.push_back(key);
    return found->second;
  }

  // The source has got an item, or lost one.
  void SetLength(size_t key, const IpBytes& source, size_t length) {
    Tenant& tenant = tenants_.at(key);
    const size_t before = tenant.lengths.total();
    tenant.lengths.Change(source, std::exchange(tenant.sources.at(source).length, length), length);
    lengths_.Change(key, before, tenant.lengths.total());
    if (length > 0) return;
    if (tenant.turns.front() == source) tenant.served = 0;
    tenant.turns.erase(std::ranges::find(tenant.turns, source));
    tenant.sources.erase(source);
  }

  std::optional<Item> MakeRoomFor(const Turn& turn, size_t places) {
    const auto own = tenants_.find(turn.tenant);
    const auto [most, largest] = lengths_.longest();
    if (most > (own == tenants_.end() ? 0 : own->second.lengths.total()) + places)
      return DropNewest(largest);
    if (own == tenants_.end() || own->second.sources.empty()) return std::nullopt;
    const auto source = own->second.sources.find(turn.source);
    const size_t length = source == own->second.sources.end() ? 0 : source->second.length;
    if (own->second.lengths.longest().first <= std::max(length + places, batch_))
      return std::nullopt;
    return DropNewest(turn.tenant);
  }

  Item DropNewest(size_t key) {
    Tenant& tenant = tenants_.at(key);
    const IpBytes source = tenant.lengths.longest().second;
    auto& [items, length] = tenant.sources.at(source);
    Item item = std::move(items.back().first);
    const size_t places = items.back().second;
    items.pop_back();
    SetLength(key, source, length - places);
    if (tenant.empty()) {
      tenants_.erase(key);
      turns_.erase(std::ranges::find(turns_, key));
    }
    return item;
  }

  Item PopOf(size_t key) {
    Tenant& tenant = tenants_.at(key);
    if (!tenant.first.empty()) {
      --first_;
      Item item = std::move(tenant.first.front());
      tenant.first.pop_front();
      return item;
    }
    const IpBytes source = tenant.turns.front();
    auto& [items, length] = tenant.sources.at(source);
    Item item = std::move(items.front().first);
    const size_t places = items.front().second;
    items.pop_front();
    if (!items.empty() && ++tenant.served == batch_) {
      tenant.served = 0;
      tenant.turns.pop_front();
      tenant.turns.push_back(source);
    }
    SetLength(key, source, length - places);
    return item;
  }

  size_t maximum_;
  size_t batch_;
  absl::node_hash_map<size_t, Tenant> tenants_;  // those that wait
  std::deque<size_t> turns_;                     // each of them once
  Lengths<size_t> lengths_;                      // without the items that are first
  size_t first_ = 0;                             // items that are
};

}  // namespace skein::auth
