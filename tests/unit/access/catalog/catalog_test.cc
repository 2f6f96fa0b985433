// The table against a map, batches, the history, and mail that makes no sense.
#include <map>
#include <random>

#include <gtest/gtest.h>

#include "broker/access/catalog/messages.h"
#include "tests/support/rounds.h"

namespace skein::catalog {
namespace {

using Model = std::map<std::string, std::string>;

Model UsersOf(const Table& table, std::string_view prefix = {}, std::string_view from = {}) {
  Model users;
  table.Scan(Kind::kUser, prefix, from, [&](const Entry& entry) {
    EXPECT_TRUE(users.empty() || users.rbegin()->first < entry.key);
    return users.emplace(entry.key, entry.value).second;
  });
  return users;
}

TEST(TableTest, IsWhatAMapIsAndOlderTablesStayAsTheyWere) {
  std::mt19937_64 random(1);
  Table table;
  Model model;
  for (Revision revision = 1; revision <= test::Rounds(40); ++revision) {
    const Table before = table;
    const Model model_before = model;
    std::vector<Write> writes(random() % 1'500);
    for (Write& write : writes) {
      write = {Kind::kUser, std::to_string(random() % 4'000), {}, revision, revision};
      if (random() % 10 < (revision < 25 ? 8u : 1u))
        write.value = std::string(random() % 50 == 0 ? 9'000 : random() % 300, 'v');
      write.value ? void(model[write.key] = *write.value) : void(model.erase(write.key));
    }
    table = table.With(writes, {revision});
    ASSERT_EQ(UsersOf(table), model);
    ASSERT_EQ(UsersOf(before), model_before);
    ASSERT_EQ(table.count(Kind::kUser), model.size());
    ASSERT_EQ(UsersOf(table, "12", "125"),
              Model(model.lower_bound("125"), model.lower_bound("13")));
    for (const Write& write : writes)
      ASSERT_EQ(table.Find(Kind::kUser, write.key).has_value(), model.contains(write.key));
    std::vector<Write> diff;
    for (Table::Cursor cursor; table.Diff(before, 5'000, &cursor, &diff);) {
    }
    ASSERT_LE(diff.size(), writes.size());
    ASSERT_EQ(UsersOf(before.With(diff, {})), model);
  }
}

TEST(TableTest, AnEntryTakesLittleMoreThanItsBytes) {
  std::vector<Write> writes;
  for (int number = 100'000; number < 101'000; ++number)
    writes.push_back({Kind::kUser, std::to_string(number), std::string(150, 'v'), 1'000, 1'000});
  EXPECT_LE(Table().With(writes, {1'000}).bytes(Kind::kUser), 1'000u * (6 + 150 + 8));
}

Validators AtMostTwoUsers() {
  return {{Kind::kUser, [](const Change&, const Table&, const Table& after) {
             return after.count(Kind::kUser) <= 2 ? absl::OkStatus()
                                                  : absl::ResourceExhaustedError("two");
           }}};
}

TEST(BatchTest, ComparesAndSwapsAllOrNone) {
  const auto plan = [](const Table& table, const Batch& batch) {
    return PlanBatch(batch, table, AtMostTwoUsers(), 1);
  };
  const Table first = plan({}, {{{Kind::kUser, "ann", "1", kAbsent}}}).after;
  const Table second = plan(first, {{{Kind::kUser, "ann", "2", 1}}}).after;
  EXPECT_EQ(second.Find(Kind::kUser, "ann"), (Entry{"ann", "2", 2, 1}));
  for (const Change& change :
       {Change{Kind::kUser, "ann", "3", 1}, Change{Kind::kUser, "ann", "3", kAbsent},
        Change{Kind::kUser, "eve", {}, kPresent}}) {
    const Plan refused = plan(second, {{{Kind::kUser, "bob", "1"}, change}});
    EXPECT_EQ(refused.refusal->result, Outcome::Result::kConflict);
    EXPECT_EQ(refused.refusal->change, 1u);
    EXPECT_TRUE(refused.writes.empty());
  }
  EXPECT_EQ(plan(second, {{}, 1}).refusal->result, Outcome::Result::kConflict);
  EXPECT_TRUE(absl::IsResourceExhausted(
      plan(second, {{{Kind::kUser, "bob", "1"}, {Kind::kUser, "eve", "1"}}}).refusal->status));
  EXPECT_EQ(plan(second, {{{Kind::kRole, "r", "1"}}}).refusal->result, Outcome::Result::kRejected);
}

TEST(HistoryTest, ContinuesOnlyItsOwnRecentTables) {
  History history;
  for (Revision revision = 1; revision <= 3; ++revision) {
    Step step{{revision, 7}, {{Kind::kUser, "ann", std::string(History::kMaxBytes / 3, 'v')}}};
    const Table after = history.table().With(step.writes, step.to);
    history.Add(std::move(step), after);
  }
  EXPECT_EQ(history.Since({1, 7})->size(), 2u);
  EXPECT_TRUE(history.Since({3, 7})->empty());
  EXPECT_FALSE(history.Since({}));
  EXPECT_FALSE(history.Since({2, 8}));
  EXPECT_FALSE(history.Since({4, 7}));
}

TEST(MailTest, WhatMakesNoSenseIsRefused) {
  const Part good{{{{1, 2, 3}, {{Kind::kUser, "ann", "", 1, 1}}}}};
  EXPECT_EQ(std::get<Part>(*DecodeMail(EncodeMail(good))).steps[0].writes, good.steps[0].writes);
  EXPECT_FALSE(DecodeMail(""));
  EXPECT_FALSE(DecodeMail("\xFF\xFF"));
  EXPECT_FALSE(DecodeMail(EncodeMail(Part{{}, /*snapshot=*/true})));
  EXPECT_FALSE(DecodeMail(EncodeMail(Part{{{{1}, {{Kind::kWill, "k", "v"}}}}})));
  EXPECT_FALSE(DecodeMail(EncodeMail(Request{1, {{{Kind::kCatalogHead, ""}}}})));
}

}  // namespace
}  // namespace skein::catalog
