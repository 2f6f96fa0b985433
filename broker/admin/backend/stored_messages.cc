#include "broker/admin/backend/stored_messages.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <semaphore>
#include <utility>

#include "broker/admin/backend/messages.h"
#include "broker/admin/backend/shards.h"
#include "broker/shard/queues/connector_holds.h"

namespace skein::admin {
namespace {

absl::Status NoShardHasSession(const std::string& client_id) {
  return absl::NotFoundError("there is no client '" + client_id + "'");
}

absl::Status NoShardHasStream(const std::string& name) {
  return absl::NotFoundError("no node serves a stream '" + name +
                             "'; see `skeinmqctl streams list`");
}

struct QueueReading {
  inspect::Question::Left Step(shard::Core* core) {
    if (peek == nullptr) {
      const session::Session* const session = core->state().sessions.Find(client_id);
      if (session == nullptr) return inspect::Question::Left::kNothing;
      const inspect::ClientRow row = inspect::RowOf(*session, core->state());
      batch.total = session->connected() ? row.queued_messages + row.inflight : row.queued_messages;
      recorded = session->recorded();
      batch.key = recorded ? session->key : shard::groups::JobCopies::KeyOf(*session);
      batch.delay_ms = shard::queues::DelayOf(*session);
      if (recorded) from.skip = 0;
      peek = core->desk().PeekQueue(client_id, from.skip + most, &busy, from.after);
      if (peek == nullptr) return inspect::Question::Left::kNothing;
    }
    return peek->done ? inspect::Question::Left::kNothing : inspect::Question::Left::kWaits;
  }

  QueueBatch Take() {
    QueuePosition behind = from;
    for (size_t i = from.skip; i < peek->messages.size(); ++i) {
      behind =
          recorded ? QueuePosition{peek->messages[i].sequence} : QueuePosition{from.after, i + 1};
      batch.entries.push_back({std::move(peek->messages[i]), behind});
    }
    if (!peek->end) batch.next = recorded ? QueuePosition{peek->read_to} : behind;
    return std::move(batch);
  }

  const std::string client_id;
  QueuePosition from;
  const size_t most;
  QueueBatch batch = {};
  bool recorded = false;
  bool busy = false;
  std::shared_ptr<inspect::OperatorDesk::Peek> peek = {};
};

struct WithdrawalOrder {
  inspect::Question::Left Step(shard::Core* core) {
    if (withdrawal == nullptr) withdrawal = core->withdrawals().Begin(client_id, message_id, force);
    return core->withdrawals().IsDone(*withdrawal) ? inspect::Question::Left::kNothing
                                                   : inspect::Question::Left::kWaits;
  }

