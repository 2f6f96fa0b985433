// The links as PeerNet keeps them.
//
// Purpose: see peer_net.h. For .cc files of this folder only.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "broker/net/listener.h"
#include "broker/net/tls_context.h"
#include "cluster/link/clock_offset.h"
#include "cluster/link/door.h"
#include "cluster/link/hello.h"
#include "cluster/link/peer_net.h"
#include "cluster/link/question_desk.h"
#include "cluster/link/report.h"
#include "cluster/link/route_service.h"
#include "cluster/link/stream.h"
#include "cluster/table/rendezvous.h"
#include "cluster/wire/records.h"

namespace skein::cluster {

using shard::NodeNumber;
using shard::PeerConnection;

constexpr TimeMs kFirstPauseMs = 100;
constexpr TimeMs kLongestPauseMs = 1'500;
// A node that hangs must not make everybody who asks wait: those are threads that probes need.
constexpr int kMisses = 2;
constexpr TimeMs kMuteMs = 5'000;
// Whoever has said what makes no sense is not listened to for so long.
constexpr TimeMs kDistrustMs = 5'000;
// From the first connection of a link that the peer has finished to the last.
constexpr TimeMs kFarewellMs = 2'000;

// A clock for what takes time, not for when it was.
inline int64_t SteadyMicros() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(now).count();
}

class PeerNet::Impl {
 public:
  // How a shard sees a link end.
  enum class End : uint8_t { kFinished, kBroken, kDistrusted };

  explicit Impl(PeerNetOptions options)
      : options_(std::move(options)), desk_(options_.answer), peers_(shard::kMaxNodes) {
    std::vector<std::string> names;
    for (const Member& member : options_.members)
      names.push_back(member.node);
    std::sort(names.begin(), names.end());
    if (options_.fixed_members) digest_ = DigestOf(names);
    for (Peer& peer : peers_)
      peer.clog = ClogMeter(options_.silence_ms);
  }

  absl::Status Start();
  void Stop();
  void SetMembers(std::vector<Member> members);
  std::vector<NodeNumber> Linked();
  std::vector<std::optional<admin::Response>> Ask(const std::vector<NodeNumber>& nodes,
                                                  const admin::Request& request, int ms);
  void BeginStop() {
    makes_links_ = false;
    desk_.Stop();
  }
  std::vector<LinkFigures> Figures();
  void SetState(uint64_t version, std::string text);
  void SetReport(NodeReport report) {
    const std::lock_guard lock(mutex_);
    report_ = std::move(report);
  }
  std::vector<PeerLink> Links();
  void Note(NodeNumber node, uint32_t epoch, End end, std::string why);
  void NoteSilent(NodeNumber node) {
    uint32_t epoch = 0;
    {
      const std::lock_guard lock(mutex_);
      epoch = peers_[node].epoch;
    }
    Note(node, epoch, End::kBroken, "the node is no member any more");
  }
  void CountBytes(NodeNumber node, uint64_t in, uint64_t out) {
    peers_[node].bytes_in.fetch_add(in, std::memory_order_relaxed);
    peers_[node].bytes_out.fetch_add(out, std::memory_order_relaxed);
  }
  void CountSegments(NodeNumber node, net::Segments segments) {
    const std::lock_guard lock(mutex_);
    peers_[node].segments.sent += segments.sent;
    peers_[node].segments.lost += segments.lost;
  }
  // The link to a silent peer is cut, not clogged.
  void NoteSendQueue(NodeNumber node, uint32_t epoch, ShardId from, net::SendQueue queue) {
    const std::lock_guard lock(mutex_);
    const TimeMs now = options_.clock();
    if (now - peers_[node].heard_at < PeerLink::kHeardMs)
      peers_[node].clog.Add(epoch, from, queue, now);
  }
  uint32_t partitions() const { return options_.partitions; }
  int64_t ClockAheadMicros(NodeNumber node) const {
    return peers_[node].ahead_micros.load(std::memory_order_relaxed);
  }

