#include "tests/sim/picture_watch.h"

#include "absl/strings/str_cat.h"

namespace skein::sim {

void PictureWatch::Check(const Client& client, const std::string& topic) {
  shard::Node& node = machines_.node();
  const std::string stored = node.Retains(0, topic).value_or("");
  const auto kept = client.connected()
                        ? books_.OutdatedValue(client.session(), topic, stored, machines_.log())
                        : std::nullopt;
  if (!kept || IsUnderWay(client, topic, stored)) {
    waits_.erase({client.id(), topic});
    return;
  }
  const TimeMs now = node.now();
  Wait& wait = waits_.try_emplace({client.id(), topic}, Wait{stored, now}).first->second;
  if (wait.stored != stored) wait = {stored, now};
  if (wait.since + kMailMs > now || !machines_.log().WasCalm({now - kMailMs, now})) return;
  books_.Broken(absl::StrCat(client.id(), " keeps '", *kept, "' for ", topic, ", but '", stored,
                             "' is retained, and no correction is pending"));
}

bool PictureWatch::IsUnderWay(const Client& client, const std::string& topic,
                              const std::string& stored) {
  shard::Node& node = machines_.node();
  for (shard::NodeNumber other = 0; other < node.nodes(); ++other) {
    if (!node.Lives(other) || node.Retains(other, topic).value_or("") != stored) return true;
  }
  for (ShardId shard = 0; shard < node.shards(); ++shard) {
    shard::Core& core = node.core(shard);
    const session::Session* const session = core.state().sessions.Find(client.id());
    if (session == nullptr) continue;
    if (session->has_queued() || core.retained().MaySend(topic, *session)) return true;
  }
  return false;
}

}  // namespace skein::sim
