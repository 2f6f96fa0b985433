#include "broker/shard/kernel/end_cause.h"

#include <cstddef>
#include <iterator>

#include "broker/access/auth/authenticator.h"

namespace skein::shard {
namespace end_table {

using Cause = EndCause;
using Code = mqtt::ReasonCode;
using Label = EndReason;
using Will = Termination::Will;

constexpr Termination kConnections[] = {
    {Cause::kDisconnect, Code::kSuccess, Label::kClient, "DISCONNECT", Will::kWithheld},
    {Cause::kDisconnectWithWill, Code::kSuccess, Label::kClient, "DISCONNECT with a will"},
    {Cause::kGaveUp, Code::kSuccess, Label::kOther, "client gave up"},
    {Cause::kLost, Code::kSuccess, Label::kClosed, "the network connection ended"},
    {Cause::kTransportError, Code::kSuccess, Label::kTransportError,
     "the network connection ended"},
    {Cause::kTakenOver, Code::kSessionTakenOver, Label::kTakeover,
     "[MQTT-3.1.4-3] another connection has this client id"},
    {Cause::kBadPacket, Code::kProtocolError, Label::kProtocolError, ""},
    {Cause::kNoConnect, Code::kProtocolError, Label::kProtocolError,
     "[MQTT-3.1.0-1] the first packet is not CONNECT"},
    {Cause::kTlsOnPlainPort, Code::kMalformedPacket, Label::kProtocolError,
     "TLS on a plain port; connect without TLS, or to a tls:// listener"},
    {Cause::kPacketBeforeConnack, Code::kProtocolError, Label::kProtocolError,
     "[MQTT-3.1.2-30] only AUTH or DISCONNECT may follow until CONNACK"},
    {Cause::kConnackTooLarge, Code::kPacketTooLarge, Label::kProtocolError,
     "[MQTT-3.1.2-24] CONNACK does not fit the client's Maximum Packet Size"},
    {Cause::kAuthTooLarge, Code::kPacketTooLarge, Label::kProtocolError,
     "[MQTT-3.1.2-24] AUTH does not fit the client's Maximum Packet Size"},
    {Cause::kOtherAuthMethod, Code::kProtocolError, Label::kProtocolError,
     "[MQTT-4.12.1-1] re-authentication needs the authentication method of CONNECT"},
    {Cause::kAuthOutOfTurn, Code::kProtocolError, Label::kProtocolError,
     "[MQTT-4.12.1-1] AUTH out of turn"},
    {Cause::kWrongAck, Code::kProtocolError, Label::kProtocolError,
     "[MQTT-4.3.3-1] acknowledgement of another kind than awaited"},
    {Cause::kExpiryRaised, Code::kProtocolError, Label::kProtocolError,
     "[MQTT-3.1.2-23] the session expiry interval was 0 and cannot be raised"},
    {Cause::kKeepAlive, Code::kKeepAliveTimeout, Label::kKeepAlive,
     "[MQTT-3.1.2-22] silent for 1.5 times the keep alive"},
    {Cause::kConnectTimeout, Code::kKeepAliveTimeout, Label::kKeepAlive,
     "no complete CONNECT within limits.connect_timeout_ms"},
    {Cause::kPacketTimeout, Code::kKeepAliveTimeout, Label::kKeepAlive,
     "no complete packet within limits.packet_timeout_ms"},
    {Cause::kAckDeadline, Code::kQuotaExceeded, Label::kQuota,
     "a job was not acknowledged within its queue's ack_deadline"},
    {Cause::kHandshakeDisplaced, Code::kServerBusy, Label::kOther,
     "not logged in after 10 s, and the listener is full (max_handshakes or max_connections)"},
    {Cause::kNoOwnerInTime, Code::kServerBusy, Label::kOther,
     "no node served the client's session in time"},
    {Cause::kNoAnswerAboutTopic, Code::kServerBusy, Label::kOther,
     "the authenticator's acl_url has not answered about a topic"},
    {Cause::kLoginRevoked, Code::kNotAuthorized, Label::kNotAuthorized,
     "the user, the key or the certificate is revoked, or the listener no longer accepts it",
     Will::kWithheld},
    {Cause::kTenantIgnored, Code::kNotAuthorized, Label::kNotAuthorized, auth::kNeedsReadTenant,
     Will::kWithheld},
    {Cause::kPasswordChanged, Code::kNotAuthorized, Label::kNotAuthorized,
     "the user has been removed or has another password"},
    {Cause::kAnonymousRefused, Code::kNotAuthorized, Label::kNotAuthorized,
     "the listener no longer allows anonymous clients"},
    {Cause::kAuthenticatorRemoved, Code::kNotAuthorized, Label::kNotAuthorized,
     "the listener no longer has the client's authenticator or service account"},
    {Cause::kClientIdReserved, Code::kNotAuthorized, Label::kNotAuthorized,
     auth::kClientIdReserved},
    {Cause::kUserRevoked, Code::kNotAuthorized, Label::kNotAuthorized, ""},
    {Cause::kTenantRevoked, Code::kNotAuthorized, Label::kNotAuthorized, ""},
    {Cause::kUsersUnsure, Code::kServerUnavailable, Label::kOther, auth::kUsersUnsure},
    {Cause::kCredentialsExpired, Code::kNotAuthorized, Label::kNotAuthorized,
     "the credentials have expired"},
    {Cause::kReauthenticationFailed, Code::kNotAuthorized, Label::kNotAuthorized,
     "[MQTT-4.12.1-2] re-authentication failed"},
    {Cause::kReauthenticationUndecided, Code::kServerUnavailable, Label::kOther,
     "[MQTT-4.12.1-2] re-authentication failed"},
    {Cause::kOtherUser, Code::kNotAuthorized, Label::kNotAuthorized,
     "re-authentication as another user"},
    {Cause::kOtherAuthority, Code::kNotAuthorized, Label::kNotAuthorized,
     "only one of the two authentications has an acl_url"},
    {Cause::kBanned, Code::kAdministrativeAction, Label::kBanned, "banned"},
    {Cause::kKicked, Code::kAdministrativeAction, Label::kKicked,
     "an operator has ended the connection"},
    {Cause::kStreamGone, Code::kTopicFilterInvalid, Label::kOther,
     "a stream that the client reads is no longer declared"},
    {Cause::kPacketOverQuota, Code::kQuotaExceeded, Label::kQuota, ""},
    {Cause::kHandshakeBytes, Code::kQuotaExceeded, Label::kQuota,
     "limits.max_handshake_bytes: clients that have not logged in send too much"},
    {Cause::kClientMemory, Code::kQuotaExceeded, Label::kQuota,
     "limits.max_client_memory: too much waits for this client, or came from it"},
    {Cause::kRulesTooLarge, Code::kQuotaExceeded, Label::kQuota,
     "limits.max_client_memory: the user's new rules do not fit"},
    {Cause::kSessionMemory, Code::kQuotaExceeded, Label::kQuota,
     "limits.max_session_memory: too many messages wait for this client"},
    {Cause::kEvicted, Code::kQuotaExceeded, Label::kQuota,
     "limits.max_total_queued_bytes: too many messages are not acknowledged"},
    {Cause::kRefusedBridge, Code::kQuotaExceeded, Label::kQuota,
     "a message was refused, and a bridge has to repeat it in order"},
    {Cause::kRefusedWithoutCode, Code::kQuotaExceeded, Label::kQuota,
     "a message was refused, and MQTT 3.x has no reason code for it"},
    {Cause::kPublishRate, Code::kMessageRateTooHigh, Label::kRate,
     "over the listener's publish_rate for longer than publish_patience"},
    {Cause::kNodeStops, Code::kServerShuttingDown, Label::kDraining, "the server stops"},
    {Cause::kEdgeStops, Code::kServerShuttingDown, Label::kDraining, "the client's node stops"},
    {Cause::kEdgeDrains, Code::kServerShuttingDown, Label::kDraining,
     "the client's node drains or rebalances"},
    {Cause::kRebalanced, Code::kUseAnotherServer, Label::kDraining, "connections are rebalanced"},
    {Cause::kSessionMoves, Code::kUseAnotherServer, Label::kDraining,
     "the session moves to another node"},
    {Cause::kSessionMoved, Code::kUseAnotherServer, Label::kDraining,
     "the session has moved to another node"},
    {Cause::kSentAway, Code::kUseAnotherServer, Label::kDraining,
     "its session moves, or its node stops"},
    {Cause::kResumptionRefused, Code::kUseAnotherServer, Label::kDraining, ""},
    {Cause::kJobsNotStored, Code::kUseAnotherServer, Label::kDraining,
     "this node can no longer store the client's jobs"},
    {Cause::kNodeCutOff, Code::kUseAnotherServer, Label::kDraining,
     "this node is cut off, and cannot tell whether a message has reached everybody"},
    {Cause::kMessagesMissed, Code::kUseAnotherServer, Label::kDraining,
     "a link between nodes was down, and messages for this client may be missing"},
};

constexpr SessionEnd kSessions[] = {
    {SessionEndCause::kWithConnection, ""},
    {SessionEndCause::kExpired, "expired", /*is_problem=*/true},
    {SessionEndCause::kCleanStart, "clean_start", /*is_problem=*/true},
    {SessionEndCause::kDeleted, "deleted"},
    {SessionEndCause::kEvicted, "quota"},
};

constexpr bool HasEachCauseInTurn(const auto& rows, auto last) {
  for (size_t i = 0; i < std::size(rows); ++i) {
    if (static_cast<size_t>(rows[i].cause) != i) return false;
  }
  return rows[std::size(rows) - 1].cause == last;
}
static_assert(HasEachCauseInTurn(kConnections, Cause::kLast));
static_assert(HasEachCauseInTurn(kSessions, SessionEndCause::kEvicted));

}  // namespace end_table

Termination Termination::Of(EndCause cause) {
  return end_table::kConnections[static_cast<size_t>(cause)];
}

Termination Termination::Of(EndCause cause, const char* text) {
  Termination end = Of(cause);
  end.text = text;
  return end;
}

Termination Termination::Of(const mqtt::Error& error) {
  const bool over_quota = error.code == mqtt::ReasonCode::kQuotaExceeded;
  Termination end = Of(over_quota ? EndCause::kPacketOverQuota : EndCause::kBadPacket, error.rule);
  end.code = error.code;
  return end;
}

std::string_view Termination::ReasonString() const {
  return std::string_view(text).starts_with("[MQTT-") ? text : mqtt::ReasonCodeName(code);
}

SessionEnd SessionEnd::Of(SessionEndCause cause) {
  return end_table::kSessions[static_cast<size_t>(cause)];
}

}  // namespace skein::shard
