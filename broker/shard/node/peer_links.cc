#include "broker/shard/node/peer_links.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "broker/net/socket.h"
#include "broker/shard/clients/event_tag.h"

namespace skein::shard {
namespace {

// The largest PUBLISH there can be, and what goes with it.
constexpr uint32_t kMostRecord = (256 + 16) << 20;
// Memory of a link, and of a mailbox, at rest.
constexpr size_t kKeptBytes = 256 * 1024;
constexpr size_t kKeptMail = 1'024;

std::string WhyEnded(const net::Transport* transport, const net::IoResult& result) {
  if (transport != nullptr && !transport->failure().empty())
    return std::string(transport->failure());
  return net::ErrnoText(result.error);
}

}  // namespace

void PeerLinks::OnUp(NodeNumber node, uint32_t epoch, std::shared_ptr<RouteStream> routes) {
  if (links_.size() <= node) links_.resize(node + size_t{1});
  links_[node].up = true;
  links_[node].epoch = epoch;
  links_[node].routes = std::move(routes);
  if (buffer_ == nullptr) buffer_.reset(new char[kReadBytes]);
  onward_.resize(env_.options.count);
}

void PeerLinks::OnConnection(NodeNumber node, uint32_t epoch, PeerConnection connection) {
  if (!IsCurrent(node, epoch)) return;
  const uint64_t id = ++last_id_;
  auto made = std::make_unique<Connection>();
  Connection& added = *made;
  connections_[id] = std::move(made);
  added.id = id;
  added.node = node;
  added.is = std::move(connection);
  if (added.is.number == env_.options.id) links_[node].writer = &added;
  if (!loop_.Add(added.is.fd.get(), EPOLLIN, clients::EventTag(clients::EventSource::kPeer, id))) {
    added.over = true;
    return peers_->OnEnded(node, epoch, false, "the event loop has no room for its connection");
  }
  Write(&added);
}

void PeerLinks::OnDown(NodeNumber node) {
  if (node >= links_.size()) return;
  links_[node] = Link();
  cluster_.SetSlow(node, false);
  absl::erase_if(connections_, [&](const auto& entry) {
    Connection& connection = *entry.second;
    if (connection.node != node) return false;
    if (!connection.over) loop_.Remove(connection.is.fd.get());
    return true;
  });
}

void PeerLinks::OnRoutes(NodeNumber node) {
  for (const auto& [id, connection] : connections_) {
    if (connection->node == node && connection->merger.holding()) OnEvent(id, EPOLLIN);
  }
}

void PeerLinks::OnEvent(uint64_t id, uint32_t events) {
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  Connection* const connection = found->second.get();
  if ((events & EPOLLOUT) != 0) Write(connection);
  if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) == 0) return;
  if (connection->merger.holding()) {
    // No read would find the error, and the loop would report it in every turn.
    if ((events & EPOLLERR) != 0) return End(connection, {net::IoStatus::kError, 0, ECONNRESET});
    if (!hooks_.behind()) Release(connection);
  }
  int reads = 0;
  while (reads < kReadsATurn && !hooks_.behind() && Read(connection))
    ++reads;
  const net::Transport* const transport = connection->is.transport.get();
  const bool buffered = transport != nullptr && transport->has_input();
  if (hooks_.behind() || (buffered && !connection->merger.holding())) ReadLater(id);
  Watch(connection);
}

void PeerLinks::ReadLater(uint64_t id) {
  if (std::find(unread_.begin(), unread_.end(), id) == unread_.end()) unread_.push_back(id);
}

void PeerLinks::ReadAgain() {
  if (hooks_.behind()) return;
  for (const uint64_t id : std::exchange(unread_, {}))
    OnEvent(id, EPOLLIN);
}

bool PeerLinks::Read(Connection* connection) {
  if (connection->over || connection->merger.holding()) return false;
  net::Transport* const transport = connection->is.transport.get();
  const net::IoResult got =
      net::Read(connection->is.fd.get(), transport, buffer_.get(), kReadBytes);
  if (got.status == net::IoStatus::kWouldBlock) return false;
  if (got.status != net::IoStatus::kOk) {
    End(connection, got);
    return false;
  }
  peers_->CountBytes(connection->node, got.bytes, 0);
  std::string& partial = connection->partial;
  std::string_view bytes(buffer_.get(), got.bytes);
  const bool joined = !partial.empty();
  if (joined) bytes = partial.append(bytes);
  const std::optional<size_t> taken = Take(connection, bytes);
  PassOn(connection->node);
  if (!taken.has_value()) {
    Abandon(connection);
    return false;
  }
  if (joined) {
    partial.erase(0, *taken);
    if (partial.empty() && partial.capacity() > kKeptBytes) partial = {};
  } else {
    partial.assign(bytes.substr(*taken));
  }
  if (connection->merger.holding()) Release(connection);
  return net::ShouldReadAgain(transport, got.bytes, kReadBytes);
}

