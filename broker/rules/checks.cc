#include "broker/rules/checks.h"

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/routing/topic.h"

namespace skein::rules {

bool Check::Covers(std::string_view topic) const {
  const auto matches = [topic](const std::string& filter) {
    return routing::TopicMatchesFilter(topic, filter);
  };
  return auth::ClientMayPublishTo(topic) && absl::c_any_of(topics, matches);
}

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

bool Checker::Covers(std::string_view topic) const {
  return absl::c_any_of(entries_, [topic](const Entry& each) { return each.check.Covers(topic); });
}

Checks Checker::ChecksOf(std::string_view topic) const {
  Checks covering;
  for (const Entry& entry : entries_) {
    if (entry.check.Covers(topic)) covering.push_back(entry.check);
  }
  return covering;
}

Checker::Verdict Checker::Judge(Input input, uint64_t* steps) {
  Verdict verdict;
  for (auto& [check, condition] : entries_) {
    if (!check.Covers(input.message.topic)) continue;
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
