// The queue of one of this node's sessions, as a MessageSource.
//
// Purpose: a place has the form of a message's id, and places sort as their messages do. Thread:
// any of the API's. Life cycle: one request. Errors: as StoredMessages.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "broker/admin/api.h"
#include "broker/admin/stored/message_walk.h"

namespace skein::admin {

// The place of the message with this sequence.
std::string PlaceInQueue(uint64_t sequence);

class SessionSource {
 public:
  // id: of the only message that the request wants.
  SessionSource(const ApiOptions& api, std::string client_id,
                const std::optional<std::string>& id = {});

  absl::StatusOr<MessageBatch> Read(const std::string& after, size_t most);
  // The same, but a session that is not on this node has no messages.
  absl::StatusOr<MessageBatch> ReadIfHere(const std::string& after, size_t most);

  // As of the last Read().
  bool is_here() const { return is_here_; }
  uint64_t total() const { return total_; }
  TimeMs delay_ms() const { return delay_ms_; }

 private:
  const ApiOptions& api_;
  const std::string client_id_;
  const uint64_t only_;  // a sequence; 0: all
  bool is_here_ = false;
  uint64_t total_ = 0;
  TimeMs delay_ms_ = 0;
};

// StoredMessages::Withdraw(), also without that port.
absl::Status WithdrawHere(const ApiOptions& api, const std::string& client_id,
                          const std::string& message_id, bool force = false);

}  // namespace skein::admin
