#include "tests/unit/shard/streamed_links.h"

#include <deque>

#include "broker/base/check.h"
#include "broker/shard/route_sync/route_order.h"
#include "cluster/link/route_queues.h"
#include "cluster/wire/routes.h"
#include "skein/cluster/v1/routes.pb.h"

namespace skein::shard {

struct StreamedLinks::Direction {
  struct Connection {
    routes::RouteSplitter splitter;
    std::deque<std::pair<ShardId, Mail>> records;  // with the shard that each is for
    routes::RouteMerger merger;
  };

  Direction(NodeNumber from_node, NodeNumber to_node, ShardId shards)
      : from(from_node),
        to(to_node),
        connections(shards),
        sender(shards, shards, {[] {}, [](ShardId) {}}),
        receiver(shards, shards, {[] {}, [this](ShardId shard) { woken.push_back(shard); }}) {}

  const NodeNumber from;
  const NodeNumber to;
  std::deque<Connection> connections;  // by sending shard
  cluster::RouteQueues sender;
  cluster::RouteQueues receiver;
  std::vector<ShardId> woken;
};

StreamedLinks::StreamedLinks(ShardId shards, OrderBug bug, Deliver deliver)
    : shards_(shards), bug_(bug), deliver_(std::move(deliver)) {}

StreamedLinks::~StreamedLinks() = default;

StreamedLinks::Direction* StreamedLinks::Find(NodeNumber from, NodeNumber to) {
  const auto found = directions_.find({from, to});
  return found == directions_.end() ? nullptr : found->second.get();
}

void StreamedLinks::Send(ShardAddress from, ShardAddress to, std::vector<Mail>* mail) {
  std::unique_ptr<Direction>& direction = directions_[{from.node(), to.node()}];
  if (direction == nullptr)
    direction = std::make_unique<Direction>(from.node(), to.node(), shards_);
  Direction::Connection& connection = direction->connections[from.shard()];
  std::vector<RouteBatch> batches;
  connection.splitter.Split(from.shard(), to.shard(), mail, &batches);
  direction->sender.Send(&batches);
  for (Mail& each : *mail) {
    if (bug_ == OrderBug::kIgnoresMarkers && std::holds_alternative<RouteMarker>(each)) continue;
    connection.records.emplace_back(to.shard(), std::move(each));
  }
  mail->clear();
}

bool StreamedLinks::CarryMail(ShardAddress from, NodeNumber to, size_t at_most) {
  Direction* const direction = Find(from.node(), to);
  if (direction == nullptr) return false;
  Direction::Connection& connection = direction->connections[from.shard()];
  if (connection.merger.holding() || connection.records.empty()) return false;
  for (; at_most > 0 && !connection.records.empty(); --at_most, connection.records.pop_front()) {
    auto& [shard, mail] = connection.records.front();
    if (!connection.merger.Hold(shard, &mail, 0))
      Hand(direction, from.shard(), shard, std::move(mail));
  }
  Release(direction, from.shard());
  if (connection.merger.holding()) ++mail_first_;
  return true;
}

bool StreamedLinks::CarryRoutes(NodeNumber from, NodeNumber to, size_t at_most) {
  Direction* const direction = Find(from, to);
  bool carried = false;
  for (; direction != nullptr && at_most > 0 && direction->receiver.HasRoom(); --at_most) {
    std::vector<RouteBatch> frame = direction->sender.NextFrame();
    if (frame.empty()) break;
    carried = true;
    for (RouteBatch& sent : frame) {
      cluster::v1::RouteBatch message;
      cluster::EncodeRouteBatch(&sent, &message);
      RouteBatch batch;
      SKEIN_CHECK(cluster::DecodeRouteBatch(&message, kMaxPartitions, &batch));
      if (!direction->connections[batch.from].merger.holding()) ++routes_first_;
      if (bug_ != OrderBug::kIgnoresMarkers) {
        SKEIN_CHECK(direction->receiver.Add(std::move(batch)));
        continue;
      }
      for (RouteMail& route : batch.routes)
        std::visit([&](auto& kind) { Hand(direction, sent.from, sent.to, kind); }, route);
    }
    for (const ShardId shard : std::exchange(direction->woken, {}))
      Release(direction, shard);
  }
  return carried;
}

bool StreamedLinks::CarryAll() {
  bool carried = false;
  for (const auto& [nodes, direction] : directions_) {
    for (ShardId shard = 0; shard < shards_; ++shard)
      carried |= CarryMail({nodes.first, shard}, nodes.second, SIZE_MAX);
    carried |= CarryRoutes(nodes.first, nodes.second, SIZE_MAX);
  }
  return carried;
}

void StreamedLinks::Cut(NodeNumber from, NodeNumber to) {
  directions_.erase({from, to});
}

void StreamedLinks::Release(Direction* direction, ShardId from) {
  const auto hand = [&](ShardId to, Mail* mail, size_t) {
    Hand(direction, from, to, std::move(*mail));
  };
  routes::RouteMerger::State state = routes::RouteMerger::State::kPaused;
  while (state == routes::RouteMerger::State::kPaused)
    state = direction->connections[from].merger.Release(direction->receiver, from, hand);
  SKEIN_CHECK(state != routes::RouteMerger::State::kMismatch);
}

void StreamedLinks::Hand(Direction* direction, ShardId from, ShardId to, Mail mail) {
  deliver_({direction->from, from}, {direction->to, to}, std::move(mail));
}

std::optional<size_t> RecodeRoute(uint32_t partitions, Mail* mail) {
  RouteBatch sent{.number = 1};
  std::visit(
      [&sent]<class Kind>(Kind& kind) {
        if constexpr (RouteKind<Kind>) sent.routes.emplace_back(std::move(kind));
      },
      *mail);
  if (sent.routes.empty()) return std::nullopt;
  cluster::v1::RouteBatch message;
  cluster::EncodeRouteBatch(&sent, &message);
  const size_t bytes = message.ByteSizeLong();
  RouteBatch received;
  SKEIN_CHECK(cluster::DecodeRouteBatch(&message, partitions, &received));
  std::visit([mail](auto& route) { *mail = std::move(route); }, received.routes.at(0));
  return bytes;
}

}  // namespace skein::shard
