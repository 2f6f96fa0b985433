#include "broker/routing/keyed_routes.h"

#include <bit>
#include <utility>

#include "broker/base/check.h"

namespace skein::routing {

void KeyedRoutes::Insert(const Route& route) {
  SKEIN_CHECK(route.destination <= UINT16_MAX);
  const FilterKey& key = route.name.key;
  const Id id = entries_.Insert({.hash = key.hash,
                                 .check = key.check,
                                 .destination = static_cast<uint16_t>(route.destination),
                                 .shape = AcquireShape(key.shape)});
  Link(id);
  SetWeight(id, route.weight, route.name.route_hash);
  if (size() <= buckets_.size() * kRoutesPerBucket) return;
  const size_t split = buckets_.size() - std::bit_floor(buckets_.size());
  // The next buckets are split next.
  for (size_t depth = 1; depth <= kPrefetchDepth; ++depth)
    PrefetchChain((split + kPrefetchDepth + 1 - depth) % buckets_.size(), depth);
  buckets_.push_back(kEnd);
  Relink(std::exchange(buckets_[split], kEnd));
}

void KeyedRoutes::Erase(Id id) {
  const Entry& entry = entries_[id];
  Id* link = &buckets_[BucketOf(entry.hash)];
  while (*link != id)
    link = &entries_[*link].next;
  *link = entry.next;
  ReleaseShape(entry.shape);
  SetWeight(id, 1, entry.hash);
  entries_.Erase(id);
  if (size() + 1 >= buckets_.size()) return;
  const Id merged = buckets_.back();
  buckets_.pop_back();
  Relink(merged);
  if (buckets_.size() < buckets_.capacity() / 4) buckets_.shrink_to_fit();
}

void KeyedRoutes::SetWeight(Id id, uint32_t weight, uint64_t route_hash) {
  if (weight != 1) {
    weighted_[id] = {weight, route_hash};
  } else if (!weighted_.empty() && weighted_.erase(id) == 1 && weighted_.empty()) {
    weighted_.rehash(0);
  }
}

KeyedRoutes::Route KeyedRoutes::At(Id id) const {
  const Entry& entry = entries_[id];
  const FilterKey key{shapes_[entry.shape].shape, entry.hash, entry.check};
  const auto found = weighted_.find(id);
  if (found == weighted_.end()) return {{key, entry.hash}, entry.destination, 1};
  return {{key, found->second.route_hash}, entry.destination, found->second.weight};
}

size_t KeyedRoutes::bytes() const {
  return (entries_.capacity() * sizeof(Entry)) + (buckets_.capacity() * sizeof(Id)) +
         (weighted_.capacity() * sizeof(std::pair<Id, Weighted>));
}

void KeyedRoutes::Link(Id id) {
  Entry& entry = entries_[id];
  entry.next = std::exchange(buckets_[BucketOf(entry.hash)], id);
}

void KeyedRoutes::Relink(Id first) {
  mask_ = std::bit_ceil(buckets_.size()) - 1;
  for (Id id = first; id != kEnd;)
    Link(std::exchange(id, entries_[id].next));
}

uint16_t KeyedRoutes::AcquireShape(FilterShape shape) {
  const auto [known, is_new] = shape_ids_.try_emplace(shape.bits());
  if (is_new) {
    const uint32_t id = shapes_.Insert({shape});
    SKEIN_CHECK(id <= UINT16_MAX);
    known->second = static_cast<uint16_t>(id);
    shapes_in_use_.push_back(shape);
  }
  ++shapes_[known->second].routes;
  return known->second;
}

void KeyedRoutes::ReleaseShape(uint16_t id) {
  if (--shapes_[id].routes > 0) return;
  shape_ids_.erase(shapes_[id].shape.bits());
  std::erase(shapes_in_use_, shapes_[id].shape);
  shapes_.Erase(id);
}

}  // namespace skein::routing
