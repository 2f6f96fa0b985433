#include "broker/connectors/republisher.h"

#include <string>

namespace skein::connectors {

bool Republisher::Run(TimeMs now, bool sending) {
  if (!sending || local_.dead().output().size() >= Client::kFullOutput) return false;
  local_.dead().Tick(now);
  for (const Delivery& row : selection_.TakeRows(now))
    Publish(row);
  return selection_.HasWork(now);
}

void Republisher::Publish(const Delivery& row) {
  if (const auto objection = local_.Objection(*row.message))
    return selection_.Finish(row, *objection);
  if (row.packet_id == 0) ++open_qos0_;
  local_.dead().Publish(row.message, [this, row](mqtt::ReasonCode reason) {
    if (row.packet_id == 0) --open_qos0_;
    if (mqtt::IsError(reason))
      return selection_.Finish(row,
                               "PUBLISH is refused: " + std::string(mqtt::ReasonCodeName(reason)));
    local_.tally().Add(Outcome::kSent);
    selection_.Finish(row);
  });
}

}  // namespace skein::connectors
