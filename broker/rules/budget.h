// The work that SQLite may do for one message.
//
// Purpose: one counter bounds time and memory. An instruction of SQLite costs a step, and so do
// kBytesPerStep bytes that it allocates or reads from the message. So the load of the machine does
// not change a result. The thread's CPU time only ends loops whose work is not counted that way.
// Thread: a budget applies to the thread that made it, until it is destroyed.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/status/status.h"

struct sqlite3;

namespace skein::rules {

class Budget {
 public:
  static constexpr size_t kBytesPerStep = 80;
  static constexpr int64_t kMaxCpuMs = 1'000;

  // While it lives, the broker works for a call that PortableSql() has added. The statement does
  // not pay for that, until such calls have cost a second budget.
  class Waiver {
   public:
    Waiver();
    Waiver(const Waiver&) = delete;
    Waiver& operator=(const Waiver&) = delete;
    ~Waiver();

   private:
    const size_t steps_before_;
  };

  // Opens an empty database in memory that obeys budgets. Returns null if that fails.
  static sqlite3* OpenDatabase();
  // Charges this thread's budget, if it has one. Returns false if the budget is exhausted.
  static bool Charge(size_t steps);

  explicit Budget(size_t max_steps);
  Budget(const Budget&) = delete;
  Budget& operator=(const Budget&) = delete;
  ~Budget();

  size_t steps() const { return steps_; }
  // RESOURCE_EXHAUSTED names the limit that was exceeded.
  absl::Status status() const;

 private:
  static int OnProgress(void* /*unused*/);

  const size_t max_steps_;
  size_t steps_ = 0;
  size_t waived_ = 0;
  int64_t first_cpu_ms_ = -1;  // short evaluations never read the clock
  bool timed_out_ = false;
};

}  // namespace skein::rules
