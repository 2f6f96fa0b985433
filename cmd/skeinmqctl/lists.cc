#include "cmd/skeinmqctl/lists.h"

#include <CLI/CLI.hpp>

namespace skein::ctl {

void RowLimit::AddTo(CLI::App* command) {
  auto* const limit =
      AddOption(command, "--limit", "N", &rows, "Show at most N rows (default: 100)")
          ->check(CLI::Range(1, 10'000'000));
  command->add_flag("--all", all, "Show all rows")->excludes(limit);
}

}  // namespace skein::ctl
