// What shards send each other, on one node and between nodes.
//
// Purpose: the values that cross from one shard's thread to another. Nothing else does, but
// immutable messages and the two stores. MovedConnection stays within a node. Thread: made on one
// shard, moved to another; nothing in it is shared but MessagePtr. Order: mail from one shard to
// another arrives in the order it was sent.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "broker/access/auth/authenticator.h"
#include "broker/base/large_payload.h"
#include "broker/base/stats.h"
#include "broker/base/types.h"
#include "broker/mqtt/message.h"
#include "broker/net/transport.h"
#include "broker/session/store.h"
#include "broker/shard/replication/logs.h"
#include "broker/shard/replication/partition_row.h"
#include "broker/shard/topology/lane_mail.h"
#include "broker/shard/topology/loan_mail.h"
#include "broker/shard/topology/partition_set.h"
#include "broker/shard/topology/retained_digest.h"
#include "broker/shard/topology/shard_address.h"
#include "broker/shard/topology/stream_mail.h"
#include "broker/shard/topology/will_mail.h"

namespace skein::shard {

inline constexpr session::PartitionId kNoPartition = UINT32_MAX;

// A connection whose CONNECT names a client id that the receiving shard owns. `unread` begins with
// that CONNECT.
struct MovedConnection {
  int fd = -1;
  std::unique_ptr<net::Transport> transport;  // null: plain TCP
  uint16_t listener = 0;
  TimeMs accepted_at = 0;
  std::string unread;
  std::unique_ptr<auth::Decision> login;  // null: it has not been authenticated yet
};

// Who subscribes to the filter: durable sessions of `partition`, or with kNoPartition transient
// ones of the sender. weight: 0 = nobody any more; of a shared group 2 for each connected member,
// or 1 if all are offline, so that those who can deliver at once are preferred; or the mark of
// queues that are full (routing/fullness.h, group_weight.h). The owner speaks
// for its partitions; what another shard says of one counts only where the owner's word is missing.
struct RouteChange {
  uint64_t sequence = 0;
  session::PartitionId partition = kNoPartition;
  uint32_t weight = 0;
  std::string filter;  // the route's name, see routing::KeyName
};

// What the sender knows of the partition table; the row with the higher epoch is right.
struct RowChange {
  session::PartitionId partition = 0;
  PartitionRow row;
  // From the owner: it serves the partition, all routes of which it has told; or it does not now.
  bool serving = false;
};

// Copies of partitions, see broker/shard/replication.
//
// A frame of the sender's log, for who keeps a copy.
struct CopiedFrame {
  session::PartitionId partition = 0;
  replication::Frame frame;
  std::shared_ptr<const std::string> bytes;  // null if the frame is bare
};
// The state after a frame, for who lacks all before it; part by part.
struct CopiedState {
  uint64_t epoch = 0;  // of the owner, and its life, as a frame has them
  uint32_t life = 0;
  replication::StatePart part;
};
struct CopyAnswer {
  enum class Kind : uint8_t {
    kHas,    // so much of the sender's log is on disk
    kLacks,  // what the frame follows: it needs the state
    kNext,   // it has taken a part of that
  };
  session::PartitionId partition = 0;
  Kind kind = Kind::kHas;
  replication::StoreId store = 0;  // of whoever answers
  replication::Answer answer;
  uint64_t complete = 0;  // so much of its own log it will never cut
};
// A frame or a part of the receiver's names a large payload that the sender's node lacks.
struct PayloadWanted {
  PayloadId id;
};
struct PayloadSent {
  PayloadId id;
  LargePayloadPtr payload;  // null: the sender no longer has it
};

// What a shard tells of routes, rows and digests goes to its partner at each node (ClusterMap),
// which applies it for all shards there, and then passes on to them what each has to know: rows and
// RouteReady.

// All routes of the sender and its partitions follow, then RouteChanges go on from `sequence`. What
// was known of them holds until RouteReady; then what was not said again goes.
struct RouteReset {
  uint64_t sequence = 0;
};
struct RouteReady {
  PartitionSet partitions;  // of which that was all, beside the sender's transient sessions
};

// All of the receiver's RouteChanges up to `sequence` are in the table of the sender's node. From a
// shard that is not the partner: UINT64_MAX, once it knows the receiver.
struct RouteApplied {
  uint64_t sequence = 0;
};

// What the receiver has of the sender when it has applied all up to `sequence`: the digest of the
// routes of its transient sessions, and of those of its partitions. Which partitions these are, and
// of which epoch, is in `rows`.
struct RouteDigest {
  uint64_t sequence = 0;
  uint64_t transient = 0;
  uint64_t rows = 0;
  uint64_t durable = 0;
};

// To an owner that does not serve its partition yet: the digest of the routes of it that the
// sender's node has. Where all have the right ones, they need not be told again.
struct RoutesKnown {
  session::PartitionId partition = 0;
  uint32_t epoch = 0;
  uint64_t digest = 0;
};

// The receiver's routes are not what it says they are: RouteReset is asked for.
struct RouteAsk {};

// Between the slices of a whole table, see TableSender. The values of both steps go over the wire.
struct RoutePace {
  enum class Step : uint8_t { kSliceEnd, kNextSlice };
  Step step = Step::kSliceEnd;
};

// Between a shard and its partner at a node that starts, see Enlistment.
struct RouteEnlistment {
  enum class Step : uint8_t {
    kSkip,     // no acknowledgement has to wait for the sender's node
    kEnlist,   // from now on they have to
    kConfirm,  // the answer; it follows all changes that have skipped the node
  };
  Step step = Step::kSkip;
};

// On a connection between nodes, in the place of route mail that travels apart (route_order.h).
struct RouteMarker {
  uint64_t batch = 0;  // RouteBatch::number
};

// Names a QoS 2 message, however often it is sent.
struct DedupId {
  uint64_t id = 0;        // 0: it has none
  bool repeated = false;  // it may have been sent before
};

// For which sessions a publish is.
struct DeliveryScope {
  bool all = false;  // for all that match: nobody names partitions where none can move
  bool transient = false;
  // The only group is an ordered queue in this partition. A receiver that does not serve it returns
  // the job as `unserved`, and does not pass it on.
  session::PartitionId queue = kNoPartition;
  PartitionSet partitions;  // durable sessions of these
  // Of these the receiver has not served some publishes; the sender knows it, and sends all of them
  // again from here on. Until then the receiver takes nothing for them, so that order holds.
  PartitionSet resumed;

