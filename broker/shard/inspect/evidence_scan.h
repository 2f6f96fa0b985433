// One shard's evidence on clients, and the clients that it suspects of a problem.
//
// Purpose: a list of problems takes two questions. The first finds suspects on all nodes. The
// second collects what all nodes know about them, for Diagnose(). Thread: the shard's, slice by
// slice; the result on any, after the last. Limits: kMaxSuspects, and one more to show that there
// are more.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "broker/base/types.h"
#include "broker/shard/inspect/client_search.h"
#include "broker/shard/inspect/diagnosis.h"

namespace skein::shard {
struct ShardState;
}

namespace skein::shard::inspect {

using ClientIds = std::vector<std::string>;

inline constexpr size_t kMaxSuspects = 1'000;

// Interleaves the lists. Each client id is in the result once.
ClientIds MergeSuspects(const std::vector<ClientIds>& lists);

class EvidenceScan {
 public:
  static constexpr size_t kClientsASlice = 100;

  // Commands are collected only for a single client, because no list shows them.
  explicit EvidenceScan(ClientIds client_ids)
      : left_(std::move(client_ids)), with_commands_(left_.size() == 1) {}

  // Returns true when the scan is complete.
  bool Step(const ShardState& state);
  // Leaves out the clients that the shard does not know.
  EvidenceByClient Take() { return std::move(found_); }

 private:
  ClientIds left_;
  const bool with_commands_;
  EvidenceByClient found_;
};

struct SuspectQuery {
  std::optional<ProblemKind> kind;
  std::string search;  // see ClientSearch
  // The clients with these hashes are suspects, too. See AliasOf().
  absl::flat_hash_set<uint32_t> hashes = {};
  std::string id_prefix = {};  // of the suspects
};

class SuspectScan {
 public:
  static constexpr size_t kSessionsASlice = 4'000;

  explicit SuspectScan(const SuspectQuery& query)
      : kind_(query.kind),
        search_(query.search),
        hashes_(query.hashes),
        id_prefix_(query.id_prefix) {}

  // Returns true when the scan is complete.
  bool Step(const ShardState& state);
  ClientIds Take() const {
    return MergeSuspects({logged_, stalled_, dropping_, starving_, by_hash_, may_be_looping_});
  }

 private:
  bool StepThroughSessions(const ShardState& state);
  // Adds the client to the list if it has a problem that is asked for.
  void Examine(const ShardState& state, const std::string& client_id, ClientIds* list);
  bool Wants(ProblemKind kind) const { return !kind_ || *kind_ == kind; }
  bool Matches(const std::string& client_id, const Evidence& evidence) const;

  const std::optional<ProblemKind> kind_;
  const ClientSearch search_;
  const absl::flat_hash_set<uint32_t> hashes_;
  const std::string id_prefix_;
  std::optional<ClientIds> with_incidents_;  // when the scan began
  size_t next_client_ = 0;
  SessionSlot next_slot_ = 0;
  ClientIds logged_;
  ClientIds stalled_;
  ClientIds dropping_;
  ClientIds starving_;
  ClientIds by_hash_;
  ClientIds may_be_looping_;
};

}  // namespace skein::shard::inspect
