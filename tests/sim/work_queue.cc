#include "tests/sim/work_queue.h"

#include <string>
#include <utility>

#include "broker/session/job_labels.h"

namespace skein::sim {
namespace {

constexpr const char* kJobGroup = "$share/jobs/j/0";
constexpr int kFirstWorkerNumber = 10'000;
constexpr uint16_t kWorkerWindow = 2;
constexpr const char* kDeadLettersId = "$queue/jobs/dead";

uint32_t NumberOfDelivery(const testing_support::ServerPacket& job) {
  for (const testing_support::ServerProperty& property : job.properties) {
    if (property.text == session::kDeliveryProperty)
      return static_cast<uint32_t>(std::stoul(property.value));
  }
  return 1;
}

}  // namespace

DeclaredQueue WorkQueue::Declaration(Kind kind, uint64_t seed) {
  if (kind != Kind::kFailing) return {.name = kName, .from = kTopic};
  return {.name = kName,
          .from = kTopic,
          .max_deliveries = static_cast<uint32_t>(1 + (seed % 3)),
          .ack_deadline_seconds = seed % 5 < 2 ? 1U : 0U,
          .window = seed % 7 < 2 ? 1U : 0U};
}

WorkQueue::WorkQueue(shard::Node* node, Books* books, uint64_t seed, Kind kind,
                     std::function<void()> pass)
    : node_(*node),
      books_(*books),
      pass_(std::move(pass)),
      kind_(kind),
      queue_(Declaration(kind, seed)),
      random_(seed) {
  if (kind != Kind::kUndeclared) {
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

std::unique_ptr<Client> WorkQueue::Join(bool durable, decltype(Client::react) react) {
  std::unique_ptr<Client> client = MakeClient(durable);
  client->react = std::move(react);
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
    // With a window of 1, a job a tick would not drain the queue in time.
    for (size_t turn = 0, before = SIZE_MAX; turn < 100 && before != books_.received(); ++turn) {
      before = books_.received();
      client->Turn(SIZE_MAX);
      node_.Settle();
    }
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
  if (kind_ != Kind::kUndeclared)
    client.react = [this, worker](const auto& job) { return React(worker, job); };
  worker->jobs = 0;
  worker->has_suspect = false;
  if (!worker->hangs) {
    client.Turn(SIZE_MAX);
    worker->read_at = node_.now();
  }
  if (std::exchange(worker->dies, false) && client.connected()) client.DropLink();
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

Client::Reaction WorkQueue::React(Worker* worker, const testing_support::ServerPacket& job) {
  const uint32_t delivery = NumberOfDelivery(job);
  const std::string what = worker->client->id() + " got " + job.payload;
  if (delivery > queue_.max_deliveries) books_.Broken(what + " beyond max_deliveries");
  // A suspect may have company once the worker has answered one, but not in its last delivery.
  if (delivery > 1 && delivery >= queue_.max_deliveries) {
    worker->has_suspect = true;
  } else if (delivery >= 4 && node_.now() <= worker->first_suspect_at) {
    worker->has_suspect = true;
    worker->first_suspect_at = node_.now();
  }
  const bool isolated = queue_.ack_deadline_seconds != 0 ||
                        node_.now() < worker->read_at + shard::groups::kIsolationMs;
  if (++worker->jobs > 1 && worker->has_suspect && isolated)
    books_.Broken(what + " together with a suspect");
  if (queue_.window != 0 && worker->jobs > queue_.window)
    books_.Broken(what + " beyond the queue's window");
  const int number = std::stoi(job.payload.substr(job.payload.find('.') + 1));
  if (kind_ != Kind::kFailing || number % 16 > 1) return Client::Reaction::kAcknowledge;
  worker->dies |= number % 16 == 0;
  return number % 16 == 0 ? Client::Reaction::kIgnore : Client::Reaction::kReject;
}

void WorkQueue::ReplayDeadLetters() {
  for (ShardId shard = 0; shard < node_.shards(); ++shard) {
    if (!node_.Lives(static_cast<shard::NodeNumber>(shard * node_.nodes() / node_.shards())))
      continue;
    shard::Core& core = node_.core(shard);
    if (const session::Session* const letters = core.state().sessions.Find(kDeadLettersId))
      core.dead_letter_replays().Begin(*letters, UINT64_MAX);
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
    return PassUntil(idle.get(), [&] {
      ReplayDeadLetters();
      return books_.OwedTo(kJobGroup).size() <= jobs;
    });
  };
  if (!ordered && !drains_to(workers_.size() * kWorkerWindow))
    books_.Broken("jobs wait beside an idle worker");
  for (const Worker& worker : workers_)
    drop(worker.client.get());
  // The books name each job that is still missing. Repeated ones arrive meanwhile, too.
  PassUntil(idle.get(), [this] {
    ReplayDeadLetters();
    return false;
  });
  if (idle->connected()) idle->Unsubscribe(kJobGroup);
  drop(idle.get());
  if (kind_ == Kind::kDeclared) ReplaceWorker(ordered);
}

void WorkQueue::ReplaceWorker(bool ordered) {
  constexpr size_t kJobs = 8;
  publisher_->Connect(0, /*with_will=*/false);
  if (!PassUntil(publisher_.get(), [this] { return publisher_->connected(); })) return;
  for (size_t i = 0; i < kJobs; ++i)
    publisher_->Publish(kTopic, Qos::kAtLeastOnce, false, false);
  PassUntil(publisher_.get(), [this] { return publisher_->unacknowledged() == 0; });
  publisher_->DropLink();
  bool retried = false;
  for (const auto reaction :
       {Client::Reaction::kIgnore, Client::Reaction::kIgnore, Client::Reaction::kAcknowledge}) {
    size_t jobs = 0;
    const std::unique_ptr<Client> worker = Join(/*durable=*/false, [&](const auto& /*job*/) {
      ++jobs;
      return reaction;
    });
    // In an ordered queue, the other jobs wait for the retried one.
    const bool alone =
        std::exchange(retried, true) && ordered && reaction == Client::Reaction::kIgnore;
    if (!PassUntil(worker.get(), [&] { return alone ? jobs == 1 : jobs >= kJobs; }))
      books_.Broken("a worker gets only " + std::to_string(jobs) + " of the jobs that wait");
    worker->DropLink();
  }
}

}  // namespace skein::sim
