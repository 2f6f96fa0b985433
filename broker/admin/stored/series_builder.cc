#include "broker/admin/stored/series_builder.h"

#include <algorithm>
#include <utility>

#include "broker/admin/messages/payload_numbers.h"

namespace skein::admin {

SeriesBuilder::SeriesBuilder(const ops::SeriesChoice& choice, TimeMs since, TimeMs until,
                             rules::Formats formats)
    : formats_(std::move(formats)) {
  series_.since = {since};
  series_.until = {until};
  series_.step_ms = ((until - since) / static_cast<int64_t>(choice.points)) + 1;
  series_.topic = ops::OrNull(choice.topic);
  series_.field = ops::OrNull(choice.field);
}

void SeriesBuilder::Add(const mqtt::Message& message) {
  ++series_.messages;
  List(message.topic(), &topics_);
  if (series_.topic && *series_.topic != message.topic()) return;
  ForEachNumber(message, formats_, [&](std::string_view field, double value) {
    if (field.size() > kLongestField) return;
    if (!series_.field) series_.field = std::string(field);
    const bool chosen = *series_.field == field;
    if (chosen && !series_.topic) series_.topic = std::string(message.topic());
    if (series_.topic) List(field, &fields_);
    if (chosen) AddReading(message.received_at(), value);
  });
}

ops::StreamSeries SeriesBuilder::Finish() && {
  series_.topics.assign(topics_.begin(), topics_.end());
  series_.fields.assign(fields_.begin(), fields_.end());
  for (const auto& [step, point] : points_)
    series_.points.push_back(point);
  return std::move(series_);
}

void SeriesBuilder::List(std::string_view name, Names* names) {
  if (names->size() < kMostNames && !names->contains(name)) names->emplace(name);
}

void SeriesBuilder::AddReading(TimeMs time, double value) {
  ops::SeriesPoint& point = points_[(time - series_.since.ms) / series_.step_ms];
  if (point.count == 0) point = {{time}, {time}, 0, value, value, value};
  ++point.count;
  point.first_at.ms = std::min(point.first_at.ms, time);
  point.last_at.ms = std::max(point.last_at.ms, time);
  point.min = std::min(point.min, value);
  point.max = std::max(point.max, value);
  point.mean += (value - point.mean) / static_cast<double>(point.count);
}

}  // namespace skein::admin
