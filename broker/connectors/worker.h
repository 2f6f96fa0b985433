// What a kind of connector does with messages.
//
// Purpose: Bridge, Sink and Intake behind one interface. Life cycle: as long as the connections of
// its LocalSessions; what it has not acknowledged by then, its successor gets again. Thread: the
// connector's; it never waits.
#pragma once

#include <vector>

#include "broker/connectors/delivery.h"
#include "broker/mqtt/packets.h"

namespace skein::connectors {

class Worker {
 public:
  virtual ~Worker() = default;

  // What its queue subscribes to; the filters live as long as the worker.
  virtual std::vector<mqtt::SubscribeEntry> Subscriptions() const = 0;
  // From the queue's connection.
  virtual void OnDelivery(Delivery delivery) = 0;
  virtual void OnAck(const mqtt::Ack& /*ack*/) {}
  // After each event, and ten times a second. sending: false while the connector is paused or
  // stops. True: it has more to do at once.
  virtual bool Run(TimeMs now, bool sending) = 0;
  // Makes a dead letter of a message that holds up the others. False: there is none.
  virtual bool Skip() = 0;
  // Copies the retained messages again. False: this connector copies none.
  virtual bool CopyRetained() { return false; }
  // The messages that end with it.
  virtual uint64_t CountHeldQos0() const { return 0; }

  struct Standing {
    Result trouble;          // why messages do not move
    bool starting = false;   // it has not heard from the target yet
    bool busy = false;       // it waits for answers
    TimeMs oldest = kNever;  // when the oldest message that it holds was received
    bool untried = false;    // only a message can show whether the target works
  };
  virtual Standing Look(TimeMs now) const = 0;
};

inline constexpr const char* kSkipped = "skipped by an operator";

// If the target refuses every message, it is the target that is wrong.
class Refusals {
 public:
  explicit Refusals(uint32_t most) : most_(most) {}

  // `refused` as it is, or kBadTarget after `most` in a row. 0: always.
  Result Judge(const Delivery& delivery, Result refused) {
    if (delivery.replayed || (delivery.singled_out && most_ > 0) || in_a_row_++ < most_)
      return refused;
    return TooMany(refused);
  }
  static Result TooMany(const Result& refused) {
    return {Verdict::kBadTarget,
            "more than max_refusals messages in a row are refused: " + refused.why};
  }
  void Reset() { in_a_row_ = 0; }
  bool any() const { return in_a_row_ > 0; }
  uint32_t most() const { return most_; }

 private:
  const uint32_t most_;
  uint64_t in_a_row_ = 0;
};

}  // namespace skein::connectors
