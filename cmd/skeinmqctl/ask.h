// Asking the node that --server names, and saying what went wrong.
//
// Purpose: what all commands that ask a running node share. Thread: called from main. Errors: one
// line on `err`, and an exit code.
#pragma once

#include <cstdint>
#include <functional>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/operations/common.h"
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

using HttpAnswer = net::HttpReply;

// Carries a request to a node. A status that the node answers with is no error.
using Transport = std::function<absl::StatusOr<HttpAnswer>(const net::HttpCall& call)>;
absl::StatusOr<HttpAnswer> AskOverHttp(const net::HttpCall& call);

struct ServerOptions {
  std::string url = kLocalNode;
  // Empty: kPackageToken to the node of this machine, if there is one that may be read; else none.
  std::string token_file;
  // PEM, with https. ca_file: empty: what the system trusts. cert_file, key_file: both or none.
  std::string ca_file, cert_file, key_file;
  std::string token = {};  // instead of token_file
  // Not empty: only GET is sent, and any other request fails with this text as FailedPrecondition.
  std::string why_read_only = {};
  Transport transport = AskOverHttp;
};

struct HttpRequest {
  std::string method = "GET";
  std::string path;
  std::vector<std::pair<std::string, std::string>> query = {};
  std::string body = {};
  std::string if_match = {};
  int64_t seconds = kAskSeconds;
};

HttpRequest HttpRequestOf(admin::Request request, std::string if_match, int64_t seconds);

// A request for the operation Op.
template <class Op>
struct Question {
  typename Op::Parameters parameters = {};
  typename Op::Body body = {};
  std::string if_match = {};
  int64_t seconds = kAskSeconds;

  HttpRequest ToHttp() const {
    return HttpRequestOf(ops::RequestOf<Op>(parameters, body), if_match, seconds);
  }
};

// A node's answer, and what it was read from.
template <class T>
struct Answered : T {
  HttpAnswer http;
};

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
  template <class Op>
  std::optional<Answered<typename Op::Answer>> Ask(const Question<Op>& question = {}) {
    std::optional<HttpAnswer> answer = Ask(question.ToHttp());
    if (!answer) return std::nullopt;
    auto value = ops::Decode<typename Op::Answer>(answer->body);
    if (value.ok()) return {{*std::move(value), *std::move(answer)}};
    NotUnderstood(value.status());
    return std::nullopt;
  }
  // For a command that handles refusals itself. Nothing is told.
  template <class Op>
  absl::StatusOr<HttpAnswer> Try(const Question<Op>& question = {}) const {
    return AskServer(server, question.ToHttp());
  }
  // For an answer that the command can do without. A failure is not told.
  template <class Op>
  std::optional<typename Op::Answer> Peek(const Question<Op>& question = {}) const {
    const absl::StatusOr<HttpAnswer> answer = Try(question);
    if (!answer.ok() || answer->status != 200) return std::nullopt;
    auto value = ops::Decode<typename Op::Answer>(answer->body);
    return value.ok() ? std::optional(*std::move(value)) : std::nullopt;
  }
  // Asks, and prints the answer: as it is if `json`, else by print(answer). Returns the exit code.
  template <class Op>
  int Show(const Question<Op>& question, auto print) {
    const auto answer = Ask(question);
    if (!answer) return code;
    if (json) return Print(answer->http.body, {});
    print(static_cast<const typename Op::Answer&>(*answer));
    return kExitOk;
  }
  // The same for an operation that has no more to say than the line `done`.
  template <class Op>
  int Do(const Question<Op>& question, const std::string& done) {
    const auto answer = Ask(question);
    return answer ? Print(answer->http.body, done) : code;
  }

  std::optional<HttpAnswer> Ask(const HttpRequest& request);

  // Returns false, and sets `code`, if the selected tenant cannot have this topic or filter.
  bool CheckTopic(const std::string& own);

  void Warn(const std::string& text) const;
  void Note(const std::string& text) const;
  void TellSilent(const std::vector<std::string>& nodes) const;

  // These tell what went wrong and return `code`.
  int Fail(const std::string& why, ExitCode how = kExitProblem);
  int Fail(const absl::Status& unsent);  // an error of AskServer()
  int Refuse(const HttpAnswer& answer);  // a status other than 2xx
  int NotUnderstood();
  int NotUnderstood(const absl::Status& why);

  // Prints `answer` if `json`, else the line `text`. Returns kExitOk.
  int Print(const std::string& answer, const std::string& text);
};

using ops::EscapeSegment;

}  // namespace skein::ctl
