// Condenses one number of one topic into the points of a plot.
//
// Purpose: divides a period into equal steps, and keeps the count, the extremes and the mean of
// each. So a spike survives, and the answer's size does not depend on the number of messages.
// Thread: one of the API's. Limits: kMostNames topics and fields are listed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "broker/admin/operations/streams.h"
#include "broker/mqtt/message.h"
#include "broker/rules/formats/formats.h"

namespace skein::admin {

class SeriesBuilder {
 public:
  static constexpr size_t kMostNames = 100;
  static constexpr size_t kLongestField = 256;  // bytes; numbers with a longer path are left out

  // The first message with a number decides what `choice` leaves open.
  SeriesBuilder(const ops::SeriesChoice& choice, TimeMs since, TimeMs until,
                rules::Formats formats);

  // Takes the messages of the period, in any order.
  void Add(const mqtt::Message& message);
  ops::StreamSeries Finish() &&;

 private:
  using Names = std::set<std::string, std::less<>>;

  static void List(std::string_view name, Names* names);
  void AddReading(TimeMs time, double value);

  const rules::Formats formats_;
  ops::StreamSeries series_;
  Names topics_;
  Names fields_;
  std::map<int64_t, ops::SeriesPoint> points_;  // by the number of the step
};

}  // namespace skein::admin
