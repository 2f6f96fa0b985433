// Follows the messages that are published in a cluster.
//
// Purpose: `subscribe`, `request` and `publish --wait` poll GET /api/v1/messages with it. Each gap
// is named on `err`. Thread: called from main. Limits: those of trace::MessageFeed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/admin/operations/messages.h"
#include "cmd/skeinmqctl/ask.h"

namespace skein::ctl {

class LiveMessages {
 public:
  // A message that matches several filters is given once.
  LiveMessages(AskedNode* node, const std::vector<std::string>& filters);

  // On return, every node that has answered keeps the messages. False: the node's `code` is set.
  bool Begin();

  enum class End : uint8_t { kDone, kTimeout, kFailed };  // kFailed: the node's `code` is set
  // Gives each message since Begin() to more(), until that returns false.
  using Reader = std::function<bool(const ops::LiveMessage& message, const std::string& payload)>;
  End Follow(std::optional<uint32_t> seconds, const Reader& more);

  // Messages were lost, or a node is silent now.
  bool incomplete() const { return has_gaps_ || !silent_.empty(); }

 private:
  struct Feed {
    std::string filter;
    std::string after = {};
  };

  // These return the new messages, or nothing if the node's `code` is set.
  std::optional<std::vector<ops::LiveMessage>> Poll();
  std::optional<std::vector<ops::LiveMessage>> Poll(Feed* feed);
  void ReportGaps(const ops::LiveMessages& answer);

  AskedNode& node_;
  std::vector<Feed> feeds_;
  ops::Texts silent_;  // as last reported
  bool has_gaps_ = false;
};

}  // namespace skein::ctl
