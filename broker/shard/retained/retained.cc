#include "broker/shard/retained/retained.h"

namespace skein::shard::retained {

TimeMs Retained::OnPublish(const Publish& publish, PublicationId* number) {
  // Each will counts as repeated, though few are.
  corrections_.missed().OnRetaining(publish.message, publish.dedup,
                                    /*from_client=*/!publish.is_will);
  const mqtt::MessagePtr stored = Write(publish);
  if (!stored) return 0;
  if (publish.gate != nullptr && cluster_.partners().empty()) {
    publish.gate->lsn = journal_.last();
  } else if (publish.gate != nullptr) {  // this node's disk is only one of those that may count
    if (*number == kNoPublication) *number = tracker_.Open(publish.message, publish.dedup.id);
    quorum_.Await(*number, publish.will_partition);
  }
  feed_.NotePublished(*stored);
  corrections_.missed().OnRetained(stored);
  corrections_.missed().TellOwners(stored->topic(), publish.skipped);
  return stored->received_at();
}

mqtt::MessagePtr Retained::Write(const Publish& publish) {
  if (publish.retain_at == 0) return writer_.Write(publish.message, publish.gate);
  mqtt::MessagePtr stored = publish.message->ReceivedAt(publish.retain_at);
  feed_.Retain(stored);
  return stored;
}

session::Lsn Retained::OnForwarded(ShardAddress from, const ForwardedPublish& part,
                                   const PartitionSet& unserved) {
  const session::Lsn lsn = part.retained_at == 0 ? session::kNoLsn : feed_.RetainFrom(from, part);
  corrections_.unfinished().OnArrived(*part.message, part.scope);
  if (part.token == kNoToken) corrections_.missed().TellOwners(part.message->topic(), unserved);
  return lsn;
}

bool Retained::Store(const mqtt::MessagePtr& message, Gate* gate) {
  const mqtt::MessagePtr stored = writer_.Write(message, gate);
  if (!stored) return false;
  if (gate != nullptr) gate->lsn = journal_.last();
  if (cluster_.clustered()) feed_.Announce(stored);
  return true;
}

void Retained::StoreWill(const mqtt::MessagePtr& will) {
  feed_.Retain(will);
  feed_.Announce(will);
}

void Retained::Beat() {
  feed_.Sweep();
  corrections_.Beat();
}

void Retained::BeginStop() {
  feed_.BeginStop();
  corrections_.BeginStop();
}

void Retained::OnRecovered() {
  corrections_.failures().OnRecovered();
  anti_entropy_.OnRecovered();
}

void Retained::OnPeerUp(NodeNumber peer) {
  feed_.OnPeerUp(peer);
  anti_entropy_.OnPeerUp(peer);
}

void Retained::OnPeerDown(NodeNumber peer) {
  corrections_.failures().OnPeerDown(peer);
  feed_.OnPeerDown(peer);
  anti_entropy_.OnPeerDown(peer);
}

}  // namespace skein::shard::retained
