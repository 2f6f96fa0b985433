#include "tests/sim/requests.h"

#include <string_view>
#include <utility>

#include "tests/support/client_packets.h"
#include "tests/support/server_packets.h"

namespace skein::sim {
namespace {

constexpr mqtt::ProtocolVersion kRequestVersion = mqtt::ProtocolVersion::k5;

std::string RequestTopic(uint64_t responder) {
  return "request/" + std::to_string(responder);
}

std::string PublishOf(const std::string& topic, const std::string& payload) {
  return testing_support::EncodePublish({.topic = topic, .payload = payload});
}

std::string SubscribeOf(const std::string& filter, PacketId id) {
  return testing_support::EncodeSubscribe(kRequestVersion, id, {{.filter = filter}});
}

}  // namespace

Requests::Requests(shard::Node* node) : node_(*node) {
  for (ShardId shard = 0; shard < node_.shards(); ++shard) {
    const int link = links_.emplace_back(node_.Open(shard));
    node_.Feed(link, testing_support::EncodeConnect(
                         {.keep_alive = 0, .client_id = "asks" + std::to_string(shard)}));
    node_.Settle();
    node_.Feed(link, SubscribeOf(RequestTopic(shard), 1));
    node_.Settle();
  }
}

void Requests::Ask(uint64_t asker, uint64_t responder, uint64_t told_first) {
  const size_t clients = links_.size();
  const std::string answer = "answer/" + std::to_string(++asked_);
  unanswered_.insert(answer);
  node_.Feed(links_[asker % clients], PublishOf(RequestTopic(told_first % clients), "") +
                                          SubscribeOf(answer, asked_) +
                                          PublishOf(RequestTopic(responder % clients), answer));
}

void Requests::Turn() {
  for (const int link : links_) {
    const std::string output = std::exchange(node_.link(link).output, {});
    std::string_view unread = output;
    while (const auto packet = testing_support::TakeServerPacket(&unread, kRequestVersion)) {
      if (packet->type != mqtt::PacketType::kPublish) continue;
      if (unanswered_.erase(packet->topic) == 0 && !packet->payload.empty())
        node_.Feed(link, PublishOf(packet->payload, ""));
    }
  }
}

void Requests::Judge(Books* books) const {
  if (asked_ == 0) books->Broken("no request was sent");
  for (const std::string& topic : unanswered_)
    books->Broken("a request got no answer on " + topic);
}

}  // namespace skein::sim
