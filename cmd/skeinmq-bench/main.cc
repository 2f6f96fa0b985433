// skeinmq-bench: load on an MQTT broker, and what it costs the broker.

#include <sys/resource.h>

#include <csignal>
#include <cstdio>

#include "cmd/skeinmq-bench/demo_scenario.h"
#include "cmd/skeinmq-bench/devices/scenario.h"
#include "cmd/skeinmq-bench/options.h"
#include "cmd/skeinmq-bench/report.h"
#include "cmd/skeinmq-bench/scenarios.h"

namespace {

enum ExitCode { kFine = 0, kFailed = 1 };

// Each connection is a descriptor.
void RaiseDescriptorLimit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

template <typename Result>
ExitCode Print(const skein::bench::Options& options, const absl::StatusOr<Result>& report) {
  if (!report.ok()) {
    std::fprintf(stderr, "skeinmq-bench: %s\n", std::string(report.status().message()).c_str());
    return kFailed;
  }
  const std::string text = options.json ? ToJson(options, *report) : ToTable(options, *report);
  std::fputs(text.c_str(), stdout);
  return report->clean() ? kFine : kFailed;
}

}  // namespace

int main(int argc, char** argv) {
  using namespace skein::bench;
  Options options;
  if (const std::optional<int> code = ParseOptions(argc, argv, &options)) return *code;
  RaiseDescriptorLimit();
  std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes without MSG_NOSIGNAL
  if (options.scenario == Scenario::kDemo) demo::Run(options);
  if (options.scenario == Scenario::kDevices) return Print(options, devices::Run(options));
  return Print(options,
               options.scenario == Scenario::kConnect ? RunIdle(options) : RunTraffic(options));
}
