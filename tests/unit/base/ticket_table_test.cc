#include "broker/base/ticket_table.h"

#include <iterator>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace skein {
namespace {

using Table = TicketTable<std::string>;

uint64_t AddNamed(Table* table) {
  const auto [number, value] = table->Add();
  EXPECT_EQ(*value, "");
  *value = std::to_string(number);
  return number;
}

TEST(TicketTableTest, AgreesWithAMapThroughGrowthAndErasureInAnyOrder) {
  Table table(1'000);
  std::map<uint64_t, std::string> reference;
  std::mt19937 random(1);
  uint64_t last = 999;
  for (int step = 0; step < 5'000; ++step) {
    if (reference.empty() || random() % 9 < 5) {
      const uint64_t number = AddNamed(&table);
      ASSERT_GT(number, last);
      reference[last = number] = std::to_string(number);
      continue;
    }
    const auto gone = std::next(reference.begin(), static_cast<int>(random() % reference.size()));
    ASSERT_EQ(*table.Find(gone->first), gone->second);
    table.Erase(gone->first);
    ASSERT_EQ(table.Find(gone->first), nullptr);
    reference.erase(gone);
  }
  std::map<uint64_t, std::string> found;
  table.ForEach([&](uint64_t number, const std::string& value) { found[number] = value; });
  EXPECT_EQ(found, reference);
  EXPECT_EQ(table.size(), reference.size());
}

TEST(TicketTableTest, AValueThatStaysNeitherGrowsTheTableNorAnswersToAnotherNumber) {
  Table table(1);
  const uint64_t stays = AddNamed(&table);
  const size_t slots = table.slots();
  for (size_t step = 0; step < 100 * slots; ++step)
    table.Erase(AddNamed(&table));
  EXPECT_EQ(table.slots(), slots);
  EXPECT_EQ(*table.Find(stays), "1");
  EXPECT_EQ(table.Find(stays + slots), nullptr);
}

TEST(TicketTableTest, ReturnsItsMemoryAfterABurst) {
  Table table(1);
  std::vector<uint64_t> numbers(2 * Table::kKeptSlots);
  for (uint64_t& number : numbers)
    number = AddNamed(&table);
  for (const uint64_t number : numbers)
    table.Erase(number);
  EXPECT_EQ(table.slots(), Table::kKeptSlots);
  EXPECT_GT(AddNamed(&table), numbers.back());
}

}  // namespace
}  // namespace skein
