// On which lines of a JSON document its rows begin, for error messages.
//
// Thread: pure. The text is valid JSON.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

namespace skein::users {

class RowLines {
 public:
  // Finds the lines of the elements of the list under `key` in the top-level object. With an empty
  // key, the top-level value itself is the list.
  RowLines(std::string_view text, std::string_view key);

  // 0: unknown.
  size_t operator[](size_t index) const { return index < lines_.size() ? lines_[index] : 0; }

 private:
  std::vector<size_t> lines_;
};

}  // namespace skein::users
