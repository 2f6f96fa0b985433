// What the shard of a reader and the shard of its stream tell each other (docs/adr/0076).
//
// Purpose: the mail between streams::Readers and streams::Server. A reader has one request open,
// and repeats it if no answer comes. Thread: values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/mqtt/message.h"
#include "broker/session/streams.h"

namespace skein::shard {

struct StreamRequest {
  static constexpr TimeMs kAnswerMs = 2'000;  // a read that finds nothing is answered after this
  static constexpr TimeMs kRepeatMs = 5'000;
  static constexpr TimeMs kForgetMs = 12'000;  // a silent reader no longer counts

  // The values go over the wire.
  enum class Kind : uint8_t {
    kRead,
    kRenew,  // the reader wants no page now; there is no answer
    kLeave,
  };

  Kind kind = Kind::kRead;
  uint64_t reader = 0;
  std::string stream = {};
  std::string filter = {};  // empty: all messages
  session::StreamPosition from = {};
  std::string holder = {};     // of the reader's session
  std::string client_id = {};  // likewise
};

struct StreamPage {
  // The values go over the wire.
  enum class Status : uint8_t { kOk, kUnavailable, kTooManyReaders };

  struct Entry {
    uint64_t sequence = 0;
    TimeMs time = 0;  // as stored; a link adapts that of the message to the receiver's clock
    mqtt::MessagePtr message;
  };

  Status status = Status::kOk;
  uint64_t reader = 0;
  session::StreamPosition asked = {};
  session::StreamPosition next = {};
  uint64_t missed = 0;  // see StreamReader; such a page has no entries
  uint64_t end = 0;     // of the stream
  std::vector<Entry> entries = {};
};

}  // namespace skein::shard
