#include "tests/sim/redefinitions.h"

#include <algorithm>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/shard/groups/queue_names.h"
#include "tests/sim/world_options.h"

namespace skein::sim {
namespace {

constexpr const char* kChangingQueue = "changing";
constexpr const char* kChangingStream = "changing";
constexpr const char* kFirstFilter = "w/+";
constexpr int kFirstChangingNumber = 800;  // no other client of a run has such a number

// Both filters match the same topics of a run.
std::string OtherFilter(const std::string& filter) {
  return filter.substr(0, filter.size() - 1) + (filter.ends_with('+') ? "#" : "+");
}

}  // namespace

void Redefinitions::Configure(uint64_t seed, shard::NodeOptions* options) {
  if (seed / 5 % 2 == 0) options->shares.groups[kChangingQueue] = shard::ShareStrategy::kHashTopic;
}

Redefinitions::Redefinitions(Machines* machines, Books* books, uint64_t seed, bool trace,
                             const std::function<void()>& pass)
    : machines_(*machines),
      books_(*books),
      node_(machines->node()),
      trace_(trace),
      random_(seed),
      queue_{.name = kChangingQueue, .from = kFirstFilter} {
  for (int number = 0; number < 3; ++number) {
    devices_.push_back(MakeClient(absl::StrCat("flaky", number), /*durable=*/number == 0));
    Client& worker = *workers_.emplace_back(MakeClient(absl::StrCat("steady", number), true));
    for (int passes = 0; worker.subacks() == 0 && passes < 100; ++passes) {
      Serve(&worker, /*with_will=*/false);
      if (worker.connected() && !worker.IsSubscribed(queue_.Group()))
        worker.Subscribe(queue_.Group());
      pass();
    }
    if (worker.subacks() == 0) books_.Broken(worker.id() + " cannot join its group");
    if (worker.subacks() > 0) worker_sessions_.push_back(worker.session());
  }
}

std::unique_ptr<Client> Redefinitions::MakeClient(const std::string& id, bool durable) {
  auto client =
      std::make_unique<Client>(&node_, &books_, id, kFirstChangingNumber + ++clients_, durable);
  client->trace = trace_;
  return client;
}

void Redefinitions::Serve(Client* client, bool with_will) {
  client->Turn(SIZE_MAX);
  const auto at = static_cast<ShardId>(random_() % node_.shards());
  if (!client->connected() && !client->connecting() && machines_.Serves(at / kWorldShards))
    client->Connect(at, with_will);
}

void Redefinitions::Step() {
  for (const auto& worker : workers_) {
    if (OneIn(3)) Serve(worker.get(), /*with_will=*/false);
    if (worker->connected() && OneIn(80)) worker->DropLink();
  }
  for (const auto& device : devices_) {
    Serve(device.get(), /*with_will=*/true);
    if (!device->connected()) continue;
    if (OneIn(8)) {
      device->DropLink();
    } else if (OneIn(6) && device->unacknowledged() < 8) {
      device->Publish(absl::StrCat("w/", random_() % 3), Qos::kAtLeastOnce, false, false);
    }
  }
  if (OneIn(30)) ChangeQueue();
  if (OneIn(60)) ChangeStreams();
  Spread(/*one_in=*/4);
}

void Redefinitions::Rest() {
  // A worker follows a changed filter only if its node has seen the queue with the first one.
  if (!std::exchange(rests_, true)) {
    RemoveQueue();
    node_.definitions().queues.push_back({.name = kChangingQueue, .from = kFirstFilter});
    Note("the queue gets its first filter back");
  }
  Spread(/*one_in=*/1);
  for (const auto& worker : workers_)
    Serve(worker.get(), /*with_will=*/false);
  for (const auto& device : devices_)
    Serve(device.get(), /*with_will=*/false);
}

bool Redefinitions::RemoveQueue() {
  const auto is_ours = [](const DeclaredQueue& each) { return each.name == kChangingQueue; };
  return std::erase_if(node_.definitions().queues, is_ours) > 0;
}

void Redefinitions::ChangeQueue() {
  const bool declared = RemoveQueue();
  const uint64_t dice = random_() % 6;
  if (dice == 0 && !declared && behind_.empty() && Delete(shard::groups::ClientIdOf(queue_))) {
    for (const size_t session : worker_sessions_)
      books_.session(session).subscriptions.at(0).acknowledged = books_.Next();
    return Note("a queue is deleted");
  }
  if (declared && dice < 3) return Note("a queue is removed");
  if (declared && dice == 3) queue_.from = OtherFilter(queue_.from);
  queue_.window = random_() % 3;
  queue_.paused = declared && dice == 4;
  node_.definitions().queues.push_back(queue_);
  if (!declared) return Note("a queue is declared");
  Note(dice == 3 ? "a queue's filter changes" : "a queue changes");
}

// History judges its own stream through a change of its filter.
void Redefinitions::ChangeStreams() {
  std::vector<DeclaredStream>& streams = node_.definitions().streams;
  const bool declared =
      std::erase_if(streams, [](const auto& each) { return each.name == kChangingStream; }) > 0;
  for (DeclaredStream& stream : streams)
    stream.from = {OtherFilter(stream.from.at(0))};
  if (!declared && behind_.empty() && OneIn(3) && Delete(session::StreamIdOf(kChangingStream)))
    return Note("a stream is deleted");
  if (declared && OneIn(2)) return Note("a stream is removed");
  streams.push_back({.name = kChangingStream,
                     .from = {"w/+", OneIn(2) ? "t/+" : "s/0"},
                     .max_age_seconds = OneIn(2) ? 2U : 0U,
                     .max_bytes = OneIn(2) ? 5'000U : 1'000'000U});
  Note(declared ? "a stream changes" : "a stream is declared");
}

bool Redefinitions::Delete(const std::string& client_id) {
  for (ShardId shard = 0; shard < node_.shards(); ++shard) {
    session::Lsn ignored = {};
    if (machines_.Serves(shard / kWorldShards) &&
        node_.core(shard).desk().EndSession(client_id, &ignored) ==
            shard::inspect::OperatorDesk::Result::kDone)
      return true;
  }
  return false;
}

void Redefinitions::Note(const std::string& change) {
  if (trace_) std::cout << books_.now() << "  " << node_.now() << "  " << change << "\n";
  seen_.insert(change);
  for (shard::NodeNumber node = 0; node < node_.nodes(); ++node)
    behind_.insert(node);
}

void Redefinitions::Spread(uint64_t one_in) {
  std::erase_if(behind_, [&](shard::NodeNumber node) {
    if (!OneIn(one_in)) return false;
    if (trace_) std::cout << books_.now() << "    " << NodeName(node) << " hears of it\n";
    node_.AdoptDefinitions(node);
    return true;
  });
}

}  // namespace skein::sim
