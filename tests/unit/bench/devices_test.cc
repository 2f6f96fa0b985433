#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "cmd/skeinmq-bench/devices/books.h"
#include "cmd/skeinmq-bench/devices/names.h"
#include "cmd/skeinmq-bench/devices/outcome.h"

namespace skein::bench::devices {
namespace {

TEST(DeviceBook, OnlyAnAcknowledgedMessageCanBeMissing) {
  Book book(3);
  book.Send(4);
  EXPECT_EQ(book.totals().missing, 0u);
  book.Acknowledge(4);
  EXPECT_EQ(book.totals().missing, 1u);
  EXPECT_TRUE(book.HasMissing(1));
  EXPECT_FALSE(book.HasMissing(0));
  EXPECT_TRUE(book.Arrive(4));
  EXPECT_EQ(book.totals().missing, 0u);
}

TEST(DeviceBook, AMessageCanArriveBeforeItsAcknowledgement) {
  Book book(1);
  book.Send(0);
  EXPECT_TRUE(book.Arrive(0));
  book.Acknowledge(0);
  EXPECT_EQ(book.totals().missing, 0u);
}

TEST(DeviceBook, NoOtherArrivalMakesUpForALoss) {
  Book book(1);
  for (const uint32_t number : {0u, 2u}) {
    book.Send(number);
    book.Acknowledge(number);
  }
  EXPECT_TRUE(book.Arrive(2));
  EXPECT_FALSE(book.Arrive(2));
  EXPECT_FALSE(book.Arrive(1));
  EXPECT_FALSE(book.Arrive(99));
  EXPECT_EQ(book.totals().missing, 1u);
  EXPECT_EQ(book.totals().repeated, 1u);
}

TEST(DeviceBook, WaivingCoversOnlyWhatThatDeviceWasSentBefore) {
  Book book(2);
  for (const uint32_t number : {0u, 1u, 2u})
    book.Send(number);
  book.Acknowledge(0);
  book.Waive(0);
  book.Acknowledge(1);
  book.Acknowledge(2);
  EXPECT_FALSE(book.HasMissing(0));
  book.Send(4);
  book.Acknowledge(4);
  EXPECT_EQ(book.totals().missing, 2u);
}

TEST(DeviceNames, GeneratorsShareTheFleetWithoutOverlap) {
  Options options{.devices = {.total = 100, .generators = 7, .naming = Naming::kSerial}};
  const Names names(options);
  std::set<std::string> seen;
  for (uint32_t& index = options.devices.generator_index; index < 7; ++index) {
    EXPECT_TRUE(seen.insert(names.WorkerFilter()).second);
    for (uint32_t device = 0; device < options.devices.count(); ++device) {
      EXPECT_TRUE(seen.insert(names.DeviceId(device)).second);
      EXPECT_TRUE(seen.insert(names.StatusTopic(device)).second);
    }
  }
  EXPECT_EQ(seen.size(), 207u);
}

TEST(DeviceNames, TheLargestFleetDoesNotOverflow) {
  const DeviceOptions last{.total = 1'000'000'000, .generators = 1000, .generator_index = 999};
  EXPECT_EQ(last.first(), 999'000'000u);
  EXPECT_EQ(last.count(), 1'000'000u);
}

TEST(DeviceNames, TheNamingPlacesTheClientId) {
  Options options{.topic = "f", .id = "id-"};
  const Names names(options);
  EXPECT_EQ(names.DeviceFilters(7),
            (std::vector<std::string>{"f/id-7/config", "f/id-7/firmware", "f/id-7/cmd/#"}));
  options.devices.naming = Naming::kIdLast;
  EXPECT_EQ(names.DeviceFilters(7).back(), "f/cmd/id-7/#");
  options.devices.naming = Naming::kSerial;
  EXPECT_EQ(names.DeviceFilters(0).back(), "f/9e3779b97f4a7c15/cmd/#");
}

TEST(Verdict, WarnsIfMuchOfTheLoadWasNotSent) {
  Outcome outcome;
  const auto says = [&](const char* text) {
    return ToTable({}, outcome).find(text) != std::string::npos;
  };
  EXPECT_TRUE(says("WARNING: no message was due"));
  outcome.telemetry.totals.sent = 100;
  outcome.telemetry.skipped = 1;
  EXPECT_FALSE(says("WARNING"));
  outcome.commands.skipped = 299;
  EXPECT_TRUE(says("WARNING: 75 % of the messages were skipped"));
}

}  // namespace
}  // namespace skein::bench::devices
