// What a caller's wish changes in the catalog's definitions, and whether it may.
//
// Purpose: all of it is planned against one table, or refused. Thread: any that may wait for files.
// Limits: as in the files, which count too; kMaxFilterLists. Errors: FailedPrecondition if a name
// is taken, or has another owner; InvalidArgument for a cycle, or a mistake in new SQL;
// ResourceExhausted at a limit.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/server/config/config.h"
#include "broker/server/definitions/entry.h"

namespace skein::definitions {

// Of receipts, and of stamps. Each message is compared with all of them.
inline constexpr size_t kMaxFilterLists = 100;

struct Wish {
  std::vector<Entry> wanted = {};
  std::optional<Entry> unwanted = {};
  std::string owner = {};
  bool prune = false;  // the owner's other entries are deleted
  bool force = false;  // also if an entry has another owner
};

struct Step {
  std::optional<Entry> before;  // none: it is created
  std::optional<Entry> after;   // none: it is deleted
  // Its sessions end with it. Not so if the files have the name, too.
  bool ends_sessions = false;

  const Entry& entry() const { return after ? *after : *before; }
  // Returns true if what is queued would be lost, or go somewhere else.
  bool EndangersBacklog() const;
};

// Returns no step for an entry that stays as it is.
absl::StatusOr<std::vector<Step>> PlanSteps(const config::Config& files,
                                            const std::vector<Entry>& stored, const Wish& wish);
// What `wanted` newly makes doubtful about formats.
std::vector<std::string> WarningsOfFormatChanges(const config::Config& files,
                                                 const std::vector<Entry>& stored,
                                                 const std::vector<Entry>& wanted);
void AddSteps(const std::vector<Step>& steps, const catalog::Table& table, catalog::Batch* batch);

}  // namespace skein::definitions
