#include "broker/shard/partition/wind_down.h"

namespace skein::shard::partition {

using clients::Dismissals;

void WindDown::PauseAll(const std::vector<SessionRef>& sessions) {
  if (Is(Stage::kSlowDone)) stage_ = Stage::kLastPause;
  paused_at_ = env_.now;
  clients_.clear();
  for (const SessionRef& ref : sessions) {
    const session::Session& session = sessions_[ref.slot];
    if (!session.connected()) continue;
    Connection& connection = connections_[session.connection];
    dismissals_.Pause(connection);
    clients_.push_back({connection.slot, connection.generation});
  }
  busy_ = clients_;
  Poll();
}

bool WindDown::ReviewBusy() {
  bool any_owes = false;
  std::erase_if(busy_, [&](const SlotAndGeneration& client) {
    const Connection* const connection = Find(client);
    if (connection == nullptr) return true;
    const bool owes = dismissals_.OwesAcks(*connection);
    any_owes |= owes;
    return !owes && !Dismissals::AwaitsReplies(*connection);
  });
  return any_owes;
}

void WindDown::Poll() {
  if (Is(Stage::kQuiet) || Is(Stage::kSlowDone)) return;
  const bool waits = ReviewBusy() && env_.now < dismissals_.DeadlineOf(paused_at_);
  if (Is(Stage::kSlowClients)) {
    if (!waits) stage_ = Stage::kSlowDone;
    return;
  }
  if (!busy_.empty() && dismissals_.MayWait() && env_.now < paused_at_ + Dismissals::kPromptMs)
    return;
  if (!waits) {
    stage_ = Stage::kQuiet;
  } else if (Is(Stage::kFirstPause)) {
    stage_ = Stage::kSlowClients;
    ResumePrompt();
  }
}

void WindDown::ResumePrompt() {
  busy_.clear();
  for (const SlotAndGeneration& client : clients_) {
    Connection* const connection = Find(client);
    if (connection == nullptr || connection->session == kNoSession) continue;
    if (dismissals_.OwesAcks(*connection)) {
      busy_.push_back(client);
    } else if (!sessions_[connection->session].shares) {
      dismissals_.Resume(*connection);
    }
  }
}

void WindDown::Cancel() {
  for (const SlotAndGeneration& client : clients_) {
    if (Connection* const connection = Find(client)) dismissals_.Resume(*connection);
  }
}

}  // namespace skein::shard::partition
