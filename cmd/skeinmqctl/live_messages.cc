#include "cmd/skeinmqctl/live_messages.h"

#include <chrono>
#include <nlohmann/json.hpp>
#include <ostream>
#include <thread>

#include "absl/strings/escaping.h"
#include "cmd/skeinmqctl/admin_command.h"

namespace skein::ctl {

bool LiveMessages::Begin() {
  return Poll().has_value();
}

std::optional<nlohmann::json> LiveMessages::Poll() {
  const auto answer = AskServer(
      node_.server, {"GET", "/api/v1/messages", {{"filter", filter_}, {"after", after_}}});
  if (!answer.ok()) {
    node_.Fail(answer.status());
  } else if (answer->status == 404) {
    node_.Fail(
        "this node's release cannot follow messages; ask a node that is upgraded (--server)");
  } else if (answer->status == 503 && !after_.empty()) {
    return std::make_optional(nlohmann::json::array());  // the nodes keep the messages meanwhile
  } else if (answer->status != 200) {
    node_.Refuse(*answer);
  } else if (auto json = nlohmann::json::parse(answer->body, nullptr, false);
             ListOf(json, "messages") != nullptr) {
    after_ = RawTextOf(json, "last");
    ReportGaps(json);
    return std::make_optional(std::move(json["messages"]));
  } else {
    node_.NotUnderstood();
  }
  return std::nullopt;
}

void LiveMessages::ReportGaps(const nlohmann::json& answer) {
  if (const std::string lost = TextOf(answer, "lost"); lost != "0") {
    has_gaps_ = true;
    node_.Warn(lost + " messages are missing here: they came faster than they were read");
  }
  if (const std::string nodes = TextOf(answer, "interrupted_nodes"); nodes != "[]") {
    has_gaps_ = true;
    node_.Warn("messages may be missing here: the nodes " + nodes +
               " were not followed for a while");
  }
  const std::string silent = TextOf(answer, "silent_nodes");
  if (std::exchange(silent_, silent) != silent) TellSilent(answer, node_.err);
}

LiveMessages::End LiveMessages::Follow(std::optional<uint32_t> seconds, const Reader& more) {
  constexpr std::chrono::milliseconds kIdlePause(100);
  constexpr std::chrono::milliseconds kBusyPause(10);
  const auto start = std::chrono::steady_clock::now();
  for (;;) {
    const bool last =
        seconds && std::chrono::steady_clock::now() - start >= std::chrono::seconds(*seconds);
    const std::optional<nlohmann::json> messages = Poll();
    if (!messages) return End::kFailed;
    for (const nlohmann::json& message : *messages) {
      std::string payload;
      absl::Base64Unescape(RawTextOf(message, "payload_base64"), &payload);
      if (!more(message, payload)) return End::kDone;
    }
    if (!node_.out.flush()) {
      node_.Fail("the output cannot be written");
      return End::kFailed;
    }
    if (last) return End::kTimeout;
    std::this_thread::sleep_for(messages->empty() ? kIdlePause : kBusyPause);
  }
}

}  // namespace skein::ctl