  bool empty() const { return !all && !transient && partitions.empty(); }
};

// A publication that waits for answers, on the shard where it was published. See AckTracker.
enum class PublicationId : uint64_t {};
inline constexpr PublicationId kNoPublication{0};

// What an answer is for: a publication, and which of its parts.
enum class AnswerToken : uint64_t {};
inline constexpr AnswerToken kNoToken{0};

// Where a shared group's message has been.
struct GroupTrail {
  std::vector<ShardAddress> tried = {};  // they had no member who could have the message
  PartitionSet searched = {};            // they were not given the repeated job, see JobSearch
  bool concluded = false;                // the search is over, and no session was given the job

  bool empty() const { return tried.empty() && !concluded; }
};

// For the receiver's subscribers that match and are in the scope, and for one member of each group
// named.
struct ForwardedPublish {
  mqtt::MessagePtr message;
  AnswerToken token = kNoToken;  // for PublishDone, once every promise is kept
  DeliveryScope scope;
  std::vector<std::string> groups;
  std::unique_ptr<GroupTrail> trail;  // null: it is empty
  // Who has it already says so and does no more, also when it is the first copy that comes second.
  DedupId dedup;
  // The receiver retains it, too, as written at this time; 0: it does not.
  TimeMs retained_at = 0;
};

struct PublishDone {
  AnswerToken token = kNoToken;
  bool refused = false;   // a durable session that matched could not take the message
  PartitionSet unserved;  // the sender does not serve these: their part is still to be delivered
  uint16_t more = 0;      // so many of the following publications have the same answer
};

// The sender has jobs of the group for the receiver's workers.
struct JobNotice {
  static constexpr TimeMs kRenewMs = 5'000;
  // The values go over the wire.
  enum class Kind : uint8_t {
    kNone,  // answers a JobRequest that gets no job
    kWaiting,
    kOverdue,  // nobody has asked for a while, so a worker that never runs dry should ask, too
  };
  std::string group;
  Kind kind = Kind::kNone;
  bool only_suspects = false;
  // Not 0: one worker is to finish its jobs, so that it can run a suspect. Each value picks
  // another.
  uint8_t hold_back = 0;

