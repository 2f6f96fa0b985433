#include "broker/admin/backend/traces.h"

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/admin/backend/shards.h"
#include "broker/base/random.h"
#include "broker/base/status.h"
#include "broker/shard/node/core.h"

namespace skein::admin {
namespace {

using TargetsPtr = std::shared_ptr<const trace::Targets>;

void Merge(inspect::Explanation part, inspect::Explanation* whole) {
  const bool first = whole->publisher.client_id.empty();
  if (first || part.publisher.rank() > whole->publisher.rank()) {
    whole->publisher = std::move(part.publisher);
    whole->subscriber = std::move(part.subscriber);
  }
  whole->stamps = std::move(part.stamps);
  whole->checks = std::move(part.checks);
  whole->retained |= part.retained;
  whole->truncated |= part.truncated;
  for (inspect::ExplainRow& row : part.rows)
    whole->rows.push_back(std::move(row));
}

}  // namespace

TimeMs AdminTraces::Now() {
  const absl::StatusOr<shard::Broker*> broker = node_.broker();
  return broker.ok() ? (*broker)->Now() : 0;
}

absl::StatusOr<inspect::Explanation> AdminTraces::Explain(const inspect::ExplainQuery& query) {
  ASSIGN_OR_RETURN(const auto parts, ScanShards<inspect::Explain>(node_.broker(), query));
  inspect::Explanation whole;
  for (const auto& part : parts)
    Merge(part->Take(), &whole);
  return whole;
}

absl::Status AdminTraces::TellShards(shard::Broker* broker) {
  MutexLock lock(telling_);
  trace::Targets all;
  if (const TargetsPtr traces = book_.Running(broker->Now())) all = *traces;
  watches_.AddTargets(broker->Now(), &all);
  feeds_.AddTargets(broker->Now(), &all);
  const auto targets = std::make_shared<const trace::Targets>(std::move(all));
  const auto set = [](TargetsPtr* its, shard::Core* core) {
    core->state().tracing.Set(*its);
    return inspect::Question::Left::kNothing;
  };
  return AskShards<TargetsPtr>(broker, targets, set).status();
}

absl::Status AdminTraces::StartTrace(const trace::Spec& spec) {
  ASSIGN_OR_RETURN(shard::Broker* const broker, node_.broker());
  if (book_.Read(spec.id, 0, 0, broker->Now())) return absl::OkStatus();
  RETURN_IF_ERROR(book_.Add(spec, broker->Now()));
  const absl::Status told = TellShards(broker);
  if (!told.ok()) book_.Remove(spec.id);
  return told;
}

bool AdminTraces::EndTrace(const std::string& id) {
  if (!book_.Remove(id)) return false;
  // A shard that does not hear of it in time writes to a trace that is not there.
  if (const auto broker = node_.broker(); broker.ok()) TellShards(*broker).IgnoreError();
  return true;
}

std::optional<trace::Reading> AdminTraces::ReadTrace(const std::string& id, uint64_t after,
                                                     size_t most) {
  return book_.Read(id, after, most, Now());
}

std::vector<trace::Spec> AdminTraces::All() {
  return book_.All();
}

absl::StatusOr<trace::TopicChanges> AdminTraces::WatchTopics(const std::string& filter,
                                                             uint64_t after) {
  ASSIGN_OR_RETURN(shard::Broker* const broker, node_.broker());
  const trace::TopicWatches::Lease lease = watches_.Renew(filter, broker->Now());
  if (lease.watch == nullptr) {
    return absl::ResourceExhaustedError(absl::StrCat(
        trace::TopicWatches::kMaxWatches, " other filters are being watched; a watch ends ",
        trace::TopicWatches::kLeaseMs / 1'000, " s after its last request"));
  }
  RETURN_IF_ERROR(UpdateShards(broker, lease.changed));
  return lease.watch->Read(after);
}

absl::StatusOr<trace::FeedPage> AdminTraces::ReadFeed(const std::string& filter,
                                                      std::optional<uint64_t> after,
                                                      const trace::FeedMarks& marks) {
  ASSIGN_OR_RETURN(shard::Broker* const broker, node_.broker());
  const trace::MessageFeeds::Lease lease = feeds_.Renew(filter, broker->Now(), marks);
  if (lease.feed == nullptr) {
    return absl::ResourceExhaustedError(absl::StrCat(
        trace::MessageFeeds::kMaxFeeds, " other filters are being followed; one gives way ",
        trace::MessageFeeds::kIdleMs / 1'000, " s after its last request"));
  }
  // A new reader must not return while the reader that has begun the feed still tells the shards.
  RETURN_IF_ERROR(UpdateShards(broker, lease.changed || !after));
  return lease.feed->Read(after);
}

absl::Status AdminTraces::UpdateShards(shard::Broker* broker, bool changed) {
  if (!changed && !shards_behind_) return absl::OkStatus();
  const absl::Status told = TellShards(broker);
  shards_behind_ = !told.ok();
  return told;
}

std::string AdminTraces::NewTraceId() {
  return absl::StrCat(absl::Hex(RandomUint64(), absl::kZeroPad16));
}

}  // namespace skein::admin
