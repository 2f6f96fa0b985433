// From the connector's queue to Kafka, a web server or a database, in batches.
//
// Purpose: a message is acknowledged when the target has it, or when it is a dead letter. The
// messages of a topic share a lane; a lane has one batch under way, and what comes meanwhile is its
// next one. A batch without an answer goes again as it was. A batch that gets an error is halved
// until a message fails alone, and Blame decides about that message. Its topic is set aside: those
// messages go one at a time, in turns with the lane's batches, until the target takes one. A
// message that the answer names needs neither halving nor setting aside.
// Thread: pure. Limits: the connector's window, and the constants below.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "broker/connectors/backoff.h"
#include "broker/connectors/blame.h"
#include "broker/connectors/local_sessions.h"
#include "broker/connectors/selection.h"
#include "broker/connectors/target.h"
#include "broker/connectors/worker.h"

namespace skein::connectors {

class Sink final : public Worker {
 public:
  static constexpr size_t kBatchBytes = 768u << 10;
  static constexpr size_t kLinesBatchBytes = 4u << 20;
  // A batch that is under way for longer counts as trouble.
  static constexpr TimeMs kSlowMs = 5'000;
  // A batch whose error may be an overload is sent so often before it is halved.
  static constexpr int kWholeTries = 3;
  static constexpr size_t kMaxWatchedTopics = 256;  // of a lane

  // A lane for each channel. batch: messages at most.
  Sink(const Spec& spec, LocalSessions* local, std::vector<std::unique_ptr<Channel>> channels,
       size_t batch);
  ~Sink() override;

  std::vector<mqtt::SubscribeEntry> Subscriptions() const override;
  void OnDelivery(Delivery delivery) override;
  bool Run(TimeMs now, bool sending) override;
  bool Skip() override;
  uint64_t CountHeldQos0() const override;
  Standing Look(TimeMs now) const override;

 private:
  using Suspects = std::map<std::string, Suspect, std::less<>>;

  struct Lane {
    std::unique_ptr<Channel> channel;
    std::deque<Delivery> waiting;  // of no topic that is in `suspects`
    Batch under_way;
    uint64_t request = 0;  // the number of the last one
    TimeMs sent_at = 0;
    TimeMs took_ms = 0;
    size_t batch = 0;  // of the next one, at most
    size_t taken = 0;  // messages since a topic was last set aside
    // What `batch` returns to after the next success: the distance between the last bad messages.
    size_t resumed_batch = 0;
    Backoff backoff;
    Result trouble;
    int whole_tries = 0;
    bool skipping = false;  // if what is under way fails again

    Suspects suspects;
    // Topics whose last message became a dead letter. Their next message spoils no batch.
    std::set<std::string, std::less<>> watched;
    Backoff suspects_backoff;  // of those that are held without evidence
    std::string probed;        // the suspect that had the last turn
    bool probing = false;      // the last batch was its message
    size_t probed_index = 0;   // of that message; above 0 it overtakes messages that have failed
    bool suspects_turn = false;
    TimeMs turn_ends_at = 0;

    bool Probes(std::string_view topic) const {
      return probing && !under_way.empty() && probed == topic;
    }
  };

  void Enqueue(Delivery delivery);
  void Send(Lane* lane, TimeMs now);
  void SendBatch(Lane* lane, TimeMs now);
  void ProbeNextSuspect(Lane* lane, TimeMs now);
  bool IsDue(const Lane& lane, const Suspect& suspect, TimeMs now) const;
  void Probe(Lane* lane, Suspects::iterator suspect, size_t index, TimeMs now);
  void Begin(Lane* lane, TimeMs now);
  // Sets Delivery::decoded, and returns what that has cost.
  size_t Decode(Delivery* delivery);
  void ForgetDecoded(Delivery* delivery, const Result& result);
  bool FinishIfExpired(const Delivery& delivery, TimeMs now);

  void OnResults(Lane* lane, std::vector<Result> results, TimeMs now);
  // Finishes a message that was taken or is invalid. Returns false for any other result.
  bool Settle(const Lane& lane, const Delivery& delivery, const Result& result, TimeMs now);
  void OnBatchResults(Lane* lane, Batch batch, std::vector<Result> results, TimeMs now);
  // The `count` messages that have failed are the first of the lane again.
  void OnBatchFailed(Lane* lane, size_t count, bool alone, Result error, TimeMs now);
  void OnProbeResult(Lane* lane, const Result& result, TimeMs now);
  void OnOvertakeResult(Lane* lane, Suspects::iterator suspect, const Result& result, TimeMs now);
  void OnFirstFailed(Lane* lane, Suspects::iterator suspect, const Result& error, TimeMs now);
  void TryOvertake(Lane* lane, Suspects::iterator suspect, TimeMs now);

  size_t CountSuspected() const;
  Suspects::iterator SetAside(Lane* lane, const std::string& topic) const;
  static void PutBack(Lane* lane, Suspects::iterator suspect);
  void PutAllBack();
  void BuryFirst(Lane* lane, Suspects::iterator suspect, std::string_view why);
  void SkipBatch(Lane* lane);
  void Bury(const Delivery& delivery, std::string_view why);
  void Finish(const Delivery& delivery);

  const Spec& spec_;
  LocalSessions& local_;
  const size_t batch_;
  const bool reads_json_;
  std::vector<Lane> lanes_;
  Blame blame_;
  std::unique_ptr<Selection> selection_;  // with `select`; the lanes then hold rows
  bool sending_ = false;
  bool tried_ = false;       // a message has shown whether the target works
  TimeMs paused_until_ = 0;  // by the target's Retry-After
  size_t bytes_ = 0;
};

}  // namespace skein::connectors
