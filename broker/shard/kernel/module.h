// The contract between a shard and each of its parts that has work of its own or keeps state for a
// peer or a partition.
//
// Purpose: a module overrides the events that concern it, and is named once in
// Parts::WithModules(). Every event reaches the modules in the order of that list. Thread:
// confined to the shard. Cost: declare a module `final` and define its frequent events in its
// header. Core then calls them directly, and an event that the module does not override costs
// nothing.
//
// Mail needs no override. A module gets each kind of Mail for which it has a public method
//   void OnMail(ShardAddress from, const Kind& mail);
// The last module that gets a kind may take it by value. A kind without a module does not compile.
#pragma once

#include <vector>

#include "broker/base/types.h"
#include "broker/session/client_entry.h"
#include "broker/session/store.h"
#include "broker/shard/topology/shard_address.h"

namespace skein::shard {

struct Definitions;

class Module {
 public:
  // --- frequent events. Returning true asks for another turn without waiting.

  // Once a turn, after the events of sockets and mail.
  virtual bool OnTurn() { return false; }
  // Several times a turn. The records up to `durable` are on every disk where they have to be.
  virtual bool OnDurable(session::Lsn /*durable*/) { return false; }
  // The time at which the module needs a turn, even if no event comes.
  virtual TimeMs NextWake() const { return kNever; }

  // --- rare events

  // Called once, before the first turn.
  virtual void OnStart() {}
  // Returning true delays OnRecovered(), while the module waits for the store.
  virtual bool IsStarting() const { return false; }
  // Called once. The stored sessions are loaded and the other shards' routes are known, so the
  // module may publish. No client is served yet.
  virtual void OnRecovered() {}
  // ClusterMap already shows the change. Mail that was under way on a link that ended is lost.
  virtual void OnPeerUp(NodeNumber /*peer*/) {}
  virtual void OnPeerDown(NodeNumber /*peer*/) {}
  // Env::options has new definitions. It can come at any time after OnStart().
  virtual void OnRedefined(const Definitions& /*before*/) {}

  // --- partitions. Data in a PerPartition needs none of these: it ends with its partition.

  // A partition is being loaded. It has a record that no durable client has: a will, or a queue of
  // the broker. RestoreQueue() returns true if the queue is this module's.
  virtual void RestoreEntry(const session::ClientEntry& /*entry*/) {}
  virtual bool RestoreQueue(const session::SessionImage& /*image*/) { return false; }
  // An entry of a kind that is no ClientEntry.
  virtual void RestoreStoredEntry(session::PartitionId /*partition*/,
                                  const session::StoredEntry& /*stored*/) {}
  // Returning true delays OnPartitionLoaded(), while the module reads more from the store.
  virtual bool IsLoading(session::PartitionId /*partition*/) const { return false; }
  // The shard is about to serve the partition.
  virtual void OnPartitionLoaded(session::PartitionId /*partition*/) {}
  // Returning true delays a planned hand-over of the partition. A failover does not ask.
  virtual bool DelaysHandover(session::PartitionId /*partition*/) { return false; }
  // A planned hand-over has begun. If it fails, this shard serves the partition again.
  virtual void OnPartitionLeaving(session::PartitionId /*partition*/) {}
  // Another node owns the partition, by plan or not. Its PerPartition data ends after this call.
  virtual void OnPartitionLeft(session::PartitionId /*partition*/) {}

  // Between turns. Aborts if the module's state contradicts itself.
  virtual void CheckInvariants() const {}
  // The same for checks that visit all sessions or connections. Only tests call it.
  virtual void CheckEverything() const {}

 protected:
  ~Module() = default;
};

// A shard's modules in their order, for the parts that announce rare events.
using Modules = std::vector<Module*>;

}  // namespace skein::shard
