// A stream on the shard that serves it.
//
// Purpose: the state that Keeper writes and Server reads from, and how a time or a reader's
// position is found in it. Thread: confined to the shard.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "broker/base/declared_stream.h"
#include "broker/base/user_ledger.h"
#include "broker/session/session.h"
#include "broker/session/streams.h"
#include "broker/shard/topology/shard_address.h"

namespace skein::shard::streams {

// A reader, as the stream's shard knows it.
struct Puller {
  ShardAddress shard;
  uint64_t reader = 0;
  UserKey holder = 0;
  std::string client_id = {};  // empty: its node is of release 5ea6ad70
  std::string filter = {};
  session::StreamPosition asked = {};
  session::StreamPosition at = {};  // nothing between the two matches
  // The bytes of its last page, until its next request. A holder's pullers that got the same
  // messages in memory share one.
  std::shared_ptr<const uint64_t> lent = {};
  TimeMs heard_at = 0;
  uint64_t turn = 0;     // of its last read
  bool asks = false;     // it awaits a page
  bool reading = false;  // a read of its own is under way
  bool passed = false;   // it has been counted as such
};

struct Stream {
  using PullerKey = std::pair<uint16_t, uint64_t>;  // ShardAddress::index(), and its reader

  explicit Stream(session::Session* own) : session(*own) {}

  uint64_t oldest() const { return session.stored.oldest; }
  bool served() const { return end != 0; }

  // These need served().
  uint64_t life() const { return marks.back().life; }
  // No message before the one sequence is from `since` or later, and none from the other on is from
  // `until` or earlier.
  uint64_t FirstSince(TimeMs since) const;
  uint64_t EndUntil(TimeMs until) const;
  // Makes the position one of this life, and of a message that is still here. Returns
  // StreamReader::missed.
  uint64_t Locate(session::StreamPosition* position) const;
  // Returns the messages behind the puller, matching or not.
  uint64_t LagOf(const Puller& puller) const;

  session::Session& session;
  std::optional<DeclaredStream> declared;  // empty: it is no longer declared

  // The first mark stands at oldest(), so its own stretch is gone. Behind the last one a stretch is
  // open.
  std::deque<session::StreamMark> marks;
  uint64_t closed_bytes = 0;   // of the stretches between them
  uint64_t erased = 0;         // messages of those stretches
  uint64_t counted_bytes = 0;  // its part of what Keeper has last reported to the node
  TimeMs opened_at = kNever;
  // After a load: the mark that begins this life. It waits until the open stretch has been read.
  std::optional<session::StreamMark> first_mark;
  session::QueueCursor tail;

  // A failover may give other messages the sequences that some copy lacks, so readers see only
  // those below `end`.
  uint64_t end = 0;
  session::Lsn end_lsn = {};
  std::deque<std::pair<session::Lsn, uint64_t>> next_ends;

  std::map<PullerKey, Puller> pullers;
  session::QueueCursor shared_read;  // for all pullers that are near the end
  std::array<session::QueueCursor, 2> own_reads;
  bool may_read = false;  // something has changed for the pullers
  uint64_t readers_passed = 0;

  // By filter: no message below this sequence matches any more. See Eraser::kResume.
  std::map<std::string, uint64_t> erased_below;
};

using StreamsByName = std::map<std::string, Stream, std::less<>>;

}  // namespace skein::shard::streams
