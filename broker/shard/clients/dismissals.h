// Ends connections by plan, without cutting off the messages in flight.
//
// Purpose: a paused client gets no further QoS 1 or 2 message; these wait in its queue, so no
// publisher waits. A dismissed client is paused, and is sent away when it has acknowledged what it
// has. A dismissed HTTP caller leaves with its next response. Thread: confined to the shard.
// Limits: a wait lasts ShardOptions::move_wait_ms at most, but rebalancing ends no HTTP request.
// Source of the rules: docs/adr/0028.
#pragma once

#include <algorithm>
#include <vector>

#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::clients {

class Dismissals final : public Module, private Uses<Env, ConnectionTable, SessionTable> {
 public:
  static constexpr TimeMs kPollMs = 10;
  // A prompt client acknowledges within this time. A client's own publishes get as long for their
  // replies, because it may never stop publishing.
  static constexpr TimeMs kPromptMs = 100;
  // Rebalancing leaves an idle caller this long for one more request, whose response can tell it of
  // the end. A request that crosses the end of its connection fails.
  static constexpr TimeMs kNextRequestMs = 1'000;

  Dismissals(Uses uses, Lifecycle* lifecycle, publish::Deliverer* deliverer)
      : Uses(uses), lifecycle_(*lifecycle), deliverer_(*deliverer) {}

  // Lifecycle::SendAway() after the wait. Repeating the call does not extend the wait.
  void Dismiss(Connection& connection, EndCause cause);
  bool IsDismissed(const Connection& connection) const { return dismissed_.Of(connection); }
  // Needs a connection with a session. Does nothing if the pause would lose messages.
  void Pause(Connection& connection);
  // Ends a pause, unless the client is dismissed.
  void Resume(Connection& connection);

  // Returns true if the client has messages in flight that are worth waiting for.
  bool OwesAcks(const Connection& connection) const;
  static bool AwaitsReplies(const Connection& connection) {
    return connection.open() &&
           (!connection.out.empty() || (connection.held != nullptr && !connection.held->empty()));
  }

  // The node stops, so no wait may last beyond `at`.
  void EndWaitsAt(TimeMs at) { last_deadline_ = at; }
  TimeMs DeadlineOf(TimeMs began) const {
    return std::min(began + env_.options.move_wait_ms, last_deadline_);
  }
  bool MayWait() const { return env_.now < DeadlineOf(env_.now); }

  TimeMs NextWake() const override { return poll_at_; }
  bool OnTurn() override {
    if (poll_at_ <= env_.now) Poll();
    return false;
  }

 private:
  struct Waiting {
    SlotAndGeneration connection;
    EndCause cause;
    TimeMs began;
    TimeMs owed_at;  // when the client last owed an acknowledgement
  };

  void Poll();
  bool MustWait(const Connection& connection, Waiting* waiting) const;
  // Returns false while the wait goes on.
  bool SendAwayIfDue(Waiting* waiting);

  Lifecycle& lifecycle_;
  publish::Deliverer& deliverer_;
  std::vector<Waiting> waiting_;
  PerConnection<bool> dismissed_;
  TimeMs poll_at_ = kNever;
  TimeMs last_deadline_ = kNever;
};

}  // namespace skein::shard::clients
