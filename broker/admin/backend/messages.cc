#include "broker/admin/backend/messages.h"

#include <memory>

#include "broker/admin/backend/shards.h"
#include "broker/base/status.h"
#include "broker/shard/node/broker.h"

namespace skein::admin {
namespace {

using Left = inspect::Question::Left;
using Sent = inspect::OperatorDesk::Sent;

mqtt::MessagePtr Receive(const mqtt::Message& message, shard::ShardState* state) {
  if (!state->tracing.follows()) return message.ReceivedAt(state->env.now);
  state->tracing.NextSerial();
  mqtt::Message::Init init = message.ToInit();
  init.received_at = state->env.now;
  init.publisher = state->tracing.serial();
  return mqtt::Message::Make(init, message.origin());
}

// Publishes in an order, a slice at a time, and waits for what has to be durable and answered.
struct PublishOrder {
  static constexpr size_t kSlice = 50;

  Left Step(shard::Core* core) {
    inspect::OperatorDesk& desk = core->desk();
    for (size_t i = 0; i < kSlice && sent.size() < messages.size(); ++i) {
      const mqtt::MessagePtr message = Receive(*messages[sent.size()], &core->state());
      sent.push_back(desk.Publish(message));
    }
    if (sent.size() < messages.size()) return Left::kMore;
    for (; arrived < sent.size(); ++arrived) {
      if (!desk.Arrived(*sent[arrived])) return Left::kWaits;
    }
    return Left::kNothing;
  }

  std::vector<mqtt::MessagePtr> messages;
  std::vector<std::shared_ptr<Sent>> sent;
  size_t arrived = 0;
};

absl::Status Run(shard::Broker* broker, const std::shared_ptr<PublishOrder>& order) {
  const auto question =
      std::make_shared<inspect::Question>([order](shard::Core* core) { return order->Step(core); });
  if (!broker->Ask(0, question))
    return absl::UnavailableError("too many questions wait already; try again");
  if (!question->Await(kShardsMs)) {
    return absl::DeadlineExceededError(
        "there is no acknowledgement yet, it may still come; a node that is not reached may be "
        "why");
  }
  for (const auto& each : order->sent) {
    if (!each->failed_check.empty()) return absl::InvalidArgumentError(each->failed_check);
    if (each->refused && each->due != kNever) {
      return absl::ResourceExhaustedError(
          "it is not scheduled: its topic is beyond a limit, scheduled messages have used up their "
          "room, or the node that would keep it cannot take it now");
    }
    if (each->refused) {
      return absl::ResourceExhaustedError(
          "it is refused: its topic is beyond a limit, the disk is nearly full, or a node with "
          "subscribers is offline and limits.max_outbox_bytes is reached");
    }
    if (each->retained_full) {
      return absl::ResourceExhaustedError(
          "it is not retained: limits.max_retained_messages or limits.max_retained_bytes is "
          "reached");
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ops::Published> AdminMessages::Publish(const mqtt::Message::Init& message) {
  ASSIGN_OR_RETURN(const auto broker, node_.serving());
  const size_t size = message.topic.size() + message.properties.size() + message.payload.size();
  if (const size_t most = broker->limits().max_packet_size; size > most) {
    return absl::InvalidArgumentError("the message has " + std::to_string(size) +
                                      " bytes; limits.max_packet_size is " + std::to_string(most));
  }
  const auto order = std::make_shared<PublishOrder>();
  order->messages = {mqtt::Message::Make(message)};
  RETURN_IF_ERROR(Run(broker, order));
  const Sent& sent = *order->sent.front();
  ops::Published published{.no_subscriber = !sent.matched};
  if (sent.due != kNever) published.due_at = ops::TimeOrNull(sent.due);
  return published;
}

absl::Status AdminMessages::Remove(const std::vector<std::string>& topics) {
  ASSIGN_OR_RETURN(const auto broker, node_.serving());
  const auto order = std::make_shared<PublishOrder>();
  for (const std::string& topic : topics) {
    order->messages.push_back(
        mqtt::Message::Make({.topic = topic, .qos = Qos::kAtLeastOnce, .retain = true}));
  }
  return Run(broker, order);
}

}  // namespace skein::admin
