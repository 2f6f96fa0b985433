#include "broker/access/catalog/catalog.h"

#include <future>
#include <memory>

#include "absl/strings/str_cat.h"

namespace skein::catalog {
namespace {

Outcome NotRunningOutcome() {
  return {Outcome::Result::kUnavailable,
          absl::UnavailableError("the node is starting or stopping; ask another node")};
}

}  // namespace

Catalog::Catalog() : name_([](uint32_t number) { return absl::StrCat("#", number); }) {
  AddKind(Kind::kReceipt,
          [](const Change&, const Table&, const Table&) { return absl::OkStatus(); });
}

void Catalog::Wake() {
  asked_.store(true, std::memory_order_relaxed);
  wake_();
}

Table Catalog::table() const {
  const MutexLock lock(mutex_);
  return table_;
}

bool Catalog::IsCurrent() const {
  const MutexLock lock(mutex_);
  return IsCurrentAt(0);
}

TimeMs Catalog::Now() const {
  const MutexLock lock(mutex_);
  return clock_ ? clock_() : 0;
}

bool Catalog::IsCurrentAt(Revision at_least) const {
  return clock_ && clock_() < current_until_.load(std::memory_order_acquire) &&
         table_.revision() >= at_least;
}

void Catalog::Await(Revision at_least, std::function<void(bool)> done) {
  bool current = false;
  {
    const MutexLock lock(mutex_);
    current = IsCurrentAt(at_least);
    if (!current && clock_ && waiters_.size() < kMaxWaiters) {
      waiters_.push_back({at_least, clock_() + kAwaitMs, std::move(done)});
      if (waiters_.size() == 1) Wake();
      return;
    }
  }
  done(current);
}

TimeMs Catalog::AnswerWaiters() {
  std::vector<std::pair<std::function<void(bool)>, bool>> answers;
  TimeMs next = kNever;
  {
    const MutexLock lock(mutex_);
    if (waiters_.empty()) return next;
    const TimeMs now = clock_ ? clock_() : kNever;
    const bool open = IsCurrentAt(0);
    const Revision reached = table_.revision();
    if (!open && now < waiters_.front().until) return waiters_.front().until;
    std::erase_if(waiters_, [&](Waiter& waiter) {
      const bool current = open && reached >= waiter.at_least;
      if (!current && now < waiter.until) return false;
      answers.emplace_back(std::move(waiter.done), current);
      return true;
    });
    if (!waiters_.empty()) next = waiters_.front().until;
  }
  for (const auto& [done, current] : answers)
    done(current);
  return next;
}

void Catalog::Submit(Batch batch, std::function<void(Outcome)> done) {
  if (const size_t bytes = batch.bytes(); bytes > kMaxBatchBytes) {
    return done({Outcome::Result::kRejected,
                 absl::InvalidArgumentError(absl::StrCat("the batch has ", bytes, " bytes (limit ",
                                                         kMaxBatchBytes, "); split it"))});
  }
  Outcome refusal = NotRunningOutcome();
  {
    const MutexLock lock(mutex_);
    if (clock_ && submissions_.size() < kMaxSubmissions) {
      submissions_.push_back({std::move(batch), std::move(done)});
      return Wake();
    }
    if (clock_) refusal.status = absl::UnavailableError("too many concurrent changes; retry");
  }
  done(std::move(refusal));
}

Outcome Catalog::SubmitAndWait(Batch batch) {
  const auto promise = std::make_shared<std::promise<Outcome>>();
  std::future<Outcome> outcome = promise->get_future();
  Submit(std::move(batch), [promise](Outcome given) { promise->set_value(std::move(given)); });
  return outcome.get();
}

void Catalog::Attach(std::function<TimeMs()> clock, std::function<void()> wake) {
  const MutexLock lock(mutex_);
  clock_ = std::move(clock);
  wake_ = std::move(wake);
}

void Catalog::Detach() {
  Attach(nullptr, nullptr);
  SetCurrentUntil(0);
  AnswerWaiters();
  for (const Submission& submission : TakeSubmissions())
    submission.done(NotRunningOutcome());
}

std::vector<Catalog::Submission> Catalog::TakeSubmissions() {
  const MutexLock lock(mutex_);
  asked_.store(false, std::memory_order_relaxed);
  return std::exchange(submissions_, {});
}

void Catalog::Set(const Table& table, bool replaced, std::span<const Write> writes) {
  Table before;  // its pages are freed outside the lock
  {
    const MutexLock lock(mutex_);
    before = std::exchange(table_, table);
    revision_.store(table.revision(), std::memory_order_release);
  }
  for (const auto& watcher : watchers_)
    watcher({before, table, replaced, writes});
}

bool Catalog::WaitFor(Revision at_least) {
  const auto promise = std::make_shared<std::promise<bool>>();
  std::future<bool> current = promise->get_future();
  Await(at_least, [promise](bool reached) { promise->set_value(reached); });
  return current.get();
}

}  // namespace skein::catalog
