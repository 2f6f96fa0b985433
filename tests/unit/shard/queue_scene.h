// Subscribers and publishers with more messages than a transcript could list.
//
// Purpose: messages have QoS 1 and are numbered from 1; a test asks which numbers were acknowledged
// and which arrived. Thread: confined to the test.
#pragma once

#include <climits>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/support/server_packets.h"
#include "tests/unit/shard/harness.h"

namespace skein::shard {

// From `first` to `last`, both included.
std::vector<int> Numbers(int first, int last);

struct Consumer {
  std::string id;  // the beginning of its client id, see QueueScene::IdOf()
  std::string filter;
  ShardId shard = 0;  // of its session, numbered through the cluster
  std::string user = {};
  bool durable = true;
  uint16_t window = 10;
};

struct Burst {
  std::string topic;
  int count = 1;
  ShardId shard = 0;  // of its publisher
  std::optional<uint32_t> expiry_seconds = std::nullopt;
  size_t payload_bytes = 1'000;
  std::string by =
      {};  // a consumer, which then skips its messages; empty: a client that only publishes
};

class QueueScene : private Logger {
 public:
  explicit QueueScene(const NodeOptions& options) : options_(options), node_(Logging(options)) {}

  // Subscribes, and stays connected. It acknowledges only in Drain().
  void Listen(const Consumer& consumer);
  // Subscribes, and goes offline.
  void Away(const Consumer& consumer);
  void Leave(const std::string& id);
  // One after the other. Returns the numbers that were acknowledged as a success.
  std::vector<int> Publish(const Burst& burst);
  // Connects if it is offline, and acknowledges until nothing more comes, or `most` have.
  std::vector<int> Drain(const std::string& id, int most = INT_MAX);
  bool Connected(const std::string& id);

  Node& node() { return node_; }
  std::string IdOf(const std::string& id) const { return clients_.at(id).client_id; }
  session::Session& session(const std::string& id) { return *node_.session(IdOf(id)); }
  int published() const { return last_number_; }
  // Of all shards.
  uint64_t Dropped(DropReason reason);
  uint64_t Used();
  // Each as "EVENT key=value ...".
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  struct Client {
    Consumer consumer;
    std::string client_id;
    int link = -1;
  };

  void Write(LogLevel level, std::string_view event,
             std::initializer_list<LogField> fields) override;
  NodeOptions Logging(NodeOptions options);
  Client& Add(const Consumer& consumer);
  void Connect(Client* client);
  void Send(const Client& client, const std::string& bytes);
  std::optional<testing_support::ServerPacket> Next(const Client& client);

  const NodeOptions options_;
  std::vector<std::string> warnings_;
  Node node_;
  std::map<std::string, Client> clients_;
  int last_number_ = 0;
};

}  // namespace skein::shard
