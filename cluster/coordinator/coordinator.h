// Runs one node's MembershipCore against the coordinator, the links and the disk.
//
// Purpose: registers the node; keeps its view of the cluster's state, which all nodes share through
// a StateStore and tell each other over their links; steps the core, and writes what the core and
// operators want of the state. The state is on the disk, so that a node can start while the store
// is away. Thread: one of its own, which calls the events; the public functions on any, Join()
// before all others. Limits: those of the cluster. Errors: Join() says what is wrong and what to
// do; later, what cannot be reached is tried again. Source of the rules: docs/adr/0016 and 0026.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "broker/base/log.h"
#include "cluster/coordinator/cluster_state.h"
#include "cluster/coordinator/membership_core.h"
#include "cluster/coordinator/shared_state.h"
#include "cluster/link/peer_net.h"

namespace skein::cluster {

struct CoordinatorOptions {
  std::unique_ptr<StateStore> store;
  std::string node;
  std::string zone;
  std::string machine;
  uint32_t shards = 1;
  std::string address;  // where the other nodes reach this one
  std::string data_dir;
  uint32_t partitions = 256;
  CopyPolicy policy;
  TimeMs lease_ms = MembershipOptions().lease_ms;
  TimeMs evict_ms = MembershipOptions().evict_ms;
  uint32_t cluster_version = kNewestClusterVersion;  // of a cluster that this node forms
  // Runs before the node changes anything, until it returns an empty text. Any other text says what
  // the conversion of an old cluster waits for; see cluster/upgrade/. Empty: nothing is converted.
  std::function<absl::StatusOr<std::string>(StateStore* store, TimeMs now)> upgrade;
  // Empty: the store is sound. Else it leaves the data directory empty; see
  // storage/rocksdb/damage.h.
  std::function<absl::StatusOr<std::string>()> set_damaged_aside;
  // Join() waits for an operator, who is to be told why; an empty text: not any more.
  std::function<void(const std::string&)> on_waiting = [](const std::string&) {};
  // Asked again and again while this node would form a cluster; false: it waits. brings_data: the
  // data directory is a backup, or that of a node that was alone. Empty: it may.
  std::function<bool(bool brings_data)> may_form;
  // Since it was last in the cluster, the data directory has had sessions without a coordinator.
  bool ran_alone = false;
  bool guards_budget = false;  // see MembershipOptions
  Logger* log = nullptr;
  std::function<TimeMs()> wall_clock;  // any thread; milliseconds since 1970
};

// What a node has to know before it starts.
struct Membership {
  shard::NodeNumber number = 0;
  replication::StoreId store = 0;
  std::vector<shard::NodeNumber> members;  // who belongs to the cluster, as far as is known
  std::vector<RowEntry> rows;
  bool damaged = false;  // see shard::ShardOptions
};

// What operators are shown.
struct CoordinatorView {
  ClusterState state;
  NodeView node;
  std::string store_error;     // why the store did not answer; empty: it did
  size_t lost = 0;             // partitions whose sessions this process has given up
  bool store_refuses = false;  // it answers, but not to this node
  bool state_missing = false;  // it has no state of this cluster, or an older one
};

struct CoordinatorEvents {
  std::function<Observation()> observe;
  std::function<void(MembershipEffects)> carry_out;
  // A newer state, for who has an older one.
  std::function<void(uint64_t version, const std::string& text)> on_state;
};

class Coordinator final : public shard::Placement {
 public:
  explicit Coordinator(CoordinatorOptions options);
  ~Coordinator() override { Stop(); }

  // Registers the node; waits for the store as long as `give_up` does not say true, but for a node
  // that knows the cluster not longer than kStartMs.
  absl::StatusOr<Membership> Join(const std::function<bool()>& give_up);
  // After Join(), it has the number of copies.
  const CopyPolicy& policy() const { return options_.policy; }
  // From now on the node lives.
  void Start(CoordinatorEvents events);
  // View() shows it on return.
  void Intend(Intent intent);
  void OnDeposed();
  CoordinatorView View() const;
  // All nodes of View(), the offline ones included.
  std::vector<Member> Nodes() const;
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
  // Applies the edit to the newest state. Waits briefly; the edit may still run after the return.
  absl::Status Edit(SharedState::Edit edit);
  // Over a link; something has changed about the links.
  void OnState(std::string text);
  void OnLinks() { Poke(); }
  void Ask(session::PartitionId partition, const replication::Change& change) override;
  void ReportLag(shard::NodeNumber node, TimeMs ms) override;
  void ReportCopyGivenUp(session::PartitionId partition, shard::NodeNumber node,
                         const std::string& why) override;
  void ReportRefusing() override;
  void ReportReverted() override;
  void ReportOrphan(session::PartitionId partition, uint64_t log_end) override;
  // The node lives no more. No event comes after it.
  void Stop();

 private:
  struct Command {
    std::function<absl::Status()> run;
    std::optional<absl::Status> answer;
  };

  // A store that can be read may refuse writes. Only a write, by any node, shows that it is well.
  struct WriteFailure {
    TimeMs since;
    uint64_t version;  // of the state at that time
  };

  void Run();
  void Poke();
  // Has the thread run it before its next step.
  void Post(std::function<void()> input, bool urgent = true);
  NodeEntry Self() const;
  absl::Status AwaitUpgrade(const std::function<bool()>& give_up);
  absl::Status JoinThroughStore();
  absl::Status CheckDirectory(const ClusterState& stored) const;
  absl::Status AwaitClusterOrRightToForm(const std::function<bool()>& give_up);
  StoreVerdict JudgeOwnStore() const;
  absl::Status CheckStore();
  void BeginLife();
  Membership MakeMembership() const;
  // What came of a call to the store. True: it has answered.
  bool NoteStore(const absl::Status& status);

  void TakeInputs();
  void Step();
  void WhileTheStoreWaits(std::chrono::milliseconds waited);
  void AskStore();
  void AnswerCommands();
  // Has the thread run it, and waits for the answer; the thread may do so later.
  absl::Status Do(std::function<absl::Status()> run, TimeMs patience_ms = 15'000);
  absl::Status ReadAndCommit(const SharedState::Edit& edit);

  void Publish();

  CoordinatorOptions options_;
  CoordinatorEvents events_;
  std::thread thread_;

  mutable std::mutex mutex_;
  std::condition_variable wake_;
  bool poked_ = false;
  bool stopping_ = false;
  std::vector<std::function<void()>> inputs_;
  Intent intent_ = Intent::kStay;
  std::vector<std::shared_ptr<Command>> commands_;
  CoordinatorView view_;

  // The thread's.
  SharedState shared_;
  const ClusterState& state_ = shared_.state();
  std::optional<MembershipCore> core_;  // from Join() on
  TimeMs stepped_at_ = 0;
  uint64_t told_version_ = 0;
  std::string store_error_;
  absl::StatusCode store_code_ = absl::StatusCode::kOk;
  std::optional<WriteFailure> write_failure_;
  size_t lost_ = 0;
  bool life_begun_ = false;
  // The verdict on a restored store if it is damaged. Only the state in the backup tells whether
  // other nodes' backups have its partitions.
  std::optional<StoreVerdict> damaged_backup_;
};

}  // namespace skein::cluster
