// What has gone wrong for each client, whether it has a session or not.
//
// Purpose: the evidence for a diagnosis (broker/shard/inspect/diagnosis.h). A repetition only
// raises a count, so a noisy client takes no more room than a quiet one. In memory only. Owner and
// thread: Diagnostics, confined to the shard. Limits: kSubjects incidents of one kind for a client,
// and kMaxIncidents in all. At that bound a quarter is forgotten, from the end of InFairOrder().
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "broker/base/types.h"
#include "broker/shard/kernel/event_log.h"

namespace skein::shard {

// Ordered so that a cause comes before its usual consequences.
enum class ProblemKind : uint8_t {
  kLoginRefused,
  kTakeover,
  kClosed,  // by the broker
  kReconnectLoop,
  kSubscribeDenied,
  kPublishDenied,
  kStalled,
  kDropped,
  kForeignPrefix,
  kStarving,  // a member of a shared group gets no jobs
  kThrottled,
  kCheckFailed,  // a check that only counts
  kDeadLetter,   // of a message that the client has published
  kJobFailed,    // at this worker
  kExpired,
  kRejecting,      // it answers messages with an error code
  kUnknownFields,  // in a payload with a format
  kQueueFilling,   // see inspect::QueueForecast
  kQueueFull,      // it refuses its publishers
};
inline constexpr auto kProblemNames = std::to_array<std::string_view>(
    {"login_refused", "takeover", "closed", "reconnect_loop", "subscribe_denied", "publish_denied",
     "stalled", "dropped", "foreign_prefix", "starving", "throttled", "check_failed", "dead_letter",
     "job_failed", "expired", "rejecting", "unknown_fields", "queue_filling", "queue_full"});

// What the access rules were asked. kNone: something else has denied the request.
enum class DeniedAction : uint8_t { kNone, kPublish, kRetain, kWill, kSubscribe };
inline constexpr auto kDeniedActionNames =
    std::to_array<std::string_view>({"", "publish", "retain", "will", "subscribe"});

struct ConnectionEnd {
  TimeMs at = 0;
  bool orderly = false;  // the client sent DISCONNECT
};

struct Incident {
  // After this long without a repetition, the count restarts.
  static constexpr TimeMs kLifeMs = 3'600'000;
  static constexpr TimeMs kEventEveryMs = 10'000;
  static constexpr size_t kEnds = 5;

  // Limits the events of an incident that can recur with each message.
  bool NeedsEvent() const { return event.time == 0 || at >= event.time + kEventEveryMs; }

  ProblemKind kind = ProblemKind::kLoginRefused;
  uint64_t count = 0;
  TimeMs since = 0;
  TimeMs at = 0;
  ClientEvent event = {};  // the newest event
  std::string subject =
      {};  // tells incidents of one kind apart: a topic, or why messages were lost
  DeniedAction action = DeniedAction::kNone;
  std::vector<ConnectionEnd> ends = {};  // of kReconnectLoop: the last kEnds, oldest first
};

// Most messages name their publisher only by Session::client_hash(). An incident of such a message
// is logged under an alias, which no client can have as its id.
std::string AliasOf(uint32_t client_hash);
// Returns 0 if `client_id` is no alias.
uint32_t HashInAlias(std::string_view client_id);

class IncidentLog {
 public:
  static constexpr size_t kMaxIncidents = 4'096;
  static constexpr size_t kSubjects = 4;
  static constexpr size_t kClientIdBytes = 1'024;  // a longer client id is cut

  // Returns the incident, whose event the caller sets; it is valid until the next change. A subject
  // beyond kSubjects is counted in the incident with the oldest event.
  Incident& Count(TimeMs now, ProblemKind kind, std::string_view client_id,
                  std::string_view subject = {}, uint64_t times = 1);
  void Erase(ProblemKind kind, std::string_view client_id, std::string_view subject);
  void EraseIf(absl::FunctionRef<bool(std::string_view client_id, const Incident&)> matches);

  std::span<const Incident> Of(std::string_view client_id) const;

  struct Entry {
    const std::string* client_id;
    const Incident* incident;
  };
  std::vector<Entry> All() const;
  // Newest first, but kinds, addresses, causes and users take turns. So a device that invents
  // client ids or user names comes behind the other devices.
  std::vector<Entry> InFairOrder() const;

 private:
  void MakeRoom(TimeMs now);

  absl::flat_hash_map<std::string, std::vector<Incident>> by_client_;
  size_t size_ = 0;
};

}  // namespace skein::shard
