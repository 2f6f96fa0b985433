#include "broker/connectors/intake.h"

#include <utility>

namespace skein::connectors {

Intake::Intake(const Spec& spec, LocalSessions* local, std::unique_ptr<Source> source)
    : spec_(spec),
      local_(*local),
      source_(std::move(source)),
      topic_(Template::Parse(spec.topic).value()),
      payload_(Template::Parse(spec.payload).value()) {}

absl::StatusOr<mqtt::MessagePtr> Intake::Render(const Delivery& record) const {
  const bool tombstone = UserProperty(*record.message, kTombstoneProperty).has_value();
  Values values(record, tombstone);
  const absl::StatusOr<std::string> topic = topic_.Render(&values);
  if (!topic.ok()) return topic.status();
  if (const char* const objection = ObjectionToTopic(*topic))
    return absl::InvalidArgumentError(objection);
  absl::StatusOr<std::string> payload = payload_.Render(&values);
  if ((spec_.retain || !payload.ok()) && tombstone) payload = std::string();
  if (!payload.ok()) return payload.status();
  return mqtt::Message::Make(
      {*topic, record.message->properties(), *payload, spec_.qos, spec_.retain});
}

void Intake::OnDelivery(Delivery delivery) {
  local_.Publish(delivery, Render(delivery), [this, id = delivery.packet_id] {
    local_.queue().Acknowledge(mqtt::PacketType::kPuback, id);
  });
}

bool Intake::Run(TimeMs now, bool sending) {
  if (unacknowledged_ > 0 || local_.dead().output().size() >= Client::kFullOutput) return false;
  oldest_ = kNever;
  const std::vector<Delivery> records = source_->Poll(sending ? spec_.window : 0, now);
  if (records.empty()) return false;
  oldest_ = records.front().message->received_at();
  unacknowledged_ = records.size();
  for (const Delivery& record : records)
    local_.Publish(record, Render(record), [this] { --unacknowledged_; });
  return unacknowledged_ == 0;
}

Worker::Standing Intake::Look(TimeMs /*now*/) const {
  Standing standing = source_->Look();
  standing.busy |= oldest_ != kNever;
  standing.oldest = oldest_;
  return standing;
}

}  // namespace skein::connectors
