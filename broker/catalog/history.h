// A node's committed table, and the last steps that have led to it.
//
// Purpose: what follows the table (other nodes, the disk, the node's readers) is continued by these
// steps, or else has its table replaced. Thread: confined. Limits: kMaxBytes of steps, and always
// the last one.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "broker/catalog/table.h"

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

  // The steps behind `from`, valid until the next change. None: it is not of this history, or too
  // long ago.
  std::optional<std::vector<const Step*>> Since(const Position& from) const;

 private:
  Table table_;
  Position begin_;  // before the first of steps_
  std::deque<Step> steps_;
  size_t bytes_ = 0;
};

}  // namespace skein::catalog
