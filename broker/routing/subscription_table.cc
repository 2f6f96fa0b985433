// See subscription_table.h.
#include "broker/routing/subscription_table.h"

#include <algorithm>
#include <utility>

#include "broker/base/check.h"
#include "broker/routing/topic.h"

namespace skein::routing {
namespace {

uint8_t PackFlags(const SubscriptionOptions& options) {
  return static_cast<uint8_t>(static_cast<uint8_t>(options.qos) | (options.no_local ? 0x04 : 0) |
                              (options.retain_as_published ? 0x08 : 0) |
                              (options.retain_handling & 0x03) << 4);
}

// A list that once was long gives its memory back.
void ShrinkIfSparse(Subscribers* list) {
  constexpr size_t kKept = 16;
  if (list->capacity() > kKept && list->size() < list->capacity() / 4) {
    Subscribers tight;
    tight.reserve(list->size() * 2);
    tight.assign(list->begin(), list->end());
    list->swap(tight);
  }
}

}  // namespace

size_t CountUnkeyed(const Subscribers& list) {
  if (list.empty() || !list.back().keyed) return list.size();
  const auto is_unkeyed = [](const Subscriber& each) { return !each.keyed; };
  return static_cast<size_t>(std::ranges::partition_point(list, is_unkeyed) - list.begin());
}

FilterId SubscriptionTable::Find(std::string_view filter_text) const {
  const ParsedFilter parsed = ParseFilter(filter_text);
  if (parsed.shared()) {
    const uint32_t group = FindGroup(filter_text);
    return group == TextIndex::kNone ? kNoFilter : group | kGroupBit;
  }
  const uint32_t entry = index_.Find(parsed.topic_filter);
  return entry == index_.kNone || index_[entry].plain.empty() ? kNoFilter : entry;
}

SubscriptionHandle SubscriptionTable::Add(std::string_view filter_text, SessionSlot session,
                                          const SubscriptionOptions& options, bool keyed) {
  const FilterId filter = FindOrAddFilter(filter_text);
  Subscribers& list = SubscribersOf(filter);
  const size_t position = keyed ? list.size() : CountUnkeyed(list);
  if (list.empty() && !IsGroup(filter)) ++plain_filters_;
  ++version_;
  const SubscriptionHandle handle =
      subscriptions_.Insert(Place{filter, static_cast<uint32_t>(list.size())});
  Subscriber& added = list.emplace_back();
  added.session = session;
  added.handle = handle;
  added.identifier = options.identifier;
  added.flags = PackFlags(options);
  added.keyed = keyed;
  Swap(&list, position, list.size() - 1);
  if (IsGroup(filter)) GroupAt(filter).had_qos0_member |= options.qos == Qos::kAtMostOnce;
  return handle;
}

void SubscriptionTable::Update(SubscriptionHandle handle, const SubscriptionOptions& options) {
  const Place place = subscriptions_[handle];
  Subscriber& subscriber = SubscribersOf(place.filter)[place.position];
  subscriber.identifier = options.identifier;
  subscriber.flags = PackFlags(options);
  if (IsGroup(place.filter))
    GroupAt(place.filter).had_qos0_member |= options.qos == Qos::kAtMostOnce;
  ++version_;
}

void SubscriptionTable::Remove(SubscriptionHandle handle) {
  const Place place = subscriptions_[handle];
  Subscribers& list = SubscribersOf(place.filter);
  SKEIN_CHECK(place.position < list.size() && list[place.position].handle == handle);
  const size_t last_of_kind = (list[place.position].keyed ? list.size() : CountUnkeyed(list)) - 1;
  Swap(&list, place.position, last_of_kind);
  Swap(&list, last_of_kind, list.size() - 1);
  list.pop_back();
  subscriptions_.Erase(handle);
  ++version_;
  if (list.empty()) {
    DropFilter(place.filter);
  } else {
    ShrinkIfSparse(&list);
  }
}

void SubscriptionTable::Swap(Subscribers* list, size_t one, size_t other) {
  if (one == other) return;
  std::swap((*list)[one], (*list)[other]);
  for (const size_t position : {one, other})
    subscriptions_[(*list)[position].handle].position = static_cast<uint32_t>(position);
}

FilterId SubscriptionTable::filter(SubscriptionHandle handle) const {
  return subscriptions_[handle].filter;
}

SubscriptionOptions SubscriptionTable::options(SubscriptionHandle handle) const {
  const Subscriber& subscriber = At(handle);
  return {subscriber.qos(), subscriber.no_local(), subscriber.retain_as_published(),
          subscriber.retain_handling(), subscriber.identifier};
}

SessionSlot SubscriptionTable::session(SubscriptionHandle handle) const {
  return At(handle).session;
}

bool SubscriptionTable::IsPlain(FilterId filter) const {
  return !IsGroup(filter) && index_.Contains(filter) && !index_[filter].plain.empty();
}

std::string_view SubscriptionTable::text(FilterId filter) const {
  if (IsGroup(filter)) return groups_[filter & ~kGroupBit].text();
  return index_.text(filter);
}

const Subscribers& SubscriptionTable::members(FilterId filter) const {
  return IsGroup(filter) ? groups_[filter & ~kGroupBit].members : index_[filter].plain;
}

size_t SubscriptionTable::Match(std::string_view topic, Matches* out) {
  out->Clear();
  return index_.Match(topic, [this, out](Entry& entry) {
    if (!entry.plain.empty()) out->plain.push_back(&entry.plain);
    if (entry.groups == nullptr) return;
    for (const uint32_t group : *entry.groups)
      out->shared.push_back(&groups_[group]);
  });
}

SubscriptionTable::Footprint SubscriptionTable::footprint() const {
  return {subscriptions_.capacity(), groups_.capacity(), index_.footprint()};
}

uint32_t SubscriptionTable::FindGroup(std::string_view filter_text) const {
  return group_index_.Find(filter_text,
                           [this](uint32_t id) -> std::string_view { return groups_[id].text(); });
}

FilterId SubscriptionTable::FindOrAddFilter(std::string_view filter_text) {
  const ParsedFilter parsed = ParseFilter(filter_text);
  if (parsed.shared()) {
    const uint32_t group = FindGroup(filter_text);
    if (group != TextIndex::kNone) return group | kGroupBit;
  }
  uint32_t entry = index_.Find(parsed.topic_filter);
  if (entry == index_.kNone) entry = index_.Insert(parsed.topic_filter);
  return parsed.shared() ? AddGroup(filter_text, entry, parsed.share_name.size()) : entry;
}

FilterId SubscriptionTable::AddGroup(std::string_view filter_text, uint32_t entry,
                                     size_t share_name_size) {
  const uint32_t slot = groups_.Insert({});
  SharedGroup& group = groups_[slot];
  group.name = ShareRef(filter_text);
  group.share_name_size = static_cast<uint32_t>(share_name_size);
  group.entry = entry;
  group.id = slot | kGroupBit;
  group_index_.Insert(filter_text, slot);
  std::unique_ptr<std::vector<uint32_t>>& groups = index_[entry].groups;
  if (groups == nullptr) groups = std::make_unique<std::vector<uint32_t>>();
  groups->push_back(slot);
  return slot | kGroupBit;
}

// Needs a filter whose last subscriber has gone.
void SubscriptionTable::DropFilter(FilterId filter) {
  uint32_t entry = filter;
  if (IsGroup(filter)) {
    const uint32_t slot = filter & ~kGroupBit;
    entry = groups_[slot].entry;
    std::unique_ptr<std::vector<uint32_t>>& groups = index_[entry].groups;
    std::erase(*groups, slot);
    if (groups->empty()) groups.reset();
    group_index_.Erase(groups_[slot].text(), slot);
    groups_.Erase(slot);
  } else {
    --plain_filters_;
    index_[entry].plain.shrink_to_fit();
  }
  if (index_[entry].empty()) index_.Erase(entry);
}

Subscribers& SubscriptionTable::SubscribersOf(FilterId filter) {
  return IsGroup(filter) ? groups_[filter & ~kGroupBit].members : index_[filter].plain;
}

const Subscriber& SubscriptionTable::At(SubscriptionHandle handle) const {
  const Place place = subscriptions_[handle];
  if (IsGroup(place.filter)) return groups_[place.filter & ~kGroupBit].members[place.position];
  return index_[place.filter].plain[place.position];
}

}  // namespace skein::routing
