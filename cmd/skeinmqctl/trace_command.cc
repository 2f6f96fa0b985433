#include "cmd/skeinmqctl/trace_command.h"

#include <atomic>
#include <chrono>
#include <csignal>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>

#include "broker/base/json_text.h"
#include "cmd/skeinmqctl/terminal_text.h"
#include "cmd/skeinmqctl/trace_tables.h"

namespace skein::ctl {
namespace {

using Json = nlohmann::json;
constexpr auto kPause = std::chrono::milliseconds(300);

std::atomic<bool> interrupted{false};

void Interrupt(int /*signal*/) {
  interrupted = true;
}

void CatchSignals() {
  struct sigaction action {};
  action.sa_handler = &Interrupt;
  sigaction(SIGINT, &action, nullptr);
  sigaction(SIGTERM, &action, nullptr);
}

void PrintEvents(const Json& answer, bool json, std::ostream& out, std::ostream& err) {
  if (const uint64_t lost = answer.value("lost", uint64_t{0}); lost > 0)
    err << lost << " events are missing here: they came too fast\n";
  for (const Json& event : answer.value("events", Json::array())) {
    if (json) {
      out << EscapeControlsInJson(JsonText(event)) << "\n";
    } else {
      PrintEvent(event, out);
    }
  }
  out.flush();
}

void PrintSilent(const Json& answer, std::ostream& err) {
  for (const Json& node : answer.value("silent_nodes", Json::array()))
    err << "node " << node << " does not answer: it is not followed there\n";
}

// Until it is over. The exit code.
int Follow(AskedNode& node, const std::string& path) {
  std::string after;
  for (bool last = false;;) {
    // Once more after the signal, for what happened until then.
    last = interrupted;
    HttpRequest request{"GET", path, {}, {}};
    if (!after.empty()) request.query.emplace_back("after", after);
    const auto answer = node.AskJson(request);
    if (!answer) return node.code;
    const Json json(*answer);
    PrintEvents(json, node.json, node.out, node.err);
    after = json.value("last", after);
    if (last || json.value("done", false) || !node.out.good()) return kExitOk;
    if (json.value("events", Json::array()).empty()) std::this_thread::sleep_for(kPause);
  }
}

}  // namespace

int ExplainTopic(AskedNode& node, const ExplainOptions& options) {
  HttpRequest request{"GET", "/api/v1/explain", {{"topic", options.topic}}, {}};
  if (!options.client_id.empty()) request.query.emplace_back("client_id", options.client_id);
  if (!options.user_name.empty()) request.query.emplace_back("username", options.user_name);
  request.query.emplace_back("qos", std::to_string(options.qos));
  if (options.subscribe) request.query.emplace_back("subscribe", "true");
  if (options.retain) request.query.emplace_back("retain", "true");
  if (options.payload_bytes > 0)
    request.query.emplace_back("payload_bytes", std::to_string(options.payload_bytes));
  if (options.limit) request.query.emplace_back("limit", std::to_string(*options.limit));
  return node.Show(
      request, [&](const Json& answer) { return PrintExplanation(answer, node.out, node.err); });
}

int TraceMessages(AskedNode& node, const TraceOptions& options) {
  CatchSignals();
  Json body = {{"seconds", options.seconds}};
  if (!options.client_id.empty()) body["client_id"] = options.client_id;
  if (!options.topic.empty()) body["topic"] = options.topic;
  const auto begun = node.AskJson({"POST", "/api/v1/traces", {}, body.dump()});
  if (!begun) return node.code;
  if (!begun->contains("id") || !(*begun)["id"].is_string()) return node.NotUnderstood();
  PrintSilent(*begun, node.err);
  node.err << "following for " << options.seconds << " s; Ctrl-C ends it\n";
  const std::string path = "/api/v1/traces/" + (*begun)["id"].get<std::string>();
  const int code = Follow(node, path);
  node.Ask({"DELETE", path, {}, {}});
  return code;
}

}  // namespace skein::ctl
