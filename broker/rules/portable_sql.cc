#include "broker/rules/portable_sql.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/rules/operand_types.h"
#include "broker/rules/portable_functions.h"
#include "broker/rules/sql_edits.h"
#include "broker/rules/sql_meanings.h"
#include "broker/rules/sql_tokens.h"

namespace skein::rules {
namespace {

class SqlRewriter {
 public:
  SqlRewriter(std::string_view sql, bool marks_elements)
      : tokens_(Tokenize(sql)), edits_(tokens_), marks_elements_(marks_elements) {
    for (size_t i = 0; i < tokens_.size(); ++i) {
      has_bytes_ |= IsAmong(tokens_[i], {"payload_bytes", "unhex", "unbase64", "blob"}) ||
                    IsAmong(tokens_[i].substr(0, 2), {"x'"});
      value_is_alias_ |= IsAmong(tokens_[i], {"value"}) && IsAmong(TokenAt(tokens_, i - 1), {"as"});
    }
  }

  std::string Rewrite() && {
    AddMeanings(tokens_, &edits_);
    for (size_t i = 0; i < tokens_.size(); ++i)
      Visit(i);
    return std::move(edits_).Apply();
  }

 private:
  bool IsElement(Tokens operand) const {
    return (operand.size() > 1 || !value_is_alias_) && IsAmong(ColumnOf(operand), {"value"});
  }

  void Visit(size_t at) {
    const Tokens all(tokens_);
    if (IsNumberToken(all[at])) std::erase(edits_.TextFor(all[at]), '_');
    if (all[at] == "->" || all[at] == "->>") {
      GuardDocument(LastOperand(all.first(at)));
      GuardKey(FirstTerm(all.subspan(at + 1)));
    } else {
      GuardCall(all[at], ArgumentsOf(all.subspan(at + 1)));
    }
  }

  void GuardCall(const std::string_view& name, const std::vector<Tokens>& arguments) {
    for (size_t i = 0; i < arguments.size(); ++i) {
      const JsonRole role = RoleOfArgument(name, i);
      if (role == JsonRole::kDocument) GuardDocument(arguments[i]);
      if (role == JsonRole::kPath && !IsPortablePath(LiteralOf(arguments[i]).value_or(""))) {
        // The versions differ on a NULL among several paths.
        if (arguments.size() > 2 && IsAmong(name, {"json_extract"}))
          edits_.Wrap("ifnull(", arguments[i], ", '')");
        edits_.Wrap("skein_path(", arguments[i]);
      }
      if (role == JsonRole::kValue) GuardValue(arguments[i]);
    }
    if (IsAmong(name, {"json_insert", "json_replace", "json_set"})) SeparateEdits(name, arguments);
  }

  // MessageTable has checked the payload.
  void GuardDocument(Tokens document) {
    if (!IsAmong(ColumnOf(document), {"payload"}) && OperationOf(document) != "->")
      edits_.Wrap("skein_json(", document);
  }

  void GuardKey(Tokens key) {
    const std::optional<std::string> literal = LiteralOf(key);
    if (!literal || !IsPortablePath(PathOfKey(*literal))) return edits_.Wrap("skein_key(", key);
    edits_.TextFor(key[0]) = SqlLiteral(PathOfKey(*literal));
  }

  void GuardValue(Tokens value) {
    if (IsAmong(value[0], {"distinct", "all"})) value = value.subspan(1);
    if (marks_elements_) MarkElements(value);
    if (has_bytes_ && !HasAny(value, {"order"})) edits_.Wrap("skein_value(", value);
  }

  void MarkElements(Tokens value, int depth = 0) {
    if (value.empty() || depth > OperandTypes::kDeepest) return;
    if (IsElement(value)) {
      const std::string table(value.front().begin(), value.back().begin());
      edits_.Wrap("iif(" + table + "atom IS NULL, json(" + table + "value), ", value);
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
        edits_.Wrap(std::string(name) + "(", Tokens(&name, &arguments[i - 1].back() + 1));
        edited.clear();
      }
      if (path == "$") edits_.Wrap("json_quote(", arguments[i + 1]);
      edited.push_back(path);
    }
  }

  const std::vector<std::string_view> tokens_;
  SqlEdits edits_;
  const bool marks_elements_;
  bool has_bytes_ = false;
  bool value_is_alias_ = false;
};

}  // namespace

std::string PortableSql(std::string_view sql, bool marks_elements) {
  return SqlRewriter(sql, marks_elements).Rewrite();
}

}  // namespace skein::rules
