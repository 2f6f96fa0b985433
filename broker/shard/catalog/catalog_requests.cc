#include "broker/shard/catalog/catalog_requests.h"

#include <utility>
#include <vector>

#include "broker/access/catalog/catalog.h"

namespace skein::catalog {

void CatalogRequests::Submit(Batch batch, Done done) {
  if (open_.size() >= kMaxOpen) {
    return done({Outcome::Result::kUnavailable,
                 absl::UnavailableError("too many concurrent changes; retry")});
  }
  // The owner may still answer a request of this node's last process.
  if (last_id_ == 0) last_id_ = env_.ports.random() >> 1;
  Outcome no_owner{Outcome::Result::kUnavailable,
                   absl::UnavailableError("the catalog has no reachable owner, so nothing was "
                                          "changed; see `skeinmqctl cluster status`")};
  open_.emplace(++last_id_, Open{std::move(batch), std::move(done), env_.now, std::move(no_owner)});
}

void CatalogRequests::OnLink(shard::NodeNumber peer) {
  for (auto& [id, open] : open_) {
    if (open.phase == Phase::kSent && open.owner == peer) open.phase = Phase::kEnded;
    if (open.phase == Phase::kCommitted && open.owner == peer) open.may_be_lost = true;
  }
}

void CatalogRequests::On(shard::NodeNumber from, Reply reply) {
  const auto found = open_.find(reply.id);
  if (found == open_.end()) return;
  Open& open = found->second;
  if (open.phase != Phase::kSent || open.owner != from) return;
  open.outcome = std::move(reply.outcome);
  open.position = reply.position;
  open.retry_at = env_.now + kRetryMs;
  if (open.outcome.result == Outcome::Result::kUnavailable) {
    open.phase = Phase::kUnsent;
  } else {
    open.phase = open.outcome.committed() ? Phase::kCommitted : Phase::kEnded;
  }
}

void CatalogRequests::Run(const Report& own) {
  std::vector<Open> ended;
  for (auto next = open_.begin(); next != open_.end();) {
    const auto each = next++;
    Open& open = each->second;
    if (open.phase == Phase::kUnsent) Send(each->first, &open, own);
    if (open.phase == Phase::kSent && IsOver(open, kReplyMs)) open.phase = Phase::kEnded;
    if (open.phase == Phase::kCommitted) Confirm(&open, own);
    if (open.phase == Phase::kEnded) ended.push_back(std::move(open_.extract(each).mapped()));
  }
  for (Open& open : ended)
    open.done(std::move(open.outcome));
}

void CatalogRequests::Abandon() {
  for (auto& [id, open] : std::exchange(open_, {}))
    open.done(std::move(open.outcome));
}

void CatalogRequests::Send(uint64_t id, Open* open, const Report& own) {
  if (IsOver(*open, kPatienceMs) ||
      (open->batch.provisional && !cluster_.IsOwnerUp(kCatalogPartition))) {
    open->phase = Phase::kEnded;
    return;
  }
  const shard::NodeNumber owner = cluster_.OwnerOf(kCatalogPartition);
  const Report* const report = owner == env_.options.node ? &own : peers_.ReportOf(owner);
  if (report == nullptr || !report->leads || env_.now < open->retry_at) return;
  peers_.Send(owner, Request{id, open->batch});
  open->phase = Phase::kSent;
  open->owner = owner;
  open->outcome = {Outcome::Result::kUnknown,
                   absl::UnavailableError("the catalog's owner did not answer, so the change may "
                                          "or may not be committed; read the entry again")};
}

void CatalogRequests::Confirm(Open* open, const Report& own) {
  if (open->may_be_lost && !open->position.IsNewerThan(own.position) &&
      !history_.Since(open->position)) {
    open->outcome = {Outcome::Result::kUnknown,
                     absl::UnavailableError("the catalog's owner failed before the other nodes had "
                                            "the change, which may be lost; read the entry again")};
    open->phase = Phase::kEnded;
    return;
  }
  std::vector<shard::NodeNumber> silent =
      peers_.Behind(open->position, open->may_be_lost ? &history_ : nullptr);
  // A node whose table is not current may not know of every member.
  if (!own.current || open->position.IsNewerThan(own.saved)) silent.push_back(env_.options.node);
  // A fixed member list never evicts, so only an offline node's return would end the wait.
  const bool waits_for_offline = !open->batch.provisional && env_.ports.placement != nullptr;
  for (const shard::NodeNumber node : silent) {
    if ((waits_for_offline || cluster_.IsUp(node)) && !IsOver(*open, kPatienceMs)) return;
  }
  for (const shard::NodeNumber node : silent)
    open->outcome.silent_nodes.push_back(env_.ports.catalog->NameOfNode(node));
  open->outcome.result = silent.empty() ? Outcome::Result::kApplied : Outcome::Result::kCommitted;
  open->phase = Phase::kEnded;
}

}  // namespace skein::catalog
