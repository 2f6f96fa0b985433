// The links to the other nodes.
//
// Purpose: keeps one gRPC stream to each peer (the node with the smaller number opens it, and opens
// it again when it ends, with growing pauses), on which both say who they are and see that the
// other lives; opens the gRPC stream for their routes (route_service.h) and the connections over
// which their shards send each other mail, and tells the shards who is there. Streams and
// connections end together. Owner: Clustering. Thread: the functions of shard::Peers on any
// shard's; everything else on one thread of its own; gRPC's threads only hand over. `deliver` is
// called on that thread, and for kRoutes on that of the route streams. Limits: as many connections
// to a peer as the node with more shards has of them. Questions of operators go beside the streams,
// over connections of their own (Ask() waits on the asker's thread; question_desk.h answers).
// Errors: a peer of another cluster, another list of nodes, another number of partitions or another
// protocol is refused, and the log says which. One that sends what makes no sense loses its link
// (peer.distrusted); no other does.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "broker/access/tenants/names.h"
#include "broker/admin/http/http.h"
#include "broker/base/cluster_version.h"
#include "broker/base/counter.h"
#include "broker/base/log.h"
#include "broker/shard/topology/peers.h"
#include "broker/shard/topology/site.h"
#include "cluster/link/clog_meter.h"
#include "cluster/link/credentials.h"
#include "cluster/link/loss_meter.h"

namespace skein::cluster {

namespace v1 {
class Hello;
}
class Door;
class LinkLoop;
class PeerAskers;
class PeerTable;
class QuestionDesk;
class StreamServer;

struct Member {
  std::string node;
  std::string address;  // HOST:PORT
  shard::NodeNumber number = 0;
  bool operator==(const Member&) const = default;
};

// Bytes of a node's queues, and its limits.max_total_queued_bytes.
struct QueueLoad {
  uint64_t used = 0;
  uint64_t quota = 0;                                    // 0: not known
  std::map<uint32_t, uint64_t> largest_partitions = {};  // their bytes; may be seconds old
  bool operator==(const QueueLoad&) const = default;
};

// What a node tells its peers of itself.
struct NodeReport {
  TimeMs lease_ms = 0;  // 0: it has not reported yet
  bool ailing = false;  // see DiskJudge
  bool ready = false;
  bool aside = false;                      // this process acknowledges nothing any more
  std::map<uint32_t, uint64_t> logs = {};  // by orphaned partition: its last frame there
  QueueLoad queues = {};
  std::string copy_problem = {};                 // see MissingCopies
  std::map<shard::NodeNumber, Clog> clogs = {};  // of what it sends, by peer; none is kNone
  bool stopping = false;                         // it has been told to stop or to leave
  bool operator==(const NodeReport&) const = default;
};

// A clock that differs by more is wrong.
inline constexpr TimeMs kMaxClockSkewMs = 60'000;

// What this node knows of a peer by its link.
struct PeerLink {
  static constexpr TimeMs kPingMs = 250;
  // A peer that has said nothing for so long is not heard.
  static constexpr TimeMs kHeardMs = 2'000;

  shard::NodeNumber node = 0;
  bool up = false;
  TimeMs heard_at = 0;                        // it said something; 0: never
  bool refused = false;                       // a connection to its port was refused
  std::vector<shard::NodeNumber> hears = {};  // by its own word
  NodeVersions versions = {};                 // as it said last
  TimeMs up_since = 0;
  TimeMs confirmed_at = 0;  // when the last ping that it has answered was sent
  NodeReport report = {};
  // The smaller of what its two clocks are ahead of ours: one that was set is no dispute.
  std::optional<TimeMs> clock_ahead_ms = {};
  // The peer itself, or a proxy, has closed the link in order. A firewall can only refuse.
  bool hung_up = false;
  int loss = 0;  // LossMeter::evidence() of what is sent to the peer
  std::map<shard::NodeNumber, int> losses = {};  // the same of its links, by its own word
  Clog clog = Clog::kNone;                       // of what is sent to the peer

  bool ended() const { return refused && hung_up; }
};

// What the link to a peer has counted since the peer was heard of.
struct LinkFigures {
  Member member;
  bool up = false;
  std::string release;    // of the peer's program; empty: it has not said so
  uint64_t bytes_in = 0;  // of mail and routes
  uint64_t bytes_out = 0;
  uint64_t segments_sent = 0;  // of mail
  uint64_t segments_lost = 0;
  LatencyHistogram round_trip;  // microseconds, one for each ping
};

struct PeerNetOptions {
  // What nodes say to each other, with the oldest that this program still speaks:
  // docs/internals/formats.md says what a new version is, and how nodes of both run side by side.
  static constexpr uint32_t kProtocol = 8;
  static constexpr uint32_t kOldestProtocol = 8;