  bool operator==(const JobNotice&) const = default;
};

// Answers a JobNotice: the sender's workers have room for so many jobs.
struct JobRequest {
  std::string group;
  uint32_t jobs = 0;
  uint32_t suspects = 0;  // instead of those, for the workers that run no job
};

// Acknowledged messages of a shared group, for the receiver's members. The sender keeps what is not
// taken.
struct GroupOffer {
  // The values go over the wire.
  enum class Kind : uint8_t {
    kAsk,        // nobody takes them: has a member got them already?
    kConnected,  // for connected members
    kIdle,       // for offline ones that hold no backlog of the group
    kAnybody,
  };
  struct Entry {
    mqtt::MessagePtr message;
    uint64_t dedup_id = 0;  // 0: it has none
    bool unwanted = false;  // no connected member may have it
  };
  uint64_t token = 0;
  std::string group;
  std::vector<Entry> entries;
  TimeMs since = 0;  // see FirstMembers
  Kind kind = Kind::kAsk;
  bool paced = false;   // only for workers with room
  bool stored = false;  // they have to stay on a disk
};

struct GroupAnswer {
  // The values go over the wire.
  enum class Verdict : uint8_t {
    kTaken,     // a member has it, and a durable one on disk
    kBusy,      // a member may take it later
    kUnwanted,  // none of the members may have it
    kAbsent,    // there is no such member
  };
  uint64_t token = 0;
  std::vector<Verdict> verdicts;  // of each entry
};

// What the sender retains, or without a payload: has removed, and the receiver was not sent as a
// publish, or may have missed. From a shard of the same node: the node has merged it.
struct RetainedChange {
  mqtt::MessagePtr message;
  bool repair = false;     // the receiver should have it already
  bool announced = false;  // it was not published; only with `repair` have subscribers missed it
};

// To the owner of a partition, or to its next one: its sessions may lack the topic's retained
// value.
struct RetainedOwed {
  static constexpr const char* kAnyTopic = "#";  // any that was written recently
  session::PartitionId partition = 0;
  std::string topic;
};

// Asks for an answer once the receiver's disk has what was sent before, see RetainedQuorum.
struct RetainedSync {
  uint64_t round = 0;
};
struct RetainedSynced {
  uint64_t round = 0;
  bool counts = false;  // false: the sender had no room for a message, or is about to leave
};

// What the sender retains, see AntiEntropy.
struct RetainedDigestMail {
  std::unique_ptr<RetainedDigest> digest;
  TimeMs uptime_ms = 0;  // of the sender's process, when the link came up
};

// The steps of a retained::Comparison.
struct RetainedQuestion {
  // The values go over the wire.
  enum class Kind : uint8_t { kDigest, kPage, kNextSlice };
  Kind kind = Kind::kDigest;
  RetainedRange range = {};                 // of a page
  std::vector<uint64_t> fingerprints = {};  // of what the sender has in that range
  bool repair = false;                      // see RetainedChange
};
// The answer to a page follows the messages that the page lacked.
struct RetainedAnswer {
  std::unique_ptr<RetainedDigest> digest = {};  // null: it answers a page
  bool paused = false;                          // more of the page follows after kNextSlice
  std::vector<uint64_t> wanted = {};            // the page's fingerprints that the sender lacks
};

// A transient client is served at the node where it is connected (the edge). The owner of its
// client id knows who has the id, and publishes the will. docs/adr/0006.
//
// Names one connection, and its will: random, odd, and ascending within a shard's process.
using ClaimId = uint64_t;

// Where a client is connected, for presence events.
struct ClientOrigin {
  std::string address;
  std::string listener;
  std::string node;
};

// To the owner at CONNECT, and again to each next one.
struct ClientClaim {
  session::PartitionId partition = 0;
  ClaimId id = 0;
  std::string client_id;
  std::string user_name;
  TimeMs connected_at = 0;   // by the edge's clock; the later one wins
  mqtt::MessagePtr will;     // null: none
  bool any_session = false;  // see auth::Grant
  bool served = false;       // it has its CONNACK
  ClientOrigin origin = {};
  WillLoginPtr will_login = {};
};

// The connection has ended, and what it has published is with its subscribers.
struct ClientRelease {
  session::PartitionId partition = 0;
  ClaimId id = 0;
  std::string client_id;
  TimeMs ended_at = 0;
  mqtt::MessagePtr will;  // to be published; null: none is
  bool answer = false;    // the claim had a will: the edge waits for kReleased
  bool late = false;      // it has waited for an owner
  EndReason why = EndReason::kOther;
  TimeMs connected_at = 0;  // if no owner has granted the claim, else 0
  // Both are set only if it is late.
  std::string user_name = {};
  WillLoginPtr will_login = {};

