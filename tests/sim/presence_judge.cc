#include "tests/sim/presence_judge.h"

#include <map>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "broker/connectors/client.h"

namespace skein::sim {
namespace {

constexpr const char* kWatcher = "watcher";

// What has come for the watcher since its last visit.
std::vector<std::string> Visit(shard::Node* node) {
  std::vector<std::string> events;
  connectors::Client client(
      [&](const mqtt::Publish& packet) {
        events.emplace_back(packet.payload);
        client.Acknowledge(mqtt::PacketType::kPuback, packet.packet_id);
      },
      [](const mqtt::Ack&) {});
  const int link = node->Open();
  client.Connect({.clean_start = false, .client_id = kWatcher}, 0);
  client.Subscribe({"$events/clients/#", Qos::kAtLeastOnce});
  while (!client.output().empty()) {
    node->Feed(link, std::exchange(client.output(), {}));
    node->Settle();
    client.Receive(std::exchange(node->link(link).output, {}), 0);
  }
  node->Drop(link);
  node->Settle();
  return events;
}

}  // namespace

void WatchPresence(shard::Node* node) {
  Visit(node);
}

void JudgePresence(shard::Node* node, std::set<std::string> online, Books* books) {
  std::map<std::string, std::map<uint64_t, nlohmann::json>> stories;
  for (const std::string& text : Visit(node)) {
    const auto event = nlohmann::json::parse(text);
    auto& story = stories[event["client_id"]];
    const auto [place, added] = story.emplace(event["number"], event);
    if (!added) books->Broken("a number comes twice: " + text);
    if (std::next(place) != story.end() && !books->outbox_used())
      books->Broken("overtaken: " + text);
  }
  stories.erase(kWatcher);
  for (const auto& [client_id, story] : stories) {
    bool connected = false;
    for (const auto& [number, event] : story) {
      const bool was_connected = event.value("takeover", event["event"] == "disconnected");
      if (std::exchange(connected, event["event"] == "connected") != was_connected)
        books->Broken("an event is missing before " + event.dump());
    }
    if (connected && online.erase(client_id) == 0)
      books->Broken(client_id + " is reported as online, and is not");
  }
  for (const std::string& client_id : online)
    books->Broken(client_id + " is online, and not reported");
}

}  // namespace skein::sim