  std::string cluster = "skeinmq";
  std::string cluster_id;       // empty: a fixed list
  std::string release;          // of this program
  std::vector<Member> members;  // this node among them
  shard::NodeNumber self = 0;   // its number
  // All nodes have to have the same list; else SetMembers() says who comes and goes.
  bool fixed_members = true;
  std::string listen;     // ADDR:PORT
  std::string advertise;  // with a coordinator
  // NODE.peer_domain is dialed when a node's address does not answer: while the coordinator is away
  // a node cannot register a new one. DOMAIN:PORT, or empty.
  std::string peer_domain;
  uint32_t partitions = 256;
  ShardId shards = 1;
  shard::Site site;
  bool syncs = false;  // this node has a disk, and syncs each commit
  // A link whose peer says nothing for so long ends; so does, 2 s later, one without pings, or
  // with a connection for mail that takes nothing.
  TimeMs silence_ms = 6'000;
  TimeMs mail_silence_ms() const { return silence_ms + 2'000; }
  // With a certificate, peers show one of its authorities with their node id among its DNS names.
  Credentials credentials;
  Logger* log = nullptr;
  std::function<TimeMs()> clock;  // any thread
  // The same in microseconds; empty: no message is timed across a link.
  std::function<int64_t()> clock_micros;
  // This node's, for its peers. Any thread; it must not wait.
  std::function<NodeVersions()> versions = [] { return NodeVersions(); };
  std::function<void(ShardId shard, shard::PeerEvent event)> deliver;
  // Answers what the operators of other nodes ask; on threads of its own. Empty: nothing is.
  admin::Handler answer;
  // A peer has a newer state of the cluster than was given to SetState(); something about Links()
  // has changed. On that thread; empty: nobody asks.
  std::function<void(std::string state)> on_state;
  std::function<void()> on_links;
  std::string tenants_root{tenants::kDefaultRoot};  // a peer with another one is refused
};

class PeerNet final : public shard::Peers {
 public:
  explicit PeerNet(PeerNetOptions options);
  ~PeerNet() override;

  // Listens and begins to dial.
  absl::Status Start();

  // Who belongs to the cluster now. Any thread. Links to others end.
  void SetMembers(std::vector<Member> members);

  // The newest state of the cluster: peers that have an older one get it. Any thread.
  void SetState(uint64_t version, std::string text);
  // For the peers. Any thread.
  void SetReport(NodeReport report);
  // All peers there are. Any thread.
  std::vector<PeerLink> Links() const;
  // Nothing that is still to come from the peer counts. Any thread.
  void End(shard::NodeNumber node);

  // The peers with a link that has said hello. Any thread.
  std::vector<shard::NodeNumber> Linked() const;

  // Asks these peers, all at once, and waits up to about `ms`; the answers are beside `nodes`, none
  // where a peer is silent, not linked or does not belong to the cluster. Who has not answered
  // twice in a row counts as silent for five seconds. Any thread.
  std::vector<std::optional<admin::Response>> Ask(const std::vector<shard::NodeNumber>& nodes,
                                                  const admin::Request& request, int ms) const;

  // Call it before the shards stop. The node then answers no question and makes no new link. On a
  // second link to the same process, a peer would close its transient subscribers, since they might
  // have missed messages in between.
  void BeginStop();

  // The peers there are. Any thread.
  std::vector<LinkFigures> Figures() const;

  // Ends all links. Nothing is delivered after it.
  void Stop();

  void Encode(std::vector<shard::Mail>* mail, shard::ShardAddress to, TimeMs now,
              shard::SharedMessages* shared, std::string* out) override;
  void EncodeEnd(std::string* out) override;
  shard::Decoded Decode(std::string_view record, shard::NodeNumber from, TimeMs now,
                        shard::SharedMessages* shared, ShardId* to, shard::Mail* mail,
                        std::string* why) override;
  void OnEnded(shard::NodeNumber node, uint32_t epoch, bool orderly, std::string why) override;
  void Refuse(shard::NodeNumber node, uint32_t epoch, std::string why) override;
  void CountBytes(shard::NodeNumber node, uint64_t in, uint64_t out) override;
  void CountSegments(shard::NodeNumber node, net::Segments segments) override;
  void NoteSendQueue(shard::NodeNumber node, uint32_t epoch, ShardId from,
                     net::SendQueue queue) override;
  TimeMs ClockLead() const override;

 private:
  // Returns an empty string if the peer may ask questions. On threads of gRPC's.
  std::string WhyNoAnswer(const v1::Hello& hello, const std::vector<std::string>& names) const;

  const PeerNetOptions options_;
  const uint64_t process_;  // see v1::Hello
  const std::unique_ptr<PeerTable> table_;
  const std::unique_ptr<PeerAskers> askers_;
  const std::unique_ptr<QuestionDesk> desk_;
  const std::unique_ptr<LinkLoop> loop_;
  std::unique_ptr<StreamServer> server_;
  std::unique_ptr<Door> door_;
};

}  // namespace skein::cluster
