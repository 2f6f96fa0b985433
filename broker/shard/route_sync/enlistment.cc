#include "broker/shard/route_sync/enlistment.h"

#include "broker/base/check.h"

namespace skein::shard::routes {

void Enlistment::OnPeerUp(NodeNumber peer) {
  OnPeerDown(peer);
  if (begun_) return;
  for (ShardId id = env_.options.id; id < cluster_.ShardsOf(peer); id += env_.options.count) {
    skipping_.emplace(peer, id);
    mail_.To({peer, id}).emplace_back(RouteEnlistment{Step::kSkip});
  }
}

void Enlistment::OnPeerDown(NodeNumber peer) {
  if (std::erase_if(skipping_, [peer](ShardAddress each) { return each.node() == peer; }) > 0)
    env_.ports.progress->missed_changes = true;
}

void Enlistment::Begin() {
  begun_ = true;
  for (const ShardAddress shard : skipping_)
    mail_.To(shard).emplace_back(RouteEnlistment{Step::kEnlist});
}

void Enlistment::Finish() {
  SKEIN_CHECK(begun_ && confirmed());
  cluster_.SetEnlisted();
  if (env_.ports.progress->missed_changes) cluster_.DoubtUnservedRoutes();
}

void Enlistment::OnMail(ShardAddress from, const RouteEnlistment& mail) {
  if (mail.step == Step::kConfirm) {
    skipping_.erase(from);
    return;
  }
  cluster_.SetSkipped(from.node(), mail.step == Step::kSkip);
  if (mail.step == Step::kEnlist) mail_.To(from).emplace_back(RouteEnlistment{Step::kConfirm});
}

}  // namespace skein::shard::routes
