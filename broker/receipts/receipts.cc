#include "broker/receipts/receipts.h"

#include <string>

namespace skein::shard::receipts {

using session::Delivery;
using session::Outbound;
using session::Session;

void Receipts::End(Session& session, const Delivery& delivery,
                   const std::optional<Ending>& ending) {
  const bool covered = Covers(session, delivery);
  // A cancelled record would release the publisher's PUBACK before the receipt is durable.
  const session::Lsn to_cancel = covered ? session::kNoLsn : delivery.lsn;
  journal_.RecordFinished(session, {delivery.sequence, to_cancel, delivery.cost});
  if (covered && ending) WriteFor(session, delivery, *ending);
}

void Receipts::WriteFor(Session& session, const Delivery& delivery, const Ending& ending) {
  const session::SessionKey queue = session.recorded() ? session.key : session.notes().job_copies;
  if (queue.number == 0) return;  // the copies have left with their partition
  Write({queue, session.client_id(), delivery.sequence, delivery.share.text()}, *delivery.message,
        ending);
}

void Receipts::EndInFlight(Session& session, Outbound::InFlight* sent,
                           const std::optional<Ending>& ending) {
  End(session, sent->delivery, ending);
  session.outbound().Discard(sent);
}

void Receipts::EndWithWorker(Session& worker) {
  worker.outbound().ForEach([&](const Delivery& job, PacketId) {
    if (Covers(worker, job)) End(worker, job, Ending{ReceiptOutcome::kSessionEnded});
    return true;
  });
}

session::Lsn Receipts::Release(Session& session, Outbound::InFlight* sent, const Ending& ending) {
  Delivery& delivery = sent->delivery;
  if (session.recorded()) {
    journal_.Record(session, session::Released{delivery.sequence}, nullptr);
    if (Covers(session, delivery)) WriteFor(session, delivery, ending);
  } else {
    End(session, delivery, ending);
    delivery.sequence = 0;
  }
  session::Finished unfinished;
  session.outbound().OnPubrec(sent->id, /*error=*/false, &unfinished);
  return journal_.last();
}

void Receipts::EndUnmatched(const ForwardedPublish& mail, publish::DedupWindow* window,
                            Gate* gate) {
  PartitionSet partitions = mail.scope.partitions;
  if (!cluster_.clustered()) partitions.Add(env_.options.id);  // any partition of this shard
  bool wanted = mail.message->retain() || window->AnybodyHas(mail.dedup.id);
  // Stale routes are removed in slices. No subscription matched here, so a route to here is stale.
  env_.Routes()->ForEachMatch(mail.message->topic(), [&](std::string_view filter, auto shares) {
    for (const routing::RouteTable::Share& share : shares) {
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
  if (tracing_.on()) {
    const std::string why =
        std::string(kReceiptOutcomeNames[static_cast<size_t>(ending.outcome)]) + ", id " + id;
    tracing_.NoteStep(trace::Step::kReceipt, message, {.client = position.client_id, .why = why});
  }
  return MakeReceipt(id, position, message, ending, env_.now);
}

}  // namespace skein::shard::receipts
