#include "storage/rocksdb/packed_keys.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/base/varint.h"

namespace skein::storage {
namespace {

size_t SharedBytesOf(std::string_view one, std::string_view other) {
  return static_cast<size_t>(std::ranges::mismatch(one, other).in1 - one.begin());
}

void AppendPackedKey(std::string_view before, std::string_view key, std::string* block) {
  const size_t shared = SharedBytesOf(before, key);
  AppendVarint(shared, block);
  AppendSized(key.substr(shared), block);
}

// Turns *key from the key before the entry into the entry's. Returns where the entry ends.
size_t ReadPackedKey(std::string_view block, size_t begin, std::string* key) {
  VarintReader reader(block.substr(begin));
  key->resize(reader.Varint());
  key->append(reader.Sized());
  return block.size() - reader.rest().size();
}

// The first entry of a block whose key is not less than a given one.
struct PackedEntry {
  PackedEntry(std::string_view name, std::string_view block, std::string_view least) : key(name) {
    for (; begin < block.size(); begin = end) {
      end = ReadPackedKey(block, begin, &key);
      if (key >= least) return;
      shared = SharedBytesOf(key, least);
    }
  }
  bool exists() const { return begin < end; }

  std::string key;
  size_t begin = 0;
  size_t end = 0;
  size_t shared = 0;  // bytes of the given key that the entry before has too; 0 if there is none
};

}  // namespace

void PackedKeys::Cursor::Next() {
  while (next_ == block_->second.size()) {
    if (++block_ == blocks_.end()) return;
    key_ = block_->first;
    next_ = 0;
  }
  next_ = ReadPackedKey(block_->second, next_, &key_);
}

void PackedKeys::Cursor::Seek(std::string_view from) {
  // A seek mostly leads to one of the next keys.
  const bool in_reach = next_ > 0 && valid() && key_ < from &&
                        (std::next(block_) == blocks_.end() || from < std::next(block_)->first);
  if (!in_reach) {
    block_ = std::prev(blocks_.upper_bound(from));
    key_ = block_->first;
    next_ = 0;
  }
  Next();
  while (valid() && key_ < from)
    Next();
}

void PackedKeys::Insert(std::string_view key) {
  const auto block = std::prev(blocks_.upper_bound(key));
  const PackedEntry after(block->first, block->second, key);
  if (after.exists() && after.key == key) return;
  std::string entries;
  AppendPackedKey(after.begin == 0 ? std::string_view(block->first) : key.substr(0, after.shared),
                  key, &entries);
  if (after.exists()) AppendPackedKey(key, after.key, &entries);
  block->second.replace(after.begin, after.end - after.begin, entries);
  if (block->second.size() > kBlockBytes) Split(block);
}

void PackedKeys::Erase(std::string_view key) {
  const auto block = std::prev(blocks_.upper_bound(key));
  std::string& bytes = block->second;
  PackedEntry entry(block->first, bytes, key);
  if (!entry.exists() || entry.key != key) return;
  std::string following;
  if (entry.end < bytes.size()) {
    entry.end = ReadPackedKey(bytes, entry.end, &entry.key);
    AppendPackedKey(entry.begin == 0 ? std::string_view(block->first) : key.substr(0, entry.shared),
                    entry.key, &following);
  }
  bytes.replace(entry.begin, entry.end - entry.begin, following);
  if (bytes.empty() && block != blocks_.begin()) {
    blocks_.erase(block);
  } else if (bytes.size() < bytes.capacity() / 4) {
    bytes.shrink_to_fit();
  }
}

// The new block begins with the first entry of the second half, or with the last entry.
void PackedKeys::Split(Blocks::iterator block) {
  std::string& bytes = block->second;
  std::string key = block->first;
  std::string before;
  size_t begin = 0;
  size_t end = ReadPackedKey(bytes, begin, &key);
  while (begin < bytes.size() / 2 && end < bytes.size()) {
    before = key;
    begin = std::exchange(end, ReadPackedKey(bytes, end, &key));
  }
  if (begin == 0) return;
  std::string name = key.substr(0, SharedBytesOf(before, key) + 1);
  std::string second;
  AppendPackedKey(name, key, &second);
  second.append(bytes, end);
  bytes.resize(begin);
  bytes.shrink_to_fit();
  blocks_.emplace(std::move(name), std::move(second));
}

}  // namespace skein::storage
