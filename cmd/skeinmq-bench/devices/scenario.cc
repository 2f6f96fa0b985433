#include "cmd/skeinmq-bench/devices/scenario.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cmd/skeinmq-bench/clock.h"
#include "cmd/skeinmq-bench/devices/population.h"
#include "cmd/skeinmq-bench/scenarios.h"

namespace skein::bench::devices {
namespace {

constexpr size_t kNamedDevices = 5;  // in a failure
constexpr uint32_t kSpareDescriptors = 16;

std::atomic<bool> stop_wanted = false;
std::atomic<bool> storm_wanted = false;

void HandleSignal(int number) {
  if (number == SIGUSR1) {
    storm_wanted = true;
  } else if (stop_wanted.exchange(true)) {
    _exit(128 + number);
  }
}

double SecondsSince(uint64_t begin_ns) {
  return static_cast<double>(NowNanos() - begin_ns) / 1e9;
}

// Gives each device one message an interval, evenly spread, until a stamp has no more numbers.
class Schedule {
 public:
  Schedule(uint32_t devices, double interval) : rate_(interval > 0 ? devices / interval : 0) {}

  // How many messages have become due since the last call.
  uint32_t Advance(double seconds) {
    const auto due = static_cast<uint32_t>(
        std::min({double{UINT32_MAX}, issued_ + kMaxAtOnce, seconds * rate_}));
    return due - std::exchange(issued_, due);
  }
  // The messages that the generator was too slow for.
  uint64_t Overdue(double seconds) const {
    return static_cast<uint64_t>(seconds * rate_) - issued_;
  }

 private:
  static constexpr double kMaxAtOnce = 1000;

  double rate_;
  uint32_t issued_ = 0;
};

class Phases {
 public:
  Phases(const Options& options, TlsContext tls)
      : options_(options), population_(options, std::move(tls), outcome_) {}

  Outcome Play() {
    if (Enrol()) {
      Live();
      Check();
    }
    outcome_.enrolled = population_.enrolled().count();
    if (devices_.clean_up && started_ > 0) CleanUp();
    BeginPhase("done");
    outcome_.problems = pool_.problems();
    outcome_.generator_cpu_seconds = OwnCpuSeconds();
    return outcome_;
  }

 private:
  bool Enrol() {
    population_.StartServices();
    if (!Complete("start", [&] { return stop_wanted ? 0 : population_.ServicesNotReady(); }))
      return false;
    const auto under_way = [&] {
      return devices_.offline ? pool_.Count(Task::kDevice)
                              : started_ - population_.enrolled().count();
    };
    const bool ended = Complete("enrol", [&] {
      while (!stop_wanted && started_ < count_ && Admit(under_way()))
        population_.StartDevice(started_++);
      return (stop_wanted ? 0 : count_ - started_) + under_way();
    });
    if (ended && started_ < count_) Fail("the run was stopped while the devices enrolled");
    return ended && started_ == count_;
  }

  void Live() {
    Schedule telemetry(count_, devices_.offline ? 0 : devices_.telemetry_interval);
    Schedule commands(count_, devices_.command_interval);
    bool storm_planned = devices_.storm_at.has_value();
    BeginPhase("live");
    double seconds = 0;
    while (seconds < options_.seconds && !stop_wanted) {
      seconds = std::min(SecondsSince(phase_ns_), options_.seconds);
      if (storm_planned && seconds >= *devices_.storm_at)
        storm_wanted = std::exchange(storm_planned, false);
      if (storm_wanted.exchange(false)) {
        population_.InterruptDevices();
        storm_ns_ = NowNanos();
      }
      for (uint32_t due = telemetry.Advance(seconds); due > 0; --due)
        population_.SendTelemetry();
      for (uint32_t due = commands.Advance(seconds); due > 0; --due)
        population_.SendCommand();
      Turn();
    }
    outcome_.telemetry.skipped += telemetry.Overdue(seconds);
    outcome_.commands.skipped += commands.Overdue(seconds);
    if (seconds < options_.seconds)
      std::fprintf(stderr, "The traffic was stopped early, after %.0f s.\n", seconds);
    EndPhase();
  }

