// From the verdict on a CONNECT to the place where its client is served.
//
// Purpose: a transient client stays on the node where it is connected, and claims its client id at
// the owner; any other goes to the owner, with its login. A CONNECT waits here for that owner's
// answer, for older connections to end, or for a partition that moves. Thread: confined to the
// shard. Limits: kClaimPatienceMs for another node's word, then the client is served without it;
// kPartitionPatienceMs for a partition, then it is closed. Source of the rules: docs/adr/0006.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/shard/clients/backlogs.h"
#include "broker/shard/clients/claims.h"
#include "broker/shard/clients/client_registry.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/topic_questions.h"

namespace skein::shard::clients {

// A CONNECT that has waited in Connection::auth, with what the client has sent since.
struct KeptConnect {
  explicit KeptConnect(Connection& connection);
  KeptConnect(const KeptConnect&) = delete;

  std::string bytes;
  mqtt::Connect packet;  // looks into them
};

class Admission final : public Module,
                        private Uses<Env, ClusterMap, ConnectionTable, SessionTable, TimerWheel> {
 public:
  // Limits::connect_timeout_ms is made for slow networks; a client that waits so long for its
  // partition does better to try another node.
  static constexpr TimeMs kPartitionPatienceMs = 10'000;
  // For answers about topics, which queue behind those of all other clients.
  static constexpr TimeMs kAnswersPatienceMs = 300'000;
  // For a connection with the same client id whose packets wait for a web server.
  static constexpr TimeMs kHolderPatienceMs = 5'000;

  Admission(Uses uses, Lifecycle* lifecycle, Backlogs* backlogs, Claims* claims,
            ClientRegistry* registry, EdgePermits* permits, TopicQuestions* questions)
      : Uses(uses),
        lifecycle_(*lifecycle),
        backlogs_(*backlogs),
        claims_(*claims),
        registry_(*registry),
        permits_(*permits),
        questions_(*questions) {}

  // In both, `bytes` begins with the CONNECT and holds all that has been read.
  // True: another shard of this node has the client id, and the connection leaves for it.
  bool MoveToShard(Connection& connection, std::string_view client_id, std::string_view bytes);
  // The client has proved who it is.
  void Admit(Connection& connection, const mqtt::Connect& connect, auth::Decision login,
             std::string_view bytes);

  void OnMail(ShardAddress from, const ClaimAnswer& answer);
  // Goes on with those that need not wait any more.
  bool OnTurn() override {
    if (!waiting_.empty()) RunWaiting();
    return false;
  }
  TimeMs NextWake() const override { return next_at_; }

 private:
  // What a CONNECT waits for.
  enum class Awaited : uint8_t {
    kTopicAnswers,      // acl_url, about its will and its filters
    kHoldersPackets,    // acl_url, about the last packets of the connection that it takes over
    kClaim,             // the owner of a transient client's id
    kOwner,             // a node that serves its partition
    kOlderConnections,  // the end of those with its client id
    kPermit,            // the edge of such a connection, which still routes its publishes
  };
  struct Waiting {
    Awaited awaited = Awaited::kOwner;
    SlotAndGeneration connection;
    session::PartitionId partition = 0;
    TimeMs until = kNever;  // then it goes on anyway
    ClaimId claim = 0;      // with kClaim
    bool clean_start = false;
  };
  // What the steps pass on. The login has the client id.
  struct Arrival {
    Connection& connection;
    const mqtt::Connect& connect;
    std::string_view bytes;
    auth::Decision login;
    session::PartitionId partition = 0;
  };

  ShardAddress LocalShardOf(session::PartitionId partition) const {
    return {env_.options.node, static_cast<ShardId>(partition % env_.options.count)};
  }
  // False: the connection is refused, because its user gives way at a bound of connections.
  bool CountToUser(const Arrival& arrival);
  std::string NewClientId(std::string_view tenant, bool http);
  void AllowSleep(const Connection& connection, uint16_t keep_alive);
  void Place(Arrival* arrival);
  // Returns true if the CONNECT now waits for answers about its own or its predecessor's topics.
  bool AwaitAnswers(Arrival* arrival);
  bool HolderHasUnreadPackets(const Arrival& arrival);
  void Claim(Arrival* arrival);
  void FinishClaim(Arrival* arrival, ClaimId claim);
  // until: the end of its wait for older connections, if it has begun one.
  void BringToOwner(Arrival* arrival, TimeMs until = kNever);
  void Leave(Arrival* arrival, ShardAddress target);
  void Refuse(const Arrival& arrival, mqtt::ReasonCode reason, const char* why);
  void Wait(Arrival* arrival, Awaited awaited, TimeMs until = kNever);
  void Continue(Arrival* arrival, const Waiting& waiting);
  // Nothing else holds the client id that a new connection should wait for.
  bool IsFree(session::PartitionId partition, const std::string& client_id,
              const Connection& newcomer);
  static TimeMs DeadlineOf(const Waiting& waiting, const Connection& connection);
  bool IsOver(const Waiting& waiting, const Connection& connection);
  void RunWaiting();

  Lifecycle& lifecycle_;
  Backlogs& backlogs_;
  Claims& claims_;
  ClientRegistry& registry_;
  EdgePermits& permits_;
  TopicQuestions& questions_;
  std::vector<Waiting> waiting_;
  TimeMs next_at_ = kNever;
};

}  // namespace skein::shard::clients
