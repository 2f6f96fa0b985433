#include "broker/shard/kernel/queue_budgets.h"

#include <utility>

namespace skein::shard {
namespace {

// The room for new messages above inherited queues. An ever-growing queue gains this room again
// with each move, so the room is small on a node that holds much.
uint64_t RoomAbove(uint64_t used, uint64_t quota) {
  return used < 2 * quota ? quota / 16 : used / 128;
}

}  // namespace

QueueBudgets::QueueBudgets(const ShardOptions& options, NodeQueues* node,
                           std::function<void()> wake, For whom)
    : alone_(node == nullptr ? std::make_unique<NodeQueues>(1) : nullptr),
      node_(node == nullptr ? *alone_ : *node),
      seat_(node == nullptr ? ShardId{0} : options.id),
      shards_(options.count) {
  all_->of_connectors = whom == For::kConnectors;
  all_->node = node_.payloads();
  node_.SetWake(seat_, std::move(wake));
  SetLimits(options);
}

void QueueBudgets::SetLimits(const ShardOptions& options) {
  const Limits& limits = options.limits;
  if (untold()) node_.Publish(seat_, Tell());
  node_.SetQuota(of_connectors() ? limits.max_total_connector_bytes
                                 : limits.max_total_queued_bytes);
  if (own_user_maximum_ != limits.UserQueuedBytes()) {
    own_user_maximum_ = limits.UserQueuedBytes();
    borrowed_ = 0;
    SetUserMaximum(own_user_maximum_);
  }
  Judge();
}

std::shared_ptr<session::QueueBudget> QueueBudgets::Of(std::string_view user) {
  if (of_connectors()) return all_;
  if (users_.size() >= look_at_) Forget();
  std::weak_ptr<session::QueueBudget>& known = users_[std::string(user)];
  std::shared_ptr<session::QueueBudget> budget = known.lock();
  if (budget == nullptr) {
    budget = std::make_shared<session::QueueBudget>();
    budget->maximum = user.empty() ? UINT64_MAX : user_maximum_;
    budget->whole = all_.get();
    if (budget->maximum != UINT64_MAX) budget->Join(node_.AccountOf(std::string(user)));
    known = budget;
  }
  return budget;
}

void QueueBudgets::Forget() {
  absl::erase_if(users_, [](const auto& each) { return each.second.expired(); });
  look_at_ = (2 * users_.size()) + kFew;
}

NodeQueues::Usage QueueBudgets::Tell() {
  told_used_ = all_->used;
  tell_at_ = told_used_ + (kLeastOverdraft / 16 / shards_);
  told_message_bytes_ = message_bytes_;
  return {all_->without_payloads(), message_bytes_};
}

void QueueBudgets::Exchange() {
  if (untold()) node_.Publish(seat_, Tell());
  others_ = node_.OthersThan(seat_);
  Judge();
}

void QueueBudgets::Inherit(uint64_t bytes) {
  node_.Inherit(seat_, Tell(), bytes);
  Exchange();
}

void QueueBudgets::InheritFor(std::string_view user) {
  if (own_user_maximum_ == UINT64_MAX || user.empty()) return;
  const auto known = users_.find(std::string(user));
  const auto budget = known == users_.end() ? nullptr : known->second.lock();
  if (budget != nullptr) Raise(budget->account, UINT64_MAX);
}

// The last round knows the largest queue, if the node has been near its quota before.
bool QueueBudgets::Endangers(uint64_t bytes, uint64_t more) const {
  if (node_.used() + more <= level_) return false;
  const std::shared_ptr<const Holdings> last = node_.ResultOf(node_.round());
  return last == nullptr || std::ranges::all_of(last->users, [&](const auto& user) {
           return IsAbout(bytes, user.second.bytes());
         });
}

// Users without a maximum have no account, so that shards share nothing for them.
void QueueBudgets::SetUserMaximum(uint64_t bytes) {
  user_maximum_ = bytes;
  for (const auto& [user, known] : users_) {
    const std::shared_ptr<session::QueueBudget> budget = known.lock();
    if (budget == nullptr || user.empty()) continue;
    if (bytes != UINT64_MAX) {
      if (budget->account == nullptr) budget->Join(node_.AccountOf(user));
      Raise(budget->account, budget->limit());
    }
    budget->maximum = bytes;
  }
}

void QueueBudgets::Raise(const std::shared_ptr<session::NodeAccount>& user, uint64_t at_most) {
  const uint64_t wanted = std::min(JustAbove(*user), at_most);
  if (wanted <= user_maximum_) return;
  uint64_t raised = user->raised.load();
  while (raised < wanted && !user->raised.compare_exchange_weak(raised, wanted)) {
  }
  raised_.insert(user);
}

void QueueBudgets::LowerRaised() {
  absl::erase_if(raised_, [this](const std::shared_ptr<session::NodeAccount>& user) {
    uint64_t raised = user->raised.load();
    const uint64_t needed = std::min(raised, JustAbove(*user));
    const uint64_t lower = needed > user_maximum_ ? needed : 0;
    // The exchange fails if another shard has just raised the maximum.
    return user->raised.compare_exchange_strong(raised, lower) && lower == 0;
  });
}

// The margin covers messages in flight when refusals begin. Only messages that other shards queue
// in the same turn can exceed the ceiling.
uint64_t QueueBudgets::MarginAt(uint64_t quota) const {
  return std::clamp(std::max(message_bytes_, others_.message_bytes), quota / 64, quota / 4);
}

double QueueBudgets::FullFrom() const {
  const auto part_left = [this](uint64_t from, uint64_t to) {
    return static_cast<double>(to - std::clamp(used(), from, to)) / static_cast<double>(to - from);
  };
  return std::max(part_left(level_, quota_), part_left(quota_, quota_ + overdraft()) / 64);
}

void QueueBudgets::Judge() {
  own_quota_ = node_.quota();
  const uint64_t borrowed = node_.borrowed();
  if (node_.extra() > borrowed) [[unlikely]] {
    node_.GiveBack([this](uint64_t used) {
      own_quota_ = node_.quota();  // another shard may just have lowered it
      const uint64_t level = used + RoomAbove(used, own_quota_);
      return level - std::min(level, LevelAt(own_quota_));
    });
  }
  if (std::exchange(borrowed_, borrowed) != borrowed && own_user_maximum_ != UINT64_MAX)
    SetUserMaximum(own_user_maximum_ * (1 + (borrowed / own_quota_)));
  if (!raised_.empty()) [[unlikely]]
    LowerRaised();
  const uint64_t extra = node_.extra();
  quota_ = own_quota_ + extra;
  level_ = LevelAt(own_quota_) + extra;
  if (of_connectors()) return;
  const uint64_t ceiling = quota_ + overdraft();
  all_->maximum = ceiling - std::min(others_.bytes, ceiling);
  all_->reserve = overdraft() / 4;
  all_->heavy_from = std::max(used(), quota_) / 4 / shards_;
  const bool full = used() + MarginAt(own_quota_) + (full_ ? own_quota_ / 64 : 0) > ceiling;
  if (std::exchange(full_, full) != full) node_.WakeAll();
}

}  // namespace skein::shard
