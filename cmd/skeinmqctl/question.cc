#include "cmd/skeinmqctl/question.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <iostream>

#include "broker/base/typed_text.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {

void AddYesFlag(CLI::App* command, bool* yes) {
  command->add_flag("-y,--yes", *yes, "Do not ask on a terminal if the filter has a wildcard");
}

// A job in the background would be stopped by its read.
bool IsInteractive() {
  return isatty(STDERR_FILENO) == 1 && tcgetpgrp(STDIN_FILENO) == getpgrp();
}

bool Confirm(AskedNode& node, const std::string& question) {
  node.err << EscapeControls(question) << " [y/N] " << std::flush;
  std::string answer;
  std::getline(std::cin, answer);
  if (ParseBool(WithoutBlanks(answer)).value_or(false)) return true;
  node.Fail("nothing was removed; --yes skips the question");
  return false;
}

}  // namespace skein::ctl
