// Plain routes by the keys of their filters, in about 27 bytes each.
//
// Purpose: holds the bulk of a fleet's routes, whatever the length of their filters. It is a
// chained hash table that grows and shrinks by one bucket at a time (linear hashing), so no change
// rehashes the table, and memory follows the number of routes without steps. A route keeps its id
// until it is erased. Owner and thread: RouteTable. Limits: the owner bounds the shapes, and the
// routes with one hash.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/hash/hash.h"
#include "broker/routing/filter_key.h"
#include "broker/routing/slab.h"

namespace skein::routing {

// Less than 2^16.
using Destination = uint32_t;

class KeyedRoutes {
 public:
  using Id = uint32_t;
  struct Route {
    KeyName name;
    Destination destination = 0;
    uint32_t weight = 0;
  };

  // The table must not have a route with this key and destination.
  void Insert(const Route& route);
  void Erase(Id id);
  void SetWeight(Id id, uint32_t weight, uint64_t route_hash);

  bool Contains(Id id) const { return entries_.Contains(id); }
  Route At(Id id) const;
  Destination DestinationAt(Id id) const { return entries_[id].destination; }

  // Calls visit(id, destination) for each route with this FilterKey::hash.
  template <class F>
  void ForEachWith(uint64_t hash, F visit) const {
    for (Id id = buckets_[BucketOf(hash)]; id != kEnd;) {
      const Entry& entry = entries_[id];
      if (entry.hash == hash) visit(id, Destination{entry.destination});
      id = entry.next;
    }
  }

  // Begins to load what a search for the hash reads at that depth: its bucket at 0, and then each
  // route of the chain. It reads what is above that depth.
  static constexpr size_t kPrefetchDepth = 4;
  void Prefetch(uint64_t hash, size_t depth) const { PrefetchChain(BucketOf(hash), depth); }

  // The shapes that have routes.
  std::span<const FilterShape> shapes() const { return shapes_in_use_; }
  bool Has(FilterShape shape) const { return shape_ids_.contains(shape.bits()); }

  size_t size() const { return entries_.size(); }
  size_t id_limit() const { return entries_.id_limit(); }
  size_t bytes() const;

 private:
  static constexpr Id kEnd = UINT32_MAX;
  static constexpr size_t kRoutesPerBucket = 2;

  struct Entry {
    uint64_t hash = 0;
    uint64_t check = 0;
    Id next = kEnd;
    uint16_t destination = 0;
    uint16_t shape = 0;  // an id in shapes_
  };
  static_assert(sizeof(Entry) == 24);
  struct ShapeUse {
    FilterShape shape;
    size_t routes = 0;
  };
  // Of a route whose weight is not 1.
  struct Weighted {
    uint32_t weight = 0;
    uint64_t route_hash = 0;
  };

  // Abseil's hash is seeded by the process, so a client cannot aim at one bucket.
  size_t BucketOf(uint64_t hash) const {
    const size_t bucket = absl::Hash<uint64_t>()(hash) & mask_;
    return bucket < buckets_.size() ? bucket : bucket & mask_ >> 1;
  }
  void PrefetchChain(size_t bucket, size_t depth) const {
    const Id* link = &buckets_[bucket];
    for (; depth > 0 && *link != kEnd; --depth)
      link = &entries_[*link].next;
    __builtin_prefetch(link);
  }
  void Link(Id id);
  // Links the routes of a chain anew, after the number of buckets has changed by one.
  void Relink(Id first);
  uint16_t AcquireShape(FilterShape shape);
  void ReleaseShape(uint16_t id);

  Slab<Entry> entries_;
  std::vector<Id> buckets_ = {kEnd};
  size_t mask_ = 0;  // covers the numbers of all buckets
  absl::flat_hash_map<Id, Weighted> weighted_;
  Slab<ShapeUse> shapes_;
  absl::flat_hash_map<uint64_t, uint16_t> shape_ids_;  // by FilterShape::bits()
  std::vector<FilterShape> shapes_in_use_;
};

}  // namespace skein::routing
