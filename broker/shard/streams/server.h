// Answers the readers of this shard's streams, and operators' looks into them.
//
// Purpose: a request is answered with the next page that has a matching message. Readers near the
// end share one read; each other one has reads of its own, which use the store's index. Holders
// take turns at the reads. A page counts to its reader's holder until that reader's next request,
// so a holder's pages are bounded wherever they are: in mail, on a link or at the reader. Thread:
// confined to the shard. Limits: for each stream, kMaxReaders, three reads at a time, and
// MostLent() for each holder; kLooks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/streams/stream.h"

namespace skein::shard::streams {

inline constexpr size_t kMaxReaders = 1'000;
// Beyond that, as many places again are a reserve. A holder gets one while it has fewer readers
// than this, or than half of the free places.
inline constexpr size_t kSparedReaders = 10;

// What an operator wants to see of a stream.
struct LookQuery {
  std::string filter = {};  // empty: all messages
  TimeMs since = 0;
  TimeMs until = kNever;
  bool backwards = false;
  uint64_t after = 0;  // the look goes on behind this sequence, in its direction; 0: it begins
  uint32_t limit = 0;  // of the messages that it reads
};

struct Look {
  std::vector<session::StoredDelivery> messages;
  bool done = false;
  uint64_t read_to = 0;  // the next LookQuery::after
  bool end = false;
  session::QueueCursor cursor;
};

class Server : private Uses<Env, ClusterMap, Journal, Postbox> {
 public:
  static constexpr uint32_t kPageMessages = 256;
  static constexpr size_t kLooks = 16;

  Server(Uses uses, StreamsByName* streams) : Uses(uses), streams_(*streams) {}

  void OnRequest(ShardAddress from, const StreamRequest& request);
  // Begins the reads that have become possible. Returns false if there were none.
  bool Run();
  // Answers the requests that have waited for long, and forgets silent readers.
  void Tick();

  // Returns null if the stream is not served here, or too many look already.
  std::shared_ptr<Look> LookInto(std::string_view name, const LookQuery& query);
  void TakePages();

 private:
  struct Pull {
    Stream* stream;
    std::optional<Stream::PullerKey> only;  // empty: the page is for all pullers
    uint64_t below;
  };
  struct OpenLook {
    std::shared_ptr<Look> look;
    LookQuery query;
  };

  // What the pullers of one holder have of a stream.
  struct Share {
    uint64_t lent = 0;                          // bytes
    uint64_t turn = 0;                          // of its last read
    std::shared_ptr<const uint64_t> page = {};  // Puller::lent of the page that is being served
  };
  using Shares = absl::flat_hash_map<UserKey, Share>;

  static Shares SharesOf(const Stream& stream);
  // A holder with so many bytes of pages gets no further one.
  uint64_t MostLent() const;
  void OnPage(const Pull& pull, const CursorPage& page);
  void OnPage(const OpenLook& open, CursorPage* page) const;
  // Returns true if the puller's position has changed, which is its answer then.
  bool Relocate(Stream* stream, Puller* puller);
  void Answer(const Stream& stream, Puller* puller, StreamPage page = {});
  void BeginReads(Stream* stream);
  // Returns the puller whose turn it is among those near the end, or among the others; or null.
  Puller* TakeTurn(Stream* stream, bool near, Shares* shares);
  void Read(Stream* stream, session::QueueCursor* cursor, uint64_t from, Puller* only);
  void ServeAll(Stream* stream, const CursorPage& page, uint64_t next);
  // Returns the puller's messages in the page, and moves its position to `next`.
  std::vector<StreamPage::Entry> Select(Stream* stream, Puller* puller, const CursorPage& page,
                                        uint64_t next);
  bool Shows(const mqtt::Message& message, std::string_view filter) const;

  StreamsByName& streams_;
  PageReads<Pull> pages_{&journal_.queues(),
                         {.messages = kPageMessages, .bytes = uint64_t{128} << 10}};
  PageReads<OpenLook> looks_{&journal_.queues(),
                             {.bytes = uint64_t{4} << 20, .free_reads = kLooks}};
  uint64_t turns_ = 0;
};

}  // namespace skein::shard::streams
