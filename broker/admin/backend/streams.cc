#include "broker/admin/backend/streams.h"

#include "broker/admin/backend/shards.h"

namespace skein::admin {
namespace {

using shard::streams::Look;
using Left = inspect::Question::Left;

// change(streams) runs on each shard, and returns NotFound on all but that of the target.
absl::Status ChangeReplay(BrokerSource& node, auto change) {
  struct Order {
    std::optional<absl::Status> result;
    session::Lsn lsn = {};
  };
  const auto step = [change](Order* order, shard::Core* core) {
    const shard::Journal& journal = core->state().journal;
    if (!order->result) *order = {change(core->streams()), journal.last()};
    return order->result->ok() && journal.durable() < order->lsn ? Left::kWaits : Left::kNothing;
  };
  ASSIGN_OR_RETURN(const auto orders, AskShards<Order>(node.serving(), Order(), step));
  for (const auto& order : orders) {
    if (!absl::IsNotFound(*order->result)) return *order->result;
  }
  return *orders.front()->result;
}

}  // namespace

absl::StatusOr<StreamSource::Report> AdminStreams::Survey() {
  const auto step = [](Report* report, shard::Core* core) {
    *report = {core->state().env.options.streams, core->streams().figures(),
               core->streams().readers().replays()};
    return Left::kNothing;
  };
  ASSIGN_OR_RETURN(const auto parts, AskShards<Report>(node_.broker(), Report(), step));
  Report all{parts.front()->declared};
  for (const auto& part : parts) {
    all.served.insert(all.served.end(), part->served.begin(), part->served.end());
    all.replays.insert(all.replays.end(), part->replays.begin(), part->replays.end());
  }
  return all;
}

absl::StatusOr<std::shared_ptr<Look>> AdminStreams::Read(const std::string& name,
                                                         const shard::streams::LookQuery& query) {
  struct Reading {
    bool here = false;
    std::shared_ptr<Look> look;
  };
  const auto step = [name, query](Reading* reading, shard::Core* core) {
    if (!reading->here) {
      *reading = {core->state().sessions.Find(session::StreamIdOf(name)) != nullptr,
                  core->streams().server().LookInto(name, query)};
    }
    return reading->look == nullptr || reading->look->done ? Left::kNothing : Left::kWaits;
  };
  ASSIGN_OR_RETURN(const auto readings, AskShards<Reading>(node_.broker(), Reading(), step));
  for (const auto& reading : readings) {
    if (reading->look != nullptr) return reading->look;
    if (reading->here) return absl::UnavailableError("the stream is loading or busy; try again");
  }
  return absl::NotFoundError("no node serves a stream '" + name +
                             "'; see `skeinmqctl streams list`");
}

absl::Status AdminStreams::BeginReplay(const std::string& target,
                                       const session::StreamReader& replay) {
  return ChangeReplay(node_, [=](auto& streams) { return streams.BeginReplay(target, replay); });
}

absl::Status AdminStreams::CancelReplay(const std::string& target, const std::string& name) {
  return ChangeReplay(node_, [=](auto& streams) { return streams.CancelReplay(target, name); });
}

}  // namespace skein::admin
