#include "broker/shard/streams/eraser.h"

#include <algorithm>
#include <utility>

#include "broker/access/tenants/registry.h"
#include "broker/base/cluster_version.h"
#include "broker/routing/topic.h"

namespace skein::shard::streams {
namespace {

// Forgetting one only makes its erasure begin anew.
constexpr size_t kMostResumed = 1'024;

absl::Status StreamIsMoving() {
  return absl::UnavailableError("the stream is loading or moving; try again");
}

std::string KeyOfOrder(const ErasureOrder& order) {
  return order.about + ":" + order.filter;
}

}  // namespace

absl::Status Eraser::CheckMayBegin(const Stream& stream) const {
  if (env_.ClusterVersion() < kErasureVersion)
    return absl::FailedPreconditionError(
        "erasure needs cluster version 6; see `skeinmqctl cluster finalize`");
  if (!keeper_.MayChange(stream)) return StreamIsMoving();
  if (pages_.free_reads == 0)
    return absl::UnavailableError("too many erasures are under way; try again");
  return absl::OkStatus();
}

std::shared_ptr<const Erasure> Eraser::Begin(ErasureOrder order) {
  auto erasure = std::make_shared<Erasure>();
  erasure->order = std::move(order);
  const auto found = streams_.find(erasure->order.stream);
  erasure->status =
      found == streams_.end() ? absl::NotFoundError("") : CheckMayBegin(found->second);
  if (!erasure->status.ok()) return erasure;
  Stream& stream = found->second;
  uint64_t from = erasure->order.from;
  if (from == kResume) {
    if (stream.erased_below.size() >= kMostResumed) stream.erased_below.clear();
    from = stream.erased_below[KeyOfOrder(erasure->order)];
  }
  erasure->key = stream.session.key;
  erasure->below = stream.session.last_sequence() + 1;
  erasure->until = env_.now + kSliceMs;
  erasure->cursor.Seek(std::max(from, stream.oldest()));
  Read(stream, erasure);
  return erasure;
}

void Eraser::Read(const Stream& stream, const std::shared_ptr<Erasure>& erasure) {
  pages_.Read(erasure->key, stream.session.stored.last_lsn, &erasure->cursor, erasure,
              {erasure->below, erasure->order.filter});
}

void Eraser::TakePages() {
  while (auto read = pages_.Take())
    OnPage(read->purpose, &read->page);
}

void Eraser::OnPage(const std::shared_ptr<Erasure>& erasure, CursorPage* page) {
  const ErasureOrder& order = erasure->order;
  const auto found = streams_.find(order.stream);
  if (page->stale || found == streams_.end() || found->second.session.key != erasure->key ||
      !keeper_.MayChange(found->second)) {
    erasure->status = StreamIsMoving();
    return;
  }
  Stream& stream = found->second;
  std::erase_if(page->entries, [&](const session::StoredDelivery& entry) {
    const std::string_view topic = entry.message->topic();
    return entry.sequence < stream.oldest() || !routing::TopicMatchesFilter(topic, order.filter) ||
           (!order.about.empty() && !env_.ports.tenants->IsAbout(topic, order.about));
  });
  erasure->messages += page->entries.size();
  for (const session::StoredDelivery& entry : page->entries)
    erasure->bytes += entry.cost;
  if (!order.dry_run) keeper_.Erase(&stream, page->entries);
  erasure->last_record = stream.session.stored.last_lsn;
  erasure->next = page->end ? 0 : page->next;
  if (order.from == kResume)
    stream.erased_below[KeyOfOrder(order)] = page->end ? erasure->below : page->next;
  if (!page->end && env_.now < erasure->until) Read(stream, erasure);
}

}  // namespace skein::shard::streams
