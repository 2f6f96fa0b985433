// A node's committed table, and the last steps that have led to it.
//
// Purpose: other nodes, the disk and the node's readers catch up by these steps. One that is too
// far behind has its whole table replaced. Thread: confined. Limits: kMaxBytes of steps, but the
// last step is always kept.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "broker/access/catalog/table.h"

namespace skein::catalog {

// One committed batch.
struct Step {
  Position to;
  std::vector<Write> writes;

  size_t bytes() const;
};

class History {
 public:
  static constexpr size_t kMaxBytes = size_t{8} << 20;

  const Table& table() const { return table_; }
  Position position() const { return table_.position(); }

  // after: table() with the step.
  void Add(Step step, Table after);
  void Replace(Table table);

  // Returns the steps after `from`, valid until the next change. Returns nullopt if `from` is not
  // part of this history, or is older than the steps that are kept.
  std::optional<std::vector<const Step*>> Since(const Position& from) const;

 private:
  Table table_;
  Position begin_;  // the position before the first of steps_
  std::deque<Step> steps_;
  size_t bytes_ = 0;
};

}  // namespace skein::catalog
