#include "broker/shard/inspect/dead_letter_sweeps.h"

#include <algorithm>

#include "broker/access/tenants/registry.h"
#include "broker/shard/queues/portions.h"

namespace skein::shard::inspect {

void DeadLetterSweeps::Begin(SessionRef letters, const std::string& tenant) {
  using Walk = jobs::QueueWalk;
  std::erase_if(sweeps_, [this](const auto& each) {
    const Sweep& old = each.second;
    return old.walk.state != Walk::State::kReading && env_.now > old.used_at + kKeepMs;
  });
  const session::Session* const session = sessions_.Find(letters);
  if (session == nullptr || !cluster_.Serves(session->key)) return;
  Sweep& sweep = sweeps_[{letters.token, tenant}];
  sweep.used_at = env_.now;
  if (sweep.walk.state == Walk::State::kReading) return;
  sweep.skipped = false;
  sweep.walk.Reset(*session, std::max(sweep.clean_below, jobs::FirstQueued(*session)),
                   session->last_sequence());
  sweep.walk.visit = [this, &sweep, tenant](session::Session* from, const auto& letter) {
    if (letter.message && env_.ports.tenants->IsAbout(queues::OwnersTopic(*letter.message), tenant))
      sweep.skipped |= !End(from, letter);
    if (!sweep.skipped) sweep.clean_below = letter.sequence + 1;
    return Walk::Step::kNext;
  };
  walker_.Resume(&sweep.walk);
}

DeadLetterSweeps::State DeadLetterSweeps::StateOf(SessionRef letters,
                                                  const std::string& tenant) const {
  using Walked = jobs::QueueWalk::State;
  const auto found = sweeps_.find({letters.token, tenant});
  if (found == sweeps_.end() || sessions_.Find(letters) == nullptr) return State::kLeft;
  const Sweep& sweep = found->second;
  if (sweep.walk.state == Walked::kReading) return State::kReading;
  return sweep.walk.state == Walked::kFinished && !sweep.skipped ? State::kClean : State::kLeft;
}

bool DeadLetterSweeps::End(session::Session* letters, const session::StoredDelivery& letter) {
  // Without a receipt: the message has had its last one.
  const queues::Fate fate{.kind = queues::Fate::Kind::kDropped,
                          .reason = DropReason::kSessionEnded};
  if (stored_.EndIfWaiting(letters, letter, fate)) return true;
  if (letters->connected()) return false;
  if (letter.packet_id != 0) stored_.EndSent(letters, letter, fate);
  return true;
}

}  // namespace skein::shard::inspect
