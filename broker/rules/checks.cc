#include "broker/rules/checks.h"

#include "absl/strings/str_cat.h"

namespace skein::rules {

absl::Status Require(Query* condition, const Input& input) {
  if (input.message.retain && input.message.payload.empty()) return absl::OkStatus();
  const absl::StatusOr<std::vector<Row>> rows = condition->Run(input);
  if (!rows.ok() || !rows->empty()) return rows.status();
  const std::vector<std::string>& mistyped = condition->notes().mistyped;
  return absl::InvalidArgumentError("the condition is not true" +
                                    (mistyped.empty() ? "" : ": " + mistyped.front()));
}

void Checker::Verdict::Count() const {
  for (const Check* const check : failed)
    check->failures->fetch_add(1, std::memory_order_relaxed);
}

void Checker::Set(const Checks& checks) {
  entries_.clear();
  for (const Check& check : checks)
    entries_.push_back({check, nullptr});
}

Checker::Verdict Checker::Judge(std::span<const uint32_t> covering, Input input, uint64_t* steps) {
  Verdict verdict;
  for (const uint32_t position : covering) {
    auto& [check, condition] = entries_[position];
    if (!condition) condition = std::make_unique<Query>(Query::Kind::kCondition, check.require);
    if (input.format == nullptr) input.format = formats_.Of(input.message);
    const absl::Status met = Require(condition.get(), input);
    *steps += condition->steps();
    if (met.ok()) continue;
    verdict.failed.push_back(&check);
    verdict.why = absl::StrCat("check '", check.name, "': ", met.message());
    verdict.refused = check.refuses;
    verdict.unjudged =
        absl::IsOutOfRange(met) || absl::IsResourceExhausted(met) || !condition->status().ok();
    if (verdict.refused) break;
  }
  return verdict;
}

}  // namespace skein::rules
