#include "storage/log/retained_room.h"

#include "broker/access/tenants/names.h"

namespace skein::storage {
namespace {

// A peer sends messages in any order. A heavy user's message can arrive after other users' messages
// have filled the bound, and must still fit.
bool FitsWithin(uint64_t bound, UserLedger* ledger, UserKey user, uint64_t more,
                RetainedRoom::Source source) {
  const uint64_t total = ledger->total() + more;
  if (total <= bound) return true;
  if (total > bound + ReserveOf(bound)) return false;
  if (source == RetainedRoom::Source::kPeer) return ledger->of(user) + more <= bound;
  return ledger->Spares(user, bound);
}

// A value of the same size may be replaced by any client, however long its names are.
bool Grows(const RetainedCharge& next, const RetainedCharge& old) {
  return next.bytes > old.bytes && next.bytes - next.origin_bytes > old.bytes - old.origin_bytes;
}

}  // namespace

RetainedCharge RetainedCharge::Of(const mqtt::Message& message) {
  const mqtt::Origin origin = message.origin();
  return {static_cast<uint32_t>(KeyOfUser(tenants::HolderOf(origin.client_id, origin.user_name))),
          static_cast<uint32_t>(message.cost()),
          static_cast<uint32_t>(message.has_origin() ? message.origin_size() : 0)};
}

bool RetainedRoom::Admits(const RetainedCharge& next, const std::optional<RetainedCharge>& before,
                          Source source) {
  const RetainedCharge old = before.value_or(RetainedCharge());
  const bool of_peer = source == Source::kPeer;
  const bool fits = (before.has_value() || (of_peer && derives_messages_) ||
                     FitsWithin(max_messages_, &messages_, next.user, 1, source)) &&
                    (!Grows(next, old) || (of_peer && derives_bytes_) ||
                     FitsWithin(max_bytes_, &bytes_, next.user, next.bytes - old.bytes, source));
  if (!fits) ++refused_;
  return fits;
}

bool RetainedRoom::WouldExceed(const RetainedCharge& next, const RetainedCharge& old,
                               uint64_t bytes) const {
  const uint64_t freed = old.user == next.user ? old.bytes : 0;
  return Grows(next, old) && bytes_.of(next.user) - freed + next.bytes > bytes;
}

void RetainedRoom::Add(const RetainedCharge& charge) {
  messages_.Add(charge.user, 1);
  bytes_.Add(charge.user, charge.bytes);
}

void RetainedRoom::Remove(const RetainedCharge& charge) {
  messages_.Subtract(charge.user, 1);
  bytes_.Subtract(charge.user, charge.bytes);
}

}  // namespace skein::storage
