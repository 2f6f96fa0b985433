// Under which reason operators see a connection that the broker has closed. Thread: pure.
#pragma once

#include <string_view>

#include "broker/base/stats.h"
#include "broker/mqtt/constants.h"

namespace skein::shard::clients {

inline EndReason EndReasonOf(mqtt::ReasonCode code, std::string_view rule) {
  using mqtt::ReasonCode;
  switch (code) {
    case ReasonCode::kKeepAliveTimeout:
      return EndReason::kKeepAlive;
    case ReasonCode::kSessionTakenOver:
      return EndReason::kTakeover;
    case ReasonCode::kNotAuthorized:
    case ReasonCode::kBadUserNameOrPassword:
      return EndReason::kNotAuthorized;
    case ReasonCode::kAdministrativeAction:
      return rule == "banned" ? EndReason::kBanned : EndReason::kKicked;
    case ReasonCode::kServerShuttingDown:
    case ReasonCode::kUseAnotherServer:
    case ReasonCode::kServerMoved:
      return EndReason::kDraining;
    case ReasonCode::kQuotaExceeded:
      return EndReason::kQuota;
    case ReasonCode::kMessageRateTooHigh:
      return EndReason::kRate;
    case ReasonCode::kServerBusy:
    case ReasonCode::kServerUnavailable:
    case ReasonCode::kSuccess:
      return EndReason::kOther;
    default:
      return EndReason::kProtocolError;
  }
}

}  // namespace skein::shard::clients
