#include "broker/session/tenant_portions.h"

#include <algorithm>
#include <utility>

#include "broker/base/check.h"

namespace skein::session {

// Another budget means that the seat has a new tenant. A tenant keeps it while it has messages.
TenantPortions::Portion& TenantPortions::Open(SeatNumber seat,
                                              const std::shared_ptr<QueueBudget>& budget) {
  Portion& portion = portions_[seat];
  if (portion.budget == budget) return portion;
  SKEIN_CHECK(portion.held[kMessages] == 0);
  portion = {budget};
  return portion;
}

TenantPortions::Portion* TenantPortions::Find(SeatNumber seat) {
  const auto found = portions_.find(seat);
  return found == portions_.end() ? nullptr : &found->second;
}

void TenantPortions::Add(SeatNumber seat, uint64_t cost) {
  Portion& portion = portions_.at(seat);
  if (portion.held[kMessages] == 0) ++occupied_;
  const Amount added = {1, cost};
  for (const Measure measure : {kMessages, kBytes}) {
    portion.held[measure] += added[measure];
    total_[measure] += added[measure];
    most_[measure] = std::max(most_[measure], portion.held[measure]);
  }
  portion.budget->in_portions += cost;
}

void TenantPortions::Remove(SeatNumber seat, uint64_t cost) {
  Portion* const portion = Find(seat);
  if (portion == nullptr || portion->held[kMessages] == 0) return;
  const bool last = portion->held[kMessages] == 1;
  if (last) --occupied_;
  // A portion with messages keeps a byte, and with it its tenant's seat.
  const Amount taken = {1,
                        last ? portion->held[kBytes] : std::min(cost, portion->held[kBytes] - 1)};
  for (const Measure measure : {kMessages, kBytes}) {
    portion->held[measure] -= taken[measure];
    total_[measure] -= taken[measure];
    removed_[measure] += taken[measure];
  }
  portion->budget->in_portions -= taken[kBytes];
}

void TenantPortions::Clear(SeatNumber seat) {
  Portion* const portion = Find(seat);
  if (portion == nullptr || portion->held[kMessages] == 0) return;
  const uint64_t others = std::exchange(portion->held[kMessages], 1) - 1;
  total_[kMessages] -= others;
  removed_[kMessages] += others;
  Remove(seat, 0);  // the last message takes all bytes
  first_of_rest = 0;
}

void TenantPortions::Clear() {
  for (auto& [seat, portion] : portions_) {
    portion.budget->in_portions -= portion.held[kBytes];
    portion.held = {};
    portion.first = 0;
  }
  total_ = most_ = removed_ = {};
  occupied_ = 0;
  first_of_rest = uncounted_last = 0;
  uncounted_from = 1;
}

SeatNumber TenantPortions::Only() {
  SKEIN_CHECK(occupied_ == 1);
  if (const Portion* const known = Find(only_); known != nullptr && known->held[kMessages] > 0)
    return only_;
  for (const auto& [seat, portion] : portions_) {
    if (portion.held[kMessages] > 0) only_ = seat;
  }
  return only_;
}

uint64_t TenantPortions::Most(Measure measure) {
  if (removed_[measure] > most_[measure] / 32) {
    most_[measure] = removed_[measure] = 0;
    for (const auto& [seat, portion] : portions_)
      most_[measure] = std::max(most_[measure], portion.held[measure]);
  }
  return most_[measure];
}

}  // namespace skein::session
