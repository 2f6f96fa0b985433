// skein_sim: runs simulated clusters until one breaks a promise.
//
//   skein_sim [--seed N] [--runs N] [--seconds N] [--calm N] [--mutation N] [--trace]
//             [--features NAME,... | none]
//   skein_sim --outage [--seed N] [--runs N] [--seconds N] [--fault N] [--flaw N] [--trace]
//   skein_sim --power-cut [--seed N] [--runs N] [--seconds N] [--trace]
//   skein_sim --catalog [--seed N] [--runs N] [--seconds N] [--flaw N] [--trace]
//
// Each seed draws its features (kFeatures), unless --features or --mutation says which are on.
// --nodes N, from 2 to 32, replaces the number of nodes that the seed gives, except with --catalog.
// --seed: of the first run, each later one has the next. --runs or --seconds say when to stop. Exit
// code 1 when a promise was broken; the seed is printed, and the run can be repeated by it.
#include <sys/personality.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "tests/sim/catalog_run.h"
#include "tests/sim/outage.h"
#include "tests/sim/power_cut.h"
#include "tests/sim/world.h"

namespace {

// The order in hash tables depends on addresses: without their randomisation a seed is the same run
// in every process.
void StartAgainWithoutRandomAddresses(char** argv) {
  const int persona = personality(0xFFFFFFFF);
  if (persona < 0 || (persona & ADDR_NO_RANDOMIZE) != 0) return;
  if (personality(static_cast<unsigned long>(persona) | ADDR_NO_RANDOMIZE) < 0) return;
  execv("/proc/self/exe", argv);
}

std::string last_words;  // NOLINT(cppcoreguidelines-avoid-non-const-global-variables): of a signal

// An invariant aborts the process, or its stack overflows; the seed has to come out all the same.
void NameSeedOnAbort(uint64_t seed) {
  last_words = "seed " + std::to_string(seed) + ": crashed\n";
  static std::array<char, 1 << 16> spare;
  const stack_t stack{.ss_sp = spare.data(), .ss_size = spare.size()};
  sigaltstack(&stack, nullptr);
  struct sigaction action = {};
  action.sa_flags = static_cast<int>(SA_ONSTACK | SA_RESETHAND);
  action.sa_handler = [](int) {
    [[maybe_unused]] const ssize_t written = write(1, last_words.data(), last_words.size());
  };
  sigaction(SIGABRT, &action, nullptr);
  sigaction(SIGSEGV, &action, nullptr);
}

// Returns false if a name is unknown.
bool SwitchOn(const std::string& names, skein::sim::WorldOptions* options) {
  for (const std::string& name : std::vector<std::string>(absl::StrSplit(names, ','))) {
    const auto* const feature =
        std::ranges::find(skein::sim::kFeatures, name, &skein::sim::Feature::name);
    if (feature == skein::sim::kFeatures.end()) return names == "none";
    options->*feature->flag = true;
  }
  return true;
}

// Prints the longest wait of a client for each fault and number of nodes.
int RunOutages(skein::sim::OutageOptions options, const std::function<bool(uint64_t done)>& go_on) {
  std::map<skein::sim::Fault, std::map<int, skein::TimeMs>> waits;
  uint64_t done = 0, broken = 0;
  skein::sim::WillCounts wills;
  for (; go_on(done) && broken < 20; ++done, ++options.seed) {
    NameSeedOnAbort(options.seed);
    skein::sim::Outage outage(options);
    const auto wrong = outage.Run();
    wills.Add(outage.books().will_counts());
    skein::TimeMs& longest = waits[outage.fault()][outage.nodes()];
    longest = std::max(longest, outage.longest_wait());
    if (wrong.empty()) continue;
    ++broken;
    std::cout << "seed " << options.seed << ", " << NameOf(outage.fault()) << ", " << outage.nodes()
              << " nodes: " << wrong.size() << " broken promises, the first: " << wrong.front()
              << std::endl;
  }
  for (const auto& [fault, by_nodes] : waits) {
    std::cout << NameOf(fault) << ":";
    for (const auto& [nodes, ms] : by_nodes)
      std::cout << "  " << nodes << " nodes " << ms << " ms";
    std::cout << "\n";
  }
  std::cout << wills.Describe() << "\n";
  std::cout << done << " runs, " << broken << " with a broken promise\n";
  return broken == 0 ? 0 : 1;
}

int RunWorlds(skein::sim::WorldOptions options, bool draws,
              const std::function<bool(uint64_t done)>& go_on) {
  size_t acknowledged = 0, received = 0, done = 0, broken = 0;
  int64_t faults = 0;
  skein::sim::WillCounts wills;
  for (; go_on(done); ++done, ++options.seed) {
    NameSeedOnAbort(options.seed);
    if (draws) options = WithDrawnFeatures(options);
    skein::sim::World world(options);
    const auto wrong = world.Run();
    acknowledged += world.books().acknowledged();
    received += world.books().received();
    faults += world.faults();
    wills.Add(world.books().will_counts());
    if (wrong.empty()) continue;
    ++broken;
    std::cout << "seed " << options.seed << ", " << world.nodes() << " nodes, features "
              << FeaturesOf(options) << ": broken promises\n";
    for (const std::string& text : wrong)
      std::cout << "  " << text << std::endl;
    if (broken >= 10) break;
  }
  std::cout << wills.Describe() << "\n";
  std::cout << done << " runs, " << faults << " faults, " << acknowledged
            << " publishes acknowledged, " << received << " messages received, " << broken
            << " runs with a broken promise\n";
  return broken == 0 ? 0 : 1;
}

int RunPowerCuts(skein::sim::PowerCutOptions options,
                 const std::function<bool(uint64_t done)>& go_on) {
  uint64_t done = 0, broken = 0;
  int64_t behind = 0;
  for (; go_on(done) && broken < 20; ++done, ++options.seed) {
    NameSeedOnAbort(options.seed);
    skein::sim::PowerCut cut(options);
    const auto wrong = cut.Run();
    behind += cut.nodes_behind();
    broken += wrong.empty() ? 0 : 1;
    if (!wrong.empty()) std::cout << "seed " << options.seed << ": " << wrong.front() << std::endl;
  }
  std::cout << done << " runs, " << behind << " nodes had to catch up, " << broken
            << " runs with a broken promise\n";
  return broken == 0 ? 0 : 1;
}

int RunCatalogs(uint64_t seed, skein::sim::CatalogBug bug, bool trace,
                const std::function<bool(uint64_t done)>& go_on) {
  uint64_t done = 0, broken = 0, confirmed = 0;
  for (; go_on(done) && broken < 20; ++done, ++seed) {
    NameSeedOnAbort(seed);
    skein::sim::CatalogRun run(seed, bug, trace);
    const auto wrong = run.Run();
    confirmed += run.confirmed();
    broken += wrong.empty() ? 0 : 1;
    if (!wrong.empty()) std::cout << "seed " << seed << ": " << wrong.front() << std::endl;
  }
  std::cout << done << " runs, " << confirmed << " changes confirmed, " << broken
            << " runs with a broken promise\n";
  return broken == 0 ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  StartAgainWithoutRandomAddresses(argv);
  // A buffer on the heap would move the tables of a run with --trace.
  static std::array<char, BUFSIZ> output;
  std::setvbuf(stdout, output.data(), _IOLBF, output.size());
  skein::sim::WorldOptions options;
  uint64_t runs = 1;
  int64_t seconds = 0;
  bool outage = false, catalog = false, power_cut = false, draws = true;
  auto flaw = skein::sim::Flaw::kNone;
  std::optional<skein::sim::Fault> fault;
  const std::map<std::string, bool*> switches = {{"--trace", &options.trace},
                                                 {"--catalog", &catalog},
                                                 {"--outage", &outage},
                                                 {"--power-cut", &power_cut}};
  for (int i = 1; i < argc; ++i) {
    const std::string option = argv[i];
    if (const auto found = switches.find(option); found != switches.end()) {
      *found->second = true;
      continue;
    }
    if (i + 1 == argc) {
      std::cerr << "skein_sim: " << option << " needs a value, or is unknown\n";
      return 2;
    }
    const uint64_t value = std::strtoull(argv[++i], nullptr, 10);
    if (option == "--seed")
      options.seed = value;
    else if (option == "--features" && SwitchOn(argv[i], &options))
      draws = false;
    else if (option == "--runs")
      runs = value;
    else if (option == "--seconds")
      seconds = static_cast<int64_t>(value);
    else if (option == "--calm" && value > 0)
      options.calm = value;
    else if (option == "--nodes" && value >= 2 && value <= skein::sim::Machines::kPartitions)
      options.nodes = static_cast<skein::shard::NodeNumber>(value);
    else if (option == "--steps")
      options.steps = static_cast<int>(value);
    else if (option == "--mutation" && value <= skein::sim::kMutations)
      options.mutation = static_cast<skein::sim::Mutation>(value);
    else if (option == "--fault" && value < skein::sim::kFaults)
      fault = static_cast<skein::sim::Fault>(value);
    else if (option == "--flaw" && value <= skein::sim::kFlaws)
      flaw = static_cast<skein::sim::Flaw>(value);
    else {
      std::cerr << "skein_sim: unknown: " << option << " " << argv[i] << "\n";
      return 2;
    }
  }
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(seconds);
  const auto go_on = [&](uint64_t done) {
    return seconds > 0 ? std::chrono::steady_clock::now() < end : done < runs;
  };
  if (catalog)
    return RunCatalogs(options.seed, static_cast<skein::sim::CatalogBug>(flaw), options.trace,
                       go_on);
  if (power_cut) return RunPowerCuts({options.seed, options.nodes, false, options.trace}, go_on);
  if (outage) return RunOutages({options.seed, fault, options.nodes, flaw, options.trace}, go_on);
  return RunWorlds(options, draws && options.mutation == skein::sim::Mutation::kNone, go_on);
}
