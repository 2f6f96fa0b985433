#include "broker/server/config/web_server_checks.h"

#include <set>
#include <string>

#include "broker/server/config/fields.h"

namespace skein::config {
namespace {

std::set<std::string> RequestFields() {
  const auto names = SplitList(kRenamingAllowed.substr(kRenamingAllowed.find("username")));
  return {names.begin(), names.end()};
}

}  // namespace

bool IsRenaming(std::string_view line) {
  const auto [ours, theirs] = connectors::SplitLine(line);
  return !theirs.empty() && RequestFields().contains(ours);
}

void CheckWebServer(const Authenticator& each, Problems* problems) {
  const auto refuse = [&](const std::string& why) {
    problems->errors.push_back("authentication '" + each.name + "': " + why);
  };
  const bool go_auth_response = each.response != HttpResponse::kResult;
  if (each.type != AuthenticatorType::kHttp &&
      (!each.acl_url.empty() || each.go_auth || !each.rename.empty()))
    return refuse("acl_url, dialect and rename are for the type http");
  if (!each.go_auth && (go_auth_response || !each.superuser_url.empty()))
    refuse("response and superuser_url need dialect: go_auth");
  // A default would read 200 with {"ok": false} as a yes.
  if (each.go_auth && !go_auth_response)
    refuse("dialect: go_auth needs response: status, json or text, as in http_response_mode");
  if (each.go_auth && each.read_tenant)
    refuse("an answer for go_auth has no tenant; remove read_tenant, and give the listener one");
  std::set<std::string> names = RequestFields();
  names.erase(each.go_auth ? "action" : "acc");
  for (const std::string& line : each.rename)
    names.erase(connectors::SplitLine(line).first);
  for (const std::string& line : each.rename) {
    const std::string theirs = connectors::SplitLine(line).second;
    if (!names.insert(theirs).second) refuse("rename gives two fields the name '" + theirs + "'");
  }
}

}  // namespace skein::config
