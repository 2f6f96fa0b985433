// Removes what one shard has of a tenant that is being deleted.
//
// Purpose: one pass over the shard's sessions, dead letters, streams and records of clients and, on
// shard 0, the node's retained messages. The tenant admits nobody meanwhile, so it is empty once a
// pass finds nothing on any node and covers every partition. Thread: Step() runs on the shard as a
// Question; the asker reads result() after it. Limits: kSlice sessions or messages a step, and
// about kMostRemoved a pass. A pass waits for dead letters for kSweepMs.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/access/tenants/purged.h"
#include "broker/session/session.h"
#include "broker/shard/inspect/question.h"
#include "broker/shard/kernel/env.h"
#include "broker/shard/kernel/session_table.h"
#include "broker/shard/streams/eraser.h"
#include "broker/shard/topology/retained_store.h"

namespace skein::shard {

class TenantPurge {
 public:
  static constexpr size_t kSlice = 500;
  static constexpr uint64_t kMostRemoved = 10'000;
  static constexpr TimeMs kSweepMs = 500;

  explicit TenantPurge(std::string tenant) : tenant_(std::move(tenant)) {}

  inspect::Question::Left Step(Core* core);
  const tenants::Purged& result() const { return result_; }

 private:
  enum class Phase : uint8_t { kBegin, kSessions, kDeadLetters, kRetained, kSync };

  void Begin(Core* core);
  bool IsOfTenant(const Env& env, const session::Session& session) const;
  bool HoldsItsJob(const Env& env, const session::Session& session) const;
  void EndSessions(Core* core);
  inspect::Question::Left RemoveDeadLetters(Core* core);
  void BeginErasures(Core* core);
  // Returns false while one is under way.
  bool CollectErasures(Core* core);
  void ForgetClients(Core* core) const;
  inspect::Question::Left RemoveRetained(Core* core);
  void BeginSync(Core* core);

  const std::string tenant_;
  std::string prefix_;
  Phase phase_ = Phase::kBegin;
  uint64_t moves_ = 0;  // see ClusterMap::moves()
  size_t slot_ = 0;
  std::vector<SessionRef> dead_letters_;  // the sessions that are still to be swept
  bool sweeping_ = false;                 // the last of them
  TimeMs sweep_until_ = 0;
  std::vector<std::shared_ptr<const streams::Erasure>> erasures_;
  std::unique_ptr<RetainedReader> reader_;
  session::Lsn last_record_ = {};
  tenants::Purged result_;
};

}  // namespace skein::shard
