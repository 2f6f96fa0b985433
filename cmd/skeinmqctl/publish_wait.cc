// `skeinmqctl publish --wait`; see live_messages.h.
//
// Purpose: asks `explain` which receipts to expect, marks the message with random Correlation Data,
// and picks its receipts from those of the cluster. Limits: kMostAwaited subscriptions.
#include <nlohmann/json.hpp>
#include <ostream>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/base/json_text.h"
#include "broker/base/random.h"
#include "broker/routing/topic.h"
#include "broker/shard/receipts/receipt.h"
#include "cmd/skeinmqctl/admin_command.h"
#include "cmd/skeinmqctl/json.h"
#include "cmd/skeinmqctl/live_messages.h"

namespace skein::ctl {
namespace {

constexpr size_t kMostAwaited = 1'000;

// "client ID" or "group $share/NAME/FILTER".
using Awaited = std::set<std::string>;

// row: a receiver of `explain`, or a receipt.
std::string ReceiverName(const SelectedTenant& tenant, const nlohmann::json& row) {
  if (!RawTextOf(row, "group").empty()) return "group " + TextOf(row, "group");
  if (RawTextOf(row, "share").empty()) return "client " + TextOf(tenant.Shown(row), "client_id");
  return "group $share/" + TextOf(row, "share") + "/" + TextOf(row, "filter");
}

// Returns an error if the message would have receivers, but its outcome would stay unknown.
absl::StatusOr<Awaited> AwaitedAmong(const SelectedTenant& tenant, const std::string& topic,
                                     const nlohmann::json& receivers) {
  Awaited awaited;
  std::string obstacle =
      "the topic '" + topic +
      "' has no receipts; name it under `receipts` in a file for `skeinmqctl apply`";
  for (const nlohmann::json& row : receivers) {
    const std::string why = RawTextOf(row, "why");
    if (RawTextOf(row, "client_id").empty())
      return absl::UnavailableError("some receivers are unknown: " + why);
    const std::string name = ReceiverName(tenant, row);
    if (!row.contains("receipt"))
      return absl::UnavailableError(name + " is on a node of an older release");
    if (row["receipt"] == true) awaited.insert(name);
    if (row["receipt"] == false) obstacle = absl::StrCat(name, ": ", why);
  }
  if (awaited.empty() && !receivers.empty()) return absl::FailedPreconditionError(obstacle);
  return awaited;
}

// Nothing: the node's `code` is set.
std::optional<Awaited> FindAwaited(AskedNode& node, const nlohmann::json& body) {
  const auto answer = node.AskJson({"GET",
                                    "/api/v1/explain",
                                    {{"topic", RawTextOf(body, "topic")},
                                     {"qos", TextOf(body, "qos")},
                                     {"limit", std::to_string(kMostAwaited)}}});
  if (!answer) return std::nullopt;
  const nlohmann::json explanation(*answer);
  const nlohmann::json* const receivers = ListOf(explanation, "receivers");
  if (receivers == nullptr) return node.NotUnderstood(), std::nullopt;
  absl::StatusOr<Awaited> awaited = AwaitedAmong(node.tenant, RawTextOf(body, "topic"), *receivers);
  if (TextOf(explanation, "truncated") == "yes")
    awaited =
        absl::OutOfRangeError(absl::StrCat("more than ", kMostAwaited, " subscriptions match"));
  if (awaited.ok()) return *std::move(awaited);
  node.Fail(absl::StrCat("--wait: ", awaited.status().message(), "; nothing was published"),
            kExitRefused);
  return std::nullopt;
}

void PrintReceipt(AskedNode& node, const nlohmann::json& receipt) {
  std::string text = TextOf(receipt, "outcome");
  if (!RawTextOf(receipt, "reason").empty())
    absl::StrAppend(&text, " (", TextOf(receipt, "reason"), ")");
  if (!RawTextOf(receipt, "client_id").empty())
    absl::StrAppend(&text, "  ", TextOf(node.tenant.Shown(receipt), "client_id"), "  ",
                    TextOf(receipt, "id"));
  node.Print(JsonLine(nlohmann::ordered_json(receipt)), text);
}

int AwaitReceipts(AskedNode& node, LiveMessages* live, const nlohmann::json& body, Awaited awaited,
                  uint32_t seconds) {
  std::set<std::string> ids;  // a receipt can repeat
  bool acknowledged = true;
  const LiveMessages::End end = live->Follow(seconds, [&](const nlohmann::json& /*message*/,
                                                          const std::string& payload) {
    const auto receipt = nlohmann::json::parse(payload, nullptr, false);
    // A device's answer or a rule's result may have the same Correlation Data.
    if (RawTextOf(receipt, "correlation_base64") != RawTextOf(body, "correlation_data_base64") ||
        RawTextOf(receipt, "topic") != RawTextOf(body, "topic") ||
        !ids.insert(TextOf(receipt, "id")).second)
      return true;
    PrintReceipt(node, receipt);
    const std::string outcome = TextOf(receipt, "outcome");
    acknowledged &= outcome == "acknowledged";
    awaited.erase(ReceiverName(node.tenant, receipt));
    return !awaited.empty() && outcome != "no_subscriber";
  });
  if (end == LiveMessages::End::kDone) return acknowledged ? kExitOk : kExitProblem;
  return node.Fail(absl::StrCat(
      "the message was published and may still be delivered, but no receipt came",
      awaited.empty() ? "" : " from ", absl::StrJoin(awaited, ", "),
      end == LiveMessages::End::kTimeout ? absl::StrCat(" within ", seconds, " s") : "",
      "; see `skeinmqctl queue` and `withdraw`"));
}

}  // namespace

int PublishAndWait(AskedNode& node, nlohmann::json body, uint32_t seconds) {
  if (body["qos"] == 0) return node.Fail("--wait: a receipt needs --qos 1 or 2", kExitUsage);
  if (routing::HasWildcard(RawTextOf(body, "topic")))
    return node.Fail("a topic to publish to has no wildcards", kExitUsage);
  LiveMessages live(&node, std::string(shard::receipts::kTopicRoot) + "#");
  if (!live.Begin()) return node.code;
  std::optional<Awaited> awaited = FindAwaited(node, body);
  if (!awaited) return node.code;
  body["correlation_data_base64"] =
      absl::Base64Escape(absl::StrCat(absl::Hex(RandomUint64(), absl::kZeroPad16)));
  const auto published = node.AskJson({"POST", "/api/v1/publish", {}, JsonText(body)});
  if (!published) return node.code;
  if (TextOf(*published, "no_subscriber") != "yes")
    return AwaitReceipts(node, &live, body, *std::move(awaited), seconds);
  if (body["retain"] == true)
    node.err
        << "skeinmqctl: note: the message is retained for later subscribers, unless it is empty\n";
  PrintReceipt(node, {{"outcome", "no_subscriber"}, {"topic", body["topic"]}});
  return kExitProblem;
}

}  // namespace skein::ctl
