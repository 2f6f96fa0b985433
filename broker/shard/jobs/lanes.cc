#include "broker/shard/jobs/lanes.h"

#include <algorithm>
#include <tuple>

#include "absl/container/inlined_vector.h"
#include "broker/base/check.h"
#include "broker/session/job_labels.h"
#include "broker/session/session.h"
#include "broker/shard/groups/share_picker.h"

namespace skein::shard::jobs {

// --- workers ---

void Lanes::SetWorker(ShardAddress shard, const LaneReport::Worker& report, TimeMs now) {
  Worker& worker = workers_[{shard, report.token}];
  worker.id = {shard, report.token};
  worker.hash = session::Session::HashOf(report.client_id);
  dealt_ &= (worker.report.window == 0) == (report.window == 0);
  if (worker.report.held.empty()) worker.holds_since = now;
  Hold(report.held, 1);
  Hold(worker.report.held, -1);
  worker.report = report;
}

void Lanes::Hold(const std::vector<Lane>& lanes, int by) {
  for (const Lane lane : lanes) {
    if (lane == kAnyLane) {
      holds_of_all_ += by;
      continue;
    }
    State& state = StateOf(lane);
    state.holds += by;
    Review(lane, &state);
  }
}

void Lanes::Deal() {
  if (!std::exchange(dealt_, true)) {
    for (auto& [lane, state] : lanes_) {
      state.declined.clear();
      ChooseWorker(lane, &state);
    }
  }
  std::erase_if(workers_, [](const auto& each) {
    const Worker& worker = each.second;
    return worker.report.gone && worker.report.window == 0 && worker.out == 0;
  });
}

void Lanes::ChooseWorker(Lane lane, State* state) {
  state->worker = nullptr;
  for (auto& [id, worker] : workers_) {
    if (worker.report.window == 0 || std::ranges::count(state->declined, id) > 0) continue;
    if (state->worker == nullptr ||
        groups::Worth(lane, worker.hash) > groups::Worth(lane, state->worker->hash))
      state->worker = &worker;
  }
  Review(lane, state);
}

void Lanes::RetryDeclined() {
  for (auto& [lane, state] : lanes_) {
    if (state.worker != nullptr || state.declined.empty()) continue;
    state.declined.clear();
    ChooseWorker(lane, &state);
  }
}

bool Lanes::HasWorkerOn(NodeNumber node) const {
  return std::ranges::any_of(workers_,
                             [node](const auto& each) { return each.first.shard.node() == node; });
}

Lanes::State& Lanes::StateOf(Lane lane) {
  const auto [found, added] = lanes_.try_emplace(lane);
  if (added) ChooseWorker(lane, &found->second);
  return found->second;
}

void Lanes::Review(Lane lane, State* state) {
  if (state->listed_in != nullptr) state->listed_in->erase({state->listed_at, lane});
  state->listed_in = nullptr;
  Worker* const worker = state->worker;
  if (worker == nullptr || state->holds > 0) return;
  if (state->out > 0 && (state->holder != worker || state->stopped)) return;
  if (state->waiting.empty()) {
    if (state->unread == 0) return;
    state->listed_in = &worker->starving;
    state->listed_at = state->unread;
  } else {
    const Job& next = jobs_.at(*state->waiting.begin());
    if (state->out > 0 && next.qos != state->qos) return;
    state->listed_in = &worker->ready;
    state->listed_at = next.entry.sequence;
  }
  state->listed_in->emplace(state->listed_at, lane);
}

// --- reading ---

std::optional<uint64_t> Lanes::NextRead(uint64_t last) {
  if (holds_of_all_ > 0) return std::nullopt;
  const bool spare = waiting_bytes_ < kMostBytes / 2 && !shrunk_;
  absl::InlinedVector<uint64_t, 8> wanted;
  bool wants_new = false;
  for (const auto& [id, worker] : workers_) {
    if (worker.report.window == 0) continue;
    const bool idle = worker.has_room() && worker.ready.empty();
    if (!worker.starving.empty() && (spare || worker.has_room()))
      wanted.push_back(worker.starving.begin()->first);
    wants_new |= idle || (spare && waiting_ < kBufferedJobs / 8);
  }
  if (wants_new && frontier_ <= last) wanted.push_back(frontier_);
  if (wanted.empty()) return std::nullopt;
  return wanted[reads_++ % wanted.size()];
}

// A lane takes all of its jobs in a page, or none.
void Lanes::OnPage(uint64_t from, uint64_t next, std::vector<Job> jobs) {
  SKEIN_CHECK(from <= frontier_);
  const TimeMs newest = jobs.empty() ? 0 : jobs.back().entry.message->received_at();
  for (auto& [lane, state] : lanes_) {
    state.takes_page = state.waiting.size() * lanes_.size() < kBufferedJobs &&
                       (state.unread == 0 || from <= state.unread);
  }
  for (Job& job : jobs) {
    const uint64_t sequence = job.entry.sequence;
    State& state = StateOf(job.lane);
    if (sequence < (state.unread == 0 ? frontier_ : state.unread)) continue;
    if (state.takes_page) {
      const auto [found, added] = jobs_.try_emplace(sequence, std::move(job));
      if (added) Buffer(&found->second, &state);
    } else if (state.unread == 0) {
      state.unread = sequence;
      state.unread_since = job.entry.message->received_at();
    }
  }
  for (auto& [lane, state] : lanes_) {
    if (state.takes_page && state.unread != 0 && state.unread < next) {
      state.unread = next < frontier_ ? next : 0;
      state.unread_since = std::max(state.unread_since, newest);
    }
    Review(lane, &state);
  }
  frontier_ = std::max(frontier_, next);
}

void Lanes::Shrink() {
  if (waiting_bytes_ <= kMostBytes) return;
  shrunk_ = true;
  std::vector<std::pair<uint64_t, Lane>> by_use;
  for (const auto& [lane, state] : lanes_) {
    if (!state.waiting.empty()) by_use.emplace_back(state.used, lane);
  }
  std::ranges::sort(by_use);
  for (const auto& [used, lane] : by_use) {
    if (waiting_bytes_ <= kMostBytes / 4 * 3) return;
    State& state = lanes_.at(lane);
    state.unread = *state.waiting.begin();
    state.unread_since = jobs_.at(state.unread).entry.message->received_at();
    while (!state.waiting.empty()) {
      const auto job = jobs_.find(*state.waiting.begin());
      Unbuffer(job->second, &state);
      jobs_.erase(job);
    }
    Review(lane, &state);
  }
}

uint64_t Lanes::FirstUnread() const {
  uint64_t first = frontier_;
  for (const auto& [lane, state] : lanes_) {
    if (state.unread != 0) first = std::min(first, state.unread);
  }
  return first;
}

TimeMs Lanes::WaitingSince() const {
  TimeMs since = kNever;
  for (const auto& [lane, state] : lanes_) {
    if (!state.waiting.empty()) {
      since = std::min(since, jobs_.at(*state.waiting.begin()).entry.message->received_at());
    } else if (state.unread != 0) {
      since = std::min(since, state.unread_since);
    }
  }
  return since;
}

// --- jobs ---

Lanes::Job* Lanes::Find(uint64_t sequence) {
  const auto found = jobs_.find(sequence);
  return found == jobs_.end() ? nullptr : &found->second;
}

void Lanes::Buffer(Job* job, State* state) {
  state->waiting.insert(job->entry.sequence);
  state->used = ++uses_;
  ++waiting_;
  waiting_bytes_ += job->entry.cost;
}

void Lanes::Unbuffer(const Job& job, State* state) {
  state->waiting.erase(job.entry.sequence);
  --waiting_;
  waiting_bytes_ -= job.entry.cost;
}

void Lanes::ForEachLendable(absl::FunctionRef<void(Job*, WorkerId)> visit) {
  if (holds_of_all_ > 0) return;
  for (auto& [id, worker] : workers_) {
    while (worker.has_room() && !worker.ready.empty())
      visit(&jobs_.at(worker.ready.begin()->first), id);
  }
}

bool Lanes::Lend(Job* job, TimeMs now) {
  State& state = lanes_.at(job->lane);
  Unbuffer(*job, &state);
  state.used = ++uses_;
  shrunk_ = false;
  state.holder = state.worker;
  state.qos = job->qos;
  state.stopped = session::IsRetried(*job->entry.message);
  ++state.out;
  ++state.holder->out;
  state.holder->out_bytes += job->entry.cost;
  job->lent_to = state.holder->id;
  job->lent_at = now;
  Review(job->lane, &state);
  return state.out == 1;
}

void Lanes::EndLoan(Job* job, State* state) {
  job->lent_to.reset();
  --state->holder->out;
  state->holder->out_bytes -= job->entry.cost;
  if (--state->out == 0) state->holder = nullptr;
}

void Lanes::Return(Job* job, bool declined) {
  const Lane lane = job->lane;
  State& state = lanes_.at(lane);
  if (declined) {
    if (std::exchange(state.declined_job, job->entry.sequence) != job->entry.sequence)
      state.declined.clear();
    state.declined.push_back(state.holder->id);
  }
  EndLoan(job, &state);
  state.stopped = true;
  if (job->stored && (state.unread == 0 || job->entry.sequence < state.unread)) {
    Buffer(job, &state);
  } else {
    jobs_.erase(uint64_t{job->entry.sequence});
  }
  declined ? ChooseWorker(lane, &state) : Review(lane, &state);
}

void Lanes::Remove(Job* job) {
  const Lane lane = job->lane;
  State& state = lanes_.at(lane);
  job->lent_to ? EndLoan(job, &state) : Unbuffer(*job, &state);
  const bool was_stuck = state.worker == nullptr && job->entry.sequence == state.declined_job;
  jobs_.erase(uint64_t{job->entry.sequence});
  if (was_stuck) state.declined.clear();
  was_stuck ? ChooseWorker(lane, &state) : Review(lane, &state);
}

void Lanes::KeepOnlyLent(absl::FunctionRef<void(Job*)> renumber) {
  frontier_ = 1;
  for (auto& [sequence, job] : std::exchange(jobs_, {})) {
    State& state = lanes_.at(job.lane);
    if (!job.lent_to) {
      Unbuffer(job, &state);
      continue;
    }
    state.holder->out_bytes -= job.entry.cost;
    renumber(&job);
    state.holder->out_bytes += job.entry.cost;
    frontier_ = job.entry.sequence + 1;
    jobs_.emplace(frontier_ - 1, std::move(job));
  }
  for (auto& [lane, state] : lanes_) {
    state.unread = 0;
    Review(lane, &state);
  }
}

// --- for operators and tests ---

std::optional<HoldUp> Lanes::HoldUpOf(Lane lane, const State& state, const Job* oldest_out,
                                      const std::map<WorkerId, const Job*>& oldest_of) const {
  const auto by_job = [this](HoldUp::Cause cause, const Job& job) {
    return HoldUp{cause, workers_.at(*job.lent_to).report.client_id, job.entry.message,
                  job.lent_at};
  };
  if (state.holds + holds_of_all_ > 0) {
    for (const auto& [id, worker] : workers_) {
      if (std::ranges::count(worker.report.held, state.holds > 0 ? lane : kAnyLane) > 0)
        return {{HoldUp::Cause::kUnfinished, worker.report.client_id, {}, worker.holds_since}};
    }
  }
  if (oldest_out != nullptr && state.listed_in == nullptr) {
    const bool retried = session::IsRetried(*oldest_out->entry.message);
    return by_job(retried ? HoldUp::Cause::kRetry : HoldUp::Cause::kUnfinished, *oldest_out);
  }
  if (state.worker != nullptr && !state.worker->has_room())
    return by_job(HoldUp::Cause::kWindowFull, *oldest_of.at(state.worker->id));
  if (state.worker != nullptr || state.declined.empty() || state.waiting.empty())
    return std::nullopt;
  const mqtt::MessagePtr& job = jobs_.at(*state.waiting.begin()).entry.message;
  return {{HoldUp::Cause::kNoWorker, {}, job, job->received_at()}};
}

std::vector<HoldUp> Lanes::HoldUps() const {
  std::map<Lane, const Job*> oldest_in;
  std::map<WorkerId, const Job*> oldest_of;
  for (const auto& [sequence, job] : jobs_) {
    if (!job.lent_to) continue;
    oldest_in.emplace(job.lane, &job);
    oldest_of.emplace(*job.lent_to, &job);
  }
  std::vector<HoldUp> all;
  for (const auto& [lane, state] : lanes_) {
    if (state.waiting.empty() && state.unread == 0) continue;
    const std::optional<HoldUp> one = HoldUpOf(lane, state, oldest_in[lane], oldest_of);
    if (!one) continue;
    auto known = std::ranges::find_if(all, [&one](const HoldUp& each) {
      return std::tie(each.cause, each.worker) == std::tie(one->cause, one->worker);
    });
    if (known == all.end()) known = all.insert(all.end(), *one);
    if (one->since < known->since)
      std::tie(known->job, known->since) = std::tie(one->job, one->since);
    ++known->lanes;
  }
  return all;
}

void Lanes::CheckInvariants() const {
  std::map<Lane, uint32_t> out;
  size_t waiting = 0;
  for (const auto& [sequence, job] : jobs_) {
    const State& state = lanes_.at(job.lane);
    SKEIN_CHECK(state.waiting.contains(sequence) == !job.lent_to);
    if (job.lent_to) {
      ++out[job.lane];
      SKEIN_CHECK(state.holder != nullptr && state.holder->id == *job.lent_to)
          << "a lane has jobs out with two workers";
    } else {
      ++waiting;
      SKEIN_CHECK(job.stored && sequence < (state.unread == 0 ? frontier_ : state.unread));
    }
  }
  SKEIN_CHECK(waiting == waiting_);
  for (const auto& [lane, state] : lanes_)
    SKEIN_CHECK(state.out == out[lane]);
}

}  // namespace skein::shard::jobs
