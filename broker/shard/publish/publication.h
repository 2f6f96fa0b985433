// A message on its way through a shard.
//
// Purpose: what the parts that deliver it need to know besides the message, as one argument.
// Thread: on the stack of the shard that works on it.
#pragma once

#include "broker/mqtt/message.h"
#include "broker/routing/share_ref.h"
#include "broker/shard/kernel/replies.h"
#include "broker/shard/topology/mail.h"

namespace skein::shard::publish {

class ImageCache;

struct Publication {
  const mqtt::MessagePtr& message;
  Gate* gate = nullptr;          // what its acknowledgement waits for; null: nobody does
  ImageCache* images = nullptr;  // its wire images, if it goes to many
  const routing::ShareRef* share = nullptr;  // the shared group that it comes through
  const DeliveryScope* scope = nullptr;      // null: for every session that matches
  DedupId dedup = {};
  // Who has it now, to be remembered by its id: durable sessions of these, and transient ones.
  PartitionSet given = {};
  bool given_to_transient = false;
  bool stored_job = false;    // a transient member needs a copy on disk, see groups::JobCopies
  bool frees_disk = false;    // it moves from another queue, so a full disk does not stop it
  bool lent = false;          // an ordered queue has chosen the worker and the moment
  bool anyhow = false;        // a will: it has no publisher who could be refused
  PartitionSet refused = {};  // one of their sessions needs the repetition
};

}  // namespace skein::shard::publish
