#include "cmd/skeinmqctl/ask.h"

#include <unistd.h>

#include <ostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/admin/sign_in/token.h"
#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {
namespace {

std::string UrlOf(const std::string& server, const HttpRequest& request) {
  std::string url = server;
  while (url.ends_with('/'))
    url.pop_back();
  url += request.path;
  char mark = '?';
  for (const auto& [name, value] : request.query) {
    url += mark + name + "=" + EscapeSegment(value);
    mark = '&';
  }
  return url;
}

}  // namespace

absl::StatusOr<HttpAnswer> AskOverHttp(const net::HttpCall& call) {
  return net::HttpSession().Perform(call);
}

HttpRequest HttpRequestOf(admin::Request request, std::string if_match, int64_t seconds) {
  return {std::move(request.method),
          std::move(request.path),
          {request.query.begin(), request.query.end()},
          std::move(request.body),
          std::move(if_match),
          seconds};
}

absl::StatusOr<HttpAnswer> AskServer(ServerOptions server, const HttpRequest& request) {
  if (request.method != "GET" && !server.why_read_only.empty())
    return absl::FailedPreconditionError(server.why_read_only);
  // Nobody else is shown it unasked.
  if (server.token.empty() && server.token_file.empty() && server.url == kLocalNode &&
      access(kPackageToken, R_OK) == 0)
    server.token_file = kPackageToken;
  net::HttpCall call;
  call.method = request.method;
  call.url = UrlOf(server.url, request);
  call.body = request.body;
  call.headers = {"Content-Type: application/json"};
  if (!server.token_file.empty()) {
    const absl::StatusOr<std::string> token = admin::ReadToken(server.token_file);
    if (!token.ok()) return token.status();
    server.token = *token;
  }
  if (!server.token.empty()) call.headers.push_back("Authorization: Bearer " + server.token);
  if (!request.if_match.empty()) call.headers.push_back("If-Match: " + request.if_match);
  call.ca_file = server.ca_file;
  call.cert_file = server.cert_file;
  call.key_file = server.key_file;
  for (const char* const here : {"//127.0.0.1", "//localhost", "//[::1]"})
    call.direct |= server.url.find(here) != std::string::npos;
  call.total_ms = request.seconds * 1'000;
  absl::StatusOr<HttpAnswer> answer = server.transport(call);
  if (answer.ok()) return answer;
  const char* const hint = absl::IsNotFound(answer.status())
                               ? "; is skeinmqd running there, with admin.listen on that address?"
                               : "";
  return absl::UnavailableError(
      absl::StrCat("cannot ask ", server.url, ": ", answer.status().message(), hint));
}

int Fail(const std::string& why, std::ostream& err, ExitCode code) {
  err << "skeinmqctl: " << EscapeControlsInLines(why) << "\n";
  return code;
}

int AskedNode::Fail(const std::string& why, ExitCode how) {
  return code = ctl::Fail(why, err, how);
}

int AskedNode::Fail(const absl::Status& unsent) {
  return Fail(std::string(unsent.message()),
              absl::IsFailedPrecondition(unsent) ? kExitUsage : kExitProblem);
}

int AskedNode::Refuse(const HttpAnswer& answer) {
  const absl::StatusOr<ops::Error> body = ops::Decode<ops::Error>(answer.body);
  std::string why = body.ok() ? body->error : "status " + std::to_string(answer.status);
  if (tenant && absl::StrReplaceAll({{"client '" + tenant.IdPrefix(), "client '"}}, &why) > 0)
    why = absl::StrCat("tenant '", *tenant.name, "': ", why);
  if (answer.status == 401) {
    const char* const otherwise = server.token.empty() ? "--token-file" : "SKEINMQCTL_TOKEN";
    why += " (" + (server.token_file.empty() ? otherwise : server.token_file) + ")";
  }
  // A node that is built without the dashboard asks for a token first.
  if ((answer.status == 404 || answer.status == 401) &&
      server.url.find("/dashboard", server.url.find("//") + 2) != std::string::npos)
    why += "; give the node's address without /dashboard/";
  const bool refused = answer.status >= 400 && answer.status < 500;
  return Fail(server.url + ": " + why, refused ? kExitRefused : kExitProblem);
}

int AskedNode::NotUnderstood() {
  return Fail(server.url + ": the answer is not understood; is this a SkeinMQ node?");
}

int AskedNode::NotUnderstood(const absl::Status& why) {
  return Fail(absl::StrCat(server.url, ": the answer is not understood; is this a SkeinMQ node? (",
                           why.message(), ")"));
}

void AskedNode::TellSilent(const std::vector<std::string>& nodes) const {
  for (const std::string& node : nodes)
    ctl::Fail("node " + node + " does not answer: its part is missing here", err);
}

std::optional<HttpAnswer> AskedNode::Ask(const HttpRequest& request) {
  absl::StatusOr<HttpAnswer> answer = AskServer(server, request);
  if (!answer.ok()) {
    Fail(answer.status());
    return std::nullopt;
  }
  if (json) answer->body = EscapeControlsInJson(answer->body);  // it may be printed as it is
  if (answer->status >= 200 && answer->status <= 299) return *answer;
  Refuse(*answer);
  return std::nullopt;
}

bool AskedNode::CheckTopic(const std::string& own) {
  if (!tenant) return true;
  if (own.starts_with(tenant.topic_prefix))
    Note("the tenant's prefix is added, so this is " + tenant.Topic(own));
  if (!own.starts_with('$')) return true;
  Fail("a tenant has no topics that begin with '$'; see --no-tenant", kExitUsage);
  return false;
}

void AskedNode::Warn(const std::string& text) const {
  ctl::Fail("warning: " + text, err);
}

void AskedNode::Note(const std::string& text) const {
  ctl::Fail("note: " + text, err);
}

int AskedNode::Print(const std::string& answer, const std::string& text) {
  out << (json ? answer : text + "\n");
  return kExitOk;
}

}  // namespace skein::ctl
