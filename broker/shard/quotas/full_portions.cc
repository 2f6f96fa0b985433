#include "broker/shard/quotas/full_portions.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "broker/base/typed_text.h"
#include "broker/routing/topic.h"

namespace skein::shard::queues {
namespace {

// Returns the filter for those of its topics that begin with `prefix`; empty: there are none.
std::string FilterInside(std::string_view prefix, std::string_view filter) {
  for (std::string_view rest = prefix; !rest.empty() && filter != "#";) {
    const std::string_view level = TakeField(&filter, '/');
    if (TakeField(&rest, '/') != level && level != "+") return {};
  }
  return filter.empty() ? std::string() : std::string(prefix).append(filter);
}

// Once the letters take three quarters of a bound, those portions are full that have an even part
// of that. So a tenant with a few old letters is not refused for another tenant's flood.
bool HasEvenPart(uint64_t own, uint64_t all, uint64_t bound, size_t portions) {
  const uint64_t most = bound - (bound / 4);
  return all >= most && own >= most / portions;
}

}  // namespace

void FullPortions::WatchLetters(const session::Session& letters) {
  if (letters.Bounds(env_.limits).refuses)
    watched_.try_emplace(letters.token(), SessionRef{letters.slot(), letters.token()});
}

// Letters without a tenant have no filter of their own, so they can only close the whole queue.
bool FullPortions::CloseQueue(const session::Session& letters) const {
  if (letters.fullness != routing::Fullness::kQueue) return false;
  if (letters.portions() == nullptr || portions_.SharedFilterOf(letters).empty()) return true;
  if (!letters.portions()->counted()) return false;
  const session::QueueBounds bounds = letters.Bounds(env_.limits);
  const Portions::Amount rest = Portions::HeldBy(letters, 0);
  return bounds.bytes_bound == session::Room::kGivesWay ||
         rest[Portions::Measure::kMessages] >= bounds.messages ||
         rest[Portions::Measure::kBytes] >= bounds.bytes;
}

void FullPortions::AddFiltersOfLetters(session::Session& letters, Quota::Filters* filters) {
  using Measure = Portions::Measure;
  const std::string_view from = portions_.SharedFilterOf(letters);
  const session::QueueBounds bounds = letters.Bounds(env_.limits);
  if (from.empty() || letters.portions() == nullptr || !bounds.refuses) return;
  const size_t count = letters.portions()->occupied();
  for (const auto& [seat, portion] : letters.portions()->all()) {
    const Portions::Amount& own = portion.held;
    if (own[Measure::kMessages] == 0) continue;
    const bool full =
        own[Measure::kBytes] >= portion.limit() ||
        HasEvenPart(own[Measure::kBytes], letters.held_bytes(), bounds.bytes, count) ||
        HasEvenPart(own[Measure::kMessages], letters.unsent_messages(), bounds.messages, count);
    std::string filter = full ? FilterInside(env_.tenants[seat].tenant->prefix(), from) : "";
    if (filter.empty()) continue;
    if (!quota_.refused_filters.contains(filter))
      report_.RefusingTenant(letters, env_.tenants[seat].tenant->name(), portion);
    filters->insert(std::move(filter));
  }
}

std::vector<std::string_view> FullPortions::FiltersOf(const session::Session& queue) const {
  std::vector<std::string_view> filters;
  for (const auto& [id, handle] : queue.subscriptions) {
    const auto filter = routing::ParseFilter(subscriptions_.text(id));
    if (subscriptions_.options(handle).qos != Qos::kAtMostOnce &&
        (filter.share_name.empty() || queue.of_queue()))
      filters.push_back(filter.topic_filter);
  }
  return filters;
}

bool FullPortions::AddFiltersOfQueue(session::Session& queue, Quota::Filters* filters) {
  using Measure = Portions::Measure;
  const std::vector<std::string_view> own = FiltersOf(queue);
  bool any = false;
  const auto refuse = [&](std::string_view prefix) {
    for (const std::string_view filter : own) {
      std::string inside = FilterInside(prefix, filter);
      if (!inside.empty()) filters->insert(std::move(inside));
    }
    any = true;
  };
  for (auto held = quota_.held_back.lower_bound({queue.token(), ""});
       held != quota_.held_back.end() && held->first.first == queue.token(); ++held)
    refuse(held->first.second);
  if (queue.portions() == nullptr) return any;
  const bool refuses = queue.Bounds(env_.limits).refuses;
  for (auto& [seat, portion] : queue.portions()->all()) {
    const uint64_t messages = portion.held[Measure::kMessages];
    const bool full =
        refuses && messages > 0 &&
        portions_.WhyRefuses(queue, seat, {1, portion.held[Measure::kBytes] / messages}) !=
            session::Room::kFree;
    const bool was_full = std::exchange(portion.refused, full);
    if (!full) continue;
    const tenants::Tenant& tenant = *env_.tenants[seat].tenant;
    if (!was_full) {
      portion.refused_at = env_.now;
      report_.RefusingTenant(queue, tenant.name(), portion);
    }
    refuse(tenant.prefix());
  }
  return any;
}

void FullPortions::Look() {
  look_at_ = env_.now + kLookEveryMs;
  watched_.merge(std::exchange(quota_.portion_reviews, {}));
  std::erase_if(quota_.held_back, [this](const auto& each) { return each.second <= env_.now; });
  Quota::Filters filters;
  std::erase_if(watched_, [&](const auto& each) {
    session::Session* const session = sessions_.Find(each.second);
    if (session == nullptr) return true;
    if (!session->of_dead_letters()) return !AddFiltersOfQueue(*session, &filters);
    AddFiltersOfLetters(*session, &filters);
    // CloseQueue() may have another answer, although the letters are as full as before.
    if (session::Session* const queue = sessions_.Find(session::QueueIdOf(session->client_id())))
      quota_.Review(*queue);
    return false;
  });
  std::vector<std::string> changed;
  std::ranges::set_symmetric_difference(filters, quota_.refused_filters,
                                        std::back_inserter(changed));
  quota_.refused_filters = std::move(filters);
  quota_.tight |= quota_.any_marked();
  for (const std::string& filter : changed)
    routes_.OnRefusedFilter(filter);
}

}  // namespace skein::shard::queues
