// The catalog's entries at one revision.
//
// Purpose: lookup by key and listing in the order of the keys. A table never changes: With() makes
// the next one, which shares all memory with this one but for the pages that differ. So a copy
// costs a few reference counts, and a reader needs no lock however long it reads. Thread: a value;
// copies may be used on any threads. Limits: an entry takes its key, its value and about 15 bytes.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "broker/base/entry_kind.h"

namespace skein::catalog {

using Kind = EntryKind;

// Counts the committed batches of the whole catalog, from 1.
using Revision = uint64_t;

// Names one table. Two histories can reach the same revision, after a restore; their tags differ.
struct Position {
  Revision revision = 0;
  uint64_t tag = 0;
  uint64_t epoch = 0;  // of the owner that committed it; it never decreases within one history

  bool operator==(const Position&) const = default;
  bool IsNewerThan(const Position& other) const {
    return epoch != other.epoch ? epoch > other.epoch : revision > other.revision;
  }
};

// The views are valid while the table that gave them, or a copy of it, lives.
struct Entry {
  std::string_view key;
  std::string_view value;
  Revision revision = 0;  // of the last change
  Revision created = 0;   // of the first change since the key was last absent
  bool operator==(const Entry&) const = default;
};

// What a committed batch does to one entry.
struct Write {
  Kind kind = kFirstCatalogKind;
  std::string key;
  std::optional<std::string> value;  // none: the entry is erased
  Revision revision = 0;
  Revision created = 0;
  bool operator==(const Write&) const = default;
};

class Table {
 public:
  struct Page;

  Position position() const { return position_; }
  Revision revision() const { return position_.revision; }

  std::optional<Entry> Find(Kind kind, std::string_view key) const;

  // Visits the entries whose keys begin with `prefix` and are not below `from`, in the order of
  // their bytes, until `visit` returns false. To go on after the key K, pass K + '\0'.
  void Scan(Kind kind, std::string_view prefix, std::string_view from,
            absl::FunctionRef<bool(const Entry&)> visit) const;

  uint64_t count(Kind kind) const;
  // The memory that the packed entries of that kind take.
  uint64_t bytes(Kind kind) const;

  // Returns a new table with the writes applied. If two writes name the same entry, the later one
  // wins. Takes time in proportion to the writes.
  [[nodiscard]] Table With(std::span<const Write> writes, Position position) const;

  struct Cursor {
    Kind kind = kFirstCatalogKind;
    std::string key = {};
  };
  // Appends the writes that turn `base` into this table. Starts at *cursor, compares about
  // `max_bytes` of each table, and advances the cursor. Returns false when the comparison is
  // complete.
  bool Diff(const Table& base, size_t max_bytes, Cursor* cursor, std::vector<Write>* writes) const;

 private:
  static constexpr size_t kKinds =
      static_cast<size_t>(kLastCatalogKind) - static_cast<size_t>(kFirstCatalogKind) + 1;
  static size_t IndexOf(Kind kind);

  std::array<std::shared_ptr<const Page>, kKinds> roots_;  // null: there is no entry of that kind
  Position position_;
};

}  // namespace skein::catalog
