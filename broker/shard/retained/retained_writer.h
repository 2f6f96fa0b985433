// Puts a message that is published on this shard into the node's retained store.
//
// Purpose: checks the disk, the tenant's quota and the store's limits, and counts, logs and traces
// a refusal. Only the publisher's node checks them: a peer that refused the message would differ
// for ever. Thread: confined to the shard.
#pragma once

#include "broker/shard/kernel/services.h"

namespace skein::shard::retained {

class RetainedWriter : private Uses<Env, ClusterMap, Journal, Tracing> {
 public:
  explicit RetainedWriter(Uses uses) : Uses(uses) {}

  // Returns the message as it is stored, perhaps with a later time. Its record is the journal's
  // last. Returns null if there is no room; a full disk also refuses the gate, if there is one.
  mqtt::MessagePtr Write(const mqtt::MessagePtr& message, Gate* gate);

 private:
  bool ExceedsTenantsQuota(const mqtt::Message& message);
  void Drop(const mqtt::Message& message, DropReason reason);
  void LogRefusal(const mqtt::Message& message);
};

}  // namespace skein::shard::retained
