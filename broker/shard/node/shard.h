// The thread that runs one shard.
//
// Purpose: one turn of its loop after the other, feeds Core with what has come and sends Core's
// mail. It decides nothing: the simulator runs the same Core without it. All output of a turn
// leaves at its end, one write a connection. Owner: Broker. Thread: Run() is the shard's thread;
// RequestStop(), Wake(), Ask() and stats() may be called on any, and inbox() says for itself.
// Limits: mail to a shard that is behind is kept and publishers are paused meanwhile.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "broker/base/stats.h"
#include "broker/net/clock.h"
#include "broker/net/event_loop.h"
#include "broker/net/mailbox.h"
#include "broker/shard/inspect/question_queue.h"
#include "broker/shard/node/acceptor.h"
#include "broker/shard/node/core.h"
#include "broker/shard/node/handshake_queue.h"
#include "broker/shard/node/inbox.h"
#include "broker/shard/node/peer_links.h"
#include "broker/shard/node/system_sockets.h"

namespace skein::shard {

using MailBatch = std::vector<Mail>;
using ShardMailbox = net::Mailbox<MailBatch>;

class Shard;

// What the shards of one broker share.
struct BrokerShared {
  clients::Listeners listeners;
  std::vector<net::Listener> bound;  // their sockets
  Peers* peers = nullptr;            // null: there is no cluster
  std::vector<std::unique_ptr<Shard>> shards;
  // mailboxes[from][to]
  std::vector<std::vector<std::unique_ptr<ShardMailbox>>> mailboxes;
  MemoryWatch memory;
  std::unique_ptr<NodeRoutes> routes;
  std::unique_ptr<NodeQueues> queues;
  std::unique_ptr<NodeQueues> connector_queues;
  std::atomic<uint64_t> event_numbers{0};
  NodeProgress progress;
  std::atomic<bool> listeners_held{false};  // see Broker::HoldListeners()
  net::Clock clock;
};

class Shard {
 public:
  // How long a stopping shard waits for clients to take their last bytes; milliseconds.
  static constexpr TimeMs kStopGraceMs = 1'000;
  // Bytes that peers sent and a shard has not handled; above that nobody here reads them.
  static constexpr size_t kMostPeerBacklog = 64u << 20;

  // The ports to this thread and to `shared` are filled in here.
  Shard(const ShardOptions& options, Ports ports, BrokerShared* shared,
        std::unique_ptr<net::EventLoop> loop);

  // Until RequestStop(). Recovers the durable sessions first.
  void Run();

  void RequestStop() {
    stop_.store(true, std::memory_order_release);
    loop_->Wake();
  }
  void Wake() { loop_->Wake(); }
  const ShardStats& stats() const { return stats_; }
  Inbox& inbox() { return inbox_; }

  // Any thread: answered in the shard's next turns, one question after the other. False: too many
  // wait already.
  bool Ask(std::shared_ptr<inspect::Question> question) {
    if (!questions_.Add(std::move(question))) return false;
    loop_->Wake();
    return true;
  }

 private:
  Ports Complete(Ports ports);
  PeerLinks::Hooks PeerHooks();
  bool stopping() const { return stop_.load(std::memory_order_acquire); }

  void Stop();
  void AwaitOtherShards();

  void Turn(int timeout_ms);
  void LookAtMemory();
  // Notes how long the turn took, and the latencies of what it sent.
  void EndTurn(int64_t began);

  // --- what has come
  void Dispatch(std::span<const net::EventLoop::Event> events);
  // Returns false if the client's event is to be handled at once.
  bool QueueHandshake(uint64_t id, uint32_t events);
  void TakeMail();
  void TakeInbox();
  void OnPeerEvent(PeerEvent* event);
  void OnClusterEvent(const ClusterEvent& event);
  void OnPeerMail(ShardAddress from, Mail* mail);

  // --- what leaves
  void CarryOut();
  void SendMail();
  // To the other shards of this node. False: a mailbox is full.
  bool SendHere();

  BrokerShared& shared_;
  const std::unique_ptr<net::EventLoop> loop_;
  SystemSockets sockets_;
  ShardStats stats_;
  Inbox inbox_;
  inspect::QuestionQueue questions_;

  // In the order in which they use each other.
  Core core_;
  ShardState& state_;
  PeerLinks peers_;
  Acceptor acceptor_;
  HandshakeQueue handshakes_;

  std::atomic<bool> stop_{false};
  bool more_work_ = false;
  int64_t turn_ended_ = 0;  // microseconds
  int64_t turn_micros_ = 0;
  TimeMs next_beat_ = 0;
  uint32_t memory_round_ = 0;  // see MemoryWatch::round()
};

}  // namespace skein::shard
