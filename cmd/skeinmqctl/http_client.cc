#include "cmd/skeinmqctl/http_client.h"

#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/admin/token.h"
#include "cmd/skeinmqctl/ask.h"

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

HttpClient::HttpClient(ServerOptions options) : options_(std::move(options)) {
  // Nobody else is shown it unasked.
  if (options_.token_file.empty() && options_.url == kLocalNode && access(kPackageToken, R_OK) == 0)
    options_.token_file = kPackageToken;
}

absl::StatusOr<HttpAnswer> HttpClient::Ask(const HttpRequest& request) const {
  net::HttpCall call;
  call.method = request.method;
  call.url = UrlOf(options_.url, request);
  call.body = request.body;
  call.headers = {"Content-Type: application/json"};
  if (!options_.token_file.empty()) {
    const absl::StatusOr<std::string> token = admin::ReadToken(options_.token_file);
    if (!token.ok()) return token.status();
    call.headers.push_back("Authorization: Bearer " + *token);
  }
  call.ca_file = options_.ca_file;
  call.cert_file = options_.cert_file;
  call.key_file = options_.key_file;
  for (const char* const here : {"//127.0.0.1", "//localhost", "//[::1]"})
    call.direct |= options_.url.find(here) != std::string::npos;
  call.total_ms = kSeconds * 1'000;
  absl::StatusOr<HttpAnswer> answer = net::HttpSession().Perform(call);
  if (answer.ok()) return answer;
  const char* const hint = absl::IsNotFound(answer.status())
                               ? "; is skeinmqd running there, with admin.listen on that address?"
                               : "";
  return absl::UnavailableError(
      absl::StrCat("cannot ask ", options_.url, ": ", answer.status().message(), hint));
}

}  // namespace skein::ctl
