// See route_table.h.
#include "broker/routing/route_table.h"

#include <algorithm>

#include "broker/routing/fullness.h"
#include "broker/routing/group_weight.h"
#include "broker/routing/topic.h"

namespace skein::routing {

namespace {

// What RouteTable::texts_by_key_ knows a filter by.
std::string IndexTextOf(const FilterKey& key) {
  std::string text;
  KeyName{key}.Pack(&text);
  return text;
}

}  // namespace

RouteTable::Update::Update(std::string_view name, Destination to, uint32_t new_weight, TimeMs at)
    : destination(to), weight(new_weight), now(at) {
  SKEIN_CHECK(to <= UINT16_MAX);
  if (KeyName::Is(name)) {
    const KeyName unpacked = KeyName::Unpack(name);
    key = unpacked.key;
    route_hash = unpacked.route_hash;
  } else {
    text = name;
    key = FilterKey::Of(name);
    route_hash = RouteHash(name, weight);
  }
}

void RouteTable::Set(const Update& update) {
  if (update.text.starts_with("$share/")) return SetShared(update);
  if (const uint32_t entry = FindText(update); entry != index_.kNone) return SetText(entry, update);
  if (!SetKeyed(update) && update.weight > 0) SetText(AddText(update), update);
}

void RouteTable::SetAll(std::span<const Update> updates) {
  constexpr size_t kStep = 4;  // updates between the stages of a prefetch
  for (size_t i = 0; i < updates.size(); ++i) {
    for (size_t depth = 0; depth < KeyedRoutes::kPrefetchDepth; ++depth) {
      const size_t ahead = i + (kStep * (KeyedRoutes::kPrefetchDepth - depth));
      if (ahead >= updates.size()) continue;
      if (const std::optional<FilterKey>& key = updates[ahead].key)
        keyed_.Prefetch(key->hash, depth);
    }
    Set(updates[i]);
  }
}

void RouteTable::Matches::Clear() {
  for (const Destination destination : destinations)
    listed_[destination] = false;
  destinations.clear();
  shared.clear();
}

void RouteTable::Matches::Add(Destination destination) {
  if (!listed_[destination]) destinations.push_back(destination);
  listed_[destination] = true;
}

size_t RouteTable::Match(std::string_view topic, Matches* out) const {
  out->Clear();
  for (const FilterShape shape : keyed_.shapes()) {
    const std::string_view filter = shape.FilterFor(topic, &out->filter_);
    if (filter.empty()) continue;
    keyed_.ForEachWith(FilterKey::HashOf(filter),
                       [out](KeyedRoutes::Id, Destination to) { out->Add(to); });
  }
  return keyed_.shapes().size() + index_.MatchIds(topic, [&](uint32_t id) {
    const Entry& entry = index_[id];
    for (const Share& share : entry.plain)
      out->Add(share.destination);
    if (entry.groups == nullptr) return;
    for (const uint32_t group : *entry.groups)
      out->shared.push_back(&groups_[group].route);
  });
}

void RouteTable::ForEachMatch(std::string_view topic, VisitMatch visit) const {
  std::string buffer;
  for (const FilterShape shape : keyed_.shapes()) {
    const std::string_view filter = shape.FilterFor(topic, &buffer);
    if (filter.empty()) continue;
    absl::InlinedVector<Share, 4> shares;
    std::optional<uint64_t> check;
    keyed_.ForEachWith(FilterKey::HashOf(filter), [&](KeyedRoutes::Id id, Destination to) {
      if (!check.has_value()) check = FilterKey::CheckOf(filter);
      const KeyedRoutes::Route route = keyed_.At(id);
      if (route.name.key.check == check) shares.push_back({to, route.weight});
    });
    if (!shares.empty()) visit(filter, shares);
  }
  index_.MatchIds(topic, [&](uint32_t id) {
    const Entry& entry = index_[id];
    if (!entry.plain.empty()) visit(index_.text(id), entry.plain);
    if (entry.groups == nullptr) return;
    for (const uint32_t slot : *entry.groups)
      visit(groups_[slot].text, groups_[slot].route.shares);
  });
}

bool RouteTable::Walk(Cursor* cursor, size_t routes, Select select, Visit visit) const {
  size_t steps = 0;
  const auto selects = [&](Destination to) {
    const bool selected = select(to);
    steps += selected ? kSkipsPerRoute : 1;
    return selected;
  };
  const auto visit_all = [&](std::string_view text, const auto& shares) {
    for (const Share& share : shares) {
      if (selects(share.destination)) visit(text, share.destination, share.weight);
    }
  };
  for (std::string name; steps < routes * kSkipsPerRoute; ++steps) {
    if (cursor->group < groups_.id_limit()) {
      const uint32_t id = cursor->group++;
      if (groups_.Contains(id)) visit_all(groups_[id].text, groups_[id].route.shares);
    } else if (cursor->keyed < keyed_.id_limit()) {
      const uint32_t id = cursor->keyed++;
      if (!keyed_.Contains(id) || !selects(keyed_.DestinationAt(id))) continue;
      const KeyedRoutes::Route route = keyed_.At(id);
      route.name.Pack(&name);
      visit(name, route.destination, route.weight);
    } else if (cursor->entry < index_.id_limit()) {
      const uint32_t id = cursor->entry++;
      if (index_.Contains(id)) visit_all(index_.text(id), index_[id].plain);
    } else {
      return true;
    }
  }
  return false;
}

size_t RouteTable::bytes() const {
  constexpr size_t kBytesPerText =
      230;  // measured with filters of 30 bytes, a third with wildcards
  return keyed_.bytes() + (index_.size() + groups_.size()) * kBytesPerText +
         (size_ - keyed_.size()) * sizeof(Share);
}

uint32_t RouteTable::FindText(const Update& update) const {
  if (update.text.empty()) {
    return texts_by_key_.Find(IndexTextOf(*update.key), [this](uint32_t entry) {
      return IndexTextOf(*FilterKey::Of(index_.text(entry)));
    });
  }
  const uint32_t entry = index_.Find(update.text);
  return entry == index_.kNone || index_[entry].plain.empty() ? index_.kNone : entry;
}

void RouteTable::SetText(uint32_t entry, const Update& update) {
  Assign(index_.text(entry), update.destination, update.weight, &index_[entry].plain);
  if (index_[entry].plain.empty()) DropText(entry, update.key);
}

bool RouteTable::SetKeyed(const Update& update) {
  if (!update.key.has_value()) return false;
  std::optional<KeyedRoutes::Id> known;
  size_t with_hash = 0;
  keyed_.ForEachWith(update.key->hash, [&](KeyedRoutes::Id id, Destination to) {
    ++with_hash;
    if (to == update.destination && keyed_.At(id).name.key == update.key) known = id;
  });
  if (known.has_value()) {
    const KeyedRoutes::Route old = keyed_.At(*known);
    Uncount(old.destination, old.weight, old.name.route_hash);
    update.weight == 0 ? keyed_.Erase(*known)
                       : keyed_.SetWeight(*known, update.weight, update.route_hash);
  } else if (update.weight > 0) {
    if (!update.text.empty() && (with_hash >= kMaxRoutesPerHash || !MayBeKeyed(update)))
      return false;
    keyed_.Insert({{*update.key, update.route_hash}, update.destination, update.weight});
  }
  if (update.weight > 0) Count(update.destination, update.weight, update.route_hash);
  return true;
}

bool RouteTable::MayBeKeyed(const Update& update) const {
  if (keyed_.Has(update.key->shape)) return true;
  const auto texts = texts_by_shape_.find(update.key->shape.bits());
  return keyed_.shapes().size() < kMaxShapes &&
         (texts == texts_by_shape_.end() ? 0 : texts->second) >= update.texts_per_shape;
}

uint32_t RouteTable::AddText(const Update& update) {
  uint32_t entry = index_.Find(update.text);
  if (entry == index_.kNone) entry = index_.Insert(update.text);
  if (!update.key.has_value()) return entry;
  texts_by_key_.Insert(IndexTextOf(*update.key), entry);
  ++texts_by_shape_[update.key->shape.bits()];
  std::vector<KeyedRoutes::Id> moved;
  keyed_.ForEachWith(update.key->hash, [&](KeyedRoutes::Id id, Destination) {
    if (keyed_.At(id).name.key == update.key) moved.push_back(id);
  });
  for (const KeyedRoutes::Id id : moved) {
    index_[entry].plain.push_back({keyed_.DestinationAt(id), keyed_.At(id).weight});
    keyed_.Erase(id);
  }
  return entry;
}

void RouteTable::DropText(uint32_t entry, const std::optional<FilterKey>& key) {
  if (key.has_value()) {
    texts_by_key_.Erase(IndexTextOf(*key), entry);
    if (--texts_by_shape_[key->shape.bits()] == 0) texts_by_shape_.erase(key->shape.bits());
  }
  if (index_[entry].empty()) index_.Erase(entry);
}

void RouteTable::SetShared(const Update& update) {
  uint32_t slot = FindGroup(update.text);
  if (slot == TextIndex::kNone) {
    if (update.weight == 0) return;
    slot = AddGroup(update.text, ParseFilter(update.text).topic_filter);
  }
  SharedRoute& route = groups_[slot].route;
  for (const Share& old : route.shares) {
    if (old.destination == update.destination &&
        GroupWeight::Decode(old.weight).has_connected_worker())
      route.worker_seen_at = update.now;
  }
  Assign(update.text, update.destination, update.weight, &route.shares);
  if (route.shares.empty()) DropGroup(slot);
}

uint32_t RouteTable::FindGroup(std::string_view filter_text) const {
  return group_index_.Find(filter_text,
                           [this](uint32_t id) -> std::string_view { return groups_[id].text; });
}

uint32_t RouteTable::AddGroup(std::string_view filter_text, std::string_view topic_filter) {
  uint32_t entry = index_.Find(topic_filter);
  if (entry == index_.kNone) entry = index_.Insert(topic_filter);
  const uint32_t slot = groups_.Insert(Group{std::string(filter_text), {}, entry});
  groups_[slot].route.text = groups_[slot].text;
  groups_[slot].route.number = slot;
  group_index_.Insert(filter_text, slot);
  std::unique_ptr<std::vector<uint32_t>>& groups = index_[entry].groups;
  if (groups == nullptr) groups = std::make_unique<std::vector<uint32_t>>();
  groups->push_back(slot);
  return slot;
}

void RouteTable::DropGroup(uint32_t slot) {
  const uint32_t entry = groups_[slot].entry;
  std::unique_ptr<std::vector<uint32_t>>& groups = index_[entry].groups;
  std::erase(*groups, slot);
  if (groups->empty()) groups.reset();
  group_index_.Erase(groups_[slot].text, slot);
  groups_.Erase(slot);
  if (index_[entry].empty()) index_.Erase(entry);
}

template <class Shares>
void RouteTable::Assign(std::string_view filter_text, Destination destination, uint32_t weight,
                        Shares* shares) {
  const auto found =
      std::find_if(shares->begin(), shares->end(),
                   [destination](const Share& share) { return share.destination == destination; });
  if (weight > 0) Count(destination, weight, RouteHash(filter_text, weight));
  if (found == shares->end()) {
    if (weight > 0) shares->push_back(Share{destination, weight});
    return;
  }
  Uncount(destination, found->weight, RouteHash(filter_text, found->weight));
  found->weight = weight;
  if (weight == 0) shares->erase(found);
}

void RouteTable::Count(Destination destination, uint32_t weight, uint64_t route_hash) {
  ++size_;
  ++counts_[destination];
  digests_[destination] += route_hash;
  if (FullnessOf(weight) != Fullness::kNone) ++marked_;
}

void RouteTable::Uncount(Destination destination, uint32_t weight, uint64_t route_hash) {
  --size_;
  --counts_[destination];
  digests_[destination] -= route_hash;
  if (FullnessOf(weight) != Fullness::kNone) --marked_;
}

}  // namespace skein::routing
