#include "broker/shard/queue_budgets.h"

#include <algorithm>
#include <utility>

namespace skein::shard {
namespace {

uint64_t UserMaximum(const ShardOptions& options) {
  const Limits& limits = options.limits;
  if (limits.max_user_queued_percent == 100) return UINT64_MAX;
  return limits.max_total_queued_bytes / options.count / 100 * limits.max_user_queued_percent;
}

}  // namespace

QueueBudgets::QueueBudgets(const ShardOptions& options, NodeQueues* node,
                           std::function<void()> wake)
    : alone_(node == nullptr ? std::make_unique<NodeQueues>(1) : nullptr),
      node_(node == nullptr ? *alone_ : *node),
      seat_(node == nullptr ? ShardId{0} : options.id),
      refuses_(options.limits.when_node_full == WhenNodeFull::kRefuse),
      quota_(options.limits.max_total_queued_bytes),
      ceiling_(refuses_ ? quota_ : quota_ + std::max(quota_ / 16, kLeastOverdraft)),
      user_maximum_(UserMaximum(options)) {
  all_->node = node_.payloads();
  node_.SetWake(seat_, std::move(wake));
  Judge();
}

std::shared_ptr<session::QueueBudget> QueueBudgets::Of(std::string_view user) {
  if (user.empty()) return all_;
  if (users_.size() >= look_at_) Forget();
  std::weak_ptr<session::QueueBudget>& known = users_[std::string(user)];
  std::shared_ptr<session::QueueBudget> budget = known.lock();
  if (budget == nullptr) {
    budget = std::make_shared<session::QueueBudget>();
    budget->maximum = user_maximum_;
    budget->whole = all_.get();
    known = budget;
  }
  return budget;
}

void QueueBudgets::Forget() {
  absl::erase_if(users_, [](const auto& each) { return each.second.expired(); });
  look_at_ = (2 * users_.size()) + kFew;
}

void QueueBudgets::Exchange() {
  if (untold()) {
    told_used_ = all_->used;
    told_message_bytes_ = message_bytes_;
    node_.Publish(seat_, {all_->without_payloads(), message_bytes_});
  }
  others_ = node_.OthersThan(seat_);
  Judge();
}

// The margin is for what is under way when publishers begin to be refused.
void QueueBudgets::Judge() {
  all_->maximum = ceiling_ - std::min(others_.bytes, ceiling_);
  const uint64_t step = quota_ / 64;
  const uint64_t margin =
      std::clamp(std::max(message_bytes_, others_.message_bytes), step, quota_ / 4);
  level_ = quota_ - std::max(quota_ / 16, refuses_ ? margin + (2 * step) : 0);
  const bool full = used() + margin + (full_ ? step : 0) > ceiling_;
  if (std::exchange(full_, full) != full) node_.WakeAll();
}

}  // namespace skein::shard
