#include "cmd/skeinmqctl/ask.h"

#include <cctype>
#include <nlohmann/json.hpp>
#include <ostream>

#include "cmd/skeinmqctl/terminal_text.h"

namespace skein::ctl {

int Fail(const std::string& why, std::ostream& err, ExitCode code) {
  err << "skeinmqctl: " << EscapeControlsInLines(why) << "\n";
  return code;
}

int AskedNode::Fail(const std::string& why, ExitCode how) {
  return code = ctl::Fail(why, err, how);
}

int AskedNode::Refuse(const HttpAnswer& answer) {
  const auto body = nlohmann::json::parse(answer.body, nullptr, false);
  std::string why = "status " + std::to_string(answer.status);
  if (body.is_object() && body.contains("error") && body["error"].is_string())
    why = body["error"].get<std::string>();
  if (answer.status == 401)
    why += server.token_file.empty() ? " (--token-file)" : " (" + server.token_file + ")";
  const bool refused = answer.status >= 400 && answer.status < 500;
  return Fail(server.url + ": " + why, refused ? kExitRefused : kExitProblem);
}

int AskedNode::NotUnderstood() {
  return Fail(server.url + ": the answer is not understood; is this a SkeinMQ node?");
}

std::optional<HttpAnswer> AskedNode::Ask(const HttpRequest& request) {
  absl::StatusOr<HttpAnswer> answer = HttpClient(server).Ask(request);
  if (!answer.ok()) {
    Fail(std::string(answer.status().message()));
    return std::nullopt;
  }
  if (json) answer->body = EscapeControlsInJson(answer->body);  // it may be printed as it is
  if (answer->status >= 200 && answer->status <= 299) return *answer;
  Refuse(*answer);
  return std::nullopt;
}

std::optional<nlohmann::ordered_json> AskedNode::AskJson(const HttpRequest& request) {
  const std::optional<HttpAnswer> answer = Ask(request);
  if (!answer) return std::nullopt;
  auto body = nlohmann::ordered_json::parse(answer->body, nullptr, false);
  if (body.is_object()) return body;
  NotUnderstood();
  return std::nullopt;
}

int AskedNode::Show(const HttpRequest& request,
                    const std::function<bool(const nlohmann::json& answer)>& print) {
  const std::optional<HttpAnswer> answer = Ask(request);
  if (!answer) return code;
  if (json) {
    out << answer->body;
    return kExitOk;
  }
  const auto body = nlohmann::json::parse(answer->body, nullptr, false);
  return body.is_object() && print(body) ? kExitOk : NotUnderstood();
}

std::string EscapeSegment(std::string_view text) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  std::string escaped;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) != 0 || c == '-' || c == '_') {
      escaped += c;
    } else {
      escaped += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return escaped;
}

}  // namespace skein::ctl
