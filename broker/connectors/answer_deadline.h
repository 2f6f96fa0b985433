// The deadline for one kind of answer from a remote broker.
//
// Purpose: on a slow link a request may be under way for minutes, so time alone proves nothing.
// After half the timeout a PINGREQ follows the request. Its PINGRESP shows that the broker has read
// the request, and the second half begins. Without a PINGRESP the keep alive ends the connection.
// Thread: pure.
#pragma once

#include <cstdint>

#include "broker/connectors/client.h"

namespace skein::connectors {

class AnswerDeadline {
 public:
  AnswerDeadline(Client* remote, TimeMs timeout_ms) : remote_(remote), timeout_ms_(timeout_ms) {}

  // `awaited` identifies the oldest unanswered request, or is 0 if there is none. Returns true if
  // that request is overdue.
  bool Passed(uint64_t awaited, TimeMs now) {
    if (awaited != awaited_) {
      awaited_ = awaited;
      since_ = now;
      ping_ = 0;
      read_at_ = kNever;
    }
    if (awaited == 0 || now - since_ < timeout_ms_ / 2) return false;
    if (ping_ == 0) ping_ = remote_->Ping();
    if (read_at_ == kNever && remote_->Answered(ping_)) read_at_ = now;
    return read_at_ != kNever && now - read_at_ >= timeout_ms_ / 2;
  }
  // The whole timeout is over, whether or not the broker has read the request.
  bool Late(TimeMs now) const { return awaited_ != 0 && now - since_ >= timeout_ms_; }
  void Reset() { awaited_ = 0; }

 private:
  Client* remote_;
  TimeMs timeout_ms_;
  uint64_t awaited_ = 0;
  TimeMs since_ = 0;
  uint64_t ping_ = 0;
  TimeMs read_at_ = kNever;
};

}  // namespace skein::connectors
