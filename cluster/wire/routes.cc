#include "cluster/wire/routes.h"

#include <utility>
#include <variant>

#include "broker/routing/filter_key.h"
#include "broker/routing/group_weight.h"
#include "cluster/wire/content.h"
#include "skein/cluster/v1/routes.pb.h"

namespace skein::cluster {
namespace {

using shard::Decoded;

// Two for each member of a shared group.
constexpr uint32_t kMostWeight = uint32_t{1} << 30;

void EncodeFilterKey(const routing::KeyName& name, uint32_t weight, v1::FilterKey* out) {
  out->set_shape(name.key.shape.bits());
  out->set_hash(name.key.hash);
  out->set_check(name.key.check);
  if (weight > 1) out->set_weighted_hash(name.route_hash);
}

// Leaves the route's name in the field `filter`. Returns false if it has no valid one.
bool DecodeRouteName(v1::RouteChange* in) {
  if (!in->has_key()) return !routing::KeyName::Is(in->filter()) && IsFilter(in->filter());
  const v1::FilterKey& key = in->key();
  const routing::KeyName name{{routing::FilterShape(key.shape()), key.hash(), key.check()},
                              in->weight() > 1 ? key.weighted_hash() : key.hash()};
  if (!in->filter().empty() || !name.key.shape.valid()) return false;
  name.Pack(in->mutable_filter());
  return true;
}

struct RouteEncoder {
  v1::RouteUpdate& message;

  void operator()(shard::RouteChange& change) const {
    v1::RouteChange& out = *message.mutable_route_change();
    out.set_sequence(change.sequence);
    out.set_weight(change.weight);
    if (routing::KeyName::Is(change.filter)) {
      EncodeFilterKey(routing::KeyName::Unpack(change.filter), change.weight, out.mutable_key());
    } else {
      out.set_filter(std::move(change.filter));
    }
    if (change.partition != shard::kNoPartition) out.set_partition(change.partition);
  }
  void operator()(const shard::RouteReset& reset) const {
    message.mutable_route_reset()->set_sequence(reset.sequence);
  }
  void operator()(const shard::RouteReady& ready) const {
    v1::RouteReady& out = *message.mutable_route_ready();
    ready.partitions.ForEach([&](session::PartitionId id) { out.add_partitions(id); });
  }
  void operator()(const shard::RouteDigest& digest) const {
    v1::RouteDigest& out = *message.mutable_route_digest();
    out.set_sequence(digest.sequence);
    out.set_transient(digest.transient);
    out.set_rows(digest.rows);
    out.set_durable(digest.durable);
  }
  void operator()(const shard::RouteAsk&) const { message.set_route_ask(true); }
  void operator()(const shard::RoutePace& pace) const {
    message.set_route_pace(static_cast<v1::RoutePace>(pace.step));
  }
  void operator()(const shard::RouteEnlistment& enlistment) const {
    message.set_route_enlistment(static_cast<v1::RouteEnlistment>(enlistment.step));
  }
  void operator()(const shard::RoutesKnown& known) const {
    v1::RoutesKnown& out = *message.mutable_routes_known();
    out.set_partition(known.partition);
    out.set_epoch(known.epoch);
    out.set_digest(known.digest);
  }
};

Decoded DecodeChange(v1::RouteChange* in, uint32_t partitions, shard::RouteMail* out) {
  if (!DecodeRouteName(in) || in->weight() % routing::GroupWeight::kHasFlags > kMostWeight)
    return Decoded::kBad;
  if (in->has_partition() && in->partition() >= partitions) return Decoded::kBad;
  *out = shard::RouteChange{in->sequence(),
                            in->has_partition() ? in->partition() : shard::kNoPartition,
                            in->weight(), std::move(*in->mutable_filter())};
  return Decoded::kOk;
}

Decoded DecodeReady(const v1::RouteReady& in, uint32_t partitions, shard::RouteMail* out) {
  if (static_cast<size_t>(in.partitions_size()) > partitions) return Decoded::kBad;
  shard::RouteReady ready;
  for (const uint32_t partition : in.partitions()) {
    if (partition >= partitions) return Decoded::kBad;
    ready.partitions.Add(partition);
  }
  *out = ready;
  return Decoded::kOk;
}

Decoded DecodeRoute(v1::RouteUpdate* in, uint32_t partitions, shard::RouteMail* out) {
  switch (in->kind_case()) {
    case v1::RouteUpdate::kRouteChange:
      return DecodeChange(in->mutable_route_change(), partitions, out);
    case v1::RouteUpdate::kRouteReset:
      *out = shard::RouteReset{in->route_reset().sequence()};
      return Decoded::kOk;
    case v1::RouteUpdate::kRouteReady:
      return DecodeReady(in->route_ready(), partitions, out);
    case v1::RouteUpdate::kRouteDigest: {
      const v1::RouteDigest& digest = in->route_digest();
      *out = shard::RouteDigest{digest.sequence(), digest.transient(), digest.rows(),
                                digest.durable()};
      return Decoded::kOk;
    }
    case v1::RouteUpdate::kRouteAsk:
      *out = shard::RouteAsk{};
      return Decoded::kOk;
    case v1::RouteUpdate::kRoutePace:
      *out = shard::RoutePace{static_cast<shard::RoutePace::Step>(in->route_pace())};
      return v1::RoutePace_IsValid(in->route_pace()) ? Decoded::kOk : Decoded::kBad;
    case v1::RouteUpdate::kRouteEnlistment:
      *out =
          shard::RouteEnlistment{static_cast<shard::RouteEnlistment::Step>(in->route_enlistment())};
      return v1::RouteEnlistment_IsValid(in->route_enlistment()) ? Decoded::kOk : Decoded::kBad;
    case v1::RouteUpdate::kRoutesKnown: {
      const v1::RoutesKnown& known = in->routes_known();
      *out = shard::RoutesKnown{known.partition(), known.epoch(), known.digest()};
      return known.partition() < partitions ? Decoded::kOk : Decoded::kBad;
    }
    default:
      return Decoded::kUnknown;
  }
}

}  // namespace

void EncodeRouteBatch(shard::RouteBatch* batch, v1::RouteBatch* out) {
  out->set_from_shard(batch->from);
  out->set_to_shard(batch->to);
  out->set_number(batch->number);
  for (shard::RouteMail& route : batch->routes)
    std::visit(RouteEncoder{*out->add_updates()}, route);
}

bool DecodeRouteBatch(v1::RouteBatch* in, uint32_t partitions, shard::RouteBatch* batch) {
  if (in->from_shard() >= shard::kMaxShardsANode || in->to_shard() >= shard::kMaxShardsANode)
    return false;
  batch->from = static_cast<ShardId>(in->from_shard());
  batch->to = static_cast<ShardId>(in->to_shard());
  batch->number = in->number();
  batch->routes.reserve(static_cast<size_t>(in->updates_size()));
  for (v1::RouteUpdate& update : *in->mutable_updates()) {
    shard::RouteMail route;
    const Decoded verdict = DecodeRoute(&update, partitions, &route);
    if (verdict == Decoded::kBad) return false;
    if (verdict == Decoded::kOk) batch->Add(std::move(route));
  }
  return true;
}

}  // namespace skein::cluster
