// Why a connection or a session ends, and all that follows from that.
//
// Purpose: end_cause.cc has one row for each cause. The texts are for people, and decide nothing.
// Thread: pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/base/stats.h"
#include "broker/mqtt/packets.h"

namespace skein::shard {

enum class EndCause : uint8_t {
  // The client has ended it.
  kDisconnect,
  kDisconnectWithWill,
  kGaveUp,
  kLost,
  kTransportError,
  kTakenOver,
  // The client has broken a rule of MQTT.
  kBadPacket,
  kNoConnect,
  kTlsOnPlainPort,
  kPacketBeforeConnack,
  kConnackTooLarge,
  kAuthTooLarge,
  kOtherAuthMethod,
  kAuthOutOfTurn,
  kWrongAck,
  kExpiryRaised,
  // Somebody has taken too long.
  kKeepAlive,
  kConnectTimeout,
  kPacketTimeout,
  kAckDeadline,
  kHandshakeDisplaced,
  kNoOwnerInTime,
  kNoAnswerAboutTopic,
  // Its login has ended.
  kLoginRevoked,
  kTenantIgnored,
  kPasswordChanged,
  kAnonymousRefused,
  kAuthenticatorRemoved,
  kClientIdReserved,
  kUserRevoked,
  kTenantRevoked,
  kUsersUnsure,
  kCredentialsExpired,
  kReauthenticationFailed,
  kReauthenticationUndecided,
  kOtherUser,
  kOtherAuthority,
  kBanned,
  kKicked,
  // What it has subscribed to has ended.
  kStreamGone,
  // It has reached a limit.
  kPacketOverQuota,
  kHandshakeBytes,
  kClientMemory,
  kRulesTooLarge,
  kSessionMemory,
  kEvicted,
  kRefusedBridge,
  kRefusedWithoutCode,
  kPublishRate,
  // It is to be served elsewhere.
  kNodeStops,
  kEdgeStops,
  kEdgeDrains,
  kRebalanced,
  kSessionMoves,
  kSessionMoved,
  kSentAway,
  kResumptionRefused,
  kJobsNotStored,
  kNodeCutOff,
  kMessagesMissed,
  kLast = kMessagesMissed,
};

// The end of one connection: the row of its cause.
struct Termination {
  // A will that is kDue is still judged by the client's rights and credentials.
  enum class Will : uint8_t { kDue, kWithheld };

  static Termination Of(EndCause cause);
  // For a cause whose row has no text, because another part knows the details.
  static Termination Of(EndCause cause, const char* text);
  // For a packet that the codec or a limit refuses.
  static Termination Of(const mqtt::Error& error);

  // What an MQTT 5 client is told: the text only if it cites the standard, else the code's name.
  std::string_view ReasonString() const;

  EndCause cause;
  mqtt::ReasonCode code;  // of the broker's DISCONNECT
  EndReason label;        // of metrics and events
  const char* text;       // for the log
  Will will = Will::kDue;
};

enum class SessionEndCause : uint8_t { kWithConnection, kExpired, kCleanStart, kDeleted, kEvicted };

struct SessionEnd {
  static SessionEnd Of(SessionEndCause cause);

  SessionEndCause cause;
  std::string_view label;   // of presence events
  bool is_problem = false;  // the client's diagnosis lists the messages that were lost
};

}  // namespace skein::shard
