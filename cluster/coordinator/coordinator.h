// Who belongs to the cluster and who owns which partition.
//
// Purpose: keeps this node's view of the cluster's state, which all nodes share through a
// StateStore and tell each other over their links; changes it for this node and for its shards;
// says who is gone, and whether this node may go on. There is no lease: nodes know from their links
// who is alive, and ask the store only to decide something, or while somebody is silent. The newest
// state is on the disk before anything is done about it, so that a node can start while the store
// is away. Thread: one of its own, which calls the events; the public functions on any, Join()
// before all others. Limits: those of the cluster. Errors: Join() says what is wrong and what to
// do; later, what cannot be reached is tried again. Source of the rules: docs/adr/0016.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/base/log.h"
#include "cluster/coordinator/cluster_state.h"
#include "cluster/coordinator/failure_detector.h"
#include "cluster/coordinator/shared_state.h"
#include "cluster/coordinator/state1_upgrade.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

struct CoordinatorOptions {
  std::unique_ptr<StateStore> store;
  std::string node;
  std::string zone;
  std::string address;  // where the other nodes reach this one
  std::string data_dir;
  uint32_t partitions = 256;
  CopyPolicy policy;
  // A node that nobody hears from for so long does not belong to the cluster any more.
  TimeMs lease_ms = 10'000;
  uint32_t cluster_version = kNewestClusterVersion;  // of a cluster that this node forms
  // For a data directory of cluster state 1, see state1_upgrade.h.
  PrepareStore prepare_store;
  // Join() waits for an operator, who is to be told why; an empty text: not any more.
  std::function<void(const std::string&)> on_waiting = [](const std::string&) {};
  Logger* log = nullptr;
  std::function<TimeMs()> clock;       // any thread
  std::function<TimeMs()> wall_clock;  // the same, milliseconds since 1970
};

// What a node has to know before it starts.
struct Membership {
  shard::NodeNumber number = 0;
  replication::StoreId store = 0;
  std::vector<shard::NodeNumber> members;  // who belongs to the cluster, as far as is known
  std::vector<RowEntry> rows;
};

// What operators are shown.
struct Standing {
  ClusterState state;
  bool counted = false;        // by the others, as far as this node knows
  TimeMs store_silent_ms = 0;  // since the store has answered; 0: it did when it was asked last
  std::string store_error;     // why it did not
  TimeMs at_risk_since = 0;  // partitions have too few copies; milliseconds since 1970, 0: none has
  size_t lost = 0;           // partitions whose sessions this process has given up
  size_t moving = 0;         // partitions of this node that another one should own
};

struct CoordinatorEvents {
  // To whom there are to be links, this node included.
  std::function<void(std::vector<Member>)> on_nodes;
  // Whom a new subscription has to wait for.
  std::function<void(std::vector<shard::NodeNumber>)> on_members;
  std::function<void(const std::vector<shard::PlacedRow>&)> on_rows;
  // Its copies need not be waited for, and its partitions can be taken; false: not any more.
  std::function<void(shard::NodeNumber, bool gone)> on_gone;
  // The others count on this node until then; false: they do not.
  std::function<void(bool counted, TimeMs until)> on_lease;
  // A newer state, for who has an older one.
  std::function<void(uint64_t version, const std::string& text)> on_state;
  // This process is no node of the cluster any more. anew: its name is free, and it can join again;
  // else another process has it.
  std::function<void(const char* why, bool anew)> on_replaced;
  std::function<std::vector<PeerLink>()> links;
  // Nothing that comes from the node counts any more: the link to it has to end.
  std::function<void(shard::NodeNumber)> end_link;
};

class Coordinator final : public shard::Placement {
 public:
  explicit Coordinator(CoordinatorOptions options);
  ~Coordinator() override { Stop(); }

