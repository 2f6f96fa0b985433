#include "broker/rules/portable_sql.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_replace.h"
#include "broker/base/absl_view.h"
#include "broker/rules/operand_types.h"
#include "broker/rules/portable_functions.h"
#include "broker/rules/sql_tokens.h"

namespace skein::rules {
namespace {

std::string SqlLiteral(std::string_view text) {
  return "'" + absl::StrReplaceAll(AsAbsl(text), {{"'", "''"}}) + "'";
}

class SqlRewriter {
 public:
  SqlRewriter(std::string_view sql, bool marks_elements)
      : tokens_(Tokenize(sql)),
        texts_(tokens_.begin(), tokens_.end()),
        types_(tokens_),
        marks_elements_(marks_elements) {
    for (size_t i = 0; i < tokens_.size(); ++i) {
      has_bytes_ |= IsAmong(tokens_[i], {"payload_bytes", "unhex", "unbase64", "blob"}) ||
                    IsAmong(tokens_[i].substr(0, 2), {"x'"});
      value_is_alias_ |= IsAmong(tokens_[i], {"value"}) && IsAmong(TokenAt(tokens_, i - 1), {"as"});
    }
  }

  std::string Rewrite() && {
    for (size_t i = 0; i < tokens_.size(); ++i)
      Visit(i);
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

 private:
  struct Wrapping {
    std::string before;
    Tokens inner;
    std::string after;
  };

  std::string& TextFor(const std::string_view& token) { return texts_[&token - tokens_.data()]; }
  void Wrap(std::string before, Tokens inner, std::string after = ")") {
    if (!inner.empty()) wraps_.push_back({std::move(before), inner, std::move(after)});
  }
  bool IsElement(Tokens operand) const {
    return (operand.size() > 1 || !value_is_alias_) && IsAmong(ColumnOf(operand), {"value"});
  }

  void Visit(size_t at) {
    const Tokens all(tokens_);
    if (IsNumberToken(all[at])) std::erase(texts_[at], '_');
    if (all[at] == "->" || all[at] == "->>") {
      GuardDocument(LastOperand(all.first(at)));
      GuardKey(FirstTerm(all.subspan(at + 1)));
    } else if (const std::optional<SqlComparison> both = ComparisonAt(all, at)) {
      WatchComparison(both->left, both->right);
    } else if (IsArithmetic(all[at])) {
      if (EndsOperand(TokenAt(all, at - 1))) Watch(LastOperand(all.first(at)), FieldUse::kAsNumber);
      Watch(FirstOperand(all.subspan(at + 1)), FieldUse::kAsNumber);
    } else {
      const std::vector<Tokens> arguments = ArgumentsOf(all.subspan(at + 1));
      GuardCall(all[at], arguments);
      WatchCall(all[at], arguments);
    }
    WatchCondition(at);
  }

  void GuardCall(const std::string_view& name, const std::vector<Tokens>& arguments) {
    for (size_t i = 0; i < arguments.size(); ++i) {
      const JsonRole role = RoleOfArgument(name, i);
      if (role == JsonRole::kDocument) GuardDocument(arguments[i]);
      if (role == JsonRole::kPath && !IsPortablePath(LiteralOf(arguments[i]).value_or(""))) {
        // The versions differ on a NULL among several paths.
        if (arguments.size() > 2 && IsAmong(name, {"json_extract"}))
          Wrap("ifnull(", arguments[i], ", '')");
        Wrap("skein_path(", arguments[i]);
      }
      if (role == JsonRole::kValue) GuardValue(arguments[i]);
    }
    if (IsAmong(name, {"json_insert", "json_replace", "json_set"})) SeparateEdits(name, arguments);
  }

  // MessageTable has checked the payload.
  void GuardDocument(Tokens document) {
    if (!IsAmong(ColumnOf(document), {"payload"}) && OperationOf(document) != "->")
      Wrap("skein_json(", document);
  }

  void GuardKey(Tokens key) {
    const std::optional<std::string> literal = LiteralOf(key);
    if (!literal || !IsPortablePath(PathOfKey(*literal))) return Wrap("skein_key(", key);
    TextFor(key[0]) = SqlLiteral(PathOfKey(*literal));
  }

  void GuardValue(Tokens value) {
    if (IsAmong(value[0], {"distinct", "all"})) value = value.subspan(1);
    if (marks_elements_) MarkElements(value);
    if (has_bytes_ && !HasAny(value, {"order"})) Wrap("skein_value(", value);
  }

  void MarkElements(Tokens value, int depth = 0) {
    if (value.empty() || depth > OperandTypes::kDeepest) return;
    if (IsElement(value)) {
      const std::string table(value.front().begin(), value.back().begin());
      Wrap("iif(" + table + "atom IS NULL, json(" + table + "value), ", value);
    } else if (FirstTerm(value).size() == value.size()) {
      if (IsAmong(value[0], {"cast"}) && value.size() > 2)
        MarkElements(FirstOperand(value.subspan(2)), depth + 1);
      for (const Tokens choice : ChoicesOf(value))
        MarkElements(choice, depth + 1);
    }
  }

  // SQLite 3.40 does not edit within a value that the same call has set. It also returns a new
  // root as an SQL value.
  void SeparateEdits(const std::string_view& name, const std::vector<Tokens>& arguments) {
    std::vector<std::string> edited;  // empty: any path
    for (size_t i = 1; i + 1 < arguments.size(); i += 2) {
      const std::string path = LiteralOf(arguments[i]).value_or("");
      const auto contains_it = [&](const std::string& earlier) {
        return path.empty() || path.starts_with(earlier);
      };
      if (std::ranges::any_of(edited, contains_it)) {
        Wrap(std::string(name) + "(", Tokens(&name, &arguments[i - 1].back() + 1));
        edited.clear();
      }
      if (path == "$") Wrap("json_quote(", arguments[i + 1]);
      edited.push_back(path);
    }
  }

  void WatchComparison(Tokens left, Tokens right) {
    for (const auto& [one, other] : {std::pair(left, right), std::pair(right, left)}) {
      const SqlType type = types_.Of(other);
      if (type == SqlType::kNumber) Watch(one, FieldUse::kComparedWithNumber);
      if (type == SqlType::kText) Watch(one, FieldUse::kComparedWithText);
    }
  }

  void WatchCall(std::string_view name, const std::vector<Tokens>& arguments) {
    if (arguments.empty()) return;
    const Tokens first = arguments[0];
    if (IsAmong(name, {"min", "max", "nullif"}) && arguments.size() > 1) {
      WatchComparison(first, arguments[1]);
    } else if (IsAmong(name, {"cast"}) && first.size() > 2) {
      if (IsAmong(first.back(), {"real", "float", "double", "int", "integer", "numeric"}))
        Watch(first.first(first.size() - 2), FieldUse::kAsNumber);
    } else if (TakesNumbers(name)) {
      for (const Tokens argument : arguments)
        Watch(argument, FieldUse::kAsNumber);
    }
  }

  // A field that is a whole condition. SQLite reads it as a number, so "true" is false.
  void WatchCondition(size_t at) {
    const std::string_view before = TokenAt(tokens_, at - 1);
    if (IsAmong(before, {"between"})) within_between_ = true;
    if (IsAmong(before, {"and"}) && std::exchange(within_between_, false)) return;
    if (IsAmong(before, {"case"})) cases_have_conditions_.push_back(IsAmong(tokens_[at], {"when"}));
    if (IsAmong(before, {"end"}) && !cases_have_conditions_.empty())
      cases_have_conditions_.pop_back();
    const Tokens operand = FirstOperand(Tokens(tokens_).subspan(at));
    const size_t end = at + operand.size();
    const std::string_view after = TokenAt(tokens_, end);
    const bool begins = BeginsCondition(at) || (before == "(" && IsAmong(after, {"and", "or"}));
    const bool ends = EndsExpression(after) || IsAmong(after, {"and", "or"}) || TestsTruth(end);
    if (begins && ends) Watch(operand, FieldUse::kAsNumber);
  }

  bool BeginsCondition(size_t at) const {
    const std::string_view before = TokenAt(tokens_, at - 1);
    const std::string_view earlier = TokenAt(tokens_, at - 2);
    if (IsAmong(before, {"when"}))
      return !cases_have_conditions_.empty() && cases_have_conditions_.back();
    if (before == "(") return IsAmong(earlier, {"iif"});
    return IsAmong(before, {"", "where", "having", "on", "and", "or", "not"}) &&
           !IsAmong(earlier, {"is"});
  }

  bool TestsTruth(size_t at) const {
    const size_t value = IsAmong(TokenAt(tokens_, at + 1), {"not"}) ? at + 2 : at + 1;
    return IsAmong(TokenAt(tokens_, at), {"is"}) &&
           IsAmong(TokenAt(tokens_, value), {"true", "false"});
  }

  void Watch(Tokens operand, FieldUse use) {
    constexpr size_t kLongestName = 80;
    if (types_.Of(operand) != SqlType::kField) return;
    if (IsNegated(tokens_, operand) && FirstTerm(operand).size() < operand.size()) return;
    const std::string_view name(operand.front().begin(), operand.back().end());
    Wrap("skein_watch(", operand,
         ", " + std::to_string(static_cast<int>(use)) + ", " +
             SqlLiteral(name.substr(0, kLongestName)) + ")");
  }

  const std::vector<std::string_view> tokens_;
  std::vector<std::string> texts_;  // what each token becomes
  const OperandTypes types_;
  std::vector<Wrapping> wraps_;
  const bool marks_elements_;
  bool has_bytes_ = false;
  bool value_is_alias_ = false;
  bool within_between_ = false;              // its AND is still to come
  std::vector<bool> cases_have_conditions_;  // of each open CASE; otherwise its WHENs have values
};

}  // namespace

std::string PortableSql(std::string_view sql, bool marks_elements) {
  return SqlRewriter(sql, marks_elements).Rewrite();
}

}  // namespace skein::rules
