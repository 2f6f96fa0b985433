// The user properties in which a declared queue's job carries its history.
//
// Purpose: a label is stored and moves with its job, and an MQTT 5 worker sees it. A job loses the
// labels that its publisher has set when it enters the queue's group. Thread: pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "broker/mqtt/message.h"

namespace skein::session {

inline constexpr std::string_view kDeliveryProperty = "skeinmq-delivery";
inline constexpr std::string_view kDeadLetterProperty = "skeinmq-dead-letter";

struct JobLabels {
  uint32_t delivery = 0;           // the number of its delivery; 0: no label, so the first
  std::string_view dead_for = {};  // why it is a dead letter; empty: it is none

  bool any() const { return delivery != 0 || !dead_for.empty(); }
};

// The result points into the job.
JobLabels LabelsOf(const mqtt::Message& job);

// The first delivery has the number 1.
inline uint32_t NumberOfDelivery(const mqtt::Message& job) {
  return std::max(LabelsOf(job).delivery, 1U);
}

// Returns true if a delivery of the job has failed.
inline bool IsRetried(const mqtt::Message& job) {
  return job.has_properties_or_origin() && LabelsOf(job).delivery > 1;
}

// Returns true if the job may be what kills its workers: it has failed repeatedly, or one more
// failure would make it a dead letter. Restarts of workers cause a failure or two.
inline bool IsSuspect(const mqtt::Message& job, uint32_t max_deliveries) {
  constexpr uint32_t kFirstIsolatedDelivery = 4;
  return IsRetried(job) &&
         LabelsOf(job).delivery >= std::min(kFirstIsolatedDelivery, max_deliveries);
}

// Returns a copy that has only these labels.
mqtt::MessagePtr WithLabels(const mqtt::Message& job, const JobLabels& labels);
// The same, but the copy counts as received at `now`, and does not expire.
mqtt::MessagePtr RenewedWithLabels(const mqtt::Message& job, const JobLabels& labels, TimeMs now);

}  // namespace skein::session
