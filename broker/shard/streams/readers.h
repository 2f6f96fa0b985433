// The sessions of this shard that read a stream: clients, and the targets of replays.
//
// Purpose: each reader pulls one page at a time from the shard of each of its sources, and Feeder
// hands the messages on. The positions are recorded in the commit that has those messages, so after
// a crash a durable reader repeats at most what was in flight. A client's reader that cannot hand
// on its pages within kHoldMs is *stalled*: it drops them, and asks again when its session has
// room. So a slow client holds no page, and its holder's other readers go on. Thread: confined to
// the shard. Limits: kMessagesATurn for all readers, whose holders take turns; kMaxOfSession;
// kMaxReaders of each stream and holder; a holder's pace while memory is half used.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/access/auth/turn_queue.h"
#include "broker/base/rate.h"
#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/streams/choice.h"
#include "broker/shard/streams/feeder.h"
#include "broker/shard/streams/pull.h"
#include "broker/shard/streams/sources.h"
#include "broker/shard/topology/holdings.h"

namespace skein::shard::streams {

class Readers
    : private Uses<Env, ClusterMap, Journal, Postbox, ConnectionTable, SessionTable, Quota> {
 public:
  static constexpr size_t kMaxOfSession = 100;
  static constexpr int kMessagesATurn = 256;
  static constexpr TimeMs kHoldMs = 500;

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
  // The declared streams have changed, so the readers' sources may have to.
  void OnRedefined();

  void OnPage(StreamPage page);
  void BeginTurn() { left_ = kMessagesATurn; }
  // Returns false if all readers wait.
  bool Run();
  // Repeats requests, and lets the readers rest whose clients have gone.
  void Tick();
  // Adds the pages to the memory of their holders.
  void Weigh(Tally* memory) const;

  struct Progress {
    std::string stream;
    std::string target;    // its client id
    uint64_t left = 0;     // messages of the stream, matching or not
    uint64_t skipped = 0;  // or StreamReader::kUnknown
  };
  std::vector<Progress> replays();

 private:
  struct Active {
    SessionRef session;
    std::string key;
    UserKey holder = 0;
    // One for each source, or one for the choice. The streams know them by StreamReader::id plus
    // their index.
    std::vector<Pull> pulls = {};
    std::optional<Choice> choice = {};
    RecentMessages recent = {};
    bool adapted = false;  // its sources fit the declared streams
    bool queued = false;   // in `with_page_`
    TimeMs page_at = 0;    // of the last page with messages
    TimeMs recorded_at = 0;
    bool unrecorded = false;
    bool warned = false;
    publish::Asker gate = {};  // of its SUBACK, until all sources have begun
    TimeMs added_at = 0;
    uint64_t suback = 0;
  };

  // The stalled readers of one session. They ask one after the other, so that room for one message
  // does not cause a read for each.
  struct Stall {
    std::deque<uint64_t> readers;
    TimeMs next_at = 0;    // until then the last one that has asked waits for its page
    bool no_room = false;  // since a reader last stalled
  };

  Active& Activate(session::Session& session, session::StreamReader* reader,
                   std::optional<Choice> choice);
  // Ends the reader's Active, and makes a new one.
  Active& Restart(session::Session& session, session::StreamReader* reader,
                  std::optional<Choice> choice);
  // Returns true if it has restarted the reader. passed: see AdaptSources().
  bool Adapt(session::Session& session, session::StreamReader* reader,
             std::optional<size_t> passed = {});
  void Rest(uint64_t id);
  ShardAddress OwnerOf(const std::string& stream) const;
  void Ask(const session::Session& session, const session::StreamReader& reader, Active* active,
           size_t index);
  void OnCandidatesPage(session::Session& session, session::StreamReader* reader,
                        const StreamPage& page);
  void Enqueue(uint64_t id);
  void Record(session::Session& session, const session::StreamReader& reader, Active* active);
  void OpenGate(Active* active);
  void NoteMissed(const session::Session& session, session::StreamReader* reader, uint64_t missed);
  // Returns true if the reader still holds a page.
  bool HandOn(uint64_t id);
  // Returns true if it has given or skipped a message.
  bool GiveMessages(session::Session& session, session::StreamReader* reader, Active* active);
  // Returns false if the holder's readers are ahead of their pace.
  bool KeepsPace(UserKey holder) const;
  void CountToPace(const session::Session& session, UserKey holder, uint64_t bytes);
  // The pages cannot be handed on now. Returns false if the reader has dropped them and is stalled.
  bool KeepPages(const session::Session& session, const session::StreamReader& reader,
                 Active* active);
  // Returns true if a reader has asked again.
  bool ResumeStalled(Stall* stall);
  void EndReplay(session::Session& session, const session::StreamReader& reader, const char* why);
  void Forget(session::Session& session, const session::StreamReader& reader);
  void Review(uint64_t id);

  Feeder& feeder_;
  publish::AckTracker& tracker_;
  std::map<uint64_t, Active> active_;                         // by StreamReader::id
  std::map<std::pair<std::string, UserKey>, size_t> counts_;  // of those, by stream and holder
  auth::TurnQueue<uint64_t> with_page_{SIZE_MAX};
  std::map<uint64_t, Stall> stalls_;  // by the session's token
  std::map<UserKey, Rate> paces_;
  std::vector<uint64_t> just_added_;
  uint64_t last_id_ = 0;
  int left_ = 0;
};

}  // namespace skein::shard::streams
