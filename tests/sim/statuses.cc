#include "tests/sim/statuses.h"

#include <iostream>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::sim {
namespace {

constexpr int kStatusDevices = 4;
constexpr int kWatchers = 4;
constexpr int kFirstNumber = 700;  // no other client of a run has such a number
constexpr TimeMs kConnackPatienceMs = 5'000;

}  // namespace

Statuses::Statuses(Machines* machines, Books* books, uint64_t seed, bool trace)
    : machines_(*machines), books_(*books), random_(seed) {
  for (int number = 0; number < kStatusDevices + kWatchers; ++number) {
    const bool device = number < kStatusDevices;
    Member member{std::make_unique<Client>(&machines_.node(), books,
                                           absl::StrCat(device ? "dev" : "app", number),
                                           kFirstNumber + number, /*durable=*/random_() % 4 > 0),
                  random_() % 2 == 0 ? Qos::kAtMostOnce : static_cast<Qos>(1 + (random_() % 2))};
    member.client->trace = trace;
    if (device) member.client->status_will = member.qos;
    (device ? devices_ : watchers_).push_back(std::move(member));
  }
}

void Statuses::Connect(Member* member, bool with_will) {
  shard::Node& node = machines_.node();
  const auto at = static_cast<ShardId>(random_() % node.shards());
  if (!machines_.Serves(static_cast<shard::NodeNumber>(at * node.nodes() / node.shards()))) return;
  if (member->client->trace)
    std::cout << books_.now() << "  " << node.now() << "    " << member->client->id()
              << " connects at shard " << at << "\n";
  member->client->Connect(at, with_will);
  member->asked_at = node.now();
  member->greeted = false;
}

bool Statuses::Turn(Member* member, bool with_will) {
  Client& client = *member->client;
  client.Turn(SIZE_MAX);
  if (client.connected()) return !std::exchange(member->greeted, true);
  if (!client.connecting() || machines_.node().now() - member->asked_at >= kConnackPatienceMs)
    Connect(member, with_will);
  return false;
}

void Statuses::Step() {
  Member& device = devices_[random_() % kStatusDevices];
  if (device.client->connected() && random_() % 12 == 0)
    random_() % 3 == 0 ? Connect(&device, /*with_will=*/true) : device.client->DropLink();
  if (random_() % 3 == 0) Rest();
}

void Statuses::Rest() {
  for (Member& device : devices_) {
    if (last_is_lost_ && &device == &devices_.back()) continue;
    if (Turn(&device, /*with_will=*/true))
      device.client->Publish(StatusTopicOf(device.client->id()), Qos::kAtLeastOnce, true, false);
  }
  for (Member& watcher : watchers_) {
    if (Turn(&watcher, /*with_will=*/false) && !watcher.client->HasSuback(kStatusFilter))
      watcher.client->Subscribe(kStatusFilter, watcher.qos);
  }
}

void Statuses::LoseDevice() {
  last_is_lost_ = true;
  if (devices_.back().client->connected()) devices_.back().client->DropLink();
}

void Statuses::CheckPictures(PictureWatch* pictures) const {
  for (const Member& device : devices_) {
    for (const Member& watcher : watchers_)
      pictures->Check(*watcher.client, StatusTopicOf(device.client->id()));
  }
}

void Statuses::Judge() {
  shard::Node& node = machines_.node();
  for (const Member& device : devices_) {
    const std::string topic = StatusTopicOf(device.client->id());
    const std::string stored = node.Retains(0, topic).value_or("");
    for (shard::NodeNumber other = 1; other < node.nodes(); ++other) {
      if (node.Retains(other, topic).value_or("") != stored)
        books_.Broken(absl::StrCat(topic, ": nodes retain different statuses"));
    }
    const bool online = device.client->connected();
    const bool refused = online && !device.client->IsLastAccepted();
    if (stored.starts_with(kStatusWill) == online && !refused)
      books_.Broken(absl::StrCat(topic, ": the status '", stored, "' is not true"));
    for (const Member& watcher : watchers_) {
      if (!watcher.client->connected())
        return books_.Broken(watcher.client->id() + " cannot connect");
      books_.JudgePicture(watcher.client->session(), topic, stored, machines_.log());
    }
  }
}

}  // namespace skein::sim