  const std::string client_id;
  const std::string message_id;
  const bool force;
  std::shared_ptr<const shard::receipts::Withdrawal> withdrawal = {};
};

}  // namespace

absl::StatusOr<QueueBatch> AdminStoredMessages::ReadQueue(const std::string& client_id,
                                                          QueuePosition from, size_t most) {
  const QueueReading wanted{client_id, from, most};
  ASSIGN_OR_RETURN(const auto readings,
                   AskShards<QueueReading>(node_.broker(), wanted, &QueueReading::Step));
  for (const auto& reading : readings) {
    if (reading->busy) return absl::UnavailableError("too many look into queues; try again");
    if (reading->peek != nullptr) return reading->Take();
  }
  return NoShardHasSession(client_id);
}

absl::StatusOr<RetainedBatch> AdminStoredMessages::ReadRetained(const std::string& filter,
                                                                const std::string& after_topic,
                                                                size_t most) {
  using Read = shard::RetainedReader::Result;
  ASSIGN_OR_RETURN(const auto broker, node_.broker());
  const auto woken = std::make_shared<std::counting_semaphore<>>(0);
  const auto reader = broker->retained()->Open(filter, [woken] { woken->release(); });
  if (!after_topic.empty()) reader->StartAfter(after_topic);
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(kReadMs);
  RetainedBatch batch{.more = true};
  // One more than is asked for tells whether there are more.
  while (batch.more && batch.messages.size() <= most && std::chrono::steady_clock::now() < end) {
    const Read read =
        reader->Read(broker->Now(), most + 1 - batch.messages.size(), &batch.messages);
    batch.more = read != Read::kDone;
    if (read == Read::kPending && !woken->try_acquire_until(end)) break;
  }
  if (batch.messages.size() > most) {
    batch.messages.pop_back();
    batch.more = true;
  }
  if (batch.more && batch.messages.empty())
    return absl::UnavailableError("the disk is too slow to answer; try again");
  return batch;
}

absl::Status AdminStoredMessages::Withdraw(const std::string& client_id,
                                           const std::string& message_id, bool force) {
  using State = shard::receipts::Withdrawal::State;
  const WithdrawalOrder wanted{client_id, message_id, force};
  ASSIGN_OR_RETURN(const auto orders,
                   AskShards<WithdrawalOrder>(node_.serving(), wanted, &WithdrawalOrder::Step));
  for (const auto& order : orders) {
    switch (order->withdrawal->state) {
      case State::kNoSession:
        continue;
      case State::kWithdrawn:
        return absl::OkStatus();
      case State::kSent:
        return absl::FailedPreconditionError(
            "too late: the message has been sent; once the client is offline, --force (force=true) "
            "ends it");
      case State::kNeedsForce:
        return absl::FailedPreconditionError(
            "too late: the message has been sent, and the client may have it; --force (force=true) "
            "keeps it from being sent again");
      case State::kNotQueued:
        return absl::FailedPreconditionError(kNoSuchMessage);
      default:
        return absl::UnavailableError("the session is moving, or its queue is busy; try again");
    }
  }
  return NoShardHasSession(client_id);
}

absl::StatusOr<inspect::PendingReport> AdminStoredMessages::ScanPending(
    size_t part, const inspect::PendingQuery& query) {
  ASSIGN_OR_RETURN(const auto broker, node_.serving());
  if (part >= size_t{2} * broker->shards()) return absl::NotFoundError("there is no such part");
  // A message that falls due meanwhile is then found in the queues.
  const bool scheduled = part < broker->shards();
  const size_t shard = part % broker->shards();
  const auto report = std::make_shared<inspect::PendingReport>();
  const auto question =
      std::make_shared<inspect::Question>([query, report, scheduled](shard::Core* core) {
        return scheduled ? core->scheduled_scans().Step(query, report)
                         : core->pending_scans().Step(query, report);
      });
  if (!broker->Ask(static_cast<ShardId>(shard), question))
    return absl::UnavailableError("too many questions wait already; try again");
  if (!question->Await(query.patience_ms + 2 * kShardsMs))
    return absl::UnavailableError("the node or its disk is too busy to answer; try again");
  return *report;
}

absl::Status AdminStoredMessages::RemoveRetained(const std::vector<std::string>& topics) {
  return AdminMessages(&node_).Remove(topics);
}

absl::StatusOr<StreamsReport> AdminStoredMessages::SurveyStreams() {
  const auto step = [](StreamsReport* report, shard::Core* core) {
    *report = {core->state().env.options.streams, core->streams().figures(),
               core->streams().readers().replays(),
               core->state().env.limits.max_total_queued_bytes};
    return inspect::Question::Left::kNothing;
  };
  ASSIGN_OR_RETURN(const auto parts,
                   AskShards<StreamsReport>(node_.broker(), StreamsReport(), step));
  StreamsReport all{.declared = parts.front()->declared, .quota = parts.front()->quota};
  for (const auto& part : parts) {
    all.served.insert(all.served.end(), part->served.begin(), part->served.end());
    all.replays.insert(all.replays.end(), part->replays.begin(), part->replays.end());
  }
  return all;
}

absl::StatusOr<std::shared_ptr<shard::streams::Look>> AdminStoredMessages::ReadStream(
    const std::string& name, const shard::streams::LookQuery& query) {
  struct Reading {
    bool here = false;
    std::shared_ptr<shard::streams::Look> look;
  };
  const auto step = [name, query](Reading* reading, shard::Core* core) {
    if (!reading->here) {
      *reading = {core->state().sessions.Find(session::StreamIdOf(name)) != nullptr,
                  core->streams().server().LookInto(name, query)};
    }
    const bool waits = reading->look != nullptr && !reading->look->done;
    return waits ? inspect::Question::Left::kWaits : inspect::Question::Left::kNothing;
  };
  ASSIGN_OR_RETURN(const auto readings, AskShards<Reading>(node_.broker(), Reading(), step));
  for (const auto& reading : readings) {
    if (reading->look != nullptr) return reading->look;
    if (reading->here) return absl::UnavailableError("the stream is loading or busy; try again");
  }
  return NoShardHasStream(name);
}

absl::StatusOr<std::vector<ReaderLag>> AdminStoredMessages::ListReaders(const std::string& stream) {
  const auto list = [stream](shard::Core* core) -> std::optional<std::vector<ReaderLag>> {
    const auto found = core->streams().all().find(stream);
    if (found == core->streams().all().end()) return std::nullopt;
    std::vector<ReaderLag> readers;
    for (const auto& [key, puller] : found->second.pullers)
      readers.push_back({puller.client_id, puller.filter, found->second.LagOf(puller)});
    return readers;
  };
  return FindOnShards<std::vector<ReaderLag>>(node_.broker(), list, NoShardHasStream(stream));
}

absl::StatusOr<std::shared_ptr<const shard::streams::Erasure>> AdminStoredMessages::EraseFromStream(
    const shard::streams::ErasureOrder& order) {
  using Erasure = std::shared_ptr<const shard::streams::Erasure>;
  const auto step = [order](Erasure* erasure, shard::Core* core) {
    shard::streams::Eraser& eraser = core->streams().eraser();
    if (*erasure == nullptr) *erasure = eraser.Begin(order);
    return eraser.IsDone(**erasure) ? inspect::Question::Left::kNothing
                                    : inspect::Question::Left::kWaits;
  };
  ASSIGN_OR_RETURN(const auto erasures, AskShards<Erasure>(node_.broker(), Erasure(), step));
  for (const auto& erasure : erasures) {
    if (absl::IsNotFound((*erasure)->status)) continue;
    RETURN_IF_ERROR((*erasure)->status);
    return *erasure;
  }
  return NoShardHasStream(order.stream);
}

// All shards but that of the target answer NotFound.
absl::Status AdminStoredMessages::SetReplay(const std::string& target,
                                            const session::StreamReader& replay) {
  struct Order {
    std::optional<absl::Status> result;
    session::Lsn lsn = {};
  };
  const auto step = [target, replay](Order* order, shard::Core* core) {
    const shard::Journal& journal = core->state().journal;
    if (!order->result) *order = {core->streams().SetReplay(target, replay), journal.last()};
    const bool waits = order->result->ok() && journal.durable() < order->lsn;
    return waits ? inspect::Question::Left::kWaits : inspect::Question::Left::kNothing;
  };
  ASSIGN_OR_RETURN(const auto orders, AskShards<Order>(node_.serving(), Order(), step));
  for (const auto& order : orders) {
    if (!absl::IsNotFound(*order->result)) return *order->result;
  }
  return *orders.front()->result;
}

}  // namespace skein::admin