  // It only says that a connection began at `ended_at`, and was served without an owner's word. An
  // older will must not follow that connection's messages.
  bool unheard() const { return late && !answer; }
};

struct ClaimAnswer {
  enum class Kind : uint8_t {
    kGranted,    // no other connection has the client id
    kOutdated,   // one of `newest` has it
    kForbidden,  // another user has it
    kTaken,      // by a connection that came later
    kExpired,    // the edge was thought to be gone, and the will was published
    kReleased,
    kWillUnderWay,  // an older connection's will has left, and the claim waits for its subscribers
  };
  session::PartitionId partition = 0;
  ClaimId id = 0;
  Kind kind = Kind::kGranted;
  TimeMs newest = 0;
};

// Those were all claims of the sender's node for the partition. Any other from `first` up to
// `next` has ended, and the edge sees to its will; the rest died with an earlier process.
struct RollCall {
  session::PartitionId partition = 0;
  ClaimId first = 0;
  ClaimId next = 0;
};

// A durable client's connection ends at one node (the edge) and its session lives on another (the
// owner). Its bytes are relayed. `relay` is the edge shard's number for it; to_owner says which way
// a part goes.

struct RelayOpen {
  uint64_t relay = 0;
  std::string listener;
  uint16_t listener_index = 0;  // for an owner that has no listener of that name
  net::PeerAddress peer;
  std::unique_ptr<CertificateIdentity> certificate;  // null: none
  TimeMs accepted_at = 0;
  std::string unread;                     // begins with CONNECT
  std::unique_ptr<auth::Decision> login;  // the edge has authenticated it; never null
  // Above 0: the owner gives the client back to the edge, and has had so many bytes of it. Only
  // `relay`, `unread` and `login` count then. See Resumption.
  uint64_t returned_after = 0;
  uint64_t anchor = 0;  // see net::Transport
};

struct RelayData {
  uint64_t relay = 0;
  bool to_owner = false;
  std::string bytes;
};

// So many more bytes may be sent: the other side has got rid of them.
struct RelayCredit {
  uint64_t relay = 0;
  bool to_owner = false;
  uint64_t bytes = 0;
  TimeMs expires_at = 0;  // from the edge: the new end of the client's login; 0: no change
  bool stalled = false;   // from the edge: its shard has just stalled.
};

struct RelayEnd {
  uint64_t relay = 0;
  bool to_owner = false;
  // The connection has ended. Else, from the owner: nothing more will be sent; from the edge: it
  // stops, and the client has to be told.
  bool gone = false;
  bool revoked = false;  // from the edge, in place of a stop: the client's login no longer holds
  // With `gone`: only the input has ended, and the edge has relayed it all. Without: the client may
  // first complete its messages in flight, see Dismissals.
  bool complete = false;
};

// From the owner: the edge may route the client's publishes itself, if it has relayed no more
// than `received` bytes. See EdgeRouter.
struct RelayPermit {
  uint64_t relay = 0;
  uint64_t received = 0;   // 0: a recall of all permits; only `relay` and `client_id` count
  std::string topic = {};  // beside those of earlier permits; empty: no access rule applies
  uint64_t publisher = 0;  // these four describe the session, see mqtt::Message
  uint32_t client_hash = 0;
  std::string client_id = {};
  std::string user_name = {};
  bool v5 = false;
  bool returned = false;         // the edge's answer to a recall: its routed messages have arrived
  bool of_tenant = false;        // `client_id` names the tenant, and `topic` has its prefix
  bool mounts_response = false;  // see Connection
  uint64_t qos0_topics = 0;      // excluded from all permits; see TopicBit()
};

// From the edge: the client is alive, and this traffic has bypassed the owner.
struct RelayTraffic {
  uint64_t relay = 0;
  uint64_t messages_in = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
  std::string last_topic = {};  // empty: that of the last permit
};

// Between the first shards of two nodes: a catalog::Message.
struct CatalogMail {
  std::string bytes;
};

using Mail =
    std::variant<std::unique_ptr<MovedConnection>, RouteChange, RouteApplied, RouteReset,
                 RouteReady, RouteDigest, RouteAsk, ForwardedPublish, PublishDone, RetainedChange,
                 RetainedDigestMail, RelayOpen, RelayData, RelayCredit, RelayEnd, RowChange,
                 CopiedFrame, CopiedState, CopyAnswer, ClientClaim, ClientRelease, ClaimAnswer,
                 RollCall, RoutesKnown, RouteMarker, GroupOffer, GroupAnswer, PayloadWanted,
                 PayloadSent, CatalogMail, RelayPermit, RelayTraffic, RoutePace, RouteEnlistment,
                 RetainedQuestion, RetainedAnswer, RetainedSync, RetainedSynced, LoanRequest,
                 LoanAnswer, JobNotice, JobRequest, RetainedOwed, LaneOffer, LaneReport, WillWatch,
                 WillCheck, WillDoubt, StreamRequest, StreamPage>;

}  // namespace skein::shard
