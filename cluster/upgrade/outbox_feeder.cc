#include "cluster/upgrade/outbox_feeder.h"

#include "broker/admin/backend/shards.h"
#include "cluster/upgrade/inherited_outbox.h"

namespace skein::cluster {

// Hands one page to a shard. Step() may run several times, but adds the messages only once.
struct OutboxFeeder::Order {
  using Left = shard::inspect::Question::Left;

  Left Step(shard::Core* core) {
    if (!lsn) lsn = core->hints().Adopt(page.queue, page.messages);
    return lsn && *lsn > core->state().journal.durable() ? Left::kWaits : Left::kNothing;
  }

  OutboxPage page;
  std::optional<session::Lsn> lsn;  // none: the shard has no partition to keep them in
};

bool OutboxFeeder::Offer(shard::Broker* broker) {
  for (ShardId left = broker->shards(); left > 0; --left) {
    const auto question = std::make_shared<shard::inspect::Question>(
        [order = order_](shard::Core* core) { return order->Step(core); });
    if (!broker->Ask(shard_, question) || !question->Await(admin::kShardsMs)) return false;
    if (order_->lsn) return true;
    shard_ = static_cast<ShardId>((shard_ + 1) % broker->shards());
  }
  return false;
}

absl::Status OutboxFeeder::Feed(shard::Broker* broker) {
  for (;;) {
    if (order_ == nullptr) {
      absl::StatusOr<std::optional<OutboxPage>> page = ReadOutboxPage(data_dir_);
      over_ = !page.ok() || !page->has_value();
      if (over_) return page.status();
      order_ = std::make_shared<Order>(Order{**std::move(page)});
      // Tries the shard that had the queue first, so that its publishers' next messages are queued
      // behind the inherited ones.
      if (std::exchange(home_, order_->page.home) != order_->page.home)
        shard_ = static_cast<ShardId>(order_->page.home % broker->shards());
    }
    if (!Offer(broker)) return absl::OkStatus();
    const std::shared_ptr<Order> done = std::exchange(order_, nullptr);
    log_.Log(LogLevel::kInfo, "outbox.inherited", {{"messages", done->page.messages.size()}});
    if (absl::Status status = RemoveOutboxPage(done->page); !status.ok()) return status;
  }
}

void OutboxFeeder::Run(shard::Broker* broker) {
  if (over_) return;
  const absl::Status status = Feed(broker);
  if (status.ok() && (over_ || ++runs_ != kPatientRuns)) return;
  over_ = !status.ok();
  log_.Log(LogLevel::kError, "outbox.not_inherited",
           {{"error", status.ok() ? "this node has had no partition to keep the messages in"
                                  : std::string(status.message())}});
}

}  // namespace skein::cluster
