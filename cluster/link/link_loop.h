// The thread that makes and ends the links to peers.
//
// Purpose: dials, exchanges hellos, waits until a link is complete, tells the shards, and ends a
// link that is silent or broken; see peer_net.h. Owner: PeerNet. Thread: one of its own; the public
// functions on any, and they only hand over. Life: Start(), EndStreams(), Join().
#pragma once

#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "cluster/link/door.h"
#include "cluster/link/exit_probe.h"
#include "cluster/link/heartbeat.h"
#include "cluster/link/hello.h"
#include "cluster/link/link_sockets.h"
#include "cluster/link/peer_askers.h"
#include "cluster/link/route_service.h"

namespace skein::cluster {

class LinkLoop {
 public:
  // How a shard sees a link end.
  enum class End : uint8_t { kFinished, kBroken, kDistrusted };
  struct Ended {
    shard::NodeNumber node;
    uint32_t epoch;
    End end;
    std::string why;
  };
  // A connection for mail that somebody has opened.
  struct Arrived {
    net::Fd fd;
    Greeting greeting;
  };

  // process: see v1::Hello.
  LinkLoop(const PeerNetOptions* options, uint64_t process, PeerTable* table, PeerAskers* askers)
      : options_(*options), process_(process), table_(*table), askers_(*askers) {}

  void Start(RouteService* routes);
  Stream::Post StreamPoster() {
    return [this](Stream* stream, Stream::Event event) {
      Post([&] { inbox_.posted.push_back({stream, event}); });
    };
  }
  void PostArrived(Arrived arrived) {
    Post([&] { inbox_.arrived.push_back(std::move(arrived)); });
  }
  void PostEnded(Ended ended) {
    Post([&] { inbox_.ended.push_back(std::move(ended)); });
  }
  void PostMembers(std::vector<Member> members) {
    Post([&] { inbox_.members = std::move(members); });
  }
  void Wake() {
    Post([] {});
  }
  void MakeNoLinks() { makes_links_ = false; }
  // Ends all streams, and each that is opened later. Returns false if it was called before.
  bool EndStreams();
  // Call it when no peer can open a stream any more. Waits for the thread.
  void Join();

 private:
  static constexpr TimeMs kFirstPauseMs = 100;

  struct Peer {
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
    ExitProbe probe;
  };
  struct StreamState {
    Peer* peer = nullptr;  // null: it has not said who it is
    bool ours = false;
    TimeMs opened_at = 0;
    bool writing = false;
    // From the peer's hello on.
    ShardId shards = 0;
    uint64_t process = 0;
    bool retained_syncs = false;
    shard::Site site;
    std::optional<LinkSockets> sockets;
    std::optional<Heartbeat> heartbeat;
    std::shared_ptr<RouteQueues> routes;  // null once the link is down
    bool awaits_routes = false;           // the peer has yet to open it

    // Whether `stream`, whose state this is, carries the link to its peer.
    bool IsLink(const Stream* stream) const { return peer != nullptr && peer->stream == stream; }
    bool complete() const { return sockets->complete() && !awaits_routes; }
  };
  struct Posted {
    Stream* stream;
    Stream::Event event;
  };
  // What has become of the route stream of the link with this key.
  struct RouteNews {
    std::string key;
    RouteEvent event;
    std::string why;
  };
  // What other threads have handed over since the last turn.
  struct Inbox {
    std::vector<Posted> posted;
    std::vector<Arrived> arrived;
    std::vector<Ended> ended;
    std::vector<RouteNews> route_news;
    std::optional<std::vector<Member>> members;
    bool work = false;
  };

  // Runs `change` with the lock, and wakes the thread.
  template <typename Change>
  void Post(const Change& change) {
    const std::lock_guard lock(mutex_);
    change();
    inbox_.work = true;
    wake_.notify_one();
  }
  // No other number has ever had a member.
  std::span<Peer> used_peers() { return {peers_.data(), used_}; }
  void Run();
  void RunTimers(TimeMs now);
  void SetMembers(std::vector<Member> members);
  void Remove(Peer* peer);
  void Handle(const Posted& posted);
  void OnFrame(Stream* stream, StreamState* state);
  void OnHello(Stream* stream, StreamState* state, const v1::Hello& hello);
  void Refuse(Stream* stream, StreamState* state, const v1::Hello& hello, const std::string& why);
  void WriteHello(Stream* stream, StreamState* state, const std::string& refusal);
  void OpenRoutes(const Stream& stream, StreamState* state);
  void OnArrived(Arrived arrived);
  void OnEnded(const Ended& ended);
  void OnRouteNews(const RouteNews& news);
  // The stream has said hello, and the link is complete.
  void SetUp(StreamState* state);
  void SetDown(Peer* peer);
  // SetDown(), and ends the peer's stream.
  void EndLink(Peer* peer);
  // Ends the link to a peer that is up; the others stay.
  void Distrust(Peer* peer, const std::string& why);
  void Lost(Stream* stream, StreamState* state, const std::string& why);
  void EndSilent(TimeMs now);
  void ProbePort(Peer* peer, TimeMs now);
  void Dial(Peer* peer, TimeMs now);
  // These two return kNever if there is no reason to.
  TimeMs DialAt(const Peer& peer) const;
  TimeMs ProbeAt(const Peer& peer) const;
  void DeliverToAll(const shard::ClusterEvent& event);

  const PeerNetOptions& options_;
  const uint64_t process_;
  PeerTable& table_;
  PeerAskers& askers_;
  RouteService* routes_ = nullptr;
  std::atomic<bool> makes_links_{true};

  std::mutex mutex_;
  std::condition_variable wake_;
  Inbox inbox_;
  bool stopping_ = false;
  bool closed_ = false;  // no peer opens a stream any more; until then each has to be ended

  // The thread's.
  std::vector<Peer> peers_ = std::vector<Peer>(shard::kMaxNodes);  // by number
  size_t used_ = 0;
  Numbers numbers_;
  std::map<Stream*, StreamState> streams_;
  std::minstd_rand random_{std::random_device{}()};
  TimeMs meter_at_ = 0;
  TimeMs turned_at_ = 0;
  TimeMs resumed_at_ = 0;  // after the thread stood still
  std::thread thread_;
};

}  // namespace skein::cluster
