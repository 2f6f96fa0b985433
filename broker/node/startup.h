// The way of a shard from its disk to its first client.
//
// Purpose: says when the shard may go from one stage to the next; Core does the work of each.
// Thread: confined to the shard; the shards of a node meet in NodeProgress.
#pragma once

#include <cstdint>

#include "broker/shard/state.h"

namespace skein::shard {

class Startup {
 public:
  // A shard that waits looks again this often.
  static constexpr TimeMs kLookMs = 10;
  // The longest wait for partitions without an owner: that may take a coordinator that is away.
  static constexpr TimeMs kSettleMs = 2'000;

  enum class Stage : uint8_t {
    kLoading,     // reads its partitions
    kLoaded,      // waits until all shards have: else peers would be told a part of the routes
    kJoining,     // waits for admission and the peers' routes: else a publish would miss some
    kSettling,    // waits for the partitions' owners: else its first publishers would be refused
    kRecovering,  // publishes the wills of the connections that died with the process
    kRecovered,   // waits until all shards have: a client of another shard may move here
    kServing,
  };

  explicit Startup(ShardState* state) : state_(*state) {}

  Stage stage() const { return stage_; }
  bool admitted() const { return admitted_; }
  void Admit() { admitted_ = true; }

  // Enters the next stage, if the shard may. loaded: the work of kLoading is done.
  bool Advance(bool loaded);

 private:
  Stage Next(bool loaded) const;
  void Arrive(std::atomic<uint32_t>* shards) const;

  ShardState& state_;
  Stage stage_ = Stage::kLoading;
  bool admitted_ = false;
  TimeMs deadline_ = kNever;  // of kJoining and kSettling
};

}  // namespace skein::shard
