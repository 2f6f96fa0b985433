// A stream in a simulated cluster, its publishers and its readers.
//
// Purpose: readers begin at random times, lose their links and come back, while nodes restart with
// wrong clocks. Each must get exactly the stored messages since its offset, in order, and the
// stream must have each acknowledged one. With some seeds the stream is small; a reader is then
// told exactly what it has missed. Thread: confined to the run.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/books.h"
#include "tests/sim/machines.h"
#include "tests/unit/shard/stream_client.h"

namespace skein::sim {

class History {
 public:
  static void Configure(uint64_t seed, shard::NodeOptions* options);

  History(Machines* machines, Books* books, uint64_t seed);

  void Step();
  // A step in which nothing new is published, and no reader leaves.
  void Rest();
  // Once the cluster is whole.
  void Judge();

  // What the run has come across: "gap", "repeat" and "unsorted".
  const std::set<std::string>& seen() const { return seen_; }

 private:
  using Message = shard::StreamClient::Message;

  struct Reader {
    shard::StreamClient client;
    std::string filter;
    TimeMs since = 0;  // kNever: latest
    bool subscribes = true;
    bool ended = false;
    size_t sent_before = SIZE_MAX;  // messages that were published before its first SUBACK
    uint64_t stored_before = 0;     // the highest sequence that anybody had seen when it came
    std::vector<Message> got = {};  // without repeats
    Event connected = 0;
    std::map<uint64_t, Event> got_at = {};  // by sequence: when that connection began
  };

  void Connect(shard::StreamClient* client);
  void Publish(shard::StreamClient* publisher);
  void NoteAcknowledged(shard::StreamClient* publisher);
  void AddReader(bool auditor);
  void Serve(Reader* reader);
  void OnMessage(Reader* reader, const Message& message);
  void SetClocks();
  void JudgeStream(const Reader& auditor);
  void JudgeReader(const Reader& reader);
  bool OneIn(uint64_t n) { return random_() % n == 0; }

  Machines& machines_;
  Books& books_;
  shard::Node& node_;
  const bool small_;
  std::mt19937_64 random_;
  const TimeMs began_ = node_.now();
  std::deque<shard::StreamClient> publishers_;
  std::deque<Reader> readers_;
  size_t sent_ = 0;  // a message's payload and packet id are its number, from 1
  std::set<size_t> acknowledged_;
  std::map<uint64_t, Message> stored_;  // as any reader has seen it, by sequence
  std::set<std::string> seen_;
};

}  // namespace skein::sim
