// Asking the node that --server names, and saying what went wrong.
//
// Purpose: what all commands that ask a running node share. Thread: called from main. Errors: one
// line on `err`, and an exit code.
#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/net/http_session.h"
#include "cmd/skeinmqctl/selected_tenant.h"

namespace skein::ctl {

// Documented in docs/reference/command-line.md.
enum ExitCode : int {
  kExitOk = 0,
  kExitProblem = 1,  // the store or the node cannot be read, or verify found something
  kExitUsage = 2,    // a wrong command line
  kExitRefused = 3,  // the node says no: 401, 403, 404 or 409
};

inline constexpr int kAskSeconds = 20;
inline constexpr const char* kLocalNode = "http://127.0.0.1:9883";
// The Debian package makes it.
inline constexpr const char* kPackageToken = "/etc/skeinmq/admin-token";

struct ServerOptions {
  std::string url = kLocalNode;
  // Empty: kPackageToken to the node of this machine, if there is one that may be read; else none.
  std::string token_file;
  // PEM, with https. ca_file: empty: what the system trusts. cert_file, key_file: both or none.
  std::string ca_file, cert_file, key_file;
  std::string token = {};  // instead of token_file
  // Not empty: only GET is sent, and any other request fails with this text as FailedPrecondition.
  std::string why_read_only = {};
};

struct HttpRequest {
  std::string method = "GET";
  std::string path;
  std::vector<std::pair<std::string, std::string>> query = {};
  std::string body = {};
  std::string if_match = {};
  int64_t seconds = kAskSeconds;
};

using HttpAnswer = net::HttpReply;

// One request over HTTP or HTTPS, within its seconds. A status that the node answers with is no
// error here.
absl::StatusOr<HttpAnswer> AskServer(ServerOptions server, const HttpRequest& request);

int Fail(const std::string& why, std::ostream& err, ExitCode code = kExitProblem);

// The node that a command asks, and where the command says what it has learned.
struct AskedNode {
  ServerOptions server;
  bool json = false;  // what the node answers, as it is
  std::ostream& out;
  std::ostream& err;
  int code = kExitOk;  // of the command, when something went wrong
  SelectedTenant tenant = {};

  // Nothing: it went wrong. `err` was told why, and `code` is set.
  std::optional<HttpAnswer> Ask(const HttpRequest& request);
  std::optional<nlohmann::ordered_json> AskJson(const HttpRequest& request);
  // PUT, unless the path exists. what: "role 'sensor'".
  std::optional<nlohmann::ordered_json> Create(const std::string& path, const std::string& body,
                                               const std::string& what);
  // GET, for an answer that the command can do without. A failure is not told.
  std::optional<nlohmann::ordered_json> Peek(const std::string& path) const;

  // Returns false, and sets `code`, if the selected tenant cannot have this topic or filter.
  bool CheckTopic(const std::string& own);

  void Warn(const std::string& text) const;
  void Note(const std::string& text) const;

  // These tell what went wrong and return `code`.
  int Fail(const std::string& why, ExitCode how = kExitProblem);
  int Fail(const absl::Status& unsent);  // an error of AskServer()
  int Refuse(const HttpAnswer& answer);  // a status other than 2xx
  int NotUnderstood();

  // Prints `answer` if `json`, else the line `text`. Returns kExitOk.
  int Print(const std::string& answer, const std::string& text);

  // Asks, and prints the answer: as it is if `json`, else as print() does, which returns false for
  // what it does not understand. The exit code.
  int Show(const HttpRequest& request,
           const std::function<bool(const nlohmann::json& answer)>& print);
};

// One segment of a path: a client id may have a slash in it.
std::string EscapeSegment(std::string_view text);

}  // namespace skein::ctl
