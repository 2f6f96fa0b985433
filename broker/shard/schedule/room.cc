#include "broker/shard/schedule/room.h"

#include <utility>

namespace skein::shard::schedule {

std::optional<LimitHit> Room::Judge(std::string_view holder, Amount more) {
  if (more.messages == 0 && more.bytes == 0) return std::nullopt;
  const Account* const account = Find(holder);
  const Amount own = account == nullptr ? Amount() : account->held;
  const uint64_t memory = env_.limits.max_client_memory;
  if (memory != 0 && more.messages > 0 &&
      (held_.messages + own.messages + more.messages) * kMemoryBytes > env_.PartOf(memory / 2))
    return LimitHit::kMaxClientMemory;
  if (quota_.budgets.full() ||
      held_.bytes + own.bytes + more.bytes > env_.PartOf(quota_.budgets.quota() / 2))
    return LimitHit::kMaxTotalQueuedBytes;
  const auto budget = account == nullptr ? quota_.budgets.Of(holder) : account->budget;
  if (budget->charged() + more.bytes > budget->limit()) return LimitHit::kMaxUserQueued;
  tenants::Seat* const seat = env_.tenants.OfClient(holder);
  const uint64_t bytes = budget->counted() + budget->in_portions + more.bytes;
  if (seat == nullptr) return std::nullopt;
  if (!seat->tenant->StaysRoomy(env_.options.id, bytes)) {
    env_.tenants.NoteHit(seat, tenants::Quota::kQueuedBytes, {});
    return LimitHit::kTenantQueuedBytes;
  }
  // The other shards have to know at once, since no excess could be cut later.
  seat->tenant->ReportQueues(env_.options.id, bytes, std::exchange(seat->inherited_bytes, 0));
  return std::nullopt;
}

Room::Account* Room::Charge(std::string_view holder, uint64_t cost) {
  auto found = accounts_.find(holder);
  if (found == accounts_.end()) {
    found = accounts_.emplace(holder, Account{{}, quota_.budgets.Of(holder), {}}).first;
    found->second.holder = found->first;
    env_.tenants.OfClient(holder);  // only a tenant with a seat is told what it holds
  }
  Account& account = found->second;
  account.budget->Add(cost);
  for (Amount* const amount : {&account.held, &held_}) {
    ++amount->messages;
    amount->bytes += cost;
  }
  return &account;
}

void Room::Release(Account* account, uint64_t cost) {
  account->budget->Subtract(cost);
  for (Amount* const amount : {&account->held, &held_}) {
    --amount->messages;
    amount->bytes -= cost;
  }
  if (account->held.messages == 0) accounts_.erase(accounts_.find(account->holder));
}

void Room::Weigh(Holdings* holdings) const {
  for (const auto& [holder, account] : accounts_) {
    const UserKey user = KeyOfUser(holder);
    holdings->users[user].refusing.bytes += account.held.bytes;
    holdings->of(Resource::kMemory).Add(user, account.held.messages * kMemoryBytes);
  }
}

const Room::Account* Room::Find(std::string_view holder) const {
  const auto found = accounts_.find(holder);
  return found == accounts_.end() ? nullptr : &found->second;
}

}  // namespace skein::shard::schedule
