#include "broker/access/catalog/history.h"

#include <utility>

#include "broker/base/check.h"

namespace skein::catalog {

size_t Step::bytes() const {
  size_t sum = sizeof(Step);
  for (const Write& write : writes)
    sum += sizeof write + write.key.size() + (write.value ? write.value->size() : 0);
  return sum;
}

void History::Add(Step step, Table after) {
  SKEIN_CHECK(step.to == after.position() && step.to.revision == table_.revision() + 1);
  table_ = std::move(after);
  bytes_ += step.bytes();
  steps_.push_back(std::move(step));
  for (; bytes_ > kMaxBytes && steps_.size() > 1; steps_.pop_front()) {
    bytes_ -= steps_.front().bytes();
    begin_ = steps_.front().to;
  }
}

void History::Replace(Table table) {
  table_ = std::move(table);
  begin_ = table_.position();
  steps_.clear();
  bytes_ = 0;
}

std::optional<std::vector<const Step*>> History::Since(const Position& from) const {
  if (from.revision < begin_.revision || from.revision > table_.revision()) return std::nullopt;
  const size_t known = from.revision - begin_.revision;
  if (from != (known == 0 ? begin_ : steps_[known - 1].to)) return std::nullopt;
  std::vector<const Step*> steps;
  for (size_t i = known; i < steps_.size(); ++i)
    steps.push_back(&steps_[i]);
  return steps;
}

}  // namespace skein::catalog