  void Check() {
    Complete("settle", [&] {
      const uint64_t open = pool_.unanswered() + population_.telemetry().totals().missing;
      return devices_.offline
                 ? open
                 : open + population_.online().absent() + population_.commands().totals().missing;
    });
    if (!devices_.no_status) outcome_.statuses_wrong = Audit("statuses", Kind::kStatus);
    if (devices_.offline) Visit();
    // Before the devices stop, which would waive the commands of transient ones.
    CloseBook("telemetry messages", population_.telemetry(), outcome_.telemetry);
    CloseBook("commands", population_.commands(), outcome_.commands);
    pool_.Stop(Task::kDevice);
    if (!devices_.no_status && !devices_.offline)
      outcome_.wills_missing = Audit("wills", Kind::kWill);
    if (outcome_.sessions_lost > 0) Fail(outcome_.sessions_lost, " sessions were lost");
    if (outcome_.misdelivered > 0)
      Fail(outcome_.misdelivered, " messages reached the wrong client");
  }

  // Returns how many devices do not have that retained message.
  uint64_t Audit(const char* phase, Kind expected) {
    population_.ExpectRetained(expected);
    const Roll& confirmed = population_.confirmed();
    Complete(phase, [&] {
      if (confirmed.absent() > 0 && pool_.Count(Task::kAudit) == 0) population_.StartAudit();
      return confirmed.absent();
    });
    pool_.Stop(Task::kAudit);
    if (confirmed.absent() > 0)
      Fail(confirmed.absent(), " retained ", phase, " are wrong or missing",
           Examples([&](uint32_t device) { return !confirmed.Has(device); }));
    return confirmed.absent();
  }

  // A command can still be on its way to a session, so devices that miss one come again.
  void Visit() {
    const Book& commands = population_.commands();
    uint32_t next = 0;
    Complete("visit", [&] {
      if (next == count_ && pool_.Count(Task::kVisit) == 0) next = 0;
      for (; next < count_; ++next) {
        if (population_.visited().Has(next) && !commands.HasMissing(next)) continue;
        if (!Admit(pool_.Count(Task::kVisit))) break;
        pool_.Start(Task::kVisit, next);
      }
      return population_.visited().absent() + commands.totals().missing +
             std::min(pool_.Count(Task::kVisit), 1u);
    });
    pool_.Stop(Task::kVisit);
  }

  void CleanUp() {
    pool_.Stop(Task::kDevice);
    pool_.Stop(Task::kWorker);
    for (uint32_t worker = 0; worker < devices_.workers; ++worker)
      pool_.Start(Task::kRemoveWorker, worker);
    uint32_t next = 0;
    Complete("clean-up", [&] {
      while (next < started_ && Admit(pool_.Count(Task::kRemoveDevice)))
        pool_.Start(Task::kRemoveDevice, next++);
      return started_ - next + pool_.Count(Task::kRemoveDevice) + pool_.Count(Task::kRemoveWorker);
    });
  }

  void CloseBook(const char* what, const Book& book, Flow& flow) {
    flow.totals = book.totals();
    if (flow.totals.sent > 0 && flow.totals.acknowledged == 0)
      Fail("no ", what, " were acknowledged");
    if (flow.totals.missing > 0)
      Fail(flow.totals.missing, " acknowledged ", what, " did not arrive",
           Examples([&](uint32_t device) { return book.HasMissing(device); }));
  }

  // Runs a phase until `step` returns that nothing is left to do. Fails if that number stops
  // falling.
  bool Complete(const char* phase, const std::function<uint64_t()>& step) {
    BeginPhase(phase);
    uint64_t least = UINT64_MAX;
    uint64_t progress_ns = phase_ns_;
    for (left_ = step(); left_ > 0; left_ = step()) {
      if (left_ < least) {
        least = left_;
        progress_ns = NowNanos();
      } else if (SecondsSince(progress_ns) > options_.stall_seconds) {
        Fail("the phase '", phase, "' made no progress for ", options_.stall_seconds, " s, with ",
             left_, " left");
        break;
      }
      Turn();
    }
    EndPhase();
    return std::exchange(left_, 0) == 0;
  }

