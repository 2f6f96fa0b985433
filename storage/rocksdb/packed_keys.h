// An ordered set of keys in little memory.
//
// Purpose: the topics of a fleet differ only in their last bytes, so a key is stored as what it
// adds to the key before it. A set of strings would take five times as much. Thread: confined to
// its owner. Limits: a change or a seek decodes one block of about kBlockBytes. Blocks are not
// merged, so a key that is left alone in its block takes about 150 bytes and its text.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace skein::storage {

class PackedKeys {
  // A block has the keys from its name up to the next block's name. An entry is the number of bytes
  // that its key shares with the key before it, or with the name, and then the other bytes. Only
  // the first block may be empty, and its name is empty.
  using Blocks = std::map<std::string, std::string, std::less<>>;

 public:
  static constexpr size_t kBlockBytes = 256;

  // Any change of the set ends its use.
  class Cursor {
   public:
    Cursor(const PackedKeys& keys, std::string_view from) : blocks_(keys.blocks_) { Seek(from); }

    bool valid() const { return block_ != blocks_.end(); }
    std::string_view key() const { return key_; }
    void Next();
    // Moves to the first key that is not less than `from`.
    void Seek(std::string_view from);

   private:
    const Blocks& blocks_;
    Blocks::const_iterator block_;
    size_t next_ = 0;  // where the block's next entry begins
    std::string key_;
  };

  PackedKeys() { blocks_.emplace(); }

  // These do nothing if the set is already as asked.
  void Insert(std::string_view key);
  void Erase(std::string_view key);

 private:
  void Split(Blocks::iterator block);

  Blocks blocks_;
};

}  // namespace skein::storage
