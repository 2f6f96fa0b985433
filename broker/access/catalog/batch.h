// A change of the catalog, and what becomes of it.
//
// Purpose: the values that a writer gives and gets, and the function that decides about a batch at
// the catalog's owner. Thread: values. Limits: kMaxBatchBytes and kMaxKeyBytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "broker/access/catalog/table.h"
#include "broker/base/cluster_version.h"

namespace skein::catalog {

inline constexpr size_t kMaxBatchBytes = size_t{2} << 20;  // as Batch::bytes() counts
inline constexpr size_t kMaxKeyBytes = 65'536;

// For Change::expect.
inline constexpr Revision kAbsent = 0;
inline constexpr Revision kPresent = UINT64_MAX;

struct Change {
  Kind kind = kFirstCatalogKind;
  std::string key;
  std::optional<std::string> value = {};  // none: erase the entry, if there is one
  // The entry's revision before the batch, kAbsent or kPresent; none: any of these.
  std::optional<Revision> expect = {};
  // Deduplication id, for provisional batches only: of all changes with the same id, only one is
  // applied. 0: none.
  uint64_t once = 0;
};

// All of its changes are committed under one revision, or none is. If two changes name the same
// entry, the later one wins. An empty batch commits nothing; its outcome says whether all nodes
// have applied all earlier batches.
struct Batch {
  std::vector<Change> changes;
  // The revision that the whole catalog must have. It guards a decision that needed a scan, which
  // validators must not do.
  std::optional<Revision> expect = {};
  // The batch only takes rights away, so it is written even if the disk is nearly full. A batch
  // that only erases entries is always treated so.
  bool revokes = false;
  // For bans, which must work during an outage. The changes are in force on the reachable nodes at
  // once. Each change is committed when the catalog has an owner. An erasure is committed only if
  // the entry has not changed meanwhile. The outcome waits for no other node. No `expect` may be
  // set.
  bool provisional = false;
  // Below this version the submitting node rejects the batch. It does not go over the wire.
  uint32_t cluster_version = kOldestClusterVersion;

  size_t bytes() const;
};

struct Outcome {
  // The values go over the wire.
  enum class Result : uint8_t {
    kApplied,      // committed, and no node decides by an older table any more: 200
    kCommitted,    // committed, but `silent_nodes` may still decide by an older table: 202
    kConflict,     // an `expect` does not hold; nothing has changed
    kRejected,     // by a validator, a limit or the cluster version; nothing has changed
    kUnavailable,  // the catalog has no owner, or is busy; nothing has changed: 503
    kUnknown,      // the owner did not answer; the batch may be committed, also later: 503
  };
  Result result = Result::kUnavailable;
  // Unless committed(): the cause and the remedy; the validator's own status for kRejected.
  absl::Status status = {};
  Revision revision = 0;              // the batch's revision, if committed()
  std::optional<size_t> change = {};  // the index of the conflicting or rejected change
  std::vector<std::string> silent_nodes = {};
  // With kUnavailable: the batch is stored on this node's disk, see Batch::provisional.
  bool provisional = false;

  bool committed() const { return result == Result::kApplied || result == Result::kCommitted; }
};

// Validates one change or erasure, given the tables before and after the whole batch. Only the
// catalog's owner calls a validator, on a shard's thread. A validator may look entries up, but must
// not scan or block. Limits on counts and bytes belong here; other nodes apply whatever was
// committed. The catalog's watchers have seen `before`.
using Validator =
    std::function<absl::Status(const Change& change, const Table& before, const Table& after)>;
using Validators = std::map<Kind, Validator>;

// The result of validating a batch.
struct Plan {
  std::optional<Outcome> refusal;  // none: the batch is good
  std::vector<Write> writes;       // empty: the batch changes nothing
  Table after;
};

// A change of a kind without a validator is rejected. `tag` and `epoch` go into the Position of the
// new table.
Plan PlanBatch(const Batch& batch, const Table& before, const Validators& validators, uint64_t tag,
               uint64_t epoch = 0);

}  // namespace skein::catalog
