// A long list of rules has indexes. It decides as the same rules do in lists of one, which have
// none.
#include "broker/access/auth/rule_index.h"

#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <string>
#include <vector>

#include "tests/unit/access/auth/client.h"

namespace skein::auth {
namespace {

class RandomRules {
 public:
  bool OneIn(unsigned count) { return random_() % count == 0; }
  std::string OneOf(const std::vector<std::string>& texts) {
    return texts[random_() % texts.size()];
  }

  std::string Name() { return OneOf({"a", "ab", "b", "$a", "a/b", "+", "a*", ""}); }
  std::string Topic(const std::vector<std::string>& more_levels = {}, bool wildcards = false) {
    std::string text;
    for (bool more = true; more;) {
      const bool special = !more_levels.empty() && OneIn(4);
      text +=
          OneOf(special ? more_levels : std::vector<std::string>{"a", "b", "ab", "$a", "$", ""});
      more = !OneIn(2);
      if (more) text += '/';
    }
    return wildcards && OneIn(3) ? text + "/#"
           : text.empty()        ? OneOf({"a", wildcards ? "#" : "b"})
                                 : text;
  }
  Rule Next(int number) {
    Rule rule;
    rule.allow = OneIn(2);
    rule.source = std::to_string(number);
    rule.literal = OneIn(10);
    if (OneIn(3)) rule.syntax = OneIn(2) ? Rule::Syntax::kAclTopic : Rule::Syntax::kAclPattern;
    if (OneIn(2)) rule.users = {OneOf({"a", "a*", "*", "ab"}), OneOf({"a", "b"})};
    if (OneIn(4)) rule.client_ids = {OneOf({"a", "a*", "ab*", "b"})};
    while (rule.filters.empty() ? !OneIn(100) : OneIn(3))
      rule.filters.push_back(Topic({"+", "%u", "%c", "a%c", "$%u"}, /*wildcards=*/true));
    return rule;
  }

 private:
  std::mt19937 random_{1};
};

TEST(RuleIndexTest, AnIndexChangesNoDecision) {
  RandomRules random;
  for (int round = 0; round < 60; ++round) {
    const Grants grants = round % 2 == 0 ? Grants::kCovered : Grants::kOverlapping;
    AccessRules indexed(false, grants);
    AccessRules single(false, grants);
    for (int number = 0; number < 100; ++number) {
      const Rule rule = random.Next(number);
      auto one = std::make_shared<AccessRules>(false, grants);
      ASSERT_TRUE(one->Add(rule).ok() && indexed.Add(rule).ok());
      single.Append(std::move(one));
    }
    for (int question = 0; question < 100; ++question) {
      const Principal client = Client(random.Name(), random.Name());
      const std::string topic = random.Topic();
      const std::string filter = random.Topic({"+"}, /*wildcards=*/true);
      SCOPED_TRACE(client.client_id + " " + client.user_name + " " + topic + " " + filter);
      ASSERT_EQ(indexed.Check(client, kPublish, topic).source,
                single.Check(client, kPublish, topic).source);
      ASSERT_EQ(indexed.Check(client, kSubscribe, topic, filter).source,
                single.Check(client, kSubscribe, topic, filter).source);
      const auto found = indexed.CheckFilter(client, kSubscribe, filter);
      const auto expected = single.CheckFilter(client, kSubscribe, filter);
      ASSERT_EQ(found.source, expected.source);
      ASSERT_EQ(found.access, expected.access);
    }
  }
}

TEST(RuleIndexTest, RulesForOtherTopicsAndClientsAreNoCandidates) {
  std::vector<CompiledRule> rules;
  RuleIndex index;
  const auto add = [&](std::vector<std::string> users, const std::string& filter) {
    CompiledRule& compiled = rules.emplace_back();
    compiled.rule.allow = true;
    compiled.rule.users = std::move(users);
    compiled.filters.push_back(*ParseFilter(filter, Rule::Syntax::kOurs));
    index.AddLast(rules);
  };
  for (int number = 0; number < 1'000; ++number) {
    const std::string site = "site" + std::to_string(number);
    add({}, site + "/%c/#");
    add({site + "-*"}, "fleet/#");
    add({"gateway"}, site + "/#");
  }
  EXPECT_EQ(index.ForTopic(Client("d", "site7-d"), "site7/d/x").bound(), 2U);
  EXPECT_EQ(index.ForTopic(Client("d", "gateway"), "site7/d/x").bound(), 2U);
  for (const char* const user : {"site7-d", "gateway"})
    EXPECT_EQ(index.ForFilter(Client("d", user), "site7/d/#", Grants::kCovered).bound(), 2U);
}

}  // namespace
}  // namespace skein::auth
