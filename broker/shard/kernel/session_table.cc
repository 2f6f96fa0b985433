#include "broker/shard/kernel/session_table.h"

#include <algorithm>
#include <utility>

#include "broker/base/check.h"
#include "broker/shard/topology/partition_set.h"

namespace skein::shard {

session::Session& SessionTable::Create(std::string client_id, session::PartitionId partition) {
  SessionSlot slot;
  if (free_.empty()) {
    slot = static_cast<SessionSlot>(sessions_.size());
    sessions_.emplace_back();
    partitions_.emplace_back();
  } else {
    slot = free_.back();
    free_.pop_back();
  }
  sessions_[slot] = std::make_unique<session::Session>(std::move(client_id), slot, next_token_);
  next_token_ = std::max<uint64_t>((next_token_ + 1) & ~mqtt::Message::kSerialBits, 1);
  static_assert(kMaxPartitions <= 256);
  partitions_[slot] = static_cast<uint8_t>(partition);
  index_.Insert(sessions_[slot]->client_id(), slot);
  if (slot < ordered_slots_) KeepOrder(*sessions_[slot], /*comes=*/true);
  return *sessions_[slot];
}

[[gnu::cold]] void SessionTable::Order(size_t more_slots) const {
  changes_since_order_ = 0;
  for (; more_slots > 0 && ordered_slots_ < sessions_.size(); --more_slots, ++ordered_slots_) {
    if (sessions_[ordered_slots_] != nullptr) ordered_.insert(sessions_[ordered_slots_].get());
  }
}

[[gnu::cold]] void SessionTable::KeepOrder(const session::Session& session, bool comes) {
  if (++changes_since_order_ > ordered_slots_) {
    ordered_.clear();
    ordered_slots_ = 0;
  } else if (comes) {
    ordered_.insert(&session);
  } else {
    ordered_.erase(&session);
  }
}

std::vector<SessionRef> SessionTable::Of(session::PartitionId partition) const {
  std::vector<SessionRef> found;
  for (SessionSlot slot = 0; slot < partitions_.size(); ++slot) {
    if (partitions_[slot] == partition && sessions_[slot] != nullptr)
      found.push_back({slot, sessions_[slot]->token()});
  }
  return found;
}

void SessionTable::Erase(session::Session& session) {
  SKEIN_CHECK(session.subscriptions.empty());
  SKEIN_CHECK(!session.timer().scheduled());
  const SessionSlot slot = session.slot();
  index_.Erase(session.client_id(), slot);
  if (slot < ordered_slots_) KeepOrder(session, /*comes=*/false);
  sessions_[slot].reset();
  free_.push_back(slot);
}

session::Session* SessionTable::Find(std::string_view client_id) {
  const SessionSlot slot = index_.Find(client_id, [this](SessionSlot each) -> std::string_view {
    return sessions_[each]->client_id();
  });
  return slot == routing::TextIndex::kNone ? nullptr : sessions_[slot].get();
}

session::Session* SessionTable::Find(const SessionRef& ref) {
  if (ref.slot >= sessions_.size()) return nullptr;
  session::Session* session = sessions_[ref.slot].get();
  return session != nullptr && session->token() == ref.token ? session : nullptr;
}

const session::Session* SessionTable::Find(std::string_view client_id) const {
  return const_cast<SessionTable*>(this)->Find(client_id);
}

const session::Session* SessionTable::Find(const SessionRef& ref) const {
  return const_cast<SessionTable*>(this)->Find(ref);
}

}  // namespace skein::shard
