#include "broker/access/users/import/row_lines.h"

namespace skein::users {

RowLines::RowLines(std::string_view text, std::string_view key) {
  const int depth_of_rows = key.empty() ? 1 : 2;
  std::string_view last_text;  // the last string in the top object; before a list, the list's key
  size_t line = 1;
  int depth = 0;
  bool row_follows = false;
  for (size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    const bool in_rows = depth == depth_of_rows && last_text == key;
    if (in_rows && row_follows && std::string_view(" \t\r\n]").find(c) == text.npos) {
      lines_.push_back(line);
      row_follows = false;
    }
    if (c == ',') {
      row_follows |= in_rows;
    } else if (c == '"') {
      const size_t begin = ++at;
      while (at < text.size() && text[at] != '"')
        at += text[at] == '\\' ? 2 : 1;
      if (depth == 1 && !key.empty()) last_text = text.substr(begin, at - begin);
    } else if (c == '{' || c == '[') {
      row_follows = ++depth == depth_of_rows;
    } else if (c == '}' || c == ']') {
      --depth;
    } else if (c == '\n') {
      ++line;
    }
  }
}

}  // namespace skein::users
