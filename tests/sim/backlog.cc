#include "tests/sim/backlog.h"

#include <string>
#include <utility>

#include "absl/algorithm/container.h"

namespace skein::sim {
namespace {

constexpr int kFirstPublisherNumber = 1'000;
constexpr int kMessagesANode = 12;
constexpr size_t kPayloadBytes = Backlog::kQuota / 100 * 80 / kMessagesANode;

}  // namespace

Backlog::Backlog(shard::Node* node, Books* books, int queues, uint32_t session_expiry_s,
                 std::function<void()> pass)
    : node_(*node), books_(*books), pass_(std::move(pass)) {
  std::vector<int> owned(node->nodes());
  for (int number = 0; std::cmp_less(clients_.size(), queues * node->nodes()); ++number) {
    const std::string id = "archive" + std::to_string(number);
    if (owned[node->OwnerOf(node->PartitionOf(id))]++ >= queues) continue;
    clients_.push_back(
        std::make_unique<Client>(node, books, id, kFirstPublisherNumber + number, true));
    clients_.back()->session_expiry_s = session_expiry_s;
    clients_.back()->Connect(0, /*with_will=*/false);
  }
  const auto all = [this](const auto& condition) {
    PassUntil([&] { return absl::c_all_of(clients_, condition); });
  };
  all([](const auto& client) { return client->connected(); });
  for (const auto& client : clients_)
    client->Subscribe("b/" + client->id());
  all([](const auto& client) { return !client->awaits_suback(); });
  for (const auto& client : clients_)
    client->Disconnect(/*waits=*/true);
  all([](const auto& client) { return !client->connected(); });

  Client& filler = *clients_.emplace_back(
      std::make_unique<Client>(node, books, "filler", kFirstPublisherNumber - 1, false));
  filler.Connect(0, /*with_will=*/false);
  PassUntil([&] { return filler.connected(); });
  filler.payload_bytes = kPayloadBytes;
  for (size_t queue = 0; queue + 1 < clients_.size(); ++queue) {
    for (int message = 0; message < kMessagesANode / queues; ++message)
      filler.Publish("b/" + clients_[queue]->id(), Qos::kAtLeastOnce, false, false);
  }
  PassUntil([&] { return filler.unacknowledged() == 0; });
  filler.Disconnect(/*waits=*/false);
  clients_.pop_back();
}

void Backlog::PassUntil(const std::function<bool()>& condition) {
  constexpr int kMostPasses = 600;
  for (int passes = 0; !condition() && books_.broken().empty(); ++passes) {
    if (passes == kMostPasses) books_.Broken("the clients of the backlog are not served");
    pass_();
    for (const auto& client : clients_)
      client->Turn(SIZE_MAX);
  }
}

void Backlog::Collect(ShardId at) {
  for (const auto& client : clients_)
    client->Connect(at, /*with_will=*/false);
  PassUntil([this] {
    return absl::c_all_of(clients_, [this](const auto& client) {
      const session::Session* const session = node_.session(client->id());
      return client->connected() && session != nullptr && session->held_bytes() == 0;
    });
  });
  for (const auto& client : clients_)
    client->Disconnect(/*waits=*/true);
  PassUntil([this] {
    return absl::c_none_of(clients_, [](const auto& client) { return client->connected(); });
  });
}

}  // namespace skein::sim
