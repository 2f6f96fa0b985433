// `skeinmqctl publish --wait`; see publish_wait.h.
//
// Purpose: asks `explain` which receipts to expect, and picks them from those of the cluster by the
// message's id. Limits: beyond kMostAwaited subscriptions, the receipts are only counted.
#include "cmd/skeinmqctl/publish_wait.h"

#include <unistd.h>

#include <ostream>
#include <set>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "broker/admin/operations/traces.h"
#include "broker/base/random.h"
#include "broker/routing/topic.h"
#include "broker/session/streams.h"
#include "broker/shard/receipts/receipt.h"
#include "cmd/skeinmqctl/live_messages.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

constexpr size_t kMostAwaited = 1'000;
constexpr size_t kMostLinesOnTerminal = 20;

// "client ID" or "group $share/NAME/FILTER".
using Awaited = std::set<std::string>;

// What this command reads of a receipt's payload. Each field may be missing.
struct ReceiptFields {
  SKEIN_LOCAL_STRUCT(ReceiptFields, kRequest);
  SKEIN_FIELD(std::string, id);
  SKEIN_FIELD(std::string, outcome);
  SKEIN_FIELD(ops::Nullable<std::string>, reason);
  SKEIN_FIELD(ops::Nullable<std::string>, client_id);
  SKEIN_FIELD(ops::Nullable<std::string>, group);
  SKEIN_FIELD(std::string, topic);
  SKEIN_FIELD(ops::Nullable<std::string>, correlation_base64);
};

std::string OwnClientText(const AskedNode& node, const ops::Nullable<std::string>& client_id) {
  return client_id ? CellOf(node.tenant.OwnName(ops::Holds::kClientId, *client_id)) : "-";
}

// Returns an error if the message would have receivers, but its outcome would stay unknown.
absl::StatusOr<Awaited> AwaitedAmong(const AskedNode& node, const std::string& topic,
                                     const ops::Explanation& explanation) {
  Awaited awaited;
  std::string obstacle =
      "the topic '" + topic +
      "' has no receipts; name it under `receipts` in a file for `skeinmqctl apply`";
  bool subscribed = false;
  for (const ops::Receiver& row : explanation.receivers) {
    if (!row.client_id) return absl::UnavailableError("some receivers are unknown: " + row.why);
    if (row.client_id->starts_with(session::kStreamIdPrefix)) continue;
    subscribed = true;
    const std::string name = row.share
                                 ? "group $share/" + CellOf(row.share) + "/" + CellOf(row.filter)
                                 : "client " + OwnClientText(node, row.client_id);
    if (!row.receipt) continue;
    if (*row.receipt) {
      awaited.insert(name);
    } else {
      obstacle = absl::StrCat(name, ": ", row.why);
    }
  }
  if (awaited.empty() && subscribed) return absl::FailedPreconditionError(obstacle);
  return awaited;
}

// " from client a, client b and 198 more".
std::string NamesOfAwaited(const Awaited& awaited) {
  constexpr size_t kMostNamed = 5;
  const size_t named = std::min(awaited.size(), kMostNamed);
  const auto end = std::next(awaited.begin(), static_cast<ptrdiff_t>(named));
  return absl::StrCat(
      named == 0 ? "" : " from ", absl::StrJoin(awaited.begin(), end, ", "),
      named == awaited.size() ? "" : absl::StrCat(" and ", awaited.size() - named, " more"));
}

// whole: with all its fields.
void PrintReceipt(AskedNode& node, const ReceiptFields& receipt, const ops::Any& whole) {
  std::string text = CellOf(receipt.outcome);
  if (receipt.reason) absl::StrAppend(&text, " (", CellOf(receipt.reason), ")");
  if (receipt.client_id)
    absl::StrAppend(&text, "  ", OwnClientText(node, receipt.client_id), "  ", CellOf(receipt.id));
  node.Print(CellOf(whole) + "\n", text);
}

int AwaitReceipts(AskedNode& node, LiveMessages* live, const ops::Publish& message, Awaited awaited,
                  const WaitOptions& options) {
  std::set<std::string> ids;  // a receipt can repeat
  bool acknowledged = true;
  const auto read = [&](const ops::LiveMessage& /*event*/, const std::string& payload) {
    const ops::Any whole = ops::Decode<ops::Any>(payload).value_or(ops::Any());
    const auto receipt = ops::FromJson<ReceiptFields>(whole.json());
    // A device's answer or a rule's result may have the same Correlation Data.
    if (!receipt.ok() ||
        receipt->correlation_base64.value_or("") != message.correlation_data_base64 ||
        receipt->topic != message.topic || !ids.insert(receipt->id).second)
      return true;
    PrintReceipt(node, *receipt, whole);
    acknowledged &= receipt->outcome == "acknowledged";
    awaited.erase(receipt->group ? "group " + CellOf(receipt->group)
                                 : "client " + OwnClientText(node, receipt->client_id));
    return !awaited.empty() && receipt->outcome != "no_subscriber";
  };
  const LiveMessages::End end = live->Follow(options.seconds, read);
  if (end == LiveMessages::End::kDone) return acknowledged ? kExitOk : kExitProblem;
  return node.Fail(absl::StrCat(
      "the message was published and may still be delivered, but no receipt came",
      NamesOfAwaited(awaited),
      end == LiveMessages::End::kTimeout ? absl::StrCat(" within ", options.seconds, " s") : "",
      "; see `skeinmqctl pending list ", CellOf(options.id), "` and `pending withdraw`"));
}

}  // namespace

int PublishAndWait(AskedNode& node, ops::Publish message, WaitOptions options) {
  if (message.qos == 0) return node.Fail("--wait: a receipt needs --qos 1 or 2", kExitUsage);
  if (routing::HasWildcard(message.topic))
    return node.Fail("a topic to publish to has no wildcards", kExitUsage);
  const auto explanation = node.Ask<ops::ExplainTopic>(
      {{.topic = message.topic, .qos = message.qos, .limit = kMostAwaited}});
  if (!explanation) return node.code;
  absl::StatusOr<Awaited> awaited = AwaitedAmong(node, message.topic, *explanation);
  if (!awaited.ok())
    return node.Fail(
        absl::StrCat("--wait: ", awaited.status().message(), "; nothing was published"),
        kExitRefused);
  if (options.id.empty()) options.id = NewPublishId();
  message.correlation_data_base64 = absl::Base64Escape(options.id);
  const bool many =
      !node.json && isatty(STDOUT_FILENO) == 1 && awaited->size() > kMostLinesOnTerminal;
  if (!awaited->empty() && (options.summary || explanation->truncated || many))
    return PublishAndSumUp(node, message, options, awaited->size());
  LiveMessages live(&node, {std::string(shard::receipts::kTopicRoot) + "#"});
  if (!live.Begin()) return node.code;
  const auto published = node.Ask<ops::PublishMessage>({.body = message});
  if (!published) return node.code;
  if (!published->no_subscriber)
    return AwaitReceipts(node, &live, message, *std::move(awaited), options);
  if (message.retain)
    node.err
        << "skeinmqctl: note: the message is retained for later subscribers, unless it is empty\n";
  const ReceiptFields receipt{.outcome = "no_subscriber", .topic = message.topic};
  PrintReceipt(node, receipt, ops::ToAny(receipt));
  return kExitProblem;
}

}  // namespace skein::ctl
