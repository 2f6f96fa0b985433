// Owns the parts that keep, trim and end the messages in sessions' queues.
//
// Thread: confined to the shard.
#pragma once

#include <utility>

#include "broker/shard/kernel/state.h"
#include "broker/shard/queues/connector_holds.h"
#include "broker/shard/queues/delivery_ends.h"
#include "broker/shard/queues/drop_report.h"
#include "broker/shard/queues/portions.h"
#include "broker/shard/queues/queue_trimmer.h"
#include "broker/shard/queues/stored_queues.h"
#include "broker/shard/queues/tenant_caps.h"

namespace skein::shard::queues {

class Queues {
 public:
  Queues(const ShardState::Services& uses, receipts::Receipts* receipts,
         const ConnectorHolds::Pump& pump, StoredQueues::OnOutdated on_outdated)
      : report_(uses),
        ends_(uses, receipts, &report_),
        portions_(uses),
        stored_(uses, &ends_, &portions_, pump, std::move(on_outdated)),
        trimmer_(uses, &stored_, &portions_),
        tenant_caps_(uses, &portions_, &trimmer_),
        holds_(uses, pump) {}

  DropReport& report() { return report_; }
  DeliveryEnds& ends() { return ends_; }
  Portions& portions() { return portions_; }
  StoredQueues& stored() { return stored_; }
  QueueTrimmer& trimmer() { return trimmer_; }
  TenantCaps& tenant_caps() { return tenant_caps_; }
  ConnectorHolds& holds() { return holds_; }

 private:
  // In the order in which they use each other.
  DropReport report_;
  DeliveryEnds ends_;
  Portions portions_;
  StoredQueues stored_;
  QueueTrimmer trimmer_;
  TenantCaps tenant_caps_;
  ConnectorHolds holds_;
};

}  // namespace skein::shard::queues
