#include "cmd/skeinmqctl/password_prompt.h"

#include <termios.h>
#include <unistd.h>

#include <iostream>

#include "broker/base/typed_text.h"

namespace skein::ctl {
namespace {

// Turns echo off for the object's lifetime, if standard input is a terminal.
class EchoOff {
 public:
  EchoOff() {
    terminal_ = tcgetattr(STDIN_FILENO, &before_) == 0;
    if (!terminal_) return;
    termios now = before_;
    now.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &now);
  }
  ~EchoOff() {
    if (terminal_) tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_);
  }
  bool terminal() const { return terminal_; }

 private:
  termios before_{};
  bool terminal_ = false;
};

}  // namespace

absl::StatusOr<std::string> AskPassword(std::ostream& err) {
  const EchoOff echo_off;
  std::string password;
  std::string again;
  const auto read = [&](const char* prompt, std::string* line) {
    if (echo_off.terminal()) err << prompt << std::flush;
    const bool good = std::getline(std::cin, *line).good() || !line->empty();
    if (echo_off.terminal()) err << "\n";
    return good;
  };
  constexpr char kMissing[] = "no password was given";
  if (!read("Password: ", &password)) return absl::InvalidArgumentError(kMissing);
  if (!echo_off.terminal()) return DecodeSecret(password);  // a pipe on Windows adds CR and a BOM
  if (!read("Again: ", &again)) return absl::InvalidArgumentError(kMissing);
  if (again == password) return password;
  return absl::InvalidArgumentError("the two differ");
}

}  // namespace skein::ctl
