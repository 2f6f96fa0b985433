#include "tests/sim/work_queue.h"

#include <string>
#include <utility>

namespace skein::sim {
namespace {

constexpr const char* kJobGroup = "$share/jobs/j/0";
constexpr int kFirstWorkerNumber = 10'000;
constexpr uint16_t kWorkerWindow = 2;

}  // namespace

WorkQueue::WorkQueue(shard::Node* node, Books* books, uint64_t seed, bool declared,
                     std::function<void()> pass)
    : node_(*node), books_(*books), pass_(std::move(pass)), random_(seed) {
  if (declared) {
    books_.session(books_.Open("the declared queue", true)).subscriptions = {
        {kJobGroup, books_.Next()}};
  } else {
    Join(/*durable=*/true)->DropLink();
  }
}

std::unique_ptr<Client> WorkQueue::MakeClient(bool durable) {
  const int number = kFirstWorkerNumber + ++clients_;
  auto client = std::make_unique<Client>(&node_, &books_, "worker" + std::to_string(random_()),
                                         number, durable);
  client->window = kWorkerWindow;
  return client;
}

std::unique_ptr<Client> WorkQueue::Join(bool durable) {
  std::unique_ptr<Client> client = MakeClient(durable);
  client->window = 0;
  client->Connect(0, /*with_will=*/false);
  if (PassUntil(client.get(), [&] { return client->connected(); })) client->Subscribe(kJobGroup);
  if (!PassUntil(client.get(), [&] { return client->subacks() > 0; }))
    books_.Broken("a worker cannot join its group");
  return client;
}

bool WorkQueue::PassUntil(Client* client, const std::function<bool()>& condition) {
  for (const TimeMs until = node_.now() + 5'000; !condition() && node_.now() < until;) {
    pass_();
    client->Turn(SIZE_MAX);
  }
  return condition();
}

void WorkQueue::Act(ShardId at) {
  publisher_->Turn(SIZE_MAX);
  if (publisher_->connected()) {
    for (int i = 0; i < 2 && publisher_->unacknowledged() < 16; ++i)
      publisher_->Publish(kTopic, Qos::kAtLeastOnce, false, false);
  } else if (!publisher_->connecting()) {
    publisher_->Connect(at, /*with_will=*/false);
  }
  for (Worker& worker : workers_)
    Act(&worker, at);
}

void WorkQueue::Act(Worker* worker, ShardId at) {
  if (worker->client == nullptr) *worker = {MakeClient(random_() % 2 == 0)};
  Client& client = *worker->client;
  if (!worker->hangs) client.Turn(SIZE_MAX);
  if (!client.connected()) {
    if (!client.connecting()) client.Connect(at, /*with_will=*/false);
    return;
  }
  if (!client.IsSubscribed(kJobGroup)) return client.Subscribe(kJobGroup);
  switch (random_() % 40) {
    case 0:
    case 1:
    case 2:
      worker->hangs = !worker->hangs;
      return;
    case 3:
      return client.Unsubscribe(kJobGroup);
    case 4:
      client.Unsubscribe(kJobGroup);
      client.Disconnect(/*waits=*/false);
      return worker->client.reset();
    case 5:
      client.DropLink();
      return worker->client.reset();
    default:
      return;
  }
}

void WorkQueue::Finish(bool ordered) {
  const auto drop = [](Client* client) {
    if (client != nullptr && (client->connected() || client->connecting())) client->DropLink();
  };
  publisher_->Turn(SIZE_MAX);
  drop(publisher_.get());
  const std::unique_ptr<Client> idle = Join(/*durable=*/true);
  const auto drains_to = [&](size_t jobs) {
    return PassUntil(idle.get(), [&] { return books_.OwedTo(kJobGroup).size() <= jobs; });
  };
  if (!ordered && !drains_to(workers_.size() * kWorkerWindow))
    books_.Broken("jobs wait beside an idle worker");
  for (const Worker& worker : workers_)
    drop(worker.client.get());
  // The books name each job that is still missing. Repeated ones arrive meanwhile, too.
  PassUntil(idle.get(), [] { return false; });
  if (idle->connected()) idle->Unsubscribe(kJobGroup);
  drop(idle.get());
}

}  // namespace skein::sim