std::optional<size_t> PeerLinks::Take(Connection* connection, std::string_view bytes) {
  const ShardAddress from(connection->node, connection->is.number);
  size_t taken = 0;
  uint32_t size = 0;
  while (bytes.size() - taken >= sizeof size) {
    std::memcpy(&size, bytes.data() + taken, sizeof size);
    if (size > kMostRecord) {
      Refuse(from, "a record that is too long");
      return std::nullopt;
    }
    if (bytes.size() - taken - sizeof size < size) break;
    const std::string_view record = bytes.substr(taken + sizeof size, size);
    taken += sizeof size + size;
    ShardId to = 0;
    Mail mail;
    std::string why;
    const Decoded verdict =
        peers_->Decode(record, connection->node, env_.now, &connection->shared, &to, &mail, &why);
    if (verdict == Decoded::kUnknown) continue;
    if (verdict == Decoded::kBad || to >= env_.options.count) {
      Refuse(from, why.empty() ? "mail for a shard that there is not" : std::move(why));
      return std::nullopt;
    }
    if (!connection->merger.Hold(to, &mail, size)) Deliver(from, to, &mail, size);
  }
  return taken;
}

void PeerLinks::Deliver(ShardAddress from, ShardId to, Mail* mail, size_t bytes) {
  if (to == env_.options.id) return hooks_.take(from, mail);
  PassedMail& event = onward_[to];
  event.from = from;
  event.bytes += bytes;
  event.mail.push_back(std::move(*mail));
}

void PeerLinks::Release(Connection* connection) {
  if (connection->over) return;
  const ShardAddress from(connection->node, connection->is.number);
  RouteStream& routes = *links_[connection->node].routes;
  const auto deliver = [&](ShardId to, Mail* mail, size_t bytes) {
    Deliver(from, to, mail, bytes);
  };
  const routes::RouteMerger::State state =
      connection->merger.Release(routes, from.shard(), deliver);
  PassOn(connection->node);
  if (state == routes::RouteMerger::State::kPaused) ReadLater(connection->id);
  if (state != routes::RouteMerger::State::kMismatch) return;
  Refuse(from, "a marker for routes that were not sent");
  Abandon(connection);
}

void PeerLinks::Abandon(Connection* connection) {
  loop_.Remove(connection->is.fd.get());
  connection->over = true;
}

void PeerLinks::PassOn(NodeNumber node) {
  for (ShardId to = 0; to < onward_.size(); ++to) {
    if (onward_[to].mail.empty()) continue;
    PassedMail event = std::exchange(onward_[to], {});
    event.epoch = links_[node].epoch;
    hooks_.pass_on(to, std::move(event));
  }
}

void PeerLinks::Send(ShardAddress to, std::vector<Mail>* mail) {
  if (to.node() >= links_.size() || !links_[to.node()].up) return mail->clear();
  Link& link = links_[to.node()];
  // A write would fail and end the link before the peer has taken the last mail.
  if (link.writer != nullptr && link.writer->shut) return mail->clear();
  if (!std::exchange(link.flushing, true)) flushing_.push_back(to.node());
  if (link.waiting() >= kMostWaiting || link.unsent_routes >= kMostUnsentRoutes)
    return env_.stats.mailbox_full.Add();
  link.splitter.Split(env_.options.id, to.shard(), mail, &link.batches);
  const bool several = cluster_.ShardsOf(to.node()) > 1;
  peers_->Encode(mail, to, env_.now, several ? &link.shared : nullptr, &link.out);
  if (mail->capacity() > kKeptMail) *mail = std::vector<Mail>();
}

void PeerLinks::Beat() {
  for (const auto& [id, connection] : connections_) {
    const net::Segments total = net::CountSegments(connection->is.fd.get());
    net::Segments& counted = connection->counted;
    const auto lost =
        static_cast<uint32_t>(std::max(static_cast<int32_t>(total.lost - counted.lost), 0));
    peers_->CountSegments(connection->node, {total.sent - counted.sent, lost});
    counted = {total.sent, counted.lost + lost};
  }
  for (Link& link : links_) {
    if (link.writer == nullptr || link.writer->shut || link.flushing || link.waiting() > 0)
      continue;
    peers_->EncodeEnd(&link.out);
    Write(link.writer);
  }
}

