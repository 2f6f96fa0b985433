// The result of one generator's `devices` run, as a table for people and as JSON for scripts.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cmd/skeinmq-bench/devices/books.h"
#include "cmd/skeinmq-bench/histogram.h"
#include "cmd/skeinmq-bench/options.h"

namespace skein::bench::devices {

struct Flow {
  Totals totals;
  uint64_t skipped = 0;  // were due, but a client was offline or had too many messages unanswered
  Histogram latency;     // from the publish to the first arrival
};

struct Outcome {
  Flow telemetry;
  Flow commands;
  uint64_t enrolled = 0;
  uint64_t reconnects = 0;
  uint64_t sessions_lost = 0;
  uint64_t misdelivered = 0;
  uint64_t statuses_wrong = 0;
  uint64_t wills_missing = 0;
  double storm_seconds = 0;  // of the last storm, until all devices were back
  double generator_cpu_seconds = 0;
  std::vector<std::pair<std::string, double>> phase_seconds;
  std::map<std::string, uint64_t> problems;  // see ClientPool; they do not fail the run
  std::vector<std::string> failures;

  bool clean() const { return failures.empty(); }
};

std::string ToTable(const Options& options, const Outcome& outcome);
std::string ToJson(const Options& options, const Outcome& outcome);

}  // namespace skein::bench::devices
