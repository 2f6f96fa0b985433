#include "broker/session/job_labels.h"

#include <algorithm>
#include <charconv>
#include <string>

#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/codec.h"

namespace skein::session {
namespace {

mqtt::MessagePtr Relabel(const mqtt::Message& job, mqtt::Message::Init init,
                         const JobLabels& labels) {
  std::string properties;
  mqtt::CopyWithoutUserProperties(
      job.properties(),
      [](std::string_view name) {
        return name == kDeliveryProperty || name == kDeadLetterProperty;
      },
      &properties);
  if (labels.delivery != 0)
    mqtt::AppendUserProperty(kDeliveryProperty, std::to_string(labels.delivery), &properties);
  if (!labels.dead_for.empty())
    mqtt::AppendUserProperty(kDeadLetterProperty, labels.dead_for, &properties);
  init.properties = properties;
  return job.With(init);
}

}  // namespace

JobLabels LabelsOf(const mqtt::Message& job) {
  JobLabels labels;
  std::string_view rest = job.properties();
  for (std::string_view name, value; mqtt::NextUserProperty(&rest, &name, &value);) {
    if (name == kDeadLetterProperty) labels.dead_for = value;
    if (name != kDeliveryProperty) continue;
    std::from_chars(value.data(), value.data() + value.size(), labels.delivery);
    labels.delivery = std::max(labels.delivery, 1U);
  }
  return labels;
}

mqtt::MessagePtr WithLabels(const mqtt::Message& job, const JobLabels& labels) {
  return Relabel(job, job.ToInit(), labels);
}

mqtt::MessagePtr RenewedWithLabels(const mqtt::Message& job, const JobLabels& labels, TimeMs now) {
  mqtt::Message::Init init = job.ToInit();
  init.received_at = now;
  init.expiry_seconds = mqtt::Message::kNoExpiry;
  return Relabel(job, init, labels);
}

}  // namespace skein::session
