#include "broker/shard/receipts/receipts.h"

#include <string>
#include <utility>

#include "broker/mqtt/client_codec.h"
#include "broker/mqtt/utf8.h"

namespace skein::shard::receipts {

void Receipts::EndUnmatched(const ForwardedPublish& mail, publish::DedupWindow* window,
                            Gate* gate) {
  PartitionSet partitions = mail.scope.partitions;
  if (!cluster_.clustered()) partitions.Add(env_.options.id);  // any partition of this shard
  bool wanted = mail.message->retain() || window->AnybodyHas(mail.dedup.id);
  // Stale routes are removed in slices. No subscription matched here, so a route to here is stale.
  env_.Routes()->ForEachMatch(mail.message->topic(), [&](std::string_view filter, auto shares) {
    for (const routing::RouteTable::Share& share : shares) {
      if (!routing::LeadsToReceiver(filter, share.weight)) continue;
      const routing::Destination to = share.destination;
      wanted |= ClusterMap::IsPartition(to)
                    ? !partitions.Has(ClusterMap::PartitionOf(to)) || filter.starts_with("$share/")
                    : cluster_.IsUp(ClusterMap::AddressOf(to));
    }
  });
  if (wanted || partitions.empty()) return;
  session::PartitionId last = 0;
  partitions.ForEach([&](session::PartitionId partition) {
    // A repetition must not reach a session that has subscribed meanwhile.
    if (mail.dedup.id != 0) window->Remember(mail.dedup.id, partition);
    last = partition;
  });
  gate->lsn = Write({{last, 0}, {}}, *mail.message, {ReceiptOutcome::kNoSubscriber});
}

session::Lsn Receipts::Write(const Position& position, const mqtt::Message& message,
                             const Ending& ending) {
  const session::PartitionId partition = position.queue.partition;
  // Else the record was discarded too, and the partition's next owner ends the message.
  if (journal_.MayWrite(partition)) {
    pending_.Add(partition, position.client_id, Issue(position, message, ending));
  } else if (journal_.IsBorrowed(partition)) {
    journal_.AppendBorrowed(
        partition, LoanReceipt{std::string(position.client_id), Issue(position, message, ending)});
  }
  return journal_.last();
}

mqtt::MessagePtr Receipts::Issue(const Position& position, const mqtt::Message& message,
                                 const Ending& ending) {
  const std::string id = position.sequence == 0
                             ? UnqueuedId(env_.ports.random())
                             : MessageId(position.queue, position.sequence, message);
  env_.stats.receipts.Add(ending.outcome);
  const std::string outcome(kReceiptOutcomeNames[static_cast<size_t>(ending.outcome)]);
  CommandOutcome command{id,
                         std::string(message.topic().substr(0, EventLog::kTextBytes)),
                         outcome,
                         std::string(ending.reason),
                         MayHaveIt(position, ending),
                         message.received_at(),
                         env_.now};
  const std::string_view publish_id = mqtt::PropertiesOf(message).correlation_data;
  if (!publish_id.empty() && publish_id.size() <= EventLog::kTextBytes &&
      mqtt::IsUtf8(publish_id)) {
    command.publish_id = publish_id;
    std::string id_prefix = position.client_id.empty()
                                ? env_.tenants.HolderOfTopic(message.topic())
                                : std::string(tenants::HolderOf(position.client_id, {}));
    diagnostics_.commands.Count({command.publish_id, command.topic, std::move(id_prefix)},
                                message.received_at(), ending.outcome, env_.now);
  }
  diagnostics_.commands.Add(position.client_id, std::move(command));
  if (tracing_.on()) {
    const std::string why = outcome + ", id " + id;
    tracing_.NoteStep(trace::Step::kReceipt, message, {.client = position.client_id, .why = why});
  }
  return MakeReceipt(id, position, message, ending, env_.now);
}

}  // namespace skein::shard::receipts
