#include "broker/shard/topology/holdings.h"

#include <functional>
#include <utility>
#include <vector>

namespace skein::shard {
namespace {

template <class Map, class Amount>
Map LargestUsersOf(const Map& all, Amount amount) {
  std::vector<std::pair<uint64_t, UserKey>> users;
  users.reserve(all.size());
  for (const auto& [user, value] : all)
    users.emplace_back(amount(value), user);
  const auto last = users.begin() + static_cast<ptrdiff_t>(std::min(users.size(), kUsersReported));
  std::nth_element(users.begin(), last, users.end(), std::greater<>());
  Map largest;
  for (auto each = users.begin(); each != last; ++each)
    largest[each->second] = all.at(each->second);
  return largest;
}

}  // namespace

void Tally::Add(UserKey user, uint64_t amount) {
  if (amount == 0) return;
  total_ += amount;
  users_[user] += amount;
  if (users_.size() > kMostUsers) Shorten();
}

void Tally::Add(const Tally& other) {
  total_ += other.total_;
  for (const auto& [user, amount] : other.users_)
    users_[user] += amount;
}

void Tally::Shorten() {
  users_ = LargestUsersOf(users_, std::identity());
}

void Holdings::Add(const Holdings& other) {
  for (const auto& [user, holding] : other.users)
    users[user].Add(holding);
  for (size_t i = 0; i < kResources; ++i)
    tallies.at(i).Add(other.tallies.at(i));
}

Holdings Holdings::Shortened() const {
  Holdings part{LargestUsersOf(users, std::mem_fn(&UserHolding::bytes)), tallies};
  for (Tally& tally : part.tallies)
    tally.Shorten();
  return part;
}

}  // namespace skein::shard
