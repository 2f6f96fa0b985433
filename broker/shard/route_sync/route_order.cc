#include "broker/shard/route_sync/route_order.h"

#include <algorithm>
#include <optional>

namespace skein::shard::routes {
namespace {

template <class Variant>
struct KindsOf;
template <class... Kinds>
struct KindsOf<std::variant<Kinds...>> {
  static bool Include(const Mail& mail) { return (std::holds_alternative<Kinds>(mail) || ...); }
};

bool IsRouteMail(const Mail& mail) {
  return KindsOf<RouteMail>::Include(mail);
}

// Needs IsRouteMail(*mail).
RouteMail TakeRouteMail(Mail* mail) {
  return std::visit(
      []<class Kind>(Kind& kind) -> RouteMail {
        if constexpr (RouteKind<Kind>) return std::move(kind);
        return {};
      },
      *mail);
}

Mail TakeMail(RouteMail* route) {
  return std::visit([](auto& kind) -> Mail { return std::move(kind); }, *route);
}

}  // namespace

void PutPartnersFirst(const ClusterMap& cluster, std::vector<ShardAddress>* receivers) {
  if (receivers->size() < 2) return;
  std::partition(receivers->begin(), receivers->end(), [&cluster](ShardAddress to) {
    return cluster.ShardsOf(to.node()) > 0 && to == cluster.PartnerAt(to.node());
  });
}

void RouteSplitter::Split(ShardId from, ShardId to, std::vector<Mail>* mail,
                          std::vector<RouteBatch>* batches) {
  auto kept = std::find_if(mail->begin(), mail->end(), IsRouteMail);
  bool in_run = false;
  for (auto each = kept; each != mail->end(); ++each) {
    if (!IsRouteMail(*each)) {
      if (kept != each) *kept = std::move(*each);
      ++kept;
      in_run = false;
      continue;
    }
    RouteMail route = TakeRouteMail(&*each);
    if (!std::exchange(in_run, true) || batches->back().bytes >= kBatchBytes) {
      batches->push_back({.from = from, .to = to, .number = ++last_number_});
      *kept++ = RouteMarker{last_number_};
    }
    batches->back().Add(std::move(route));
  }
  mail->erase(kept, mail->end());
}

RouteMerger::State RouteMerger::Release(RouteStream& stream, ShardId from, Deliver deliver) {
  for (size_t released = 0; !held_.empty(); held_.pop_front()) {
    Held& next = held_.front();
    const auto* const marker = std::get_if<RouteMarker>(&next.mail);
    if (marker == nullptr) {
      deliver(next.to, &next.mail, next.bytes);
      continue;
    }
    if (released >= kReleaseBytes) return State::kPaused;
    std::optional<RouteBatch> batch = stream.Take(from);
    if (!batch.has_value()) return State::kWaiting;
    if (batch->number != marker->batch || batch->to != next.to) return State::kMismatch;
    released += batch->bytes;
    for (RouteMail& route : batch->routes) {
      Mail mail = TakeMail(&route);
      deliver(next.to, &mail, 0);
    }
  }
  return State::kOpen;
}

}  // namespace skein::shard::routes
