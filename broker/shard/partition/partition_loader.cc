#include "broker/shard/partition/partition_loader.h"

#include <optional>

#include "absl/algorithm/container.h"
#include "broker/base/check.h"

namespace skein::shard::partition {

using session::PartitionId;

void PartitionLoader::Load(PartitionId partition) {
  to_load_.push_back(partition);
  if (to_load_.size() == 1) Ask();
}

void PartitionLoader::Ask() {
  // Nothing was appended to it before: all that it has was there.
  journal_.store().ReadSessions({to_load_.front(), next_, kSlice, session::kNoLsn, next_entry_});
}

bool PartitionLoader::OnStore() {
  if (to_load_.empty()) return false;
  journal_.store().TakeSessions(&pages_);
  const uint64_t queued_before = quota_.budgets.all().counted();
  const uint64_t connectors_before = quota_.connector_budgets.all().used;
  for (session::SessionPage& page : pages_) {
    // The store reads the next one while this one is worked on.
    const bool last = page.end && !page.entries.next;
    next_ = last ? 0 : page.next;
    next_entry_ = page.entries.next.value_or(session::EntryName());
    if (last) {
      loaded_.Add(page.partition);
      to_load_.pop_front();
    }
    if (!to_load_.empty()) Ask();
    journal_.SkipKeyNumbers(page.highest);
    for (size_t i = 0; i < page.sessions.size(); ++i) {
      if (i + kLookAhead < page.sessions.size()) Prefetch(page.sessions[i + kLookAhead]);
      Sort(page.sessions[i]);
      const session::SessionImage& image = page.sessions[i];
      quota_.budgets.InheritFor(tenants::HolderOf(image.client_id, image.user_name));
      if (tenants::Seat* const seat = env_.tenants.OfClient(image.client_id))
        seat->inherited_bytes += image.queued_bytes;
    }
    for (const session::StoredEntry& stored : page.entries.entries)
      Sort(page.partition, stored);
    if (last) entries_.EndLoading();
  }
  const bool came = !pages_.empty();
  pages_.clear();
  const uint64_t queued = quota_.budgets.all().counted();
  // Also without a coordinator, because the queues may be older than a lowered quota.
  if (came && queued > queued_before) quota_.budgets.Inherit(queued - queued_before);
  const uint64_t connectors = quota_.connector_budgets.all().used;
  if (connectors > connectors_before)
    quota_.connector_budgets.Inherit(connectors - connectors_before);
  return came;
}

// The indexes of a large fleet are not in the processor's caches.
void PartitionLoader::Prefetch(const session::SessionImage& image) const {
  sessions_.Prefetch(image.client_id);
  for (const auto& [filter, options] : image.subscriptions)
    subscriptions_.Prefetch(filter);
}

void PartitionLoader::Sort(session::SessionImage& image) {
  if (!journal_.MayWrite(image.key.partition)) return;  // it has left meanwhile
  if (const std::optional<session::ClientEntry> entry = LegacyEntryOf(image)) {
    entries_.FoundSession(*entry);
    Restore(*entry);
  } else if (RestoreQueue(image)) {
    return;
  } else if (const session::Session* const known = sessions_.Find(image.client_id);
             known == nullptr || lifecycle_.IsAtEdge(*known)) {
    // A client that was served while its id had no owner: it ends the session when it comes again.
    if (known != nullptr) lifecycle_.TakeOver(connections_[known->connection]);
    manager_.Restore(image);
  } else {  // it came twice
    journal_.Append(image.key, session::Ended{});
  }
}

void PartitionLoader::Sort(PartitionId partition, const session::StoredEntry& stored) {
  if (!journal_.MayWrite(partition)) return;
  if (!IsClientEntry(stored.name.kind)) {
    for (Module* const module : modules_)
      module->RestoreStoredEntry(partition, stored);
    return;
  }
  const std::optional<session::ClientEntry> entry = DecodeClientEntry(partition, stored);
  SKEIN_CHECK(entry.has_value()) << "an entry of partition " << partition << " cannot be read";
  Restore(*entry);
}

void PartitionLoader::Restore(const session::ClientEntry& entry) {
  journal_.SkipKeyNumbers(entry.key.number);
  for (Module* const module : modules_)
    module->RestoreEntry(entry);
}

// The queues of the broker have an id that no client can have, or belong to a session that is over.
bool PartitionLoader::RestoreQueue(const session::SessionImage& image) {
  if (!image.client_id.starts_with('\0') && image.expiry_seconds != 0) return false;
  journal_.SkipKeyNumbers(image.key.number);
  return absl::c_any_of(modules_, [&image](Module* module) { return module->RestoreQueue(image); });
}

PartitionSet PartitionLoader::TakeLoaded() {
  PartitionSet loaded;
  loaded_.ForEach([&](PartitionId partition) {
    const auto loads = [partition](const Module* module) { return module->IsLoading(partition); };
    if (absl::c_any_of(modules_, loads)) return;
    loaded_.Remove(partition);
    loaded.Add(partition);
  });
  return loaded;
}

}  // namespace skein::shard::partition
