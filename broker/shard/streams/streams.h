// History: streams keep the messages of some topics, and readers pull them (docs/adr/0076).
//
// Purpose: the one module of this folder. It owns the parts, and gives them their turns from the
// moment that the shard has heard of a stream. Until then an event costs it one test. Thread:
// confined to the shard.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/streams/eraser.h"
#include "broker/shard/streams/feeder.h"
#include "broker/shard/streams/keeper.h"
#include "broker/shard/streams/readers.h"
#include "broker/shard/streams/server.h"

namespace skein::shard::streams {

// What operators see of a stream that is served here.
struct Figures {
  std::string name;
  uint64_t messages = 0;
  uint64_t bytes = 0;
  uint64_t max_bytes = 0;  // 0: it is no longer declared
  TimeMs oldest_at = kNever;
  uint64_t readers = 0;
  uint64_t lag = 0;  // messages behind the slowest reader, matching or not
  uint64_t readers_passed = 0;
};

class Streams final : public Module,
                      private Uses<Env, ClusterMap, Journal, Postbox, ConnectionTable, SessionTable,
                                   SubscriptionTable, Quota, Permissions> {
 public:
  static constexpr TimeMs kTickMs = 100;

  Streams(Uses uses, const clients::Access* access, queues::StoredQueues* stored,
          publish::Deliverer* deliverer, publish::Fanout* fanout, publish::AckTracker* tracker,
          groups::BacklogOwners* owners)
      : Uses(uses),
        keeper_(uses, &streams_, stored, fanout),
        eraser_(uses, &streams_, &keeper_),
        server_(uses, &streams_),
        feeder_(uses, access, deliverer, owners),
        readers_(uses, &feeder_, tracker) {}

  Readers& readers() { return readers_; }
  Server& server() { return server_; }
  Eraser& eraser() { return eraser_; }
  // Those whose partition is here, also if they are no longer declared.
  const StreamsByName& all() const { return streams_; }
  std::vector<Figures> figures() const;

  // For a session that is a stream, or has readers.
  void OnRestored(session::Session* session);
  void OnEnded(const session::Session& stream) { keeper_.Remove(stream); }

  // Begins a replay, or cancels that of its stream if it has no period. target: the client id of a
  // connector or a declared queue. It is done when the journal's last record is durable.
  absl::Status SetReplay(const std::string& target, session::StreamReader replay);

  void TakePages() {
    keeper_.TakePages();
    eraser_.TakePages();
    server_.TakePages();
    may_read_ = true;
  }
  bool OnTurn() override { return used_ && Run(); }
  // In the place of OnDurable(), which would cost a shard without streams three tests a turn.
  bool OnTurnEnd() { return used_ && Advance(); }
  TimeMs NextWake() const override { return tick_at_; }
  void OnStart() override { OnRedefined({}); }
  void OnRedefined(const Definitions& before) override;
  void RestoreStoredEntry(session::PartitionId partition,
                          const session::StoredEntry& stored) override {
    if (stored.name.kind == EntryKind::kStreamMark) keeper_.AddMark(partition, stored);
  }
  void CheckInvariants() const override;

  void OnMail(ShardAddress from, const StreamRequest& request) {
    server_.OnRequest(from, request);
    may_read_ = true;
  }
  void OnMail(ShardAddress /*from*/, StreamPage page) { readers_.OnPage(std::move(page)); }

 private:
  bool Run();
  bool Advance();
  void Wake();

  StreamsByName streams_;
  Keeper keeper_;
  Eraser eraser_;
  Server server_;
  Feeder feeder_;
  Readers readers_;
  bool used_ = false;
  bool may_read_ = false;  // false: no stream has Stream::may_read
  TimeMs tick_at_ = kNever;
};

}  // namespace skein::shard::streams
