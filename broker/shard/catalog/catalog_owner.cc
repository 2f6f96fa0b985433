#include "broker/shard/catalog/catalog_owner.h"

#include "absl/algorithm/container.h"
#include "broker/access/catalog/catalog.h"
#include "broker/base/check.h"

namespace skein::catalog {
namespace {

constexpr const char* kCatalogIsMoving = "the catalog is moving to another node; retry";

}  // namespace

uint64_t CatalogOwner::Epoch() const {
  return cluster_.clustered() ? cluster_.partition(kCatalogPartition).row.epoch : 0;
}

void CatalogOwner::On(shard::NodeNumber from, Request request) {
  Asked asked{from, std::move(request)};
  if (!leads()) return Refuse(asked, kCatalogIsMoving);
  if (waiting_.size() >= kMaxWaiting) return Refuse(asked, "too many concurrent changes; retry");
  waiting_.push_back(std::move(asked));
}

bool CatalogOwner::Run(const Readiness& readiness) {
  const bool deposed = !cluster_.IsMine(kCatalogPartition) || epoch_ != Epoch();
  // While the partition is handed over a batch that was written may still become complete.
  if (phase_ != Phase::kFollowing && (deposed || (!leads() && !Serves()))) StepDown();
  if (phase_ == Phase::kFollowing && Serves()) {
    phase_ = Phase::kComparing;
    epoch_ = Epoch();
    partition_.Load(history_.table());
  }
  const bool more = partition_.Run();
  if (phase_ == Phase::kComparing) Compare(readiness);
  if (phase_ == Phase::kLeading) Lead(readiness);
  if (phase_ == Phase::kLeading && !waiting_.empty() && !IsPublished()) return true;
  return more ||
         (partition_.loaded() && !partition_.idle() && journal_.durable() >= journal_.last());
}

// The keeper publishes the table after Run(). Validators rely on state that its watchers derive.
bool CatalogOwner::IsPublished() const {
  return env_.ports.catalog->table().position() == history_.position();
}

void CatalogOwner::StepDown() {
  if (writing_) {
    Answer(writing_->asked,
           {Outcome::Result::kUnknown,
            absl::UnavailableError("the catalog got another owner during the change, which may or "
                                   "may not be committed; read the entry again")});
  }
  writing_.reset();
  for (const Asked& asked : std::exchange(waiting_, {}))
    Refuse(asked, kCatalogIsMoving);
  partition_.Close();
  phase_ = Phase::kFollowing;
}

bool CatalogOwner::KnowsAllTables(const Readiness& readiness) const {
  if (!readiness.leased || !peers_.AllLinkedHaveReported() || feed_.fetching() ||
      peers_.NewestBeyond(history_.position()) != shard::kNoNode)
    return false;
  if (env_.ports.placement != nullptr) return !cluster_.InDoubt(env_.now);
  // In a fixed list an empty partition may be a lost one, and an offline node has the last table.
  return partition_.table().revision() > 0 || readiness.caught_up || cluster_.AllMembersUp();
}

void CatalogOwner::Compare(const Readiness& readiness) {
  if (!partition_.idle() || partition_.busy()) return;
  const Position stored = partition_.table().position();
  if (stored.IsNewerThan(history_.position())) history_.Replace(partition_.table());
  if (!KnowsAllTables(readiness) || cluster_.starved().Has(kCatalogPartition)) return;
  if (history_.position().IsNewerThan(stored)) {
    env_.Log(LogLevel::kWarn, "catalog.refilled",
             {{"revision", history_.position().revision}, {"before", stored.revision}});
    return partition_.Rewrite(history_.table());
  }
  if (stored == StoredTable::kPartial) return partition_.Rewrite({});  // no node has a full table
  if (stored != history_.position()) history_.Replace(partition_.table());
  phase_ = Phase::kLeading;
}

void CatalogOwner::Lead(const Readiness& readiness) {
  if (writing_ && partition_.busy()) return;
  if (writing_) {
    SKEIN_CHECK(partition_.saved() == writing_->step.to);
    history_.Add(std::move(writing_->step), std::move(writing_->after));
    Answer(writing_->asked, {Outcome::Result::kCommitted});
    writing_.reset();
  }
  if (peers_.NewestBeyond(history_.position()) != shard::kNoNode) return StepDown();
  if (!IsPublished()) return;
  for (; !writing_ && !waiting_.empty(); waiting_.pop_front())
    Begin(std::move(waiting_.front()), readiness);
}

const char* CatalogOwner::WhyUnavailable(const Batch& batch, const Readiness& readiness) const {
  if (!Serves()) return kCatalogIsMoving;
  if (!readiness.leased) return "the catalog's owner does not reach all members; retry";
  if (batch.changes.empty()) return nullptr;
  if (cluster_.starved().Has(kCatalogPartition))
    return "the catalog has fewer copies than cluster.min_copies; start the offline nodes";
  const bool frees = batch.revokes || absl::c_none_of(batch.changes, [](const auto& change) {
                       return change.value.has_value();
                     });
  if (journal_.disk_full() && !frees)
    return "the disk of the catalog's owner is nearly full; only revocations are written";
  return nullptr;
}

void CatalogOwner::Begin(Asked asked, const Readiness& readiness) {
  const Batch batch = std::move(asked.request.batch);
  if (const char* const why = WhyUnavailable(batch, readiness)) return Refuse(asked, why);
  Plan plan = PlanBatch(batch, history_.table(), env_.ports.catalog->validators(),
                        env_.ports.random(), epoch_);
  if (plan.refusal) return Answer(asked, *std::move(plan.refusal));
  if (plan.writes.empty()) return Answer(asked, {Outcome::Result::kCommitted});
  const Position to = plan.after.position();
  writing_ = Writing{std::move(asked), {to, std::move(plan.writes)}, std::move(plan.after)};
  partition_.Append(writing_->step, writing_->after);
}

void CatalogOwner::Answer(const Asked& asked, Outcome outcome) {
  peers_.Send(asked.from, Reply{asked.request.id, std::move(outcome), history_.position()});
}

void CatalogOwner::Refuse(const Asked& asked, const char* why) {
  Answer(asked, {Outcome::Result::kUnavailable, absl::UnavailableError(why)});
}

}  // namespace skein::catalog
