#include "broker/connectors/republisher.h"

#include <string>

namespace skein::connectors {

void SentRows::Add(const Delivery& row) {
  if (!IsOfMessage(row)) rows_.reset();
  sequence_ = row.sequence;
  received_at_ = row.message->received_at();
  rows_.set(row.row);
}

bool Republisher::Run(TimeMs now, bool sending) {
  if (!sending || local_.dead().output().size() >= Client::kFullOutput) return false;
  local_.dead().Tick(now);
  for (const Delivery& row : selection_.TakeRows(now)) {
    if (local_.failure().ok()) Publish(row);
  }
  return selection_.HasWork(now);
}

void Republisher::Publish(const Delivery& row) {
  if (sent_.Has(row)) return selection_.Finish(row);
  if (const absl::Status tenant = check_tenant_(*row.message); !tenant.ok()) {
    if (!absl::IsNotFound(tenant))
      return local_.queue().Fail({Verdict::kLater, std::string(tenant.message())});
    local_.tally().Add(Outcome::kFiltered);
    return selection_.Finish(row);
  }
  if (const auto objection = local_.Objection(*row.message))
    return selection_.Finish(row, *objection);
  if (row.packet_id == 0) ++open_qos0_;
  const mqtt::MessagePtr result =
      local_.replay_guard().ForThisBroker(row.source->original, row.message);
  local_.dead().Publish(result, [this, row](mqtt::ReasonCode reason) {
    if (row.packet_id == 0) --open_qos0_;
    if (mqtt::IsError(reason))
      return selection_.Finish(row,
                               "PUBLISH is refused: " + std::string(mqtt::ReasonCodeName(reason)));
    if (row.message->qos() != Qos::kAtMostOnce) sent_.Add(row);
    local_.tally().Add(Outcome::kSent);
    selection_.Finish(row);
  });
}

}  // namespace skein::connectors
