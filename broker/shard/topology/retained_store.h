// The port to the retained messages.
//
// Purpose: the last message with RETAIN set of each topic, held once for the whole node.
// Owner: made by cmd/, outlives the shards. Thread: all methods on any thread; none waits for a
// disk nor blocks for longer than a bounded number of steps. Limits: Limits::max_retained_messages
// and max_retained_bytes; a message beyond them is refused and counted, unless its user may use
// the reserve (docs/adr/0022). Errors: an implementation that cannot keep what it was given aborts
// the process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/base/limits.h"
#include "broker/base/types.h"
#include "broker/mqtt/message.h"
#include "broker/shard/topology/retained_digest.h"

namespace skein::shard {

// Reads what matches one topic filter, piece by piece, in a fixed order of topics. Thread: confined
// to whoever asked for it. Life: ends before its store; a read under way is given up.
class RetainedReader {
 public:
  virtual ~RetainedReader() = default;

  enum class Result : uint8_t {
    kDone,     // there are no more
    kMore,     // go on any time
    kPending,  // a disk has to be read first; `wake` is called when to go on
  };
  // Before the first Read(): only topics that come after this one in the order.
  virtual void StartAfter(std::string_view topic) = 0;
  // Appends up to `limit` messages that are retained now and not expired at `now`. Examines a
  // bounded number of topics, so it may append fewer than `limit`, even none, with more to come. A
  // topic of which nothing was retained when the reader was opened may be left out.
  virtual Result Read(TimeMs now, size_t limit, std::vector<mqtt::MessagePtr>* out) = 0;

  // Topics that were examined by Read() so far, matching or not: what it has cost its thread.
  size_t examined() const { return examined_; }

 protected:
  size_t examined_ = 0;
};

struct RetainedWrite {
  std::string topic;
  TimeMs at = 0;
  Qos qos = Qos::kAtMostOnce;
};

class RetainedStore {
 public:
  static constexpr size_t kLastWritesBytes = size_t{8} << 20;
  // The pace at which expired messages are dropped, and deleted from the disk.
  static constexpr size_t kExpiredASecond = 20'000;

  virtual ~RetainedStore() = default;

  enum class PutResult : uint8_t {
    kStored,
    kRemoved,  // the payload was empty; also when there was nothing to remove
    kFull,     // a bound is reached; what was retained before is kept
    kOlder,    // of Merge() only: what is here was set or removed later, or is the same
  };
  // Replaces the topic's retained message [MQTT-3.3.1-5]; an empty payload removes it
  // [MQTT-3.3.1-6] [MQTT-3.3.1-7]. A replacement that does not grow is never refused. Removals
  // are remembered until they need about kLastWritesBytes.
  virtual PutResult Put(const mqtt::MessagePtr& message) = 0;

  // The same in a cluster, where the newest write of a topic wins on every node: the later
  // received_at, which here is a hybrid logical clock. PutLatest() is for a message that was
  // published here: if its time is not later than what the topic had, it is replaced by a copy with
  // one that is. Merge() is for what another node has; what has ended by itself at `now` counts as
  // older where nothing is retained. Both remember removals, for as long as there is room.
  virtual PutResult PutLatest(mqtt::MessagePtr* message) = 0;
  virtual PutResult Merge(const mqtt::MessagePtr& message, TimeMs now) = 0;
  // From now on a message that expires is remembered as removed: a node that is offline may have
  // the one that it replaced.
  virtual void RememberExpired() = 0;
  // Returns true if the topic has this content, whenever it was written. Without a payload: if the
  // topic has no message.
  virtual bool Holds(const mqtt::Message& message) const = 0;
  // When the topic was last set or removed; 0: never, or too long ago.
  virtual TimeMs WrittenAt(std::string_view topic) const = 0;
  // For a topic without a message: it has had no removal after that time, since the store was
  // opened. That time is too late if a younger removal has been forgotten.
  virtual TimeMs RemovedBy(std::string_view topic) const = 0;
  // Reads the removals that are remembered, as messages without a payload. No read is pending.
  virtual std::unique_ptr<RetainedReader> OpenRemovals() const = 0;
  // Call once, before any write. Returns the newest writes and removals that the store has from
  // earlier processes, about kLastWritesBytes of them, the oldest first.
  virtual std::vector<RetainedWrite> TakeLastWrites() = 0;
  // Of all that is retained or was removed, as of the last full minute or a later one that was
  // asked for before. Takes no walk over the messages.
  virtual RetainedDigest Digest(TimeMs now) = 0;

  // topic_filter: empty reads everything, topics that begin with '$' included.
  // wake: called on any thread, at most once for each kPending, and never after the reader's end.
  virtual std::unique_ptr<RetainedReader> Open(std::string_view topic_filter,
                                               std::function<void()> wake) = 0;

  // Drops expired messages [MQTT-3.3.2-5], at most `max_steps` of them; the next call goes on.
  // Returns true if more have expired.
  virtual bool Sweep(TimeMs now, size_t max_steps) = 0;

  struct Stats {
    uint64_t messages = 0;
    uint64_t bytes = 0;
    uint64_t refused = 0;                 // Put() calls that returned kFull
    TimeMs removals_forgotten_until = 0;  // for want of room; 0: none was
    uint64_t max_messages = 0;
    uint64_t max_bytes = 0;
    uint64_t removal_bytes = 0;  // memory of the removals that are remembered
    uint64_t max_removal_bytes = 0;
  };
  virtual Stats stats() const = 0;
  // Lower bounds remove no message.
  virtual void SetLimits(const Limits& limits) = 0;
  // The bytes of the messages whose origin has this tenants::HolderOf().
  virtual uint64_t BytesOf(std::string_view holder) const = 0;
  // Returns true if the message needs more room, and its holder would then have more than `bytes`.
  virtual bool WouldExceed(const mqtt::Message& message, uint64_t bytes) const = 0;
};

}  // namespace skein::shard
