// The sessions of this shard that read a stream: clients, and the targets of replays.
//
// Purpose: each reader pulls one page at a time from its stream's shard, and Feeder hands the
// messages on. The position is recorded in the commit that has those messages, so after a crash a
// durable reader repeats at most what was in flight. Thread: confined to the shard. Limits:
// kMessagesATurn for all readers; kMaxOfSession; kMaxReaders of each stream.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/streams/feeder.h"

namespace skein::shard::streams {

class Readers : private Uses<Env, ClusterMap, Journal, Postbox, ConnectionTable, SessionTable> {
 public:
  static constexpr size_t kMaxOfSession = 100;
  static constexpr int kMessagesATurn = 256;

  Readers(Uses uses, Feeder* feeder, publish::AckTracker* tracker)
      : Uses(uses), feeder_(*feeder), tracker_(*tracker) {}

  // Returns null if the session has no reader with that key.
  static session::StreamReader* Find(session::Session& session, std::string_view key);
  // Returns the limit that one more reader would exceed, or null.
  const char* WhyNoRoom(const session::Session& session, const session::StreamReader& reader) const;
  // Replaces a reader with that key, but keeps its position if the offset is the same. `gate` waits
  // until the stream has named the position, so that no later message is missed.
  void Add(session::Session& session, session::StreamReader reader, Gate* gate);
  // The readers that were just added get no message before this reply has left.
  void OnSuback(uint64_t ordinal);
  // Returns false if there was none. The caller records the change.
  bool Remove(session::Session& session, std::string_view key);
  // The session's client is back, or its replays have been loaded.
  void Resume(session::Session& session);

  void OnPage(StreamPage page);
  void BeginTurn() { left_ = kMessagesATurn; }
  // Returns false if all readers wait.
  bool Run();
  // Repeats requests, and lets the readers rest whose clients have gone.
  void Tick();

  struct Progress {
    std::string stream;
    std::string target;  // its client id
    uint64_t left = 0;   // messages of the stream, matching or not
  };
  std::vector<Progress> replays();

 private:
  struct Active {
    SessionRef session;
    std::string key;
    std::string stream;
    uint32_t tenant = 0;   // as in Session
    StreamPage page = {};  // is being handed on while `given` has a value
    std::optional<size_t> given = {};
    ShardAddress asked = {};  // none: the last request was refused
    TimeMs asked_at = 0;
    TimeMs recorded_at = 0;
    bool unrecorded = false;
    bool warned = false;
    publish::Asker gate = {};  // of its SUBACK, until the first answer
    TimeMs added_at = 0;
    uint64_t suback = 0;
  };

  Active& Activate(session::Session& session, session::StreamReader* reader);
  void Rest(uint64_t id);
  ShardAddress OwnerOf(const std::string& stream) const;
  void Ask(const session::StreamReader& reader, Active* active);
  void Record(session::Session& session, const session::StreamReader& reader, Active* active);
  void OpenGate(Active* active);
  void NoteMissed(const session::Session& session, session::StreamReader* reader, uint64_t missed);
  // Returns true if the page is not used up.
  bool HandOn(uint64_t id);
  void EndReplay(session::Session& session, const session::StreamReader& reader, const char* why);
  void Review(uint64_t id);
  // Returns true if the reader's stream is no longer declared, and it begins another with its
  // topics.
  bool FollowSuccessor(session::Session& session, session::StreamReader* reader);

  Feeder& feeder_;
  publish::AckTracker& tracker_;
  std::map<uint64_t, Active> active_;                          // by StreamReader::id
  std::map<std::pair<std::string, uint32_t>, size_t> counts_;  // of those, by stream and tenant
  std::deque<uint64_t> with_page_;
  std::vector<uint64_t> just_added_;
  uint64_t last_id_ = 0;
  int left_ = 0;
};

}  // namespace skein::shard::streams
