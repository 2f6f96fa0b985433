// A node with the stream "past" of the topics t/+, and clients that read it.
//
// Purpose: QueueScene publishes numbered messages; this adds readers. Thread: confined to the test.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/unit/shard/queue_scene.h"
#include "tests/unit/shard/stream_client.h"

namespace skein::shard::streams {

inline NodeOptions WithStream(uint64_t max_bytes = 100'000'000, uint32_t max_age_seconds = 0) {
  NodeOptions options;
  options.streams = {{"past", {"t/+"}, max_age_seconds, max_bytes}};
  return options;
}

class StreamScene : public QueueScene {
 public:
  using QueueScene::QueueScene;

  session::Session& stream() { return *node().session("$stream/past"); }

  void Connect(StreamClient* client, ShardId at = 0) {
    client->Connect(at);
    node().Settle();
    client->Read();
    EXPECT_TRUE(client->accepted());
  }
  // Returns the SUBACK's reason code.
  int Subscribe(StreamClient* client, const std::string& filter, const std::string& offset = {}) {
    client->Subscribe(filter, offset);
    node().Settle();
    client->Read();
    return client->suback() ? client->suback()->reasons.at(0) : -1;
  }
  // Acknowledges until nothing more comes.
  std::vector<StreamClient::Message> ReadAll(StreamClient* client) {
    for (node().Settle(); client->Read();)
      node().Settle();
    return client->TakeMessages();
  }
  std::vector<int> ReadNumbers(StreamClient* client) {
    std::vector<int> numbers;
    for (const StreamClient::Message& message : ReadAll(client))
      numbers.push_back(std::stoi(message.payload));
    return numbers;
  }
  // What a new reader gets.
  std::vector<int> Past(const std::string& filter, const std::string& offset = "earliest") {
    StreamClient reader(&node(), {.id = "visitor"});
    Connect(&reader);
    EXPECT_EQ(Subscribe(&reader, filter, offset), 1);
    std::vector<int> numbers = ReadNumbers(&reader);
    reader.Drop();
    return numbers;
  }
  void Pass(TimeMs ms) {
    for (; ms > 0; ms -= Streams::kTickMs)
      node().Advance(Streams::kTickMs);
  }
};

}  // namespace skein::shard::streams
