#include "broker/rules/sql_edits.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_replace.h"
#include "broker/base/absl_view.h"

namespace skein::rules {

void SqlEdits::Wrap(std::string before, Tokens inner, std::string after) {
  if (!inner.empty()) wraps_.push_back({std::move(before), inner, std::move(after)});
}

std::string SqlEdits::Apply() && {
  std::ranges::stable_sort(wraps_, {}, [](const Wrapping& each) { return each.inner.size(); });
  for (const Wrapping& each : wraps_) {
    TextFor(each.inner.front()).insert(0, " " + each.before);
    TextFor(each.inner.back()) += each.after;
  }
  std::string sql;
  for (size_t i = 0; i < tokens_.size(); ++i) {
    if (i > 0 && tokens_[i - 1].end() != tokens_[i].begin()) sql += ' ';
    sql += texts_[i];
  }
  return sql;
}

std::string SqlLiteral(std::string_view text) {
  return "'" + absl::StrReplaceAll(AsAbsl(text), {{"'", "''"}}) + "'";
}

}  // namespace skein::rules
