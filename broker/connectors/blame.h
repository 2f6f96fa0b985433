// Decides whether a message or the target is the cause of an error (docs/adr/0035).
//
// Purpose: one rule for all sinks. A message is to blame if it has failed, the target has then
// taken another message, and it fails again when it is sent alone. A target that takes nothing is
// to blame itself. Thread: pure. Limits: it remembers kManyTopics topics.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <vector>

#include "broker/connectors/backoff.h"
#include "broker/connectors/refused_tenants.h"
#include "broker/connectors/refused_topics.h"
#include "broker/connectors/spec.h"
#include "broker/connectors/worker.h"

namespace skein::connectors {

// A topic whose messages are sent one at a time, because one of them has failed alone.
struct Suspect {
  // Whether its failed messages are dead letters that Blame has put off.
  enum class Deferral : uint8_t {
    kNone,
    kOpen,         // the next message may overtake them
    kInterrupted,  // that message got another error, and tries again after the backoff
    kClosed,       // the last of them exceeded max_refusals
  };

  bool HasUntried() const { return failures.size() < waiting.size(); }

  std::deque<Delivery> waiting;       // never empty; includes the message that is being sent
  Result trouble;                     // why the first message is held; ok: it has not failed yet
  std::vector<std::string> failures;  // the causes, of the first messages that have failed alone
  Deferral deferral = Deferral::kNone;
  int failures_with_evidence = 0;
  Backoff backoff;  // between those failures
};

class Blame {
 public:
  // Failures with evidence after which an ambiguous error is the message's fault. An error that may
  // be an overload gets more tries, which take about 10 s.
  static constexpr int kTries = 3;
  static constexpr int kTriesIfOverloaded = 8;
  // The target takes nothing if more than kManyFailures messages have failed in a row, and they had
  // kManyTopics topics or the first failure was kLongMs ago.
  static constexpr uint64_t kManyFailures = 20;
  static constexpr size_t kManyTopics = 10;
  static constexpr TimeMs kLongMs = 10'000;
  // So long a sink waits for evidence from other topics before it uses weaker evidence.
  static constexpr TimeMs kPatienceMs = 2'000;
  static constexpr TimeMs kPatienceIfOverloadedMs = 30'000;
  static constexpr int kMaxOvertakes = 32;  // between two messages that the target takes
  // Vague refusals without evidence become dead letters kDeferralMs after the newest of them, but
  // at most kLongestDeferralMs after the first.
  static constexpr TimeMs kDeferralMs = 5'000;
  static constexpr TimeMs kLongestDeferralMs = 30'000;

  Blame(const Spec& spec, const std::vector<mqtt::SubscribeEntry>& subscriptions,
        const TenantFacts* tenants);

  // Numbers the requests of all lanes, so that a late answer is no evidence about a later failure.
  uint64_t BeginRequest() { return ++requests_; }
  // The message was in a request that failed, or waits behind a message that has failed.
  void Doubt(Delivery* delivery) const;
  void OnTaken(const Delivery& delivery, uint64_t request, TimeMs now);
  // True if the target has taken another message since this one came into doubt.
  bool HasEvidence(const Delivery& delivery) const;

  // The suspect's first message has failed alone. Returns true if it becomes a dead letter, and
  // otherwise sets the suspect's `trouble`. `held` counts the messages of all suspects.
  bool Convicts(Suspect* suspect, const Result& error, size_t held, TimeMs now);
  // Returns true if the target has named the message in its answer to a batch, and the message
  // becomes a dead letter without being sent alone.
  bool ConvictsNamed(const Delivery& delivery, const Result& error, TimeMs now);
  // Returns true if the suspect's next untried message may be sent ahead of those that have failed,
  // because no other topic gives evidence.
  bool GrantOvertake(const Suspect& suspect, TimeMs now);
  void OnOvertakeFailed(Suspect* suspect, const Result& error, TimeMs now);
  // True if a deferred suspect must not wait for its backoff.
  bool IsUrgent(const Suspect& suspect, TimeMs now) const;
  void OnSkipped();

  bool TakesNothing(TimeMs now) const;
  // What the connector reports for the target, and for a suspect.
  Result Trouble(TimeMs now) const;
  Result Trouble(const Suspect& suspect, TimeMs now) const;

 private:
  // The messages that have failed alone since the target last took one.
  struct Streak {
    std::set<std::string> topics;
    uint64_t failures = 0;  // without evidence
    TimeMs since = 0;
    Result error;
    int overtakes = 0;
    uint64_t deferred = 0;  // messages
    TimeMs deferred_at = 0;
  };

  bool Defers(Suspect* suspect, const Result& error, size_t held, TimeMs now);
  void CountDeferred(Suspect* suspect, TimeMs now);
  bool IsDeferralOver(TimeMs now) const;
  void CountFailure(const Delivery& delivery, const Result& error, TimeMs now);
  bool HasFailedEnough(const Suspect& suspect) const;
  bool OnlyOneDeviceFails(const Result& error, TimeMs now) const;
  bool TenantsBlockOthers(const Result& error, size_t held, TimeMs now) const;

  const bool makes_dead_letters_;
  const size_t window_;
  Refusals refusals_;
  RefusedTopics refused_topics_;
  RefusedTenants refused_tenants_;
  Streak streak_;
  uint64_t requests_ = 0;
  uint64_t last_taken_request_ = 0;
  TimeMs works_until_ = 0;
};

}  // namespace skein::connectors
