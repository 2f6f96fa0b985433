// Access rules in YAML, see rules_file.h.
#include "broker/access/auth/rules_file.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/rule_text.h"
#include "broker/access/auth/yaml_document.h"
#include "broker/base/read_file.h"
#include "broker/base/status.h"
#include "yaml-cpp/yaml.h"

namespace skein::auth {
namespace {

// More than the largest role has.
constexpr YamlLimits kRuleListLimits{.values = 100'000, .aliased_bytes = size_t{1} << 20};

// It allows its actions to every client, on all ordinary topics.
bool AllowsEverybody(const Rule& rule) {
  const bool everybody = rule.users.empty() && rule.client_ids.empty() && rule.addresses.empty() &&
                         !rule.anonymous_only;
  return rule.allow && everybody && rule.groups.empty() && !rule.literal &&
         (rule.filters.empty() || std::count(rule.filters.begin(), rule.filters.end(), "#") > 0);
}

// Keeps the first mistake, and reads on without harm.
class YamlRules {
 public:
  YamlRules(const std::string& file, const YamlDocument& document, Remarks* remarks)
      : file_(file), document_(document), remarks_(*remarks) {}

  absl::StatusOr<RulesPtr> Read() {
    const YAML::Node& root = *document_.root;
    if (!root.IsNull() && !root.IsMap()) {
      Refuse(root, "a map with 'default' and 'rules' is expected");
      return status_;
    }
    CheckKeys(root, "default, rules");
    const YAML::Node usual = root.IsMap() ? root["default"] : YAML::Node(YAML::NodeType::Undefined);
    const std::string word = usual ? absl::AsciiStrToLower(usual.Scalar()) : "deny";
    if (word != "allow" && word != "deny") Refuse(usual, "key 'default': allowed: allow or deny");
    auto made = std::make_shared<AccessRules>(word == "allow");
    if (root.IsMap() && root["rules"]) ReadRules(root["rules"], made.get());
    if (!status_.ok()) return status_;
    return RulesPtr(std::move(made));
  }

  absl::StatusOr<std::vector<Rule>> ReadList() {
    const YAML::Node& root = *document_.root;
    list_.emplace();
    AccessRules trial(false);
    if (root.IsSequence()) {
      ReadRules(root, &trial);
    } else if (const absl::StatusOr<RulesPtr> read = Read();
               read.ok() && (*read)->default_allow()) {
      Refuse(root["default"], "a role has no default; end it with the rule {allow: all}");
    }
    if (!status_.ok()) return status_;
    return *std::move(list_);
  }

 private:
  void Refuse(const YAML::Node& node, const std::string& what) {
    status_.Update(absl::InvalidArgumentError(PlaceOf(file_, node.Mark()) + ": " + what));
  }

  // The rule would match less than it seems to. A denial must not; a grant only helps nobody.
  void Doubt(const Rule& rule, const YAML::Node& node, const std::string& what) {
    rule.allow ? remarks_.Warn(LineOf(node), what) : Refuse(node, what);
  }

  void WarnOfSyntax(const YAML::Node& node, const std::string& text) {
    if (const std::string warning = WarningOfText(text); !warning.empty())
      remarks_.Warn(LineOf(node), Quoted(text) + " " + warning);
  }

  std::string LineOf(const YAML::Node& node) const {
    return absl::StrCat(file_, ":", node.Mark().line + 1);
  }

  void CheckKeys(const YAML::Node& map, const std::string& allowed) {
    const std::vector<std::string> known = SplitAtCommas(allowed);
    std::set<std::string> seen;
    for (const auto& entry : map) {
      const std::string& key = entry.first.Scalar();
      if (std::count(known.begin(), known.end(), key) == 0)
        Refuse(entry.first, "unknown key " + Quoted(key) + "; allowed: " + allowed);
      if (!seen.insert(key).second) Refuse(entry.first, "key " + Quoted(key) + " is given twice");
    }
  }

  void ReadRules(const YAML::Node& list, AccessRules* rules) {
    if (!list.IsNull() && !list.IsSequence())
      return Refuse(list, "key 'rules': allowed: a list of rules");
    if (list.size() > kMaxRulesOfFile) return Refuse(list, "more than 100000 rules");
    uint8_t open_actions = 0;
    for (const YAML::Node& node : list) {
      const Rule rule = ReadRule(node);
      if (!status_.ok()) return;
      if (const absl::Status added = rules->Add(rule); !added.ok())
        return Refuse(node, std::string(added.message()));
      if (list_.has_value()) list_->push_back(rule);
      if (AllowsEverybody(rule)) open_actions |= rule.actions;
      const auto ordinary = [](const std::string& filter) {
        return filter != "#" && !filter.starts_with('$');
      };
      const bool overruled = !rule.allow && (rule.actions & ~open_actions) == 0;
      const bool narrow = !rule.users.empty() || !rule.groups.empty() || !rule.client_ids.empty() ||
                          std::any_of(rule.filters.begin(), rule.filters.end(), ordinary);
      if (overruled && narrow)
        remarks_.Warn(rule.source, "an earlier rule allows what this one denies; move it up");
    }
  }

  Rule ReadRule(const YAML::Node& node) {
    Rule rule;
    if (!node.IsMap()) {
      Refuse(node, "a rule is a map");
      return rule;
    }
    CheckKeys(
        node,
        "allow, deny, users, clients, from, anonymous, topics, literal, wildcards_only, groups");
    rule.allow = node["allow"].IsDefined();
    if (rule.allow == node["deny"].IsDefined()) Refuse(node, "a rule has either 'allow' or 'deny'");
    rule.source = LineOf(node);
    rule.actions = ReadActions(node, rule.allow ? "allow" : "deny");
    rule.literal = ReadFlag(node, "literal").value_or(false);
    rule.wildcards_only = ReadFlag(node, "wildcards_only").value_or(false);
    rule.users = ReadNames(rule, node, "users");
    rule.client_ids = ReadNames(rule, node, "clients");
    rule.filters = ReadFilters(rule, node);
    rule.groups = ReadNames(rule, node, "groups");
    if (rule.allow && (rule.actions & kSubscribe) != 0 && !rule.groups.empty() &&
        rule.filters.empty())
      remarks_.Warn(rule.source,
                    "a client chooses its group's filter, so this rule lets it read every topic; "
                    "add 'topics'");
    for (const YAML::Node& item : ItemsOf(node, "from")) {
      for (std::string& address : SplitAtCommas(item.Scalar()))
        rule.addresses.push_back(std::move(address));
    }
    const std::optional<bool> anonymous = ReadFlag(node, "anonymous");
    rule.anonymous_only = anonymous.value_or(false);
    if (rule.anonymous_only && !rule.users.empty())
      Doubt(rule, node, "no client is anonymous and one of 'users'; write two rules");
    if (anonymous == false && rule.users.empty()) rule.users = {"*"};
    if (rule.literal && rule.filters.empty()) Doubt(rule, node, "'literal' needs 'topics'");
    return rule;
  }

  // The scalar, or the list of scalars, of that key. Empty: the rule does not have the key.
  std::vector<YAML::Node> ItemsOf(const YAML::Node& rule, const std::string& key) {
    const YAML::Node value = rule[key];
    if (!value) return {};
    std::vector<YAML::Node> items;
    if (value.IsScalar()) items.push_back(value);
    for (size_t i = 0; value.IsSequence() && i < value.size(); ++i)
      items.push_back(value[i]);
    // An empty list would mean "any", which nobody means who writes one.
    if (items.empty())
      Refuse(value.IsNull() ? rule : value, "key '" + key + "': a list with something in it");
    for (const YAML::Node& item : items) {
      if (!item.IsScalar()) {
        Refuse(item.IsNull() ? value : item,
               "key '" + key + "': a text is expected; put one that begins with # in quotes");
      } else if (item.Scalar().find_first_not_of(" \t\n,") == std::string::npos) {
        Refuse(item, "key '" + key + "': an entry is empty");
      } else if (document_.SpansLines(item)) {
        Refuse(item, "key '" + key + "': " + Quoted(item.Scalar()) +
                         " spans lines; write each entry on one line, behind '- '");
      }
    }
    return status_.ok() ? items : std::vector<YAML::Node>();
  }

  std::optional<bool> ReadFlag(const YAML::Node& rule, const std::string& key) {
    if (!rule[key]) return std::nullopt;
    const std::optional<bool> flag = ParseBool(rule[key].Scalar());
    if (!flag) Refuse(rule[key], "key '" + key + "': allowed: true or false");
    return flag;
  }

  uint8_t ReadActions(const YAML::Node& rule, const std::string& key) {
    uint8_t actions = 0;
    for (const YAML::Node& item : ItemsOf(rule, key)) {
      for (const std::string& word : SplitAtCommas(absl::AsciiStrToLower(item.Scalar()))) {
        const auto* const found = std::find(std::begin(kActionWords), std::end(kActionWords), word);
        if (found != std::end(kActionWords) && (word != "receive" || list_.has_value())) {
          actions |= static_cast<uint8_t>(1u << (found - kActionWords));
        } else if (word == "all") {
          actions |= kAllActions;
        } else {
          Refuse(item, "key '" + key +
                           "': allowed: publish, retain, will, subscribe, share, history, " +
                           (list_.has_value() ? "receive, all" : "all"));
        }
      }
    }
    return actions;
  }

  std::vector<std::string> ReadEntry(const Rule& rule, const YAML::Node& item, bool topic) {
    const std::string& text = item.Scalar();
    if (LooksLikeList(text, topic)) {
      remarks_.Warn(LineOf(item), Quoted(text) + " is one entry" +
                                      (rule.allow ? "" : ", and its parts are denied, too") +
                                      "; write several as a list: [a, b]");
    } else if (WithoutBlanks(text) != text) {
      remarks_.Warn(LineOf(item), Quoted(text) + " begins or ends with a blank; remove it");
    }
    return rule.allow ? std::vector{text} : ReadingsOfDenied(text, topic);
  }

  std::vector<std::string> ReadNames(const Rule& rule, const YAML::Node& node,
                                     const std::string& key) {
    std::vector<std::string> names;
    for (const YAML::Node& item : ItemsOf(node, key)) {
      for (std::string& name : ReadEntry(rule, item, /*topic=*/false)) {
        const std::string flaw = FlawOfRuleName(name);
        const size_t star = name.find('*');
        if (!FindPlaceholder(name).empty()) Refuse(item, Quoted(name) + " " + flaw);
        if (!flaw.empty()) {
          Doubt(rule, item, Quoted(name) + " " + flaw);
        } else if (star < name.size() - 1) {
          remarks_.Warn(LineOf(item),
                        Quoted(name) + " is one name; * is a wildcard only at the end");
        }
        if (flaw.empty()) WarnOfSyntax(item, name);
        names.push_back(std::move(name));
      }
    }
    return names;
  }

  std::vector<std::string> ReadFilters(const Rule& rule, const YAML::Node& node) {
    std::vector<std::string> filters;
    for (const YAML::Node& item : ItemsOf(node, "topics")) {
      for (const std::string& text : ReadEntry(rule, item, /*topic=*/true)) {
        std::string filter = WithOurPlaceholders(text);
        const std::string flaw = FlawOfRuleFilter(rule, filter);
        if (!FindPlaceholder(filter).empty() && !rule.literal)
          Refuse(item, Quoted(text) + " " + flaw);
        flaw.empty() ? WarnOfSyntax(item, filter) : Doubt(rule, item, Quoted(text) + " " + flaw);
        filters.push_back(std::move(filter));
      }
    }
    return filters;
  }

  const std::string& file_;
  const YamlDocument& document_;
  Remarks& remarks_;
  absl::Status status_;
  std::optional<std::vector<Rule>> list_;  // for ReadList()
};

template <typename Result>
Result ReadYamlRules(const std::string& file, const std::string& yaml, Remarks* remarks,
                     Result (YamlRules::*read)(), const YamlLimits& limits = {}) {
  ASSIGN_OR_RETURN(const YamlDocument document, ParseYaml(file, yaml, limits));
  Remarks unheard;
  try {
    YamlRules rules(file, document, remarks == nullptr ? &unheard : remarks);
    return (rules.*read)();
  } catch (const YAML::Exception& error) {
    return absl::InvalidArgumentError(PlaceOf(file, error.mark) + ": " + error.msg);
  }
}

}  // namespace

absl::StatusOr<RulesPtr> ParseRules(const std::string& file, const std::string& yaml,
                                    Remarks* remarks) {
  return ReadYamlRules(file, yaml, remarks, &YamlRules::Read);
}

absl::StatusOr<std::vector<Rule>> ParseRuleList(const std::string& file, const std::string& yaml,
                                                Remarks* remarks) {
  return ReadYamlRules(file, yaml, remarks, &YamlRules::ReadList, kRuleListLimits);
}

absl::StatusOr<RulesPtr> LoadRules(const std::string& file, Remarks* remarks, AclParser parse_acl) {
  ASSIGN_OR_RETURN(const std::string bytes, ReadFile(file));
  const std::string name = absl::AsciiStrToLower(file);
  if (name.ends_with(".yaml") || name.ends_with(".yml")) return ParseRules(file, bytes, remarks);
  return parse_acl(file, bytes, remarks);
}

}  // namespace skein::auth
