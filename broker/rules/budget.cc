#include "broker/rules/budget.h"

#include <sqlite3.h>

#include <algorithm>
#include <ctime>

#include "absl/strings/str_cat.h"

namespace skein::rules {
namespace {

constexpr int kStepsPerProgress = 200;

// SQLite has one allocator for the process, and passes it no context.
thread_local Budget* current_budget = nullptr;
sqlite3_mem_methods system_allocator;

bool MayAllocate(int bytes) {
  return Budget::Charge(1 + (static_cast<size_t>(bytes) / Budget::kBytesPerStep));
}

bool InstallAllocator() {
  if (sqlite3_config(SQLITE_CONFIG_GETMALLOC, &system_allocator) != SQLITE_OK) return false;
  sqlite3_mem_methods charging = system_allocator;
  charging.xMalloc = [](int bytes) {
    return MayAllocate(bytes) ? system_allocator.xMalloc(bytes) : nullptr;
  };
  charging.xRealloc = [](void* old, int bytes) {
    return MayAllocate(bytes) ? system_allocator.xRealloc(old, bytes) : nullptr;
  };
  sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);              // it locks for each allocation
  sqlite3_config(SQLITE_CONFIG_PAGECACHE, nullptr, 0, 0);  // each IN list would reserve 20 pages
  return sqlite3_config(SQLITE_CONFIG_MALLOC, &charging) == SQLITE_OK &&
         sqlite3_initialize() == SQLITE_OK;
}

int64_t ThreadCpuMs() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return (time.tv_sec * 1'000) + (time.tv_nsec / 1'000'000);
}

}  // namespace

sqlite3* Budget::OpenDatabase() {
  static const bool installed = InstallAllocator();
  constexpr int kFlags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX;
  sqlite3* database = nullptr;
  if (!installed || sqlite3_open_v2(":memory:", &database, kFlags, nullptr) != SQLITE_OK) {
    sqlite3_close(database);
    return nullptr;
  }
  sqlite3_progress_handler(database, kStepsPerProgress, OnProgress, nullptr);
  return database;
}

Budget::Budget(size_t max_steps) : max_steps_(max_steps) {
  current_budget = this;
}

Budget::~Budget() {
  current_budget = nullptr;
}

Budget::Waiver::Waiver() : steps_before_(current_budget == nullptr ? 0 : current_budget->steps_) {}

Budget::Waiver::~Waiver() {
  constexpr size_t kInstructionsOfCall = 2;
  if (current_budget == nullptr || !Charge(0)) return;  // an exhausted budget stays so
  Budget& budget = *current_budget;
  budget.waived_ = std::min(budget.max_steps_,
                            budget.waived_ + kInstructionsOfCall + budget.steps_ - steps_before_);
}

bool Budget::Charge(size_t steps) {
  if (current_budget == nullptr) return true;
  current_budget->steps_ += steps;
  return current_budget->steps_ <= current_budget->max_steps_ + current_budget->waived_;
}

int Budget::OnProgress(void* /*unused*/) {
  if (current_budget == nullptr) return 0;
  Budget& budget = *current_budget;
  const int64_t cpu_ms = ThreadCpuMs();
  if (budget.first_cpu_ms_ < 0) budget.first_cpu_ms_ = cpu_ms;
  budget.timed_out_ = cpu_ms - budget.first_cpu_ms_ > kMaxCpuMs;
  return Charge(kStepsPerProgress) && !budget.timed_out_ ? 0 : 1;
}

absl::Status Budget::status() const {
  if (steps_ <= max_steps_ + waived_ && !timed_out_) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      timed_out_ ? absl::StrCat("the SQL needs more than ", kMaxCpuMs, " ms")
                 : absl::StrCat("the SQL needs more than ", max_steps_, " steps"));
}

}  // namespace skein::rules
