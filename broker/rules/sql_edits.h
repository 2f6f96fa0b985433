// Changes to the tokens of a statement, which keep the positions of all other tokens.
//
// Purpose: lets several passes rewrite one statement. Thread: pure. The tokens must outlive it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "broker/rules/sql_tokens.h"

namespace skein::rules {

class SqlEdits {
 public:
  explicit SqlEdits(Tokens tokens) : tokens_(tokens), texts_(tokens.begin(), tokens.end()) {}

  // What the token becomes. `token` is a reference into the tokens.
  std::string& TextFor(const std::string_view& token) { return texts_[&token - tokens_.data()]; }
  // Of two wrappings around the same tokens, the later is the outer.
  void Wrap(std::string before, Tokens inner, std::string after = ")");
  std::string Apply() &&;

 private:
  struct Wrapping {
    std::string before;
    Tokens inner;
    std::string after;
  };

  const Tokens tokens_;
  std::vector<std::string> texts_;
  std::vector<Wrapping> wraps_;
};

// The text in quotes.
std::string SqlLiteral(std::string_view text);

}  // namespace skein::rules