void PeerLinks::Probe(NodeNumber node) {
  if (env_.options.id != 0 || node >= links_.size()) return;
  Link& link = links_[node];
  if (link.writer == nullptr || link.writer->shut) return;
  while (link.waiting() < kProbeBytes)
    peers_->EncodeEnd(&link.out);
  Write(link.writer);
  MeasureSendQueues();
}

void PeerLinks::Flush() {
  for (const NodeNumber node : flushing_) {
    Link& link = links_[node];
    if (!std::exchange(link.flushing, false)) continue;
    if (!link.batches.empty() || link.unsent_routes >= kMostUnsentRoutes) {
      if (!link.batches.empty()) link.routes->Send(&link.batches);
      link.unsent_routes = link.routes->Unsent(env_.options.id);
    }
    if (!link.shared.empty()) {
      peers_->EncodeEnd(&link.out);
      link.shared.Clear();
    }
    if (link.writer != nullptr) Write(link.writer);
  }
  flushing_.clear();
  if (env_.now >= measure_at_) MeasureSendQueues();
}

[[gnu::noinline]] void PeerLinks::MeasureSendQueues() {
  constexpr TimeMs kEveryMs = 250;
  measure_at_ = env_.now + kEveryMs;
  for (const Link& link : links_) {
    if (link.writer == nullptr || link.writer->over) continue;
    net::SendQueue queue = net::MeasureSendQueue(link.writer->is.fd.get());
    if (queue.waiting > 0) queue.waiting += link.waiting();
    peers_->NoteSendQueue(link.writer->node, link.epoch, env_.options.id, queue);
  }
}

void PeerLinks::Write(Connection* connection) {
  if (connection->over) return;
  net::Transport* const transport = connection->is.transport.get();
  if (transport != nullptr && transport->wants_write()) {
    const net::IoResult flushed = transport->Flush();
    if (flushed.status == net::IoStatus::kError) return End(connection, flushed);
  }
  Link& link = links_[connection->node];
  if (link.writer == connection) {
    const size_t before = link.waiting();
    while (link.waiting() > 0) {
      const iovec part{link.out.data() + link.sent, link.waiting()};
      const net::IoResult wrote = net::Writev(connection->is.fd.get(), transport, &part, 1);
      if (wrote.status == net::IoStatus::kWouldBlock) break;
      if (wrote.status != net::IoStatus::kOk) return End(connection, wrote);
      link.sent += wrote.bytes;
    }
    peers_->CountBytes(connection->node, 0, before - link.waiting());
    if (link.waiting() == 0) {
      link.out.clear();
      if (link.out.capacity() > kKeptBytes) link.out = {};
      link.sent = 0;
    } else if (link.sent > link.waiting()) {
      link.out.erase(0, std::exchange(link.sent, 0));
    }
    cluster_.SetSlow(connection->node, link.waiting() > kSlowBytes);
  }
  Watch(connection);
}

void PeerLinks::Watch(Connection* connection) {
  if (connection->over) return;
  const Link& link = links_[connection->node];
  const net::Transport* const transport = connection->is.transport.get();
  const bool read = !connection->merger.holding() &&
                    std::find(unread_.begin(), unread_.end(), connection->id) == unread_.end();
  const bool write = (link.writer == connection && link.waiting() > 0) ||
                     (transport != nullptr && transport->wants_write());
  if (read == connection->read_armed && write == connection->write_armed) return;
  connection->read_armed = read;
  connection->write_armed = write;
  loop_.Modify(connection->is.fd.get(),
               (read ? uint32_t{EPOLLIN} : 0u) | (write ? uint32_t{EPOLLOUT} : 0u),
               clients::EventTag(clients::EventSource::kPeer, connection->id));
}

void PeerLinks::End(Connection* connection, const net::IoResult& result) {
  if (connection->over) return;
  Abandon(connection);
  const bool orderly = result.status == net::IoStatus::kClosed;
  peers_->OnEnded(connection->node, links_[connection->node].epoch, orderly,
                  orderly ? "" : WhyEnded(connection->is.transport.get(), result));
}

bool PeerLinks::Finish() {
  for (const auto& [id, connection] : connections_) {
    const Link& link = links_[connection->node];
    if (connection->shut || (link.writer == connection.get() && link.waiting() > 0)) continue;
    connection->shut = true;
    if (connection->is.transport != nullptr) {
      connection->is.transport->Shutdown();
    } else {
      net::ShutdownWrite(connection->is.fd.get());
    }
  }
  return connections_.empty();
}

}  // namespace skein::shard