  // Whether --window and --connect-rate let one more device connect, which the caller then starts.
  bool Admit(uint32_t under_way) {
    if (under_way >= options_.window) return false;
    if (devices_.connect_rate == 0) return true;
    constexpr double kBurstSeconds = 0.1;
    const double now = SecondsSince(begin_ns_);
    if (now < next_admission_) return false;
    next_admission_ = std::max(next_admission_, now - kBurstSeconds) + 1 / devices_.connect_rate;
    return true;
  }

  void Turn() {
    pool_.Turn();
    if (storm_ns_ != 0 && population_.online().absent() == 0)
      outcome_.storm_seconds = SecondsSince(std::exchange(storm_ns_, 0));
    if (SecondsSince(printed_ns_) >= devices_.progress_seconds) PrintProgress();
  }

  void BeginPhase(const char* phase) {
    phase_ = phase;
    phase_ns_ = NowNanos();
    PrintProgress();
  }

  void EndPhase() { outcome_.phase_seconds.emplace_back(phase_, SecondsSince(phase_ns_)); }

  void PrintProgress() {
    printed_ns_ = NowNanos();
    const Totals& telemetry = population_.telemetry().totals();
    const Totals& commands = population_.commands().totals();
    std::string line = absl::StrCat(
        "seconds=", (printed_ns_ - begin_ns_) / kNanosPerSecond, " phase=", phase_,
        " enrolled=", population_.enrolled().count(), " online=", population_.online().count(),
        " reconnects=", outcome_.reconnects, " telemetry=", telemetry.acknowledged,
        " commands=", commands.acknowledged, " unanswered=", pool_.unanswered(),
        " undelivered=", telemetry.missing + commands.missing,
        " sessions_lost=", outcome_.sessions_lost);
    if (left_ > 0) absl::StrAppend(&line, " left=", left_);
    if (!pool_.problems().empty())
      absl::StrAppend(&line, " problems=\"",
                      absl::StrJoin(pool_.problems(), ", ", absl::PairFormatter(": ")), "\"");
    std::fprintf(stderr, "%s\n", line.c_str());
  }

  std::string Examples(const std::function<bool(uint32_t)>& affected) const {
    std::vector<std::string> ids;
    for (uint32_t device = 0; device < count_ && ids.size() < kNamedDevices; ++device) {
      if (affected(device)) ids.push_back(Names(options_).DeviceId(device));
    }
    return ", for example of " + absl::StrJoin(ids, ", ");
  }

  template <typename... Parts>
  void Fail(const Parts&... parts) {
    outcome_.failures.push_back(absl::StrCat(parts...));
  }

  const Options& options_;
  const DeviceOptions& devices_ = options_.devices;
  const uint32_t count_ = devices_.count();
  const uint64_t begin_ns_ = NowNanos();
  Outcome outcome_;
  Population population_;
  ClientPool& pool_ = population_.pool();
  uint32_t started_ = 0;  // devices
  const char* phase_ = "";
  uint64_t left_ = 0;  // to do in this phase
  uint64_t phase_ns_ = 0;
  uint64_t printed_ns_ = 0;
  uint64_t storm_ns_ = 0;      // when the storm began; 0: there is none
  double next_admission_ = 0;  // in seconds of the run
};

absl::Status CheckDescriptors(const Options& options) {
  const DeviceOptions& devices = options.devices;
  const uint32_t connected =
      devices.offline ? std::min(options.window, devices.count()) : devices.count();
  const uint32_t needed = connected + 2 * devices.workers + kSpareDescriptors;
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || needed <= limit.rlim_cur) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("this generator needs ", needed,
                                                   " descriptors and may open ", limit.rlim_cur,
                                                   ": raise the limit, or use more --generators"));
}

}  // namespace

absl::StatusOr<Outcome> Run(const Options& options) {
  if (absl::Status status = CheckDescriptors(options); !status.ok()) return status;
  absl::StatusOr<TlsContext> tls = TlsContext();
  if (!options.ca_file.empty()) tls = MakeTlsContext(options.ca_file, options.tls_groups);
  if (!tls.ok()) return tls.status();
  for (const int number : {SIGUSR1, SIGTERM, SIGINT})
    std::signal(number, HandleSignal);
  return Phases(options, *std::move(tls)).Play();
}

}  // namespace skein::bench::devices