 private:
  struct SegmentTotals {
    uint64_t sent = 0;
    uint64_t lost = 0;
  };
  struct Peer {
    std::atomic<uint64_t> bytes_in{0}, bytes_out{0};
    std::atomic<int64_t> ahead_micros{kNotTimed};  // see EncodeRecord()
    // Guarded by mutex_.
    bool up = false;
    uint32_t epoch = 0;
    std::shared_ptr<Asker> asker;
    std::string asks_as;  // its node id; empty: it does not belong to the cluster
    std::string release;
    LatencyHistogram round_trip;  // one writer, the thread
    TimeMs heard_at = 0;
    bool refused = false;
    std::vector<NodeNumber> hears;
    NodeVersions versions;
    TimeMs up_since = 0;
    TimeMs confirmed_at = 0;
    NodeReport report;
    std::optional<TimeMs> clock_ahead_ms;
    bool ended = false;
    SegmentTotals segments, metered;
    LossMeter loss;  // outlasts links and processes: the network is the same
    ClogMeter clog;  // likewise
    std::map<NodeNumber, int> losses;
    int misses = 0;         // questions in a row that it did not answer
    TimeMs mute_until = 0;  // after kMisses of them: until then nobody waits for it
    // The thread's.
    Member member;             // no name: there is none
    uint64_t process = 0;      // with which it was linked last; 0: not known
    Stream* stream = nullptr;  // the one that has said hello
    Stream* dialing = nullptr;
    std::string advertised;  // by the process that has said hello; may be empty
    bool by_domain = false;  // the dial under way, or the next one; see PeerNetOptions::peer_domain
    TimeMs dial_at = 0;
    TimeMs pause = kFirstPauseMs;
    TimeMs distrusted_until = 0;
    // Connections of the link that the peer has finished, and until when the others may go on.
    size_t finished = 0;
    TimeMs finish_by = kNever;
    std::string told;  // the last failure in the log
    // Where it listened when it was linked last, and when that is tried again.
    net::PeerAddress door;
    TimeMs knock_at = 0;
    TimeMs ping_heard_at = 0;
    uint64_t bytes_heard = 0;           // bytes_in, as last seen
    net::Fd witness;                    // of the last link, see v1::Hello; empty: it had none
    TimeMs witness_closed_at = kNever;  // as first seen: a keepalive later resets it
  };
  struct StreamState {
    int node = -1;         // who it is; -1: has not said so
    uint32_t shards = 0;   // how many it has
    uint64_t process = 0;  // see v1::Hello
    bool ours = false;
    // For mail; the link is up when there are as many as Connections() says.
    std::string key;
    std::vector<PeerConnection> connections;
    std::shared_ptr<RouteQueues> routes;  // null: the peer has no route stream
    bool awaits_routes = false;           // the peer has yet to open it
    bool has_witness = false;             // both ends want one
    net::Fd witness;
    bool writing = false;
    bool timed = false;  // both ends take timed publishes
    ClockOffset offset;
    int64_t pinged_at = 0;  // by Micros()
    TimeMs ping_sent_at = 0;
    std::vector<NodeNumber> hears;  // as the peer was told
    uint64_t ping = 0;              // the last one
    bool pinging = false;           // its answer is awaited
    uint64_t pong = 0;              // to be sent; 0: none
    uint64_t version = 0;           // of the cluster's state, as the peer has it or was sent it
    TimeMs opened_at = 0;
  };
  struct Posted {
    Stream* stream;
    Stream::Event event;
  };
  // A connection for mail that somebody has opened.
  struct Arrived {
    net::Fd fd;
    Greeting greeting;
  };
  // What a shard says of a link.
  struct Ended {
    NodeNumber node;
    uint32_t epoch;
    End end;
    std::string why;
  };

  // What has become of the route stream of the link with this key.
  struct RouteNews {
    std::string key;
    RouteEvent event;
    std::string why;
  };

