// Keeps the streams of one shard: their marks, their bounds, and how far readers may see.
//
// Purpose: Fanout puts messages into a stream's queue like into any other. This part divides the
// queue into stretches, and removes the oldest ones for max_age, max_bytes and the quotas of the
// node and the tenant. It reads no message to do so. Thread: confined to the shard. Limits: a
// stretch ends with the turn in which it reaches a 64th of max_bytes or a 16th of max_age, so the
// bounds hold that exactly. A turn visits only the busy streams, and a tick all of them.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/fanout.h"
#include "broker/shard/queues/stored_queues.h"
#include "broker/shard/streams/stream.h"

namespace skein::shard::streams {

class Keeper : private Uses<Env, ClusterMap, Journal, SessionTable, Quota> {
 public:
  Keeper(Uses uses, StreamsByName* streams, queues::StoredQueues* stored, publish::Fanout* fanout)
      : Uses(uses), streams_(*streams), stored_(*stored), fanout_(*fanout) {}

  void Add(session::Session* session);
  void AddMark(session::PartitionId partition, const session::StoredEntry& stored);
  void Remove(const session::Session& session);
  // Gives each stream its definition, and tells Fanout which streams are here.
  void OnStreamsChanged();

  // Once a turn, after its deliveries.
  void Run();
  // The same for all streams, since age, bounds and ownership change without a message.
  void Tick();
  // Returns true if readers may see more of some stream.
  bool OnDurable(session::Lsn durable);
  void TakePages();

  bool MayChange(const Stream& stream) const {
    return !stream.first_mark && cluster_.Serves(stream.session.key);
  }
  // Needs MayChange(), and messages that the stream still has, in ascending order.
  void Erase(Stream* stream, std::span<const session::StoredDelivery> messages);

 private:
  void Visit(Stream* stream);
  void ReadTail(Stream* stream);
  void BeginLife(Stream* stream);
  void Keep(Stream* stream, const DeclaredStream& declared);
  void CloseStretch(Stream* stream);
  void Append(Stream* stream, const session::StreamMark& mark);
  void Store(const Stream& stream, const session::StreamMark& mark);
  // Removes the oldest stretches while goes(mark, bytes that are freed so far) holds.
  template <class Goes>
  void Drop(Stream* stream, std::optional<session::Room> bound, Goes goes);
  void GiveWay(Stream* stream, uint64_t bytes, session::Room bound);
  void RecountBytes();
  void KeepNodesQuota();
  void KeepTenantsQuotas();

  StreamsByName& streams_;
  queues::StoredQueues& stored_;
  publish::Fanout& fanout_;
  PageReads<Stream*> tails_{&journal_.queues(), {.messages = 1'024, .bytes = uint64_t{1} << 20}};

  struct Held {
    uint64_t bytes = 0;
    Stream* largest = nullptr;

    void Add(Stream* stream);
  };
  Held held_;  // by the streams that may change
  // The streams that await their first mark, or a record's durability.
  std::map<SessionSlot, Stream*> busy_;
  std::map<std::string, Held> of_tenants_;  // as last reported
};

}  // namespace skein::shard::streams
