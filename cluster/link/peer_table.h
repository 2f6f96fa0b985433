// What a node knows of its peers, and what it tells them in its pings.
//
// Purpose: the link thread and the shards write here what they measure; the coordinator and the
// metrics read it. Owner: PeerNet. Thread: any, but only the link thread changes who is a member,
// who is up and when a peer was heard. Limits: node numbers below shard::kMaxNodes.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "broker/base/mutex.h"
#include "cluster/link/peer_net.h"
#include "cluster/wire/records.h"
#include "skein/cluster/v1/peer.pb.h"

namespace skein::cluster {

class PeerTable {
 public:
  explicit PeerTable(const PeerNetOptions* options);

  // See the functions of PeerNet with these names.
  std::vector<PeerLink> Links() const;
  std::vector<LinkFigures> Figures() const;
  std::vector<shard::NodeNumber> Linked() const;
  void SetState(uint64_t version, std::string text);
  void SetReport(NodeReport report);
  void CountBytes(shard::NodeNumber node, uint64_t in, uint64_t out);
  void CountSegments(shard::NodeNumber node, net::Segments segments);
  void NoteSendQueue(shard::NodeNumber node, uint32_t epoch, ShardId from, net::SendQueue queue);

  struct Status {
    bool up = false;
    uint32_t epoch = 0;  // rises with each link to the peer
    TimeMs heard_at = 0;
    bool refused = false;
  };
  Status StatusOf(shard::NodeNumber node) const;
  bool HasMember(const std::string& name) const;
  // How far the peer's clock is ahead, see EncodeRecord().
  std::atomic<int64_t>& ahead_micros(shard::NodeNumber node) { return hot_[node].ahead_micros; }
  // The upper bound of that, see EncodeSentAt().
  std::atomic<int64_t>& most_ahead_micros(shard::NodeNumber node) {
    return hot_[node].most_ahead_micros;
  }
  // See shard::Peers::ClockLead().
  TimeMs clock_lead() const { return clock_lead_.load(std::memory_order_relaxed); }
  void UpdateClockLead();

  void Add(const Member& member);
  void Remove(shard::NodeNumber node);
  void OnHello(shard::NodeNumber node, const v1::Hello& hello);
  // Returns the epoch of the new link.
  uint32_t SetUp(shard::NodeNumber node);
  // Returns false if the link was not up.
  bool SetDown(shard::NodeNumber node);
  // Sets PeerLink::refused and PeerLink::hung_up. Returns true if either has changed.
  bool SetPort(shard::NodeNumber node, bool refused, bool hung_up);
  // If the peer's link is up but too silent, returns the time since the peer's last ping.
  std::optional<TimeMs> CheckSilence(shard::NodeNumber node, TimeMs now);
  // Call it once a second.
  void MeterLoss(TimeMs now);

  // The peers that this node hears.
  std::vector<shard::NodeNumber> Heard(TimeMs now) const;
  uint64_t state_version() const;
  // Adds this node's report to a ping, and the cluster's state if it is newer than peer_version.
  void FillPing(uint64_t peer_version, TimeMs now, v1::Ping* ping) const;
  // asked_at: when this node sent the ping that `ping` answers, if it answers one. Returns true if
  // the coordinator has to look at Links() now.
  bool OnPing(shard::NodeNumber node, const v1::Ping& ping, std::optional<TimeMs> asked_at);
  void NoteRoundTrip(shard::NodeNumber node, uint64_t micros);

 private:
  // The fields that shards use for each batch of mail, without the lock.
  struct Hot {
    std::atomic<uint64_t> bytes_in{0}, bytes_out{0};
    std::atomic<int64_t> ahead_micros{kNotTimed}, most_ahead_micros{kNotTimed};
  };
  struct SegmentTotals {
    uint64_t sent = 0;
    uint64_t lost = 0;
  };
  struct Peer {
    PeerLink link;  // Links() adds node, loss and clog
    uint32_t epoch = 0;
    std::string release;
    LatencyHistogram round_trip;
    SegmentTotals segments, metered;
    LossMeter loss;  // outlasts links and processes: the network is the same
    ClogMeter clog;  // likewise
    TimeMs ping_heard_at = 0;
    uint64_t bytes_heard = 0;  // bytes_in, as last seen
  };

  void ReadReport(const v1::Report& report, bool timely, PeerLink* link) const;

  const PeerNetOptions& options_;
  std::vector<Hot> hot_;  // by number
  std::atomic<TimeMs> clock_lead_ = 0;
  mutable Mutex mutex_;
  std::vector<Peer> peers_ ABSL_GUARDED_BY(mutex_);  // by number
  std::map<shard::NodeNumber, Member> members_ ABSL_GUARDED_BY(mutex_);
  uint64_t version_ ABSL_GUARDED_BY(mutex_) = 0;  // of the cluster's state
  std::string state_ ABSL_GUARDED_BY(mutex_);
  NodeReport report_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace skein::cluster
