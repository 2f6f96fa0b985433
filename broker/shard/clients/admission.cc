#include "broker/shard/clients/admission.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "broker/mqtt/codec.h"
#include "broker/net/tcp_options.h"
#include "broker/session/assigned_ids.h"
#include "broker/shard/clients/resumption.h"
#include "broker/shard/kernel/sockets.h"
#include "broker/shard/topology/connected_users.h"

namespace skein::shard::clients {

using mqtt::ReasonCode;
using session::PartitionId;

KeptConnect::KeptConnect(Connection& connection)
    : bytes(std::move(connection.auth->packet) + connection.partial) {
  const auto error = mqtt::DecodeConnect(mqtt::NextFrame(bytes, UINT32_MAX).frame, &packet);
  SKEIN_CHECK(!error.has_value());  // it was decoded before
}

void Admission::Admit(Connection& connection, const mqtt::Connect& connect, auth::Decision login,
                      std::string_view bytes) {
  const session::ConnectGrant terms = session::JudgeConnect(connect, env_.limits);
  std::string& client_id = login.grant.client_id;
  const std::string& tenant = login.grant.tenant;
  if (client_id.empty())
    client_id = connect.client_id.empty() ? NewClientId(tenant, connection.http)
                                          : tenants::WholeClientId(tenant, connect.client_id);
  const PartitionId partition = PartitionOf(client_id, env_.options.partitions);
  if (!lifecycle_.Allows(connection, connect, terms, login.grant)) return;
  Arrival arrival{connection, connect, bytes, std::move(login), partition};
  if (session::IsHttpId(arrival.login.grant.client_id) != connection.http)
    return Refuse(arrival, ReasonCode::kClientIdentifierNotValid,
                  connection.http ? "the credentials fix a client id, which HTTP cannot have"
                                  : "client ids that begin with $http- are the broker's own");
  AllowSleep(connection, terms.keep_alive);
  if (CountToUser(arrival)) Place(&arrival);
}

// TCP's probes must not end the connection of a sleeping device before its keep alive does.
void Admission::AllowSleep(const Connection& connection, uint16_t keep_alive) {
  const TimeMs probe_ms =
      TimeMs{1'000} * env_.options.listeners[connection.listener].tcp_keep_alive;
  const TimeMs sleep_ms = keep_alive * TimeMs{1'500};
  if (connection.fd >= 0 && probe_ms > 0 && sleep_ms > probe_ms * net::kKeepAliveProbes)
    env_.ports.sockets->TolerateSilence(connection.fd, sleep_ms + probe_ms);
}

void Admission::Place(Arrival* arrival) {
  const mqtt::Connect& connect = arrival->connect;
  const bool clustered = cluster_.clustered();
  if (clustered &&
      (!connect.clean_start || session::JudgeConnect(connect, env_.limits).expiry_seconds > 0))
    return BringToOwner(arrival);
  if (!cluster_.IsOurPart(arrival->partition))
    return Leave(arrival, LocalShardOf(arrival->partition));
  if (AwaitAnswers(arrival)) return;
  if (clustered) return Claim(arrival);
  lifecycle_.Establish(arrival->connection, connect, arrival->login);
}

bool Admission::AwaitAnswers(Arrival* arrival) {
  auth::Grant& grant = arrival->login.grant;
  if (!grant.asks_about_topics) return false;
  constexpr TimeMs kPollMs = 20;
  if (!questions_.PrepareConnect(arrival->connection, arrival->connect, &grant)) {
    Wait(arrival, Awaited::kTopicAnswers);
  } else if (HolderHasUnreadPackets(*arrival)) {
    Wait(arrival, Awaited::kHoldersPackets, env_.now + kPollMs);
  } else {
    return false;
  }
  return true;
}

// A device that reconnects at once would otherwise cut off its own last PUBLISH and DISCONNECT.
bool Admission::HolderHasUnreadPackets(const Arrival& arrival) {
  const session::Session* const session = sessions_.Find(arrival.login.grant.client_id);
  if (session == nullptr || !session->connected() || !session->asks_about_topics) return false;
  const Connection& holder = connections_[session->connection];
  return holder.read_paused && env_.now < arrival.connection.last_activity + kHolderPatienceMs;
}

// A relayed connection counts at the node that has its descriptor.
bool Admission::CountToUser(const Arrival& arrival) {
  const Connection& connection = arrival.connection;
  const auth::Grant& grant = arrival.login.grant;
  if (!env_.options.has_users || connection.fd < 0 || connection.internal ||
      env_.ports.users->LogIn(connection.fd, connection.listener,
                              tenants::HolderOf(grant.client_id, grant.user_name)))
    return true;
  env_.stats.Hit(LimitHit::kMaxConnections);
  Refuse(arrival, ReasonCode::kQuotaExceeded,
         "max_connections or ulimit -n is reached, and this user has most connections");
  // Refused connections that linger would fill the reserve of the other users.
  arrival.connection.may_linger = false;
  return false;
}

// 128 unpredictable bits, so that nobody can take over a client that was given its id. One that
// this shard owns, if it owns any: then no other node has to be asked.
std::string Admission::NewClientId(std::string_view tenant, bool http) {
  const bool owns_any = cluster_.ServesAnyHere();
  for (;;) {
    char text[40];
    std::snprintf(text, sizeof text, "%s%016llx%016llx",
                  (http ? session::kHttpIdPrefix : session::kAssignedIdPrefix).data(),
                  static_cast<unsigned long long>(env_.ports.random()),
                  static_cast<unsigned long long>(env_.ports.random()));
    std::string id = tenants::WholeClientId(tenant, text);
    if (!owns_any || cluster_.IsServedHere(PartitionOf(id, env_.options.partitions))) return id;
  }
}

void Admission::Refuse(const Arrival& arrival, ReasonCode reason, const char* why) {
  lifecycle_.RefuseConnect(arrival.connection, reason, why, arrival.login.grant.client_id,
                           arrival.login.grant.user_name);
}

// --- transient clients ---

void Admission::Claim(Arrival* arrival) {
  const auth::Grant& grant = arrival->login.grant;
  if (arrival->connect.will.has_value() &&
      !claims_.MayTakeWill(tenants::HolderOf(grant.client_id, grant.user_name)))
    return Refuse(*arrival, ReasonCode::kServerBusy, "too many wills wait to be published");
  ClientClaim claim{arrival->partition,
                    0,
                    grant.client_id,
                    grant.user_name,
                    env_.now,
                    lifecycle_.AllowedWill(arrival->connection, arrival->connect, grant),
                    grant.any_session,
                    false,
                    OriginOf(*this, arrival->connection)};
  if (claim.will)
    claim.will_login = lifecycle_.LoginOfClaim(arrival->connection, grant, *claim.will);
  claims_.Open(arrival->connection, std::move(claim));
  Wait(arrival, Awaited::kClaim, env_.now + kClaimPatienceMs);
}

void Admission::OnMail(ShardAddress from, const ClaimAnswer& answer) {
  Connection* const connection = claims_.OnAnswer(from, answer);
  if (connection == nullptr) return;
  if (answer.kind == ClaimAnswer::Kind::kWillUnderWay) {
    if (connection->session == kNoSession) connection->auth->awaits_will = true;
    return;
  }
  const bool granted = answer.kind == ClaimAnswer::Kind::kGranted;
  if (connection->session == kNoSession) {
    if (!granted || !connection->auth->claim) connection->auth->claim = answer.kind;
  } else if (!granted) {
    lifecycle_.TakeOver(*connection);
  }
}

void Admission::FinishClaim(Arrival* arrival, ClaimId claim) {
  const std::optional<ClaimAnswer::Kind> answer = arrival->connection.auth->claim;
  if (answer == ClaimAnswer::Kind::kForbidden) {
    Refuse(*arrival, ReasonCode::kClientIdentifierNotValid, kAnotherUsersSession);
  } else if (answer && answer != ClaimAnswer::Kind::kGranted) {
    Refuse(*arrival, ReasonCode::kServerBusy, "a later connection has the client id");
  } else if (lifecycle_.FindOwned(arrival->login.grant.client_id) != nullptr) {
    Refuse(*arrival, ReasonCode::kServerBusy, "the client id has a session that is moving");
  } else {
    (answer ? env_.stats.claims_granted : env_.stats.claims_unconfirmed).Add();
    claims_.Serve(arrival->partition, claim);
    if (lifecycle_.Establish(arrival->connection, arrival->connect, arrival->login)) return;
  }
  claims_.End(arrival->partition, claim, {});
}

// --- all others ---

void Admission::BringToOwner(Arrival* arrival, TimeMs until) {
  const PartitionId partition = arrival->partition;
  const auth::Grant& grant = arrival->login.grant;
  // A node that has given its last partition away may be gone before its heir is known here.
  if (!cluster_.IsOwnerUp(partition) && arrival->connection.resumes)
    return Wait(arrival, Awaited::kOwner);
  if (!cluster_.IsOwnerUp(partition))
    return Refuse(*arrival, ReasonCode::kServerUnavailable,
                  "the node that has the client's session cannot be reached");
  if (cluster_.starved().Has(partition))
    return Refuse(*arrival, ReasonCode::kServerUnavailable,
                  "the session would be on fewer nodes than cluster.min_copies");
  if (cluster_.IsMoving(partition)) return Wait(arrival, Awaited::kOwner);
  if (!cluster_.IsHere(partition)) return Leave(arrival, cluster_.OwnerShard(partition));
  if (arrival->connection.resumes &&
      !Resumption::Awaits(sessions_.Find(grant.client_id), arrival->login, env_.now))
    return Refuse(*arrival, ReasonCode::kUseAnotherServer,
                  "the session has changed while it moved");
  if (AwaitAnswers(arrival)) return;
  if (!registry_.Evict(partition, grant.client_id, grant))
    return Refuse(*arrival, ReasonCode::kClientIdentifierNotValid, kAnotherUsersSession);
  if (env_.now < until && !IsFree(partition, grant.client_id, arrival->connection))
    return Wait(arrival, Awaited::kOlderConnections, std::min(until, env_.now + kClaimPatienceMs));
  if (permits_.DelaysConnect(grant.client_id, arrival->connect.clean_start))
    return Wait(arrival, Awaited::kPermit);
  lifecycle_.Establish(arrival->connection, arrival->connect, arrival->login);
}

// The DISCONNECT of a connection that follows its session may still be on its way.
bool Admission::IsFree(PartitionId partition, const std::string& client_id,
                       const Connection& newcomer) {
  if (!registry_.IsFree(partition, client_id)) return false;
  const session::Session* const session = sessions_.Find(client_id);
  if (newcomer.resumes || session == nullptr || session->will == nullptr ||
      session->will->delay_seconds > 0)
    return true;
  if (!session->connected()) return session->will_due <= env_.now;
  const Connection& holder = connections_[session->connection];
  return !holder.resumes || env_.now - holder.connected_at >= kClaimPatienceMs;
}

bool Admission::MoveToShard(Connection& connection, std::string_view client_id,
                            std::string_view bytes) {
  const ShardAddress target = LocalShardOf(PartitionOf(client_id, env_.options.partitions));
  if (client_id.empty() || target == cluster_.self()) return false;
  connections_.Move(connection, target, std::string(bytes), nullptr);
  return true;
}

void Admission::Leave(Arrival* arrival, ShardAddress target) {
  // A relayed client goes no further: its descriptor is at another node. One that resumes goes back
  // there. A connector runs at the owner only.
  const bool returns = arrival->connection.fd < 0 && arrival->login.resume_hops > 1;
  if (returns) --arrival->login.resume_hops;
  if (!returns && (arrival->connection.fd < 0 || arrival->connection.internal))
    return Refuse(*arrival, ReasonCode::kUseAnotherServer,
                  "the session belongs to another node or shard than it was relayed to");
  arrival->login.grant.answers.reset();
  connections_.Move(arrival->connection, returns ? arrival->connection.edge : target,
                    std::string(arrival->bytes),
                    std::make_unique<auth::Decision>(std::move(arrival->login)));
}

// --- waiting ---

void Admission::Wait(Arrival* arrival, Awaited awaited, TimeMs until) {
  Connection& connection = arrival->connection;
  if (connection.auth == nullptr) connection.auth = std::make_unique<AuthState>();
  connection.state = Connection::State::kAuthenticating;
  connection.auth->packet =
      arrival->bytes.substr(0, mqtt::NextFrame(arrival->bytes, UINT32_MAX).frame.size);
  connection.auth->login = std::make_unique<auth::Decision>(std::move(arrival->login));
  connection.auth->pending = true;
  if (connection.awaits_answers) {
    wheel_.Schedule(&connection.timer, env_.now + kAnswersPatienceMs);
  } else if (connection.timer.deadline() > env_.now + kPartitionPatienceMs) {
    wheel_.Schedule(&connection.timer, env_.now + kPartitionPatienceMs);
  }
  waiting_.push_back({awaited,
                      {connection.slot, connection.generation},
                      arrival->partition,
                      until,
                      claims_.IdOf(connection),
                      arrival->connect.clean_start});
  next_at_ = std::min(next_at_, IsOver(waiting_.back(), connection) ? env_.now : until);
}

TimeMs Admission::DeadlineOf(const Waiting& waiting, const Connection& connection) {
  return waiting.until + (connection.auth->awaits_will ? kWillPatienceMs - kClaimPatienceMs : 0);
}

bool Admission::IsOver(const Waiting& waiting, const Connection& connection) {
  if (env_.now >= DeadlineOf(waiting, connection)) return true;
  const PartitionId partition = waiting.partition;
  const auth::Grant& grant = connection.auth->login->grant;
  // Without an owner, only a client that follows its session goes on waiting.
  const auto with_owner = [&](const auto& is_over) {
    return cluster_.IsOwnerUp(partition) ? is_over() : !connection.resumes;
  };
  switch (waiting.awaited) {
    case Awaited::kTopicAnswers:
      return !connection.awaits_answers;
    case Awaited::kHoldersPackets:
      return false;
    case Awaited::kClaim:
      return with_owner([&] { return connection.auth->claim.has_value(); });
    case Awaited::kOwner:
      return with_owner([&] { return !cluster_.IsMoving(partition); });
    case Awaited::kOlderConnections:
      // The roll call may have brought a holder since.
      return with_owner([&] {
        return !cluster_.IsServedHere(partition) ||
               !registry_.Evict(partition, grant.client_id, grant) ||
               IsFree(partition, grant.client_id, connection);
      });
    case Awaited::kPermit:
      return with_owner(
          [&] { return !permits_.DelaysConnect(grant.client_id, waiting.clean_start); });
  }
  return true;
}

void Admission::Continue(Arrival* arrival, const Waiting& waiting) {
  switch (waiting.awaited) {
    case Awaited::kTopicAnswers:
    case Awaited::kHoldersPackets:
      return Place(arrival);
    case Awaited::kClaim:
      return FinishClaim(arrival, waiting.claim);
    case Awaited::kOlderConnections:
      return BringToOwner(arrival, waiting.until);
    case Awaited::kOwner:
    case Awaited::kPermit:
      return BringToOwner(arrival);
  }
}

void Admission::RunWaiting() {
  next_at_ = kNever;
  for (const Waiting& waiting : std::exchange(waiting_, {})) {
    Connection* const connection =
        connections_.Find(waiting.connection.slot, waiting.connection.generation);
    if (connection == nullptr || !connection->open()) {
      if (waiting.awaited == Awaited::kClaim) claims_.End(waiting.partition, waiting.claim, {});
    } else if (!IsOver(waiting, *connection)) {
      waiting_.push_back(waiting);
      next_at_ = std::min(next_at_, DeadlineOf(waiting, *connection));
    } else {
      const KeptConnect kept(*connection);
      Arrival arrival{*connection, kept.packet, kept.bytes,
                      std::move(*std::exchange(connection->auth->login, nullptr)),
                      waiting.partition};
      connection->auth->pending = false;
      Continue(&arrival, waiting);
      backlogs_.CountStranger(*connection);
    }
  }
}

}  // namespace skein::shard::clients
