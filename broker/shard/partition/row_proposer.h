// Asks the coordinator to change rows: who is in sync, and who owns.
//
// Purpose: an owner drops a copy whose node is no member or that is not needed, and adds a learner
// that has the whole log; a copy in sync takes over from an owner that is gone. Thread: confined to
// the shard. Limits: one change a partition is under way. Source of the rules: docs/adr/0015.
#pragma once

#include <optional>

#include "broker/shard/partition/copy_table.h"

namespace skein::shard::partition {

class RowProposer : private Uses<Env, ClusterMap> {
 public:
  // Of several that could take over the next one tries after so long.
  static constexpr TimeMs kNextTakerMs = 1'000;

  RowProposer(Uses uses, CopyTable* table) : Uses(uses), table_(*table) {}

  // Proposes what is due. True: the partition has to be checked again soon.
  bool Check(LocalCopy* copy);
  // Sends a proposal that has waited for the copy's note.
  void AskIfNoted(LocalCopy* copy);
  // Who should own it instead of this node, and could at once; kNoNode: nobody now.
  NodeNumber HeirOf(const LocalCopy& copy) const;
  // False: not now.
  bool Give(LocalCopy* copy, NodeNumber to);

 private:
  using MaybeChange = std::optional<replication::Change>;

  bool CheckOwner(LocalCopy* copy);
  MaybeChange NextChange(LocalCopy* copy);
  // Nothing has become complete for kCopySilenceMs.
  bool IsStuck(LocalCopy* copy) const;
  MaybeChange DropFailed(LocalCopy* copy, bool stuck);
  // A copy on a node that was stopped on purpose does not count as a failure.
  MaybeChange DropAndCount(LocalCopy* copy, replication::Copy failed);
  MaybeChange DropSpare(LocalCopy* copy);
  MaybeChange AddLearner(LocalCopy* copy);
  void Propose(LocalCopy* copy, MaybeChange change);

  CopyTable& table_;
};

}  // namespace skein::shard::partition
