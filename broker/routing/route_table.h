// Where a message must go.
//
// Purpose: from a topic to the destinations that have subscribers for it, and to the destinations
// of each shared group. What a destination is its user says: a shard, or a partition of sessions.
// Shared groups and the filters of rare shapes keep their text. The other routes are *keyed*
// (filter_key.h, docs/adr/0014). All routes of a filter are of one kind.
// Thread: any number may read while none writes, see NodeRoutes. Limits: its writers' (fewer than
// 2^31 filters). Set() and Match() take time by the length of the text.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/functional/function_ref.h"
#include "broker/base/types.h"
#include "broker/routing/filter_index.h"
#include "broker/routing/keyed_routes.h"
#include "broker/routing/slab.h"
#include "broker/routing/text_index.h"

namespace skein::routing {

class RouteTable {
 public:
  RouteTable() = default;
  RouteTable(const RouteTable&) = delete;
  RouteTable& operator=(const RouteTable&) = delete;

  // Each shape of keyed routes costs every match a look-up. Further shapes keep their text, unless
  // a route arrives without one.
  static constexpr size_t kMaxShapes = 64;
  // A filter with more destinations keeps its text, which is cheaper then. This also bounds the
  // filters with one hash.
  static constexpr size_t kMaxRoutesPerHash = 32;
  static constexpr size_t kAllTexts = SIZE_MAX;

  // The arguments of Set(), with the hashes that it needs. It refers to `name`.
  struct Update {
    // name: see KeyName.
    Update(std::string_view name, Destination to, uint32_t new_weight, TimeMs at = 0);

    std::string_view text;  // empty: only the key is known
    std::optional<FilterKey> key;
    uint64_t route_hash = 0;
    Destination destination;
    uint32_t weight;
    TimeMs now;                          // for SharedRoute::worker_seen_at
    size_t texts_per_shape = kAllTexts;  // further filters of a shape are keyed
  };
  // Says that the destination has `weight` subscribers (members, for a shared group) of the filter;
  // replaces what it said before. 0 withdraws.
  void Set(const Update& update);
  // The same for each, but faster in a table that is larger than the processor's caches.
  void SetAll(std::span<const Update> updates);
  void Set(std::string_view name, Destination destination, uint32_t weight, TimeMs now = 0) {
    Set(Update(name, destination, weight, now));
  }
  // Calls visit(text, destination, weight) for the routes with a text in one of kParts parts, see
  // TextIndex::ForEachIn(). visit must not change the table.
  static constexpr size_t kParts = TextIndex::kParts;
  template <class F>
  void ForEachIn(size_t part, F visit) const {
    index_.ForEachIn(part, [&](uint32_t id) { VisitEntry(id, visit); });
  }

  // Where a walk goes on. The table may change between two slices: a route that is there all the
  // while is visited once, or twice if it gets its text meanwhile. Shared groups come first.
  struct Cursor {
    uint32_t group = 0;
    uint32_t keyed = 0;
    uint32_t entry = 0;
  };
  // Calls visit(name, destination, weight) for one slice of the routes to selected destinations,
  // and returns true if it was the last. A slice ends after about `routes` of those, or after
  // kSkipsPerRoute times as many others.
  static constexpr size_t kSkipsPerRoute = 32;
  using Select = absl::FunctionRef<bool(Destination)>;
  using Visit = absl::FunctionRef<void(std::string_view, Destination, uint32_t)>;
  bool Walk(Cursor* cursor, size_t routes, Select select, Visit visit) const;

  struct Share {
    Destination destination = 0;
    uint32_t weight = 0;
  };
  // A shared group, wherever its members are.
  struct SharedRoute {
    std::string_view text;  // "$share/{name}/{filter}"
    absl::InlinedVector<Share, 4> shares;
    uint32_t number = 0;        // small; nobody else's while it has members
    TimeMs worker_seen_at = 0;  // when a weight with a connected worker was last replaced
  };

  class Matches {
   public:
    absl::InlinedVector<Destination, 8> destinations;  // for plain subscriptions, each once
    absl::InlinedVector<const SharedRoute*, 2> shared;

   private:
    friend RouteTable;
    void Clear();
    void Add(Destination destination);

