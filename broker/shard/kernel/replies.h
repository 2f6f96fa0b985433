// Replies that wait for what they promise.
//
// Purpose: a PUBACK, PUBREC, PUBCOMP, SUBACK, UNSUBACK or CONNACK leaves a connection only when the
// effects it stands for are done: its records durable, its routes known to every shard, its message
// taken by every destination. Replies leave in the order in which their packets came [MQTT-4.6.0-2]
// [MQTT-4.6.0-3], so a waiting one holds back those behind it. Owner and thread: one a connection,
// made when a first reply has to wait; confined to the shard. Limits: the shard stops reading from
// a connection that has more than kMaxHeld replies waiting.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "broker/base/ring.h"
#include "broker/base/types.h"
#include "broker/mqtt/constants.h"
#include "broker/mqtt/message.h"
#include "broker/shard/topology/mail.h"

namespace skein::shard {

// What a reply waits for. All zero: nothing.
struct Gate {
  session::Lsn lsn = {};  // records of this shard durable up to here
  uint64_t routes = 0;    // route changes of this shard applied everywhere before this one
  PublicationId publication = kNoPublication;  // others have to answer for it, see AckTracker
  bool refused = false;  // somebody could not take it: there is no positive answer
  // Its records may be deferred, and `publication` then waits for them (Journal::DeferSent()).
  bool may_defer = false;
  // A refusal only becomes the reason code. It ends no connection, and refuses no later message.
  bool sets_aside = false;
};

class HeldReplies {
 public:
  static constexpr size_t kMaxHeld = 4096;

  struct Reply {
    Gate gate;
    // Of a PUBACK or PUBREC: what it acknowledges, made when it leaves, for it may turn out to be a
    // refusal. 0: the reply is `bytes`.
    PacketId publish_id = 0;
    Qos qos = Qos::kAtLeastOnce;
    mqtt::ReasonCode reason = mqtt::ReasonCode::kSuccess;
    // Of a PUBREC: for a PUBLISH that came again while the answer to the first one waits. It leaves
    // behind that one, and says the same.
    bool repeats = false;
    bool connack = false;
    bool awaited_others = false;  // its gate had a publication; known only if `traced` is set
    int64_t since = 0;            // when that PUBLISH came, microseconds; 0: it is not timed
    mqtt::MessagePtr traced;      // what it acknowledges, if a trace was on when that came
    std::string bytes;
  };

  // Returns the reply's ordinal, by which Answered() finds it.
  uint64_t Push(Reply reply) {
    if (reply.repeats) ++repeats_;
    replies_.push_back(std::move(reply));
    return first_ + replies_.size() - 1;
  }

  // All have answered for the publication that the reply waits for. unwanted: nobody subscribes to
  // it, which the client may be told. Returns true if a refusal also holds for later messages.
  bool Answered(uint64_t ordinal, bool refused, bool unwanted) {
    if (!Waits(ordinal)) return refused;
    Reply& reply = replies_[ordinal - first_];
    reply.gate.publication = kNoPublication;
    if (unwanted) reply.reason = mqtt::ReasonCode::kNoMatchingSubscribers;
    if (!refused) return false;
    if (reply.gate.sets_aside) reply.reason = mqtt::ReasonCode::kQuotaExceeded;
    reply.gate.refused |= !reply.gate.sets_aside;
    return reply.gate.refused;
  }

  // The first PUBREC of this packet id was a refusal.
  void RefuseRepeated(PacketId id) {
    for (size_t i = 0; repeats_ > 0 && i < replies_.size(); ++i) {
      Reply& reply = replies_[i];
      if (reply.repeats && reply.publish_id == id) reply.gate.refused = true;
    }
  }

  bool AnyRefused() {
    for (size_t i = replies_.size(); i > 0; --i) {
      if (replies_[i - 1].gate.refused) return true;
    }
    return false;
  }

  // Whether the reply with this ordinal still waits.
  bool Waits(uint64_t ordinal) const {
    return ordinal >= first_ && ordinal - first_ < replies_.size();
  }

  // Those that others still have to answer for.
  std::vector<PublicationId> Publications() {
    std::vector<PublicationId> numbers;
    for (size_t i = 0; i < replies_.size(); ++i) {
      if (replies_[i].gate.publication != kNoPublication)
        numbers.push_back(replies_[i].gate.publication);
    }
    return numbers;
  }

  bool empty() const { return replies_.empty(); }
  size_t size() const { return replies_.size(); }
  Reply& front() { return replies_.front(); }
  void PopFront() {
    if (replies_.front().repeats) --repeats_;
    replies_.pop_front();
    ++first_;
  }

 private:
  Ring<Reply> replies_;
  uint64_t first_ = 1;
  size_t repeats_ = 0;
};

}  // namespace skein::shard
