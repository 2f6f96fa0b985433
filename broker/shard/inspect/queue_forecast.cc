#include "broker/shard/inspect/queue_forecast.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <tuple>

namespace skein::shard::inspect {
namespace {

constexpr double kNoEnd = std::numeric_limits<double>::infinity();

bool IsOfOneHolder(LimitHit limit) {
  return limit == LimitHit::kTenantQueuedBytes || limit == LimitHit::kMaxUserQueued;
}

bool IsQuota(LimitHit limit) {
  return limit == LimitHit::kMaxTotalQueuedBytes || limit == LimitHit::kMaxTotalConnectorBytes ||
         IsOfOneHolder(limit);
}

std::pair<LimitHit, std::string> QuotaOf(const QueueLoad& load) {
  return {load.limit, IsOfOneHolder(load.limit) ? load.holder : ""};
}

void ForgetUnseen(auto* trends, TimeMs now) {
  constexpr TimeMs kKeptMs = 600'000;
  const TimeMs since = trends->size() > QueueForecast::kMostTrends ? now : now - kKeptMs;
  std::erase_if(*trends, [since](const auto& each) { return each.second.seen_at() < since; });
}

}  // namespace

void Trend::Add(TimeMs now, uint64_t amount) {
  seen_at_ = now;
  if (!changes_.empty() && now < changes_.back().at + kLeastStepMs) return;
  // The first amount is no change: it may have been there for long.
  if (std::exchange(amount_, amount).value_or(amount) == amount) return;
  changes_.push_back({now, amount});
  if (changes_.size() > kChanges) changes_.pop_front();
}

// The longest pause may have been an interruption. The second longest is the sender's rhythm.
bool Trend::HasStopped(TimeMs now) const {
  TimeMs longest = 0;
  TimeMs second = 0;
  for (size_t i = 1; i < changes_.size(); ++i) {
    const TimeMs pause = changes_[i].at - changes_[i - 1].at;
    second = std::max(second, std::min(pause, longest));
    longest = std::max(longest, pause);
  }
  return now - changes_.back().at > std::max(kLeastPauseMs, 2 * second);
}

double Trend::PerSecond(TimeMs now, uint64_t room) const {
  constexpr size_t kLeastChanges = 3;
  constexpr double kAheadPerSecondBack = 10;
  if (changes_.size() < kLeastChanges || HasStopped(now)) return 0;
  double rate = 0;
  for (const size_t count : {kChanges / 60, kChanges / 10, kChanges}) {
    const Change& first = changes_[changes_.size() - std::min(count, changes_.size())];
    const Change& last = changes_.back();
    const double seconds = static_cast<double>(last.at - first.at) / 1'000;
    const auto growth = static_cast<double>(last.amount - std::min(first.amount, last.amount));
    rate = growth / seconds;
    if (growth * kAheadPerSecondBack >= static_cast<double>(room)) break;
  }
  return rate;
}

struct QueueForecast::Outlook {
  bool IsPressing() const {
    const double part = static_cast<double>(load->used) / static_cast<double>(load->most);
    return load->refusing || part >= kNearlyFull ||
           (part >= kNearlyEmpty && seconds <= kHorizonSeconds);
  }
  // At a quota, a queue is spared if its holder, or itself, is much smaller than another.
  bool IsSparedBy(const Outlook& other) const {
    if (!IsQuota(load->limit) || QuotaOf(*load) != QuotaOf(*other.load)) return false;
    return load->holder == other.load->holder ? 2 * final_bytes < other.final_bytes
                                              : 2 * final_held < other.final_held;
  }
  auto Order() const {
    constexpr double kFar = 1e18;
    const auto rough_seconds =
        RoughSize(static_cast<uint64_t>(grows ? std::min(seconds, kFar) : kFar));
    return std::tuple(!load->refusing, rough_seconds, ~RoughSize(load->bytes),
                      std::string_view(load->client_id));
  }

  const QueueLoad* load = nullptr;
  bool grows = false;
  double seconds = kNoEnd;  // until the room is used up, by whichever queue
  // What the queue and its holder will have then.
  double final_bytes = 0;
  double final_held = 0;
};

QueueForecast::Outlook QueueForecast::OutlookOf(const QueueLoad& load, const QueueLoads& loads,
                                                TimeMs now) {
  const auto rate_of = [&](Trend& trend, uint64_t amount) {
    trend.Add(now, amount);
    return trend.PerSecond(now, load.room());
  };
  const bool shared = IsQuota(load.limit) && !load.chosen;
  const double own = rate_of(queues_[{load.limit, load.holder + '\0' + load.client_id}],
                             shared ? load.part : load.used);
  // The sum falls for a while when another queue is deleted.
  const double all = shared ? std::max(own, rate_of(quotas_[QuotaOf(load)], load.used)) : own;
  Outlook outlook{&load, own > 0};
  if (all > 0) outlook.seconds = static_cast<double>(load.room()) / all;
  const double growth = own > 0 ? own * outlook.seconds : 0;
  const auto held = loads.held.find(load.holder);
  outlook.final_bytes = static_cast<double>(load.part) + growth;
  outlook.final_held = static_cast<double>(held == loads.held.end() ? 0 : held->second) + growth;
  return outlook;
}

void QueueForecast::Update(const QueueLoads& loads, TimeMs now) {
  // The queues that come with a partition are no growth.
  if (std::exchange(placement_, loads.placement) != loads.placement) quotas_.clear();
  std::vector<QueueLoad> queues = loads.queues;
  std::vector<Outlook> outlooks;
  for (QueueLoad& load : queues) {
    const auto exempt = loads.exempt.find(load.holder);
    if (load.limit == LimitHit::kTenantQueuedBytes && exempt != loads.exempt.end())
      load.used -= std::min(load.used, exempt->second);
    outlooks.push_back(OutlookOf(load, loads, now));
  }
  ForgetUnseen(&queues_, now);
  ForgetUnseen(&quotas_, now);
  std::ranges::sort(outlooks, {}, &Outlook::Order);

  filling_.clear();
  for (const Outlook& each : outlooks) {
    const QueueLoad& load = *each.load;
    const auto named =
        static_cast<size_t>(std::ranges::count(filling_, load.refusing, &FillingQueue::refusing));
    if (load.silent || !each.IsPressing() || named == kMostNamed) continue;
    if (std::ranges::count(filling_, load.client_id, &FillingQueue::client_id) > 0) continue;
    const auto spares = [&](const Outlook& other) { return each.IsSparedBy(other); };
    if (!load.chosen && std::ranges::any_of(outlooks, spares)) continue;
    FillingQueue& queue = filling_.emplace_back(load);
    if (each.grows && !load.refusing && each.seconds < 1e9)
      queue.seconds_left = static_cast<uint64_t>(std::max(std::ceil(each.seconds), 1.0));
  }
}

}  // namespace skein::shard::inspect
