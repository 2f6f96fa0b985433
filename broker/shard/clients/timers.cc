#include "broker/shard/clients/timers.h"

#include <algorithm>

#include "broker/shard/clients/topic_questions.h"

namespace skein::shard::clients {

void Timers::OnTimer(const TimerEntry& entry) {
  Due due{entry.kind(), {}, {}};
  if (entry.kind() == Connection::kTimerKind) {
    due.connection = {entry.owner(), connections_[entry.owner()].generation};
  } else {
    due.session = {entry.owner(), sessions_[entry.owner()].token()};
  }
  due_.push_back(due);
}

bool Timers::OnTurn() {
  wheel_.Advance(env_.now, [this](TimerEntry* entry) { OnTimer(*entry); });
  for (size_t left = kATurn; left > 0 && !due_.empty(); --left) {
    const Due due = due_.front();
    due_.pop_front();
    if (due.kind == Connection::kTimerKind) {
      Connection* connection = connections_.Find(due.connection.slot, due.connection.generation);
      // Scheduled again meanwhile (it may just have connected): that one counts.
      if (connection != nullptr && !connection->timer.scheduled()) OnConnectionTimer(*connection);
    } else if (session::Session* session = sessions_.Find(due.session)) {
      if (!session->timer().scheduled()) manager_.OnTimer(*session);
    }
  }
  return !due_.empty();
}

void Timers::OnConnectionTimer(Connection& connection) {
  switch (connection.state) {
    case Connection::State::kAwaitConnect:
    case Connection::State::kAuthenticating:
      env_.stats.connect_timeouts.Add();
      if (connection.awaits_answers) {
        const auth::Grant& grant = connection.auth->login->grant;
        const Termination end = Termination::Of(EndCause::kNoAnswerAboutTopic);
        return lifecycle_.RefuseConnect(connection, end.code, end.text, grant.client_id,
                                        grant.user_name);
      }
      if (connection.auth != nullptr && connection.auth->login != nullptr) {
        return lifecycle_.Close(connection, EndCause::kNoOwnerInTime);
      }
      env_.stats.Hit(LimitHit::kConnectTimeout);
      return lifecycle_.Close(connection, EndCause::kConnectTimeout);
    case Connection::State::kConnecting:
    case Connection::State::kServing: {
      if (backlogs_.EndLate(connection)) return;
      lifecycle_.logins().Renew(connection);
      if (lifecycle_.logins().Of(connection).expires_at <= env_.WallNow()) {
        return lifecycle_.Close(connection, EndCause::kCredentialsExpired);
      }
      if (connection.keep_alive == 0 || connection.http)
        return lifecycle_.ScheduleTimer(connection);
      TimeMs next = connection.last_activity + connection.keep_alive * TimeMs{1500};
      if (next <= env_.now && connection.read_paused) next = reader_.ExcusedUntil(connection);
      if (next > env_.now) {
        next = std::min({next, lifecycle_.CredentialsDue(connection), connection.part_due()});
        return wheel_.Schedule(&connection.timer, next);
      }
      env_.stats.keep_alive_timeouts.Add();
      return lifecycle_.Close(connection, EndCause::kKeepAlive);
    }
    case Connection::State::kSentAway:
      return lifecycle_.Close(connection, EndCause::kSentAway);
    case Connection::State::kLingering:
      connection.state = Connection::State::kDead;
      return connections_.MarkDirty(connection);
    default:
      return;
  }
}

}  // namespace skein::shard::clients
