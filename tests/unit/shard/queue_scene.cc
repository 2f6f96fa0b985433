#include "tests/unit/shard/queue_scene.h"

#include <gtest/gtest.h>

#include <numeric>
#include <variant>

#include "broker/shard/clients/lifecycle.h"
#include "tests/support/client_packets.h"

namespace skein::shard {

std::vector<int> Numbers(int first, int last) {
  const int count = last + 1 - first;
  std::vector<int> numbers(static_cast<size_t>(count));
  std::iota(numbers.begin(), numbers.end(), first);
  return numbers;
}

NodeOptions QueueScene::Logging(NodeOptions options) {
  set_level(LogLevel::kWarn);
  options.log = this;
  return options;
}

void QueueScene::Write(LogLevel /*level*/, std::string_view event,
                       std::initializer_list<LogField> fields) {
  std::string& line = warnings_.emplace_back(event);
  for (const LogField& field : fields) {
    line.append(" ").append(field.key).append("=");
    if (const auto* const text = std::get_if<std::string_view>(&field.value)) {
      line.append(*text);
    } else {
      line.append(std::to_string(std::get<int64_t>(field.value)));
    }
  }
}

QueueScene::Client& QueueScene::Add(const Consumer& consumer) {
  Client& client = clients_[consumer.id];
  client.consumer = consumer;
  for (int i = 0;; ++i) {
    client.client_id = consumer.id + "-" + std::to_string(i);
    const session::PartitionId partition = clients::PartitionOf(client.client_id, 256);
    const uint32_t node = partition % options_.nodes;
    if ((node * options_.shards) + (partition % options_.shards) == consumer.shard) return client;
  }
}

void QueueScene::Send(const Client& client, const std::string& bytes) {
  node_.Feed(client.link, bytes);
  node_.Settle();
}

std::optional<testing_support::ServerPacket> QueueScene::Next(const Client& client) {
  std::string& output = node_.link(client.link).output;
  std::string_view rest = output;
  auto packet = testing_support::TakeServerPacket(&rest, mqtt::ProtocolVersion::k5);
  output.erase(0, output.size() - rest.size());
  return packet;
}

void QueueScene::Connect(Client* client) {
  const Consumer& consumer = client->consumer;
  testing_support::ConnectOptions options;
  options.client_id = client->client_id;
  options.clean_start = !consumer.durable;
  options.keep_alive = 0;
  if (!consumer.user.empty()) options.user_name = consumer.user;
  options.properties =
      testing_support::PropertyBlock()
          .FourByte(mqtt::PropertyId::kSessionExpiryInterval, consumer.durable ? UINT32_MAX : 0)
          .TwoByte(mqtt::PropertyId::kReceiveMaximum, consumer.window)
          .bytes();
  client->link = node_.Open(consumer.shard, session::IsConnectorId(client->client_id));
  Send(*client, testing_support::EncodeConnect(options));
  const auto connack = Next(*client);
  EXPECT_TRUE(connack && connack->type == mqtt::PacketType::kConnack && connack->reason == 0);
}

bool QueueScene::Connected(const std::string& id) {
  const Client& client = clients_.at(id);
  return client.link >= 0 && !node_.link(client.link).closed();
}

void QueueScene::Listen(const Consumer& consumer) {
  Client& client = Add(consumer);
  Connect(&client);
  Send(client, testing_support::EncodeSubscribe(mqtt::ProtocolVersion::k5, 1,
                                                {{consumer.filter, Qos::kAtLeastOnce}}));
  const auto suback = Next(client);
  EXPECT_TRUE(suback && suback->type == mqtt::PacketType::kSuback);
}

void QueueScene::Away(const Consumer& consumer) {
  Listen(consumer);
  Leave(consumer.id);
}

void QueueScene::Leave(const std::string& id) {
  node_.Drop(clients_.at(id).link);
  node_.Settle();
}

std::vector<int> QueueScene::Publish(const Burst& burst) {
  const std::string id = burst.by.empty() ? "publisher" + std::to_string(burst.shard) : burst.by;
  if (!clients_.contains(id)) Add({id, "", burst.shard, "", false});
  Client& client = clients_.at(id);
  if (!Connected(id)) Connect(&client);
  testing_support::PublishOptions options;
  options.topic = burst.topic;
  options.qos = Qos::kAtLeastOnce;
  options.packet_id = 1;
  if (burst.expiry_seconds) {
    options.properties =
        testing_support::PropertyBlock()
            .FourByte(mqtt::PropertyId::kMessageExpiryInterval, *burst.expiry_seconds)
            .bytes();
  }
  std::vector<int> acknowledged;
  for (int i = 0; i < burst.count; ++i) {
    options.payload = std::to_string(++last_number_);
    options.payload.resize(burst.payload_bytes, ' ');
    Send(client, testing_support::EncodePublish(options));
    auto answer = Next(client);
    while (answer && answer->type == mqtt::PacketType::kPublish)
      answer = Next(client);
    if (!answer) {  // it is throttled
      node_.Advance(clients::RateLimiter::kThrottleMs);
      answer = Next(client);
    }
    EXPECT_TRUE(answer && answer->type == mqtt::PacketType::kPuback) << last_number_;
    if (answer && answer->reason == 0) acknowledged.push_back(last_number_);
  }
  return acknowledged;
}

std::vector<int> QueueScene::Drain(const std::string& id, int most) {
  Client& client = clients_.at(id);
  if (!Connected(id)) Connect(&client);
  std::vector<int> numbers;
  for (; most > 0; --most) {
    const auto packet = Next(client);
    if (!packet || packet->type != mqtt::PacketType::kPublish) break;
    numbers.push_back(std::stoi(packet->payload));
    Send(client, testing_support::EncodeClientAck(mqtt::PacketType::kPuback, packet->packet_id));
  }
  return numbers;
}

uint64_t QueueScene::Dropped(DropReason reason) {
  uint64_t sum = 0;
  for (ShardId shard = 0; shard < node_.shards(); ++shard)
    sum += node_.Dropped(reason, shard);
  return sum;
}

uint64_t QueueScene::Used() {
  uint64_t sum = 0;
  for (ShardId shard = 0; shard < node_.shards(); ++shard)
    sum += node_.core(shard).state().quota.budgets.all().used;
  return sum;
}

}  // namespace skein::shard
