#include "broker/shard/clients/dismissals.h"

#include <utility>

namespace skein::shard::clients {
namespace {

// Any other session ends with its connection and its queue, so a pause would only lose messages.
bool HasLastingMessages(const session::Session& session) {
  return session.recorded() || session.shares;
}

}  // namespace

void Dismissals::Dismiss(Connection& connection, EndCause cause) {
  if (!connection.http && connection.state != Connection::State::kServing)
    return lifecycle_.SendAway(connection, cause);
  if (std::exchange(dismissed_[connection], true)) return;
  if (connection.http) {
    const TimeMs idle_ms = cause == EndCause::kRebalanced ? kNextRequestMs : kPromptMs;
    connections_.CallerOf(connection).EndAfterResponse(env_.now + idle_ms);
    connections_.MarkDirty(connection);
  } else {
    Pause(connection);
  }
  Waiting waiting{{connection.slot, connection.generation}, cause, env_.now, env_.now};
  if (SendAwayIfDue(&waiting)) return;
  waiting_.push_back(waiting);
  poll_at_ = std::min(poll_at_, env_.now + kPollMs);
}

void Dismissals::Pause(Connection& connection) {
  const session::Session& session = sessions_[connection.session];
  connection.paused = HasLastingMessages(session);
  if (session.recorded() || session.outbound_if_any() == nullptr) return;
  // See publish::PassesPause().
  session.outbound_if_any()->ForEach([&](const session::Delivery& delivery, PacketId sent_as) {
    if (sent_as == 0 && !delivery.share) connection.paused = false;
    return static_cast<bool>(connection.paused);
  });
}

void Dismissals::Resume(Connection& connection) {
  if (IsDismissed(connection) || !connection.paused) return;
  connection.paused = false;
  if (connection.session != kNoSession) deliverer_.Pump(sessions_[connection.session]);
}

// A client that has acknowledged nothing for a whole wait is probably dead, as some always are.
bool Dismissals::OwesAcks(const Connection& connection) const {
  if (connection.state != Connection::State::kServing) return false;
  const session::Session& session = sessions_[connection.session];
  const session::Outbound* const outbound = session.outbound_if_any();
  return HasLastingMessages(session) && outbound != nullptr && outbound->in_flight() > 0 &&
         env_.now < DeadlineOf(std::max(outbound->moved_at(), connection.connected_at));
}

bool Dismissals::MustWait(const Connection& connection, Waiting* waiting) const {
  const TimeMs deadline = DeadlineOf(waiting->began);
  if (connection.http) {
    const bool rebalanced = waiting->cause == EndCause::kRebalanced;
    return connection.open() && env_.now < (rebalanced ? last_deadline_ : deadline);
  }
  const bool owes = OwesAcks(connection);
  if (owes) waiting->owed_at = env_.now;
  const bool busy = owes || (AwaitsReplies(connection) && env_.now < waiting->owed_at + kPromptMs);
  return busy && env_.now < deadline;
}

bool Dismissals::SendAwayIfDue(Waiting* waiting) {
  Connection* const connection =
      connections_.Find(waiting->connection.slot, waiting->connection.generation);
  if (connection == nullptr) return true;
  if (MustWait(*connection, waiting)) return false;
  lifecycle_.SendAway(*connection, waiting->cause);
  return true;
}

void Dismissals::Poll() {
  for (Waiting& waiting : std::exchange(waiting_, {})) {
    if (!SendAwayIfDue(&waiting)) waiting_.push_back(waiting);
  }
  poll_at_ = waiting_.empty() ? kNever : env_.now + kPollMs;
}

}  // namespace skein::shard::clients
