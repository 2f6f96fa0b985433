// `skeinmqctl publish --wait` for a fleet; see publish_wait.h.
//
// Purpose: the nodes count the receipts, so the command reads the same few bytes for any fleet. The
// queues say when nobody is left.
#include <unistd.h>

#include <algorithm>
#include <map>
#include <ostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "broker/base/steady_now.h"
#include "cmd/skeinmqctl/publish_wait.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {
namespace {

// What the command prints with --json.
struct PublishSummary {
  SKEIN_LOCAL_STRUCT(PublishSummary, kAnswer);
  SKEIN_FIELD(std::string, id);
  SKEIN_FIELD(ops::Map<uint64_t>, outcomes);
  SKEIN_FIELD(uint64_t, waiting);
  SKEIN_FIELD(uint64_t, offline);
  SKEIN_FIELD(bool, complete);
};

class ReceiptSum {
 public:
  ReceiptSum(AskedNode* node, ops::CountReceipts::Parameters publish)
      : node_(*node), publish_(std::move(publish)) {}

  // False: the node's `code` is set.
  bool Update() {
    const auto answer = node_.Ask<ops::CountReceipts>({publish_});
    if (!answer) return false;
    const bool begun = !counts_.empty();
    has_gaps_ |= !answer->silent_nodes.empty();
    for (const ops::ReceiptsOfNode& row : answer->nodes)
      has_gaps_ |= counts_.insert_or_assign({row.node, row.count_id}, row.outcomes).second && begun;
    if (!begun) before_ = Outcomes();
    return true;
  }

  // Since the first Update(). An earlier publish with the same id may still be counted there.
  ops::Map<uint64_t> Outcomes() const {
    ops::Map<uint64_t> sum;
    for (const auto& [count, outcomes] : counts_) {
      for (const auto& [outcome, receipts] : outcomes)
        sum[outcome] += receipts;
    }
    for (const auto& [outcome, receipts] : before_) {
      if ((sum[outcome] -= receipts) == 0) sum.erase(outcome);
    }
    return sum;
  }

  uint64_t Total() const {
    uint64_t total = 0;
    for (const auto& [outcome, receipts] : Outcomes())
      total += receipts;
    return total;
  }

  // A node was silent, has restarted or has joined.
  bool has_gaps() const { return has_gaps_; }

 private:
  AskedNode& node_;
  const ops::CountReceipts::Parameters publish_;
  std::map<std::pair<std::string, uint64_t>, ops::Map<uint64_t>> counts_;  // by node and count_id
  ops::Map<uint64_t> before_;
  bool has_gaps_ = false;
};

// "800 acknowledged, 200 waiting (200 offline)".
std::string SummaryLine(const PublishSummary& summary) {
  std::string text;
  for (const auto& [outcome, receipts] : summary.outcomes)
    absl::StrAppend(&text, receipts, " ", CellOf(outcome), ", ");
  absl::StrAppend(&text, summary.waiting, " waiting");
  if (summary.offline > 0) absl::StrAppend(&text, " (", summary.offline, " offline)");
  return text;
}

enum class Publication : uint8_t { kConfirmed, kUnconfirmed, kFailed };

bool IsUnconfirmed(const HttpAnswer& answer) {
  const auto body = ops::Decode<ops::PublishUnavailable>(answer.body);
  return answer.status == 503 && body.ok() && body->unconfirmed == true;
}

// A very large fleet can take longer than a node waits for the acknowledgement. The message is then
// on its way, and can be followed. kFailed: the node's `code` is set.
Publication PublishToFleet(AskedNode& node, const ops::Publish& message) {
  const auto answer = node.Try<ops::PublishMessage>({.body = message});
  if (!answer.ok()) {
    node.Fail(answer.status());
  } else if (answer->status == 200) {
    return Publication::kConfirmed;
  } else if (IsUnconfirmed(*answer)) {
    node.Warn("the node has not confirmed the publish in time, so the counts may be too low");
    return Publication::kUnconfirmed;
  } else {
    node.Refuse(*answer);
  }
  return Publication::kFailed;
}

int ReportSummary(AskedNode& node, const PublishSummary& summary, bool has_gaps) {
  node.Print(ops::Encode(summary), SummaryLine(summary));
  if (has_gaps) node.Warn("a node was silent or has restarted, so these counts may be too low");
  if (!summary.complete) {
    return node.Fail(
        "the message was published, but not all receipts have come; see `skeinmqctl pending list " +
        CellOf(summary.id) + "` and `pending withdraw`");
  }
  const bool acknowledged = summary.outcomes.size() == summary.outcomes.count("acknowledged");
  return acknowledged && !has_gaps ? kExitOk : kExitProblem;
}

}  // namespace

int PublishAndSumUp(AskedNode& node, const ops::Publish& message, const WaitOptions& options,
                    uint64_t expected) {
  constexpr TimeMs kPauseMs = 300;
  ReceiptSum receipts(&node, {options.id, message.topic});
  if (!receipts.Update()) return node.code;
  const Publication publication = PublishToFleet(node, message);
  if (publication == Publication::kFailed) return node.code;
  node.err << "published with the id " << CellOf(options.id) << std::endl;
  const TimeMs end = SteadyNow() + TimeMs{1'000} * options.seconds;
  const bool shows_progress = !node.json && isatty(STDERR_FILENO) == 1;
  PublishSummary summary{.id = options.id};
  bool gaps = false;
  // A receipt follows a little after its message has left the queue. So the sum is complete when it
  // has not grown during a round that began with empty queues.
  for (bool emptied = false;; emptied = summary.waiting == 0) {
    const uint64_t before = receipts.Total();
    const TimeMs begin = SteadyNow();
    const auto pending =
        CountPending(node, {options.id, message.topic}, [&] { return receipts.Update(); });
    if (!pending) return node.code;
    expected = std::max(expected, before + pending->waiting);
    gaps = receipts.has_gaps() || !pending->silent_nodes.empty();
    summary = {options.id, receipts.Outcomes(), pending->waiting, pending->offline};
    summary.complete = emptied && pending->waiting + pending->unread == 0 &&
                       receipts.Total() == before && before >= expected;
    if (summary.complete || SteadyNow() >= end) break;
    if (shows_progress) node.err << "\r\x1b[K" << SummaryLine(summary) << std::flush;
    const TimeMs pause = std::clamp<TimeMs>(SteadyNow() - begin, kPauseMs, 10 * kPauseMs);
    absl::SleepFor(absl::Milliseconds(pause));
  }
  if (shows_progress) node.err << "\r\x1b[K";
  summary.complete |= summary.waiting == 0 && receipts.Total() >= expected;
  const int code = ReportSummary(node, summary, gaps);
  return publication == Publication::kConfirmed ? code : kExitProblem;
}

}  // namespace skein::ctl
