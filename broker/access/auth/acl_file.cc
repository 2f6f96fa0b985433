// mosquitto's acl_file, see rules_file.h.
#include <array>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/rules_file.h"

namespace skein::auth {
namespace {

// Takes the first word off `line`, with the blanks behind it.
std::string_view TakeAclWord(std::string_view* line) {
  const std::string_view word = line->substr(0, line->find_first_of(" \t"));
  *line = WithoutBlanks(line->substr(word.size()));
  return word;
}

bool SetAccess(std::string_view word, Rule* rule) {
  rule->allow = word != "deny";
  rule->actions = word == "read"    ? kAnySubscribe
                  : word == "write" ? kAnyPublish
                                    : uint8_t{kAllActions};
  return word == "read" || word == "write" || word == "readwrite" || word == "deny";
}

bool HasPlaceholder(std::string_view text) {
  return text.find("%u") != text.npos || text.find("%c") != text.npos;
}

class AclFile {
 public:
  explicit AclFile(Remarks* remarks) : remarks_(*remarks) {}

  // What is wrong with the line; empty: nothing.
  std::string Read(std::string_view line, const std::string& where) {
    const std::string_view word = TakeAclWord(&line);
    if (word == "user") return ReadUser(line, where);
    if (word == "topic" || word == "pattern") return ReadRule(word == "pattern", line, where);
    if (word.ends_with(':') || word == "---")
      return "this is YAML; the name of such a file has to end in .yaml or .yml";
    return "allowed: user, topic, pattern, or a comment; got " + Quoted(word);
  }

  absl::StatusOr<RulesPtr> Finish() {
    auto made = std::make_shared<AccessRules>(false, Grants::kOverlapping);
    made->set_foreign();
    made->set_whole_topics();
    for (const std::vector<Rule>& rules : stages_) {
      for (const Rule& rule : rules) {
        if (const absl::Status added = made->Add(rule); !added.ok())
          return absl::InvalidArgumentError(absl::StrCat(rule.source, ": ", added.message()));
      }
    }
    return RulesPtr(std::move(made));
  }

 private:
  // The groups of rules, in the order in which mosquitto checks them.
  enum Stage : uint8_t { kOwnDenial, kOwnGrant, kPatternDenial, kPatternGrant, kStages };

  std::string ReadUser(std::string_view name, const std::string& where) {
    if (name.empty()) return "a user name is missing";
    user_ = name;
    std::string flaw = FlawOfText(name);
    if (flaw.empty()) flaw = WarningOfText(name);
    if (name.find(" #") != name.npos) flaw = "includes the comment; give that a line of its own";
    if (name.ends_with('*')) flaw = "is one name, since an acl_file has no wildcards for users";
    if (!flaw.empty()) remarks_.Warn(where, absl::StrCat("the user ", Quoted(name), " ", flaw));
    return {};
  }

  // [read|write|readwrite|deny] TOPIC
  std::string ReadRule(bool pattern, std::string_view line, const std::string& where) {
    if (line.empty()) return "a topic is missing";
    if (++count_ > kMaxRulesOfFile) return "more than 100000 rules";
    Rule rule;
    const std::string_view word = TakeAclWord(&line);
    const bool known = SetAccess(word, &rule);
    if (line.empty()) {
      if (known)
        remarks_.Warn(where, "a topic is missing; the line allows the topic " + Quoted(word));
      SetAccess("readwrite", &rule);
      line = word;
    } else if (!known) {
      return "unknown access " + Quoted(word) +
             "; allowed: read, write, readwrite or deny, and then the topic";
    }
    rule.source = where;
    rule.filters = {std::string(line)};
    rule.syntax = pattern ? Rule::Syntax::kAclPattern : Rule::Syntax::kAclTopic;
    rule.anonymous_only = !pattern && user_.empty();
    if (!pattern && !user_.empty()) rule.users = {user_};
    if (!Review(&rule)) return {};
    const Stage own = rule.allow ? kOwnGrant : kOwnDenial;
    stages_[pattern ? own + kPatternDenial : own].push_back(std::move(rule));
    return {};
  }

  // Warns of rules that mosquitto loads but that have no effect. False: the rule is left out.
  bool Review(Rule* rule) {
    const std::string& filter = rule->filters[0];
    const auto warn = [&](const std::string& what) {
      remarks_.Warn(rule->source, absl::StrCat("the topic ", Quoted(filter), " ", what));
    };
    if (filter.starts_with("$share")) {
      warn("has no effect; name the filter behind $share/GROUP/");
      return false;
    }
    std::string flaw = FlawOfFilter(filter);
    if (flaw.empty()) flaw = WarningOfText(filter);
    if (!flaw.empty()) warn(flaw);
    if (rule->syntax == Rule::Syntax::kAclTopic && HasPlaceholder(filter))
      warn("is taken as it is; %u and %c are replaced in lines that begin with 'pattern'");
    // mosquitto reserves every topic that begins with $SYS, not only those below $SYS/.
    if (rule->allow && filter.starts_with("$SYS")) rule->actions &= kAnySubscribe;
    return true;
  }

  Remarks& remarks_;
  std::array<std::vector<Rule>, kStages> stages_;
  std::string user_;  // empty: anonymous clients
  size_t count_ = 0;
};

}  // namespace

absl::Status ReadAclLines(const std::string& file, std::string_view bytes,
                          const AclLineReader& read) {
  const absl::StatusOr<std::string> text = DecodeText(file, std::string(bytes));
  if (!text.ok()) return text.status();
  std::string_view rest = *text;
  for (size_t number = 1; !rest.empty(); ++number) {
    const std::string_view line = WithoutBlanks(TakeLine(&rest));
    if (line.empty() || line.front() == '#') continue;
    const std::string where = absl::StrCat(file, ":", number);
    if (const std::string wrong = read(line, where); !wrong.empty())
      return absl::InvalidArgumentError(absl::StrCat(where, ": ", wrong));
  }
  return absl::OkStatus();
}

absl::StatusOr<RulesPtr> ParseMosquittoRules(const std::string& file, std::string_view bytes,
                                             Remarks* remarks) {
  Remarks unheard;
  AclFile acl(remarks == nullptr ? &unheard : remarks);
  const absl::Status read = ReadAclLines(
      file, bytes,
      [&](std::string_view line, const std::string& where) { return acl.Read(line, where); });
  if (!read.ok()) return read;
  return acl.Finish();
}

}  // namespace skein::auth