  // Registers the node; waits for the store as long as `give_up` does not say true, but for a node
  // that knows the cluster not longer than kStartMs.
  absl::StatusOr<Membership> Join(const std::function<bool()>& give_up);
  // From now on the node lives. ready: it serves clients, so that it may own partitions.
  void Start(CoordinatorEvents events, std::function<bool()> ready);
  // Its partitions go to others. for_good: its copies, too.
  void Drain(bool for_good);
  // There are other nodes that could own partitions.
  bool has_heirs() const { return others_ > 0; }
  // How many partitions it owns.
  size_t owned() const { return owned_.load(); }
  Standing View() const;
  // Takes this node out for good: its name and number are free. Waits for the answer.
  // FailedPrecondition: it still has copies.
  absl::Status Leave();
  // An operator's word that another node is gone for good: what only it had is lost. Waits for the
  // answer. FailedPrecondition: it lives; NotFound.
  absl::Status Forget(const std::string& node);
  // An operator's word that these nodes own these offline partitions, see Promote(). Waits.
  absl::Status Recover(const std::map<session::PartitionId, shard::NodeNumber>& owners);
  // Writes the state to a store that has lost it; false: it has not. Waits. FailedPrecondition:
  // a node that may know a newer one cannot be reached, unless that is to be lost.
  absl::StatusOr<bool> RestoreState(bool lose_newer);
  // Raises the cluster version, unless `check` refuses the state that would be changed. Waits.
  absl::Status RaiseVersion(uint32_t version,
                            const std::function<absl::Status(const ClusterState&)>& check);
  // Waits, for a second at most, until the store's state is on the disk and its events are out.
  void Refresh();
  // Over a link; something has changed about the links.
  void OnState(std::string text);
  void OnLinks() { Poke(); }
  void Ask(session::PartitionId partition, const replication::Change& change) override;
  // The node lives no more. No event comes after it.
  void Stop();

 private:
  struct Command {
    std::function<absl::Status()> run;
    std::optional<absl::Status> answer;
  };

  void Run();
  void Poke();
  NodeEntry Self() const;
  absl::Status LeaveState1(const std::function<bool()>& give_up);
  absl::Status JoinThroughStore();
  Membership MakeMembership() const;
  // What came of a call to the store. True: it has answered.
  bool NoteStore(const absl::Status& status);

  // --- what this node wants of the state
  void AskStore();
  void Wish(ClusterState* state);
  NodeStatus WantedStatus(const ClusterState& state) const;
  void AnswerCommands();
  // Has the thread run it, and waits for the answer; the thread may do so later.
  absl::Status Do(std::function<absl::Status()> run, TimeMs patience_ms = 15'000);
  absl::Status ReadAndCommit(const SharedState::Edit& edit);

  // --- what it says
  // False: this process is no node of the cluster any more.
  bool Tell();
  bool IsReplaced();
  void TellLease();
  void TellMembers();
  void TellRows();
  void Publish();

  CoordinatorOptions options_;
  CoordinatorEvents events_;
  std::function<bool()> ready_;
  std::atomic<size_t> owned_{0};
  std::atomic<size_t> others_{0};  // that could own partitions
  std::atomic<bool> draining_{false};
  std::atomic<bool> for_good_{false};
  std::thread thread_;

  mutable std::mutex mutex_;
  std::condition_variable wake_;
  bool poked_ = false;
  bool stopping_ = false;
  std::vector<std::string> heard_;
  std::vector<std::pair<session::PartitionId, replication::Change>> asked_;
  std::vector<std::shared_ptr<Command>> commands_;
  Standing standing_;

  // The thread's.
  SharedState shared_;
  const ClusterState& state_ = shared_.state();
  FailureDetector detector_{shard::kNoNode};
  std::vector<std::pair<session::PartitionId, replication::Change>> changes_;
  std::map<shard::NodeNumber, TimeMs> out_since_;  // nodes that were counted out, as we heard it
  uint64_t told_version_ = 0;
  std::vector<Member> told_nodes_;
  std::vector<shard::NodeNumber> told_members_;
  std::vector<shard::PlacedRow> told_rows_;
  bool counted_ = false;
  TimeMs counted_until_ = 0;
  TimeMs told_until_ = 0;
  TimeMs read_at_ = 0;       // when the last read that was answered began
  TimeMs write_at_ = 0;      // not before: the store did not answer
  TimeMs silent_since_ = 0;  // the store; 0: it answers
  std::string store_error_;
  size_t lost_ = 0;
  bool replaced_ = false;
  bool leaving_ = false;  // for good, at an operator's word
};

}  // namespace skein::cluster
