#include "broker/shard/jobs/job_taker.h"

#include <algorithm>
#include <string>

namespace skein::shard::jobs {

using session::Session;

bool JobTaker::MayTake(const groups::Backlog& backlog) const {
  const Session& session = owners_.SessionOf(backlog);
  // The members of a node that stops are about to return on another one.
  return ended_.begun() && cluster_.Serves(session.key) &&
         !(session.recorded() && ended_.IsHeld(session.key.partition)) &&
         (!connections_.draining || session.of_queue());
}

bool JobTaker::HasUnsearchedMemory(const groups::Backlog& backlog) const {
  const Session& session = owners_.SessionOf(backlog);
  return backlog.state != groups::Backlog::State::kMoving &&
         session.waiting_messages() > session.stored.messages &&
         backlog.searched_at != session.stored.cursor.next();
}

bool JobTaker::HasJobs(groups::Backlog* backlog, const Demand& demand) const {
  const Session& session = owners_.SessionOf(*backlog);
  const bool suspects = HasSuspects(backlog);
  return (suspects && demand.suspects > 0) || HasUnsearchedMemory(*backlog) ||
         backlog->jobs.Front(session) != nullptr || backlog->jobs.Left(session) > 0;
}

bool JobTaker::Take(groups::Backlog* backlog, const Demand& demand) {
  backlog->pulled_at = env_.now;
  if (TakeFromMemory(backlog, demand) || TakeFromPage(backlog, demand)) return true;
  const Session& session = owners_.SessionOf(*backlog);
  const bool with_sent = !session.connected() || backlog->state == groups::Backlog::State::kMoving;
  session::QueueCursor* const cursor =
      backlog->jobs.BeginRead(session, {backlog->group, with_sent, env_.now});
  if (cursor != nullptr && pages_.free_reads > 0)
    pages_.Read(session, session.stored.last_lsn, cursor, backlog);
  return false;
}

void JobTaker::TakePages() {
  while (auto read = pages_.Take())
    OnPage(read->purpose, &read->page);
}

void JobTaker::OnPage(groups::Backlog* backlog, CursorPage* page) {
  const Session& session = owners_.SessionOf(*backlog);
  backlog->jobs.OnPage(session, page);
  owners_.Touch(backlog->group.text());
  if (!backlog->jobs.at_most_gaps()) return;
  env_.Log(LogLevel::kWarn, "group.jobs_held",
           {{"client_id", session.client_id()},
            {"group", backlog->group.text()},
            {"text", "further jobs wait until the session's other messages are consumed"}});
}

bool JobTaker::TakeFromMemory(groups::Backlog* backlog, const Demand& demand) {
  if (!HasUnsearchedMemory(*backlog)) return false;
  Session& session = owners_.SessionOf(*backlog);
  const std::vector<session::Delivery> jobs =
      session.outbound().TakeWaiting(backlog->group.text(), demand.jobs);
  if (jobs.size() < demand.jobs) backlog->searched_at = session.stored.cursor.next();
  if (!jobs.empty()) Send(backlog, jobs, demand);
  return !jobs.empty();
}

// A worker that asks gets either suspects or other jobs.
bool JobTaker::TakeFromPage(groups::Backlog* backlog, const Demand& demand) {
  Session& session = owners_.SessionOf(*backlog);
  groups::JobReader& reader = backlog->jobs;
  const bool suspects = demand.suspects > 0 && reader.HasSuspect(session);
  std::vector<session::StoredDelivery> jobs;
  uint64_t bytes = 0;
  while (jobs.size() < (suspects ? demand.suspects : demand.jobs) &&
         bytes < EndedSessions::kPageBytes &&
         (suspects ? reader.HasSuspect(session) : reader.Front(session) != nullptr))
    bytes += jobs.emplace_back(suspects ? reader.PopSuspect(&session) : reader.Pop(&session)).cost;
  // While a suspect waits, new jobs must pass the queue, or they would keep every worker busy.
  if (reader.Front(session) == nullptr && !reader.HasSuspect(session))
    backlog->drained_at = std::max(backlog->drained_at, reader.saw_end_at());
  if (!jobs.empty()) Send(backlog, jobs, demand);
  return !jobs.empty();
}

template <class Jobs>
void JobTaker::Send(groups::Backlog* backlog, const Jobs& jobs, const Demand& demand) {
  Session& session = owners_.SessionOf(*backlog);
  const bool left = backlog->state == groups::Backlog::State::kLeft;
  if (left || backlog->state == groups::Backlog::State::kLagging) {
    env_.stats.jobs_reclaimed.Add(jobs.size());
    for (size_t i = 0; tracing_.on() && i < jobs.size(); ++i) {
      tracing_.Note(trace::Step::kQueued, session, *jobs[i].message,
                    "returns to " + std::string(backlog->group.text()) +
                        (left ? ": the member has unsubscribed" : ": the member lags"));
    }
  }
  ++backlog->in_transit;
  const auto done = [this, token = session.token(), group = backlog->group] {
    groups::Backlog* const source = owners_.Find(token, group.text());
    if (source != nullptr && source->in_transit > 0) --source->in_transit;
    owners_.Touch(group.text());
  };
  ended_.Adopt(&session, jobs,
               {std::vector(demand.requester ? 1 : 0, demand), backlog->move, done});
  deliverer_.Pump(session);
}

}  // namespace skein::shard::jobs
