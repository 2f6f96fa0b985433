// How a delivery ends. DeliveryEnds derives all that follows from it. Thread: pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/mqtt/packets.h"
#include "broker/shard/queues/delivery_policy.h"
#include "broker/shard/receipts/receipt.h"

namespace skein::shard::queues {

struct Fate {
  enum class Kind : uint8_t {
    kDelivered,
    kDropped,
    kWithdrawn,   // by an operator
    kDeadLetter,  // the job goes on to its queue's dead letters
    kPassedOn,    // the job goes on to another member of its group
  };

  // The client has answered, perhaps with an error code.
  static Fate Answered(const mqtt::Ack& ack) {
    return {.receipt = receipts::EndingOfAnswer(mqtt::IsError(ack.reason)), .answer = &ack};
  }
  // sent: the client may have the message.
  static Fate Dropped(DropReason reason, bool sent = false) {
    return {
        .kind = Kind::kDropped,
        .receipt = receipts::EndingOf(reason, sent),
        .reason = reason,
        .is_problem = reason == DropReason::kOutputFull || reason == DropReason::kPacketTooLarge};
  }
  static Fate AtBound(session::Room bound) {
    const publish::FullQueue full = publish::WhyFull(bound);
    Fate fate = Dropped(full.reason);
    fate.bound = full.limit;
    return fate;
  }
  // The publisher is refused, and may send the message again. So there is no receipt.
  static Fate Refused(DropReason reason) { return {.kind = Kind::kDropped, .reason = reason}; }
  static Fate Withdrawn(bool sent = false) {
    return {.kind = Kind::kWithdrawn,
            .receipt = receipts::Ending{.outcome = ReceiptOutcome::kWithdrawn, .sent = sent},
            .why = "an operator has withdrawn it"};
  }
  static Fate DeadLetter(const receipts::Ending& receipt, std::string_view why) {
    return {.kind = Kind::kDeadLetter, .receipt = receipt, .why = why};
  }
  static Fate PassedOn() { return {.kind = Kind::kPassedOn}; }

  Kind kind = Kind::kDelivered;
  std::optional<receipts::Ending> receipt = {};  // written only on topics with receipts
  const mqtt::Ack* answer = nullptr;             // null with QoS 0
  DropReason reason = DropReason::kOffline;      // of kDropped
  std::optional<LimitHit> bound = {};            // the queue bound that has caused the drop
  std::string_view why = {};                     // for traces; empty: the text of `reason`
  // The client's diagnosis lists the drop. It lists each drop at a bound anyway.
  bool is_problem = false;
};

}  // namespace skein::shard::queues
