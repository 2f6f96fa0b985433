// Asking the node that --server names, and saying what went wrong.
//
// Purpose: what all commands that ask a running node share. Thread: called from main. Errors: one
// line on `err`, and an exit code.
#pragma once

#include <functional>
#include <iosfwd>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "cmd/skeinmqctl/http_client.h"

namespace skein::ctl {

// Documented in docs/admin-api.md.
enum ExitCode : int {
  kExitOk = 0,
  kExitProblem = 1,  // the store or the node cannot be read, or verify found something
  kExitUsage = 2,    // a wrong command line
  kExitRefused = 3,  // the node says no: 401, 403, 404 or 409
};

int Fail(const std::string& why, std::ostream& err, ExitCode code = kExitProblem);

// The node that a command asks, and where the command says what it has learned.
struct AskedNode {
  ServerOptions server;
  bool json = false;  // what the node answers, as it is
  std::ostream& out;
  std::ostream& err;
  int code = kExitOk;  // of the command, when something went wrong

  // Nothing: it went wrong. `err` was told why, and `code` is set.
  std::optional<HttpAnswer> Ask(const HttpRequest& request);
  std::optional<nlohmann::ordered_json> AskJson(const HttpRequest& request);

  // These tell what went wrong and return `code`.
  int Fail(const std::string& why, ExitCode how = kExitProblem);
  int Refuse(const HttpAnswer& answer);  // a status other than 2xx
  int NotUnderstood();

  // Asks, and prints the answer: as it is if `json`, else as print() does, which returns false for
  // what it does not understand. The exit code.
  int Show(const HttpRequest& request,
           const std::function<bool(const nlohmann::json& answer)>& print);
};

// One segment of a path: a client id may have a slash in it.
std::string EscapeSegment(std::string_view text);

}  // namespace skein::ctl
