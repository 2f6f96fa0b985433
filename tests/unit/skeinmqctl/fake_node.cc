#include "tests/unit/skeinmqctl/fake_node.h"

#include <sstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/admin/http/http_text.h"
#include "cmd/skeinmqctl/flags.h"

namespace skein::ctl {
namespace {

constexpr std::string_view kServer = "http://node";

}  // namespace

CommandResult FakeNode::Run(const std::vector<std::string>& arguments) {
  std::vector<const char*> argv = {"skeinmqctl", "--server", kServer.data()};
  for (const std::string& each : arguments)
    argv.push_back(each.c_str());
  std::ostringstream out;
  std::ostringstream err;
  const int code = ctl::Run(static_cast<int>(argv.size()), argv.data(), out, err,
                            [this](const net::HttpCall& call) { return Serve(call); });
  return {code, out.str(), err.str()};
}

HttpAnswer FakeNode::Serve(const net::HttpCall& call) {
  requests_.push_back(absl::StrCat(call.method, " ", call.url.substr(kServer.size()), call.body));
  admin::Request request =
      admin::ReadRequestHead(absl::StrCat(call.method, " ", call.url.substr(kServer.size()),
                                          " HTTP/1.1\r\nHost: node\r\n",
                                          absl::StrJoin(call.headers, "\r\n"), "\r\n\r\n"))
          .request;
  request.body = call.body;
  const admin::Router::Found found = router_.Find(request.method, request.path);
  const admin::Response response = found.route == nullptr
                                       ? admin::Fail(404, "there is nothing here")
                                       : found.route->handle(request, found.values);
  return {response.status, response.body};
}

}  // namespace skein::ctl
