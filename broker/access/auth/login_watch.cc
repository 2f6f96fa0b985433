#include "broker/access/auth/login_watch.h"

#include <algorithm>
#include <utility>

#include "broker/access/tenants/names.h"

namespace skein::auth {

// Its destructor takes the watch's lock, so no owner may let go of it under that lock.
struct LoginWatch::Entry : WatchedLogin, std::enable_shared_from_this<Entry> {
  ~Entry() {
    MutexLock lock(watch->mutex_);
    watch->schedule_.erase(place);
  }
  TimeMs NextTurn(TimeMs after, TimeMs interval) const {
    return interval == 0 ? kNever : after + interval - ((after + phase) % interval);
  }

  std::shared_ptr<LoginWatch> watch;
  Login login;
  Schedule::iterator place;
  uint32_t phase = 0;
  bool hurried = false;  // since it was last put into a batch, whose answer may thus be too old
};

void LoginWatch::Reschedule(Entry* entry, TimeMs due) {
  Schedule::node_type node = schedule_.extract(entry->place);
  node.key() = due;
  entry->place = schedule_.insert(std::move(node));
}

void LoginWatch::SetInterval(TimeMs interval_ms) {
  {
    MutexLock lock(mutex_);
    if (std::exchange(interval_ms_, interval_ms) == interval_ms) return;
  }
  Hurry({});
}

std::shared_ptr<const WatchedLogin> LoginWatch::Add(Login login, TimeMs asked_at) {
  constexpr uint32_t kGoldenStep = 2'654'435'761;  // spreads successive logins evenly
  auto entry = std::make_shared<Entry>();
  entry->watch = shared_from_this();
  entry->login = std::move(login);
  MutexLock lock(mutex_);
  entry->phase = last_phase_ += kGoldenStep;
  const TimeMs due = asked_at <= hurried_at_ ? asked_at : entry->NextTurn(asked_at, interval_ms_);
  entry->place = schedule_.emplace(due, entry.get());
  return entry;
}

size_t LoginWatch::Hurry(std::string_view user_name) {
  MutexLock lock(mutex_);
  hurried_at_ = clock_();
  // A login has its name without the tenant, so namesakes in other tenants are rechecked too.
  const std::string_view own = tenants::OwnUserName(tenants::TenantOfUser(user_name), user_name);
  std::vector<Entry*> found;
  for (const auto& [due, entry] : schedule_) {
    const std::string& name = entry->login.user_name;
    if (!entry->revoked && (user_name.empty() || name == user_name || name == own))
      found.push_back(entry);
  }
  for (Entry* const entry : found) {
    entry->hurried = true;
    Reschedule(entry, user_name.empty() ? std::min(entry->place->first, hurried_at_) : -1);
  }
  return found.size();
}

LoginWatch::Batch LoginWatch::DueAt(TimeMs now) {
  Batch batch;
  MutexLock lock(mutex_);
  for (const auto& [due, entry] : schedule_) {
    if (due > now || batch.size() == batch_size_) break;
    entry->hurried = false;
    if (auto alive = entry->weak_from_this().lock()) batch.push_back(std::move(alive));
  }
  return batch;
}

bool LoginWatch::Recheck(LoginSource& source, Revocations& revocations, absl::Status* error) {
  const TimeMs asked_at = clock_();
  const Batch batch = DueAt(asked_at);
  const bool full = batch.size() == batch_size_;
  std::vector<std::string> questions;
  for (const auto& entry : batch)
    questions.push_back(entry->login.question);
  const LoginSource::Answers answers =
      batch.empty() ? LoginSource::Answers() : source.AskAgain(questions);
  const bool failed = !batch.empty() && std::ranges::none_of(answers, [](const auto& each) {
    return each.ok() || absl::IsInvalidArgument(each.status());
  });
  batch_size_ = failed ? (batch.size() + 1) / 2 : std::min(batch_size_ * 2, source.largest_batch());

  const TimeMs now = clock_();
  MutexLock lock(mutex_);
  for (size_t i = 0; i < batch.size(); ++i) {
    Entry* const entry = batch[i].get();
    if (!answers[i].ok()) {
      *error = answers[i].status();
      Reschedule(entry,
                 std::min(entry->NextTurn(now, interval_ms_), entry->NextTurn(now, kRetryMs)));
      last_retry_at_ = std::max(last_retry_at_, entry->place->first);
    } else if (*answers[i] != entry->login.fingerprint) {
      // The rest stays due and is asked about again, so a table that is restored spares it.
      if (!revocations.Revoke(entry)) return false;
      ++revoked_;
      Reschedule(entry, kNever);
    } else if (!entry->hurried) {
      Reschedule(entry, entry->NextTurn(asked_at, interval_ms_));
    }
  }
  if (!full && asked_at >= last_retry_at_) caught_up_at_ = asked_at;
  return full && !failed;
}

LoginWatch::Figures LoginWatch::figures() const {
  MutexLock lock(mutex_);
  return {schedule_.size(), revoked_, clock_() - caught_up_at_};
}

}  // namespace skein::auth
