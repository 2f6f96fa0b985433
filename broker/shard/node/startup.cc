#include "broker/shard/node/startup.h"

#include <algorithm>
#include <utility>

namespace skein::shard {

Startup::Stage Startup::Next(bool loaded, bool catalog_behind) const {
  const NodeProgress& node = *env_.ports.progress;
  const bool late = env_.now >= deadline_;
  switch (stage_) {
    case Stage::kLoading:
      return loaded ? Stage::kLoaded : stage_;
    case Stage::kLoaded:
      return node.loaded.load() == env_.options.count ? Stage::kJoining : stage_;
    case Stage::kJoining:
      if (admitted_ && late && !cluster_.AwaitsTables()) return Stage::kJoined;
      return admitted_ && cluster_.Joined() ? Stage::kSettling : stage_;
    case Stage::kSettling:
      return late || cluster_.Settled() ? Stage::kJoined : stage_;
    case Stage::kJoined:
      return node.joined.load() == env_.options.count ? Stage::kEnlisting : stage_;
    case Stage::kEnlisting:
      return enlistment_.confirmed() ? Stage::kEnlisted : stage_;
    case Stage::kEnlisted:
      return node.enlisted.load() == env_.options.count ? Stage::kRecovering : stage_;
    case Stage::kRecovering:
      return Stage::kCatchingUp;
    case Stage::kCatchingUp:
      return late || !catalog_behind ? Stage::kRecovered : stage_;
    case Stage::kRecovered:
    case Stage::kServing:
      return node.recovered.load() == env_.options.count ? Stage::kServing : stage_;
  }
  return stage_;
}

bool Startup::Advance(bool loaded, bool catalog_behind) {
  const Stage next = Next(loaded, catalog_behind);
  if (std::exchange(stage_, next) == next) return false;
  NodeProgress& node = *env_.ports.progress;
  if (stage_ == Stage::kLoaded) Arrive(&node.loaded);
  if (stage_ == Stage::kJoining) deadline_ = env_.now + env_.options.join_timeout_ms;
  if (stage_ == Stage::kSettling) deadline_ = env_.now + kSettleMs;
  if (stage_ == Stage::kJoined) Arrive(&node.joined);
  if (stage_ == Stage::kEnlisting) enlistment_.Begin();
  if (stage_ == Stage::kEnlisted) Arrive(&node.enlisted);
  if (stage_ == Stage::kRecovering) enlistment_.Finish();
  if (stage_ == Stage::kCatchingUp)
    deadline_ = env_.now + std::min(kCatalogMs, env_.options.join_timeout_ms);
  if (stage_ == Stage::kRecovered) Arrive(&node.recovered);
  return true;
}

void Startup::Arrive(std::atomic<uint32_t>* shards) const {
  if (shards->fetch_add(1) + 1 == env_.options.count) quota_.budgets.node().WakeAll();
}

}  // namespace skein::shard
