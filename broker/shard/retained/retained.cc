#include "broker/shard/retained/retained.h"

namespace skein::shard::retained {

TimeMs Retained::OnPublish(const Publish& publish, PublicationId* number) {
  // Each will counts as repeated, though few are.
  if (cluster_.has_others())
    feed_.ReportIfReplacing(publish.message, publish.dedup, /*to_all_owners=*/!publish.is_will);
  const mqtt::MessagePtr stored = Write(publish);
  if (!stored) return 0;
  if (publish.gate != nullptr && cluster_.partners().empty()) {
    publish.gate->lsn = journal_.last();
  } else if (publish.gate != nullptr) {  // this node's disk is only one of those that may count
    if (*number == kNoPublication) *number = tracker_.Open(publish.message, publish.dedup.id);
    quorum_.Await(*number, publish.will_partition);
  }
  feed_.NotePublished(*stored);
  if (cluster_.has_others()) feed_.ReportIfRaced(stored);
  feed_.NoteSkipped(stored->topic(), publish.skipped);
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
  unfinished_.OnArrived(*part.message, part.scope);
  if (part.token == kNoToken) feed_.NoteSkipped(part.message->topic(), unserved);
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

void Retained::OnDisconnected(const session::Session& session, bool orderly) {
  if (session.last_seen.EndedBy(session::kNodeLost, env_.now)) outdated_.OnNodeLost(session);
  if (!orderly) outdated_.OnConnectionLost(session);
}

void Retained::Beat() {
  feed_.Sweep();
  corrections_.Beat();
  unfinished_.Beat();
}

void Retained::BeginStop() {
  feed_.BeginStop();
  corrections_.BeginStop();
}

void Retained::OnRecovered() {
  corrections_.OnRecovered();
  anti_entropy_.OnRecovered();
}

void Retained::OnPeerUp(NodeNumber peer) {
  feed_.OnPeerUp(peer);
  anti_entropy_.OnPeerUp(peer);
  quorum_.OnPeerUp(peer);
}

void Retained::OnPeerDown(NodeNumber peer) {
  corrections_.OnPeerDown(peer);
  feed_.OnPeerDown(peer);
  anti_entropy_.OnPeerDown(peer);
  quorum_.OnPeerDown(peer);
}

void Retained::OnPartitionLeft(session::PartitionId partition) {
  feed_.OnPartitionLeft(partition);
  known_.OnPartitionLeft(partition);
}

}  // namespace skein::shard::retained
