#include "storage/rocksdb/entries.h"

#include <string>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "skein/storage/v1/record.pb.h"
#include "storage/log/message_codec.h"
#include "storage/rocksdb/database.h"
#include "storage/rocksdb/keys.h"
#include "storage/rocksdb/parse_proto.h"
#include "storage/rocksdb/prefix_scan.h"

namespace skein::storage {
namespace {

constexpr size_t kEntryKindAt = 3;  // behind the partition and StateKind::kEntry

std::string EntryStateKey(session::PartitionId partition, uint32_t kind, std::string_view key) {
  const Key head = StateKey(partition, StateKind::kEntry).AddU8(static_cast<uint8_t>(kind));
  return std::string(head.view()).append(key);
}

}  // namespace

bool ApplyEntryRecord(Database* database, session::PartitionId partition, const v1::Record& record,
                      rocksdb::WriteBatch* batch) {
  if (record.has_erase_entry()) {
    const v1::EraseEntry& erase = record.erase_entry();
    batch->Delete(database->family(Family::kState),
                  EntryStateKey(partition, erase.kind(), erase.key()));
    return true;
  }
  if (!record.has_put_entry()) return false;
  v1::PutEntry put = record.put_entry();
  const std::string key = EntryStateKey(partition, put.kind(), put.key());
  put.clear_kind();
  put.clear_key();
  batch->Put(database->family(Family::kState), key, put.SerializeAsString());
  return true;
}

std::optional<session::StoredEntry> DecodeEntry(std::string_view key, std::string_view value) {
  v1::PutEntry put;
  if (key.size() <= kEntryKindAt || !ParseProto(value, &put)) return std::nullopt;
  const auto kind = static_cast<EntryKind>(key[kEntryKindAt]);
  const bool has_message = kind == EntryKind::kWill || kind == EntryKind::kScheduled;
  if (NameOf(kind).empty() || put.has_message() != has_message) return std::nullopt;
  return session::StoredEntry{{kind, std::string(key.substr(kEntryKindAt + 1))},
                              std::move(*put.mutable_value()),
                              put.has_message() ? DecodeMessage(put.message()) : mqtt::MessagePtr(),
                              put.revision(),
                              put.created()};
}

session::EntryPage ReadEntryPage(Database* database, const rocksdb::Snapshot* snapshot,
                                 const session::EntryRead& request) {
  session::EntryPage page{request.partition, {}, {}};
  const std::string from =
      EntryStateKey(request.partition, static_cast<uint32_t>(request.from.kind), request.from.key);
  PrefixScan each(database, Family::kState, StateKey(request.partition, StateKind::kEntry).view(),
                  snapshot, from);
  for (size_t bytes = 0; each.valid(); each.Next()) {
    std::optional<session::StoredEntry> entry = DecodeEntry(each.key(), each.value());
    database->CheckRow(entry.has_value(), "an entry");
    if (!entry || entry->name.kind > request.last) break;
    if (bytes >= session::EntryRead::kPageBytes) {
      page.next = std::move(entry->name);
      break;
    }
    bytes += each.key().size() + each.value().size();
    page.entries.push_back(*std::move(entry));
  }
  database->CheckRead(each.status(), "reading the entries");
  return page;
}

void ReadScheduledPage(Database* database, const session::QueueRead& request,
                       session::QueuePage* page) {
  const auto key_of = [&request](std::string_view key) {
    return EntryStateKey(request.key.partition, static_cast<uint32_t>(EntryKind::kScheduled), key);
  };
  const auto add = [&](std::string_view key, std::string_view value) {
    std::optional<session::StoredEntry> entry = DecodeEntry(key, value);
    database->CheckRow(entry.has_value(), "a scheduled message");
    if (!entry) return;
    page->entries.push_back(
        {.sequence = BigEndianOf(entry->name.key), .message = std::move(entry->message)});
    page->next = page->entries.back().sequence + 1;
  };
  page->next = request.from;
  page->end = true;
  std::string value;
  for (const uint64_t number : request.range.only) {
    const std::string key = key_of(EntryKeyOf(number));
    const rocksdb::Status found =
        database->db()->Get({}, database->family(Family::kState), key, &value);
    if (found.IsNotFound()) continue;
    database->CheckRead(found, "reading a scheduled message");
    add(key, value);
  }
  if (!request.range.only.empty()) return;
  PrefixScan each(database, Family::kState, key_of({}), nullptr, key_of(EntryKeyOf(request.from)));
  for (uint64_t bytes = 0;
       each.valid() && page->entries.size() < request.max_messages && bytes < request.max_bytes;
       each.Next()) {
    bytes += each.value().size();
    add(each.key(), each.value());
  }
  database->CheckRead(each.status(), "reading the scheduled messages");
  page->end = !each.valid();
}

}  // namespace skein::storage
