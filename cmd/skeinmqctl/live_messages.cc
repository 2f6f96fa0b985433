#include "cmd/skeinmqctl/live_messages.h"

#include <algorithm>
#include <chrono>
#include <ostream>
#include <thread>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/routing/topic.h"
#include "cmd/skeinmqctl/table.h"

namespace skein::ctl {

LiveMessages::LiveMessages(AskedNode* node, const std::vector<std::string>& filters)
    : node_(*node) {
  for (const std::string& filter : filters)
    feeds_.push_back({filter});
}

bool LiveMessages::Begin() {
  return Poll().has_value();
}

std::optional<std::vector<ops::LiveMessage>> LiveMessages::Poll() {
  std::vector<ops::LiveMessage> all;
  for (auto feed = feeds_.begin(); feed != feeds_.end(); ++feed) {
    auto messages = Poll(&*feed);
    if (!messages) return std::nullopt;
    for (ops::LiveMessage& message : *messages) {
      const auto has_it = [&](const Feed& earlier) {
        return routing::TopicMatchesFilter(message.topic, earlier.filter);
      };
      if (std::none_of(feeds_.begin(), feed, has_it)) all.push_back(std::move(message));
    }
  }
  std::ranges::stable_sort(
      all, {}, [](const ops::LiveMessage& each) { return each.time.value_or(ops::Time()); });
  return all;
}

std::optional<std::vector<ops::LiveMessage>> LiveMessages::Poll(Feed* feed) {
  const absl::StatusOr<HttpAnswer> answer =
      node_.Try<ops::FollowMessages>({{feed->filter, feed->after}});
  if (!answer.ok()) {
    node_.Fail(answer.status());
  } else if (answer->status == 503 && !feed->after.empty()) {
    return std::vector<ops::LiveMessage>();  // the nodes keep the messages meanwhile
  } else if (answer->status != 200) {
    node_.Refuse(*answer);
  } else if (auto page = ops::Decode<ops::LiveMessages>(answer->body); page.ok()) {
    feed->after = page->last;
    ReportGaps(*page);
    return std::move(page->messages);
  } else {
    node_.NotUnderstood(page.status());
  }
  return std::nullopt;
}

void LiveMessages::ReportGaps(const ops::LiveMessages& answer) {
  if (answer.lost > 0) {
    has_gaps_ = true;
    node_.Warn(absl::StrCat(answer.lost,
                            " messages are missing here: they came faster than they were read"));
  }
  if (!answer.interrupted_nodes.empty()) {
    has_gaps_ = true;
    node_.Warn("messages may be missing here: the nodes " + CellOf(answer.interrupted_nodes) +
               " were not followed for a while");
  }
  if (std::exchange(silent_, answer.silent_nodes) != answer.silent_nodes) node_.TellSilent(silent_);
}

LiveMessages::End LiveMessages::Follow(std::optional<uint32_t> seconds, const Reader& more) {
  constexpr std::chrono::milliseconds kIdlePause(100);
  constexpr std::chrono::milliseconds kBusyPause(10);
  const auto start = std::chrono::steady_clock::now();
  for (;;) {
    const bool last =
        seconds && std::chrono::steady_clock::now() - start >= std::chrono::seconds(*seconds);
    const auto messages = Poll();
    if (!messages) return End::kFailed;
    for (const ops::LiveMessage& message : *messages) {
      std::string payload;
      absl::Base64Unescape(message.payload_base64, &payload);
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
