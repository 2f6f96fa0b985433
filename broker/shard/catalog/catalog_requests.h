// The batches that were submitted on this node.
//
// Purpose: sends each batch to the owner. After the commit it waits until no node can decide by an
// older table. Thread: confined to the first shard. Limits: kMaxOpen batches, each for about 6 s.
#pragma once

#include <functional>
#include <map>

#include "broker/shard/catalog/catalog_peers.h"

namespace skein::catalog {

class CatalogRequests : private shard::Uses<shard::Env, shard::ClusterMap> {
 public:
  static constexpr size_t kMaxOpen = 128;
  // Timeouts from the submission on. kPatienceMs: for an owner, and for all nodes to have the
  // change. kReplyMs: for the owner's reply. A provisional batch waits a third as long.
  static constexpr TimeMs kPatienceMs = 3'000;
  static constexpr TimeMs kReplyMs = 6'000;
  static constexpr TimeMs kRetryMs = 50;

  using Done = std::function<void(Outcome)>;

  CatalogRequests(Uses uses, const History* history, CatalogPeers* peers)
      : Uses(uses), history_(*history), peers_(*peers) {}
  CatalogRequests(const CatalogRequests&) = delete;
  CatalogRequests& operator=(const CatalogRequests&) = delete;

  // `done` is called at once, by Run() or by Abandon().
  void Submit(Batch batch, Done done);
  void OnLink(shard::NodeNumber peer);
  void On(shard::NodeNumber from, Reply reply);
  // own: what this node reports.
  void Run(const Report& own);
  // Answers all open batches, because the shard stops.
  void Abandon();
  bool idle() const { return open_.empty(); }

 private:
  enum class Phase : uint8_t { kUnsent, kSent, kCommitted, kEnded };
  struct Open {
    Batch batch;
    Done done;
    TimeMs submitted_at = 0;
    Outcome outcome;  // the answer if the request ended now
    Phase phase = Phase::kUnsent;
    TimeMs retry_at = 0;                       // kUnsent
    shard::NodeNumber owner = shard::kNoNode;  // kSent
    Position position = {};                    // kCommitted
    // The link to the owner has ended since the commit. An owner that has lost its disk uses the
    // revision again, so a newer table need not have the change.
    bool may_be_lost = false;
  };

  bool IsOver(const Open& open, TimeMs ms) const {
    return env_.now - open.submitted_at >= (open.batch.provisional ? ms / 3 : ms);
  }
  void Send(uint64_t id, Open* open, const Report& own);
  void Confirm(Open* open, const Report& own);

  const History& history_;
  CatalogPeers& peers_;
  std::map<uint64_t, Open> open_;
  uint64_t last_id_ = 0;
};

}  // namespace skein::catalog
