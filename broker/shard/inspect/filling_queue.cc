#include "broker/shard/inspect/filling_queue.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "broker/session/connector_ids.h"
#include "broker/shard/inspect/diagnosis.h"

namespace skein::shard::inspect {
namespace {

// A client chooses its id, so neither the shell nor skeinmqctl may give it another meaning.
std::string AsArgument(const std::string& name) {
  const bool plain = std::ranges::all_of(name, [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  });
  return absl::StrCat(
      name.starts_with('-') ? "-- " : "",
      plain ? name : absl::StrCat("'", absl::StrReplaceAll(name, {{"'", R"('\'')"}}), "'"));
}

std::string RemedyFor(const FillingQueue& queue, TimeMs now) {
  const std::string name = AsArgument(std::string(queue.name()));
  switch (QueueKindOf(queue.client_id)) {
    case QueueKind::kSession:
      if (queue.offline_since == kNever)
        return "Its client is connected, but too slow. Make it faster, or share its subscriptions.";
      return absl::StrCat("Its client has been offline for ", SpanText(now - queue.offline_since),
                          ". If it will not return, run: skeinmqctl clients delete ", name);
    case QueueKind::kWorkQueue:
      return "Start or add workers. To see those that it has, run: skeinmqctl queues show " + name;
    case QueueKind::kConnector:
      return "Repair its target. To see the last error, run: skeinmqctl connectors show " + name;
    case QueueKind::kDeadLetters:
      return absl::StrCat("Replay or drop these dead letters. To see them, run: skeinmqctl ",
                          session::IsQueueId(queue.client_id) ? "queues" : "connectors", " dead ",
                          name);
  }
  return {};
}

}  // namespace

QueueKind QueueKindOf(std::string_view client_id) {
  if (session::KeepsDeadLetters(client_id)) return QueueKind::kDeadLetters;
  if (session::IsQueueId(client_id)) return QueueKind::kWorkQueue;
  return session::IsConnectorId(client_id) ? QueueKind::kConnector : QueueKind::kSession;
}

std::string_view FillingQueue::name() const {
  if (QueueKindOf(client_id) == QueueKind::kSession) return client_id;
  return session::PartitionKey(client_id).substr(client_id.find('/') + 1);
}

std::string_view FillingQueue::kind_name() const {
  return kQueueKindNames[static_cast<size_t>(QueueKindOf(client_id))];
}

std::string FillingQueue::Describe(TimeMs now) const {
  const std::string holds = absl::StrCat("Its queue holds ", Counted(messages, "message"));
  const std::string remedy = RemedyFor(*this, now);
  if (refusing)
    return absl::StrCat(holds, ", and is full (", key, "). Its publishers are refused. ", remedy);
  const std::string outlook =
      seconds_left ? "will be full in " + SpanText(static_cast<TimeMs>(*seconds_left) * 1'000)
                   : "has little room left";
  return absl::StrCat(
      holds, ", and ", outlook, " (", key, "). ",
      refuses ? "A full queue refuses its publishers. " : "This queue drops messages when full. ",
      remedy);
}

}  // namespace skein::shard::inspect
