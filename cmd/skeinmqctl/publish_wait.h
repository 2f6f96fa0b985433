// `skeinmqctl publish --wait`, and the count of the clients for which a publish still waits.
//
// Thread: called from main. Errors: as AskedNode.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "broker/admin/operations/messages.h"
#include "broker/admin/operations/pending.h"
#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

struct WaitOptions {
  std::string id;  // empty: a random one
  uint32_t seconds = 30;
  bool summary = false;  // also if few clients match
};

// Publishes the message, and prints its receipts or their sum. Returns kExitOk if each receiver
// that gives receipts has acknowledged the message in time.
int PublishAndWait(AskedNode& node, ops::Publish message, WaitOptions options);

// The same with the sum. At least `expected` receipts will come.
int PublishAndSumUp(AskedNode& node, const ops::Publish& message, const WaitOptions& options,
                    uint64_t expected);

// Adds up all pages, and calls goes_on() after each. Nothing: the node's `code` is set.
std::optional<ops::Pending> CountPending(AskedNode& node, const ops::PendingQuery& query,
                                         const std::function<bool()>& goes_on);
// The same for a withdrawal.
std::optional<ops::Pending> WithdrawAllPending(AskedNode& node, const ops::PendingQuery& query,
                                               bool force);
// Returns where the messages wait, in one line or more.
std::string DescribePending(const ops::Pending& all);

}  // namespace skein::ctl
