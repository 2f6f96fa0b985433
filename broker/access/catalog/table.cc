// A B+ tree for each kind, whose pages are copied when they change.
#include "broker/access/catalog/table.h"

#include <algorithm>
#include <utility>

#include "broker/base/check.h"
#include "broker/base/varint.h"

namespace skein::catalog {

// A leaf has entries, any other page has children. No page is empty.
struct Table::Page {
  std::string entries;  // each: key, value, revision, created
  std::vector<std::shared_ptr<const Page>> children;
  std::string_view first_key;  // in the leftmost leaf
  uint64_t count = 0;
  uint64_t bytes = 0;
};

namespace {

using TablePage = Table::Page;
using TablePages = std::vector<std::shared_ptr<const TablePage>>;
using SortedWrites = std::span<const Write* const>;

constexpr size_t kLeafBytes = 4'096;
constexpr size_t kPageChildren = 64;

void PackEntry(const Entry& entry, std::string* out) {
  AppendSized(entry.key, out);
  AppendSized(entry.value, out);
  AppendVarint(entry.revision, out);
  AppendVarint(entry.created, out);
}

Entry UnpackEntry(VarintReader* reader) {
  // The elements of a braced list are evaluated from left to right.
  return {reader->Sized(), reader->Sized(), reader->Varint(), reader->Varint()};
}

// Cuts packed entries into leaves of about equal size.
void AddLeaves(std::string_view entries, TablePages* out) {
  const size_t share = entries.size() / (entries.size() / kLeafBytes + 1);
  for (VarintReader reader(entries); !reader.rest().empty();) {
    const std::string_view begin = reader.rest();
    auto leaf = std::make_shared<TablePage>();
    for (; !reader.rest().empty() && leaf->bytes <= share; ++leaf->count) {
      UnpackEntry(&reader);
      leaf->bytes = begin.size() - reader.rest().size();
    }
    leaf->entries = std::string(begin.substr(0, leaf->bytes));
    leaf->first_key = VarintReader(leaf->entries).Sized();
    out->push_back(std::move(leaf));
  }
}

void AddParents(TablePages children, TablePages* out) {
  const size_t parents = (children.size() + kPageChildren - 1) / kPageChildren;
  for (size_t i = 0; i < parents; ++i) {
    auto parent = std::make_shared<TablePage>();
    const size_t begin = children.size() * i / parents;
    const size_t end = children.size() * (i + 1) / parents;
    parent->first_key = children[begin]->first_key;
    parent->children.reserve(end - begin);
    for (size_t child = begin; child < end; ++child) {
      parent->count += children[child]->count;
      parent->bytes += children[child]->bytes;
      parent->children.push_back(std::move(children[child]));
    }
    out->push_back(std::move(parent));
  }
}

void RewriteLeaf(std::string_view entries, SortedWrites writes, TablePages* out) {
  std::string merged;
  merged.reserve(entries.size() + kLeafBytes);
  for (const Write* const write : writes) {
    while (!entries.empty()) {
      VarintReader reader(entries);
      const int order = UnpackEntry(&reader).key.compare(write->key);
      if (order > 0) break;
      if (order < 0) merged.append(entries.substr(0, entries.size() - reader.rest().size()));
      entries = reader.rest();
    }
    if (write->value)
      PackEntry({write->key, *write->value, write->revision, write->created}, &merged);
  }
  AddLeaves(merged.append(entries), out);
}

// Adds the pages that take the place of `page`: none, one, or several of its height.
void RewritePage(const TablePage& page, SortedWrites writes, TablePages* out) {
  if (page.children.empty()) return RewriteLeaf(page.entries, writes, out);
  TablePages children;
  children.reserve(page.children.size() + 1);
  for (size_t i = 0; i < page.children.size(); ++i) {
    const bool last = i + 1 == page.children.size();
    size_t own = 0;
    while (own < writes.size() && (last || writes[own]->key < page.children[i + 1]->first_key))
      ++own;
    if (own == 0) {
      children.push_back(page.children[i]);
    } else {
      RewritePage(*page.children[i], writes.first(own), &children);
      writes = writes.subspan(own);
    }
  }
  AddParents(std::move(children), out);
}

std::shared_ptr<const TablePage> RewriteTree(const TablePage* root, SortedWrites writes) {
  TablePages level;
  const TablePage empty;
  RewritePage(root == nullptr ? empty : *root, writes, &level);
  while (level.size() > 1)
    AddParents(std::exchange(level, {}), &level);
  if (level.empty()) return nullptr;
  std::shared_ptr<const TablePage> top = level.front();
  while (top->children.size() == 1)
    top = top->children.front();
  return top;
}

// False: `visit` has ended the scan.
bool ScanPage(const TablePage& page, std::string_view from,
              absl::FunctionRef<bool(const Entry&)> visit) {
  for (VarintReader reader(page.entries); !reader.rest().empty();) {
    const Entry entry = UnpackEntry(&reader);
    if (entry.key >= from && !visit(entry)) return false;
  }
  if (page.children.empty()) return true;
  const auto after =
      std::partition_point(page.children.begin() + 1, page.children.end(),
                           [from](const auto& child) { return child->first_key <= from; });
  return std::all_of(after - 1, page.children.end(),
                     [&](const auto& child) { return ScanPage(*child, from, visit); });
}

struct TableSlice {
  std::vector<Entry> entries;
  std::optional<std::string_view> next;  // the first key after `entries`
};

TableSlice SliceOf(const Table& table, const Table::Cursor& from, size_t max_bytes) {
  TableSlice slice;
  size_t bytes = 0;
  table.Scan(from.kind, {}, from.key, [&](const Entry& entry) {
    if (bytes >= max_bytes) {
      slice.next = entry.key;
      return false;
    }
    bytes += sizeof entry + entry.key.size() + entry.value.size();
    slice.entries.push_back(entry);
    return true;
  });
  return slice;
}

// Appends the writes that turn `old` into `wanted`, for the keys below `end`.
void DiffEntries(Kind kind, std::span<const Entry> old, std::span<const Entry> wanted,
                 std::optional<std::string_view> end, std::vector<Write>* writes) {
  while (!old.empty() || !wanted.empty()) {
    const bool erased = wanted.empty() || (!old.empty() && old[0].key < wanted[0].key);
    const Entry& entry = erased ? old[0] : wanted[0];
    if (end && entry.key >= *end) return;
    if (erased) {
      writes->push_back({kind, std::string(entry.key), std::nullopt});
    } else if (old.empty() || old[0] != entry) {
      writes->push_back(
          {kind, std::string(entry.key), std::string(entry.value), entry.revision, entry.created});
    }
    if (!old.empty() && old[0].key == entry.key) old = old.subspan(1);
    if (!erased) wanted = wanted.subspan(1);
  }
}

}  // namespace

size_t Table::IndexOf(Kind kind) {
  SKEIN_CHECK(IsCatalogKind(kind));
  return static_cast<size_t>(kind) - static_cast<size_t>(kFirstCatalogKind);
}

std::optional<Entry> Table::Find(Kind kind, std::string_view key) const {
  std::optional<Entry> found;
  Scan(kind, key, key, [&](const Entry& entry) {
    if (entry.key == key) found = entry;
    return false;
  });
  return found;
}

void Table::Scan(Kind kind, std::string_view prefix, std::string_view from,
                 absl::FunctionRef<bool(const Entry&)> visit) const {
  const Page* const root = roots_[IndexOf(kind)].get();
  if (root == nullptr) return;
  ScanPage(*root, std::max(prefix, from),
           [&](const Entry& entry) { return entry.key.starts_with(prefix) && visit(entry); });
}

uint64_t Table::count(Kind kind) const {
  const Page* const root = roots_[IndexOf(kind)].get();
  return root == nullptr ? 0 : root->count;
}

uint64_t Table::bytes(Kind kind) const {
  const Page* const root = roots_[IndexOf(kind)].get();
  return root == nullptr ? 0 : root->bytes;
}

Table Table::With(std::span<const Write> writes, Position position) const {
  std::array<std::vector<const Write*>, kKinds> by_kind;
  // The last write first: of equal keys the stable sort and unique() keep that one.
  for (auto write = writes.rbegin(); write != writes.rend(); ++write)
    by_kind[IndexOf(write->kind)].push_back(&*write);
  Table next = *this;
  next.position_ = position;
  for (size_t i = 0; i < kKinds; ++i) {
    std::vector<const Write*>& sorted = by_kind[i];
    if (sorted.empty()) continue;
    std::stable_sort(sorted.begin(), sorted.end(),
                     [](const Write* a, const Write* b) { return a->key < b->key; });
    sorted.erase(std::unique(sorted.begin(), sorted.end(),
                             [](const Write* a, const Write* b) { return a->key == b->key; }),
                 sorted.end());
    next.roots_[i] = RewriteTree(roots_[i].get(), sorted);
  }
  return next;
}

bool Table::Diff(const Table& base, size_t max_bytes, Cursor* cursor,
                 std::vector<Write>* writes) const {
  for (;;) {
    const TableSlice old = SliceOf(base, *cursor, max_bytes);
    const TableSlice wanted = SliceOf(*this, *cursor, max_bytes);
    const auto end =
        old.next && wanted.next ? std::min(old.next, wanted.next) : std::max(old.next, wanted.next);
    DiffEntries(cursor->kind, old.entries, wanted.entries, end, writes);
    cursor->key = end.value_or("");
    if (end) return true;
    if (cursor->kind == kLastCatalogKind) return false;
    cursor->kind = static_cast<Kind>(static_cast<uint8_t>(cursor->kind) + 1);
  }
}

}  // namespace skein::catalog