    std::bitset<UINT16_MAX + 1> listed_;  // the elements of `destinations`
    std::string filter_;                  // see FilterShape::FilterFor()
  };
  // Replaces *out, which is to be used again. The pointers hold until the next Set(). Returns the
  // steps it took: see FilterIndex. A keyed route matches by FilterKey::hash alone, so a collision
  // yields a needless destination, as a stale route does.
  size_t Match(std::string_view topic, Matches* out) const;
  size_t Steps(std::string_view topic, size_t most) const { return index_.Steps(topic, most); }

  // Calls visit(text, shares) for each filter and each shared group that matches the topic. For who
  // only looks.
  using VisitMatch = absl::FunctionRef<void(std::string_view, std::span<const Share>)>;
  void ForEachMatch(std::string_view topic, VisitMatch visit) const;

  // "$share/{name}/{filter}"; null: nobody said that it has members. Holds as long as Matches.
  const SharedRoute* FindShared(std::string_view filter_text) const {
    const uint32_t slot = FindGroup(filter_text);
    return slot == TextIndex::kNone ? nullptr : &groups_[slot].route;
  }

  // Pairs of filter and destination.
  size_t size() const { return size_; }
  // Those of them that have no text.
  size_t keyed() const { return keyed_.size(); }
  // An estimate of the table's memory.
  size_t bytes() const;
  // The routes that are marked, see fullness.h.
  size_t marked() const { return marked_; }

  // What a destination said, in a number to compare replicas by: equal where that is, whatever the
  // order of the calls, on any machine.
  uint64_t DigestOf(Destination destination) const {
    const auto found = digests_.find(destination);
    return found == digests_.end() ? 0 : found->second;
  }
  // How many filters it said.
  size_t CountOf(Destination destination) const {
    const auto found = counts_.find(destination);
    return found == counts_.end() ? 0 : found->second;
  }

 private:
  struct Entry {
    absl::InlinedVector<Share, 2> plain;
    std::unique_ptr<std::vector<uint32_t>> groups;  // ids in groups_, null when there are none

    bool empty() const { return plain.empty() && groups == nullptr; }
  };
  struct Group {
    std::string text;
    SharedRoute route;
    uint32_t entry = 0;  // of the topic filter
  };

  template <class F>
  void VisitEntry(uint32_t id, F& visit) const {
    const Entry& entry = index_[id];
    for (const Share& share : entry.plain)
      visit(index_.text(id), share.destination, share.weight);
    if (entry.groups == nullptr) return;
    for (const uint32_t slot : *entry.groups) {
      for (const Share& share : groups_[slot].route.shares)
        visit(std::string_view(groups_[slot].text), share.destination, share.weight);
    }
  }
  // Returns the entry of a filter whose plain routes have a text, or kNone.
  uint32_t FindText(const Update& update) const;
  void SetText(uint32_t entry, const Update& update);
  // Returns false if the route must keep its text.
  bool SetKeyed(const Update& update);
  bool MayBeKeyed(const Update& update) const;
  // Makes an entry for the filter, and moves its keyed routes there.
  uint32_t AddText(const Update& update);
  void DropText(uint32_t entry, const std::optional<FilterKey>& key);
  void SetShared(const Update& update);
  uint32_t FindGroup(std::string_view filter_text) const;
  uint32_t AddGroup(std::string_view filter_text, std::string_view topic_filter);
  void DropGroup(uint32_t group);
  // Changes one destination's share and its digest.
  template <class Shares>
  void Assign(std::string_view filter_text, Destination destination, uint32_t weight,
              Shares* shares);
  void Count(Destination destination, uint32_t weight, uint64_t route_hash);
  void Uncount(Destination destination, uint32_t weight, uint64_t route_hash);

  FilterIndex<Entry> index_;  // by topic filter, without "$share/{name}/"
  TextIndex texts_by_key_;    // the entries with plain routes
  absl::flat_hash_map<uint64_t, size_t> texts_by_shape_;  // their number, by FilterShape::bits()
  KeyedRoutes keyed_;
  Slab<Group> groups_;
  TextIndex group_index_;
  size_t size_ = 0;
  size_t marked_ = 0;
  absl::flat_hash_map<Destination, uint64_t> digests_;
  absl::flat_hash_map<Destination, size_t> counts_;
};

}  // namespace skein::routing
