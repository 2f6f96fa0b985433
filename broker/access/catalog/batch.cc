#include "broker/access/catalog/batch.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace skein::catalog {
namespace {

// What a change costs beside its key and value.
constexpr size_t kChangeOverhead = 16;

Plan RefusedPlan(Outcome::Result result, absl::Status status, std::optional<size_t> change = {}) {
  return {Outcome{result, std::move(status), 0, change}, {}, {}};
}

absl::Status CheckExpectation(const Change& change, const std::optional<Entry>& entry) {
  if (!change.expect) return absl::OkStatus();
  if (*change.expect == kAbsent)
    return entry ? absl::AlreadyExistsError("the entry exists already") : absl::OkStatus();
  if (!entry) return absl::NotFoundError("the entry does not exist");
  if (*change.expect == kPresent || *change.expect == entry->revision) return absl::OkStatus();
  return absl::AbortedError(absl::StrCat("the entry has revision ", entry->revision, ", not ",
                                         *change.expect, "; read it again"));
}

}  // namespace

size_t Batch::bytes() const {
  size_t sum = 0;
  for (const Change& change : changes)
    sum += kChangeOverhead + change.key.size() + (change.value ? change.value->size() : 0);
  return sum;
}

Plan PlanBatch(const Batch& batch, const Table& before, const Validators& validators, uint64_t tag,
               uint64_t epoch) {
  using Result = Outcome::Result;
  if (batch.expect && *batch.expect != before.revision()) {
    return RefusedPlan(Result::kConflict,
                       absl::AbortedError("the catalog was changed meanwhile; try again"));
  }
  const Revision revision = before.revision() + 1;
  Plan plan;
  for (size_t i = 0; i < batch.changes.size(); ++i) {
    const Change& change = batch.changes[i];
    if (!validators.contains(change.kind) || change.key.size() > kMaxKeyBytes) {
      return RefusedPlan(Result::kRejected,
                         absl::InvalidArgumentError(absl::StrCat(
                             "unknown kind of entry, or a key over ", kMaxKeyBytes, " bytes")),
                         i);
    }
    const std::optional<Entry> entry = before.Find(change.kind, change.key);
    if (absl::Status status = CheckExpectation(change, entry); !status.ok())
      return RefusedPlan(Result::kConflict, std::move(status), i);
    plan.writes.push_back(
        {change.kind, change.key, change.value, revision, entry ? entry->created : revision});
  }
  plan.after =
      plan.writes.empty()
          ? before
          : before.With(plan.writes, {revision, tag, std::max(epoch, before.position().epoch)});
  for (size_t i = 0; i < batch.changes.size(); ++i) {
    const Change& change = batch.changes[i];
    if (absl::Status status = validators.at(change.kind)(change, before, plan.after); !status.ok())
      return RefusedPlan(Result::kRejected, std::move(status), i);
  }
  return plan;
}

}  // namespace skein::catalog
