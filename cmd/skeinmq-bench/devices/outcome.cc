#include "cmd/skeinmq-bench/devices/outcome.h"

#include <nlohmann/json.hpp>

#include "absl/strings/str_format.h"
#include "cmd/skeinmq-bench/report.h"

namespace skein::bench::devices {
namespace {

void AppendFlow(std::string& out, const char* title, const Flow& flow) {
  const Totals& totals = flow.totals;
  absl::StrAppendFormat(
      &out, "%-17s %u sent, %u acknowledged, %u arrived, %u lost, %u repeated, %u skipped\n", title,
      totals.sent, totals.acknowledged, totals.arrived, totals.missing, totals.repeated,
      flow.skipped);
  AppendLatency(out, "  latency us", flow.latency);
}

nlohmann::ordered_json FlowJson(const Flow& flow) {
  return {{"sent", flow.totals.sent},
          {"acknowledged", flow.totals.acknowledged},
          {"arrived", flow.totals.arrived},
          {"lost", flow.totals.missing},
          {"repeated", flow.totals.repeated},
          {"skipped", flow.skipped},
          {"latency_us", LatencyJson(flow.latency)}};
}

// deploy/load-test.sh counts these lines.
std::string WarningAboutLoad(const Outcome& outcome) {
  const uint64_t skipped = outcome.telemetry.skipped + outcome.commands.skipped;
  const uint64_t due = skipped + outcome.telemetry.totals.sent + outcome.commands.totals.sent;
  if (due == 0) return "WARNING: no message was due, so the run says nothing about messages\n";
  const uint64_t percent = 100 * skipped / due;
  if (percent == 0) return "";
  return absl::StrFormat(
      "WARNING: %u %% of the messages were skipped; without a storm or a fault, the rate is too "
      "high\n",
      percent);
}

}  // namespace

std::string ToTable(const Options& options, const Outcome& outcome) {
  const DeviceOptions& devices = options.devices;
  std::string out = absl::StrFormat("devices: %u of %u, generator %u of %u\n", devices.count(),
                                    devices.total, devices.generator_index, devices.generators);
  for (const auto& [phase, seconds] : outcome.phase_seconds)
    absl::StrAppendFormat(&out, "%-17s %.1f s\n", phase, seconds);
  if (outcome.storm_seconds > 0)
    absl::StrAppendFormat(&out, "storm             %.1f s\n", outcome.storm_seconds);
  AppendFlow(out, "telemetry", outcome.telemetry);
  AppendFlow(out, "commands", outcome.commands);
  absl::StrAppendFormat(&out, "sessions          %u enrolled, %u reconnects, %u lost\n",
                        outcome.enrolled, outcome.reconnects, outcome.sessions_lost);
  for (const auto& [problem, times] : outcome.problems)
    absl::StrAppendFormat(&out, "problem           %u times: %s\n", times, problem);
  absl::StrAppendFormat(&out, "generator CPU     %.1f s\n", outcome.generator_cpu_seconds);
  out += WarningAboutLoad(outcome);
  for (const std::string& failure : outcome.failures)
    out += "FAILED: " + failure + "\n";
  if (outcome.clean()) out += "Nothing acknowledged was lost.\n";
  return out;
}

std::string ToJson(const Options& options, const Outcome& outcome) {
  nlohmann::ordered_json json{
      {"scenario", ScenarioName(options.scenario)},
      {"generator_index", options.devices.generator_index},
      {"devices", options.devices.count()},
      {"enrolled", outcome.enrolled},
      {"telemetry", FlowJson(outcome.telemetry)},
      {"commands", FlowJson(outcome.commands)},
      {"reconnects", outcome.reconnects},
      {"sessions_lost", outcome.sessions_lost},
      {"misdelivered", outcome.misdelivered},
      {"statuses_wrong", outcome.statuses_wrong},
      {"wills_missing", outcome.wills_missing},
      {"storm_seconds", outcome.storm_seconds},
      {"generator_cpu_seconds", outcome.generator_cpu_seconds},
      {"problems", outcome.problems},
      {"failures", outcome.failures},
  };
  for (const auto& [phase, seconds] : outcome.phase_seconds)
    json["phase_seconds"][phase] = seconds;
  return json.dump(2) + "\n";
}

}  // namespace skein::bench::devices