  int64_t Micros() const {
    return options_.clock_micros ? options_.clock_micros() : SteadyMicros();
  }
  void Run();
  // On threads of gRPC's.
  std::string WhyNoAnswer(const v1::Hello& hello, const std::vector<std::string>& names);
  void TakeMembers(std::vector<Member> members);
  void Remove(NodeNumber node);
  void Handle(const Posted& posted);
  void OnFrame(Stream* stream, StreamState* state);
  void OnArrived(Arrived arrived);
  void OnEnded(const Ended& ended);
  void OnRouteNews(const RouteNews& news);
  // Ends the link to a peer that is up; the others stay.
  void Distrust(NodeNumber node, const std::string& why);
  void TakePing(v1::Ping& ping, StreamState* state);
  void OnHello(Stream* stream, StreamState* state, const v1::Hello& hello);
  void Lost(Stream* stream, StreamState* state, const std::string& why);
  // How many connections the link has.
  size_t Connections(const StreamState& state) const {
    return std::max<size_t>(options_.shards, state.shards);
  }
  // All that the link consists of is there.
  bool IsComplete(const StreamState& state) const {
    return state.connections.size() == Connections(state) && !state.awaits_routes &&
           state.witness.valid() == state.has_witness;
  }
  void OpenRoutes(const Stream& stream, StreamState* state);
  // To a peer that we have dialed. False: it cannot be done.
  bool Connect(Stream* stream, StreamState* state);
  void AddConnection(StreamState* state, net::Fd fd, ShardId number);
  // The stream has said hello, and the link is complete.
  void SetUp(StreamState* state);
  void SetDown(NodeNumber node);
  v1::Hello OwnHello() const;
  void WriteHello(Stream* stream, StreamState* state, const std::string& refusal);
  void WritePing(Stream* stream, StreamState* state);
  // Whether the ports of peers that are not linked are closed.
  void Knock(TimeMs now);
  void DialDue(TimeMs now);
  // It is for this node to dial, and there is neither a link nor an attempt.
  bool MustDial(const Peer& peer) const {
    return makes_links_ && !peer.member.node.empty() && peer.member.number > options_.self &&
           peer.stream == nullptr && peer.dialing == nullptr;
  }
  void Dial(Peer* peer, TimeMs now);
  // A new channel for questions.
  void RenewAsker(Peer* peer);
  TimeMs NextDial() const;
  void EndFinished(TimeMs now);
  void EndSilent(TimeMs now);
  void MeterLoss(TimeMs now);
  // Whether the peer has closed the witness, and was not heard afterwards.
  static bool HasHungUp(Peer* peer, TimeMs now);
  void TakeReport(const v1::Report& report, bool timely, Peer* peer);
  void DeliverToAll(const shard::ClusterEvent& event);

  const PeerNetOptions options_;
  uint64_t digest_ = 0;
  Stream::Post post_;
  std::unique_ptr<StreamServer> server_;
  std::unique_ptr<Door> door_;
  QuestionDesk desk_;
  std::atomic<bool> makes_links_{true};
  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<Posted> posted_;
  bool work_ = false;
  TimeMs meter_at_ = 0;
  bool stopping_ = false;
  bool closed_ = false;  // no peer opens a stream any more; until then each has to be ended
  std::optional<std::vector<Member>> new_members_;
  uint64_t version_ = 0;  // of the cluster's state
  std::string state_;
  NodeReport report_;
  std::vector<Arrived> arrived_;
  std::vector<Ended> ended_;
  std::vector<RouteNews> route_news_;
  std::vector<Peer> peers_;             // by number
  std::map<NodeNumber, Member> known_;  // who has a place in peers_; guarded by mutex_
  Numbers numbers_;
  std::string self_;
  std::map<Stream*, StreamState> streams_;
  std::minstd_rand random_{std::random_device{}()};
  const uint64_t process_ = uint64_t{std::random_device{}()} << 32 | std::random_device{}() | 1;
  TimeMs turned_at_ = 0;
  TimeMs resumed_at_ = 0;  // after the thread stood still
  std::thread thread_;
};

}  // namespace skein::cluster
