// From a message to this shard's subscribers.
//
// Purpose: matches the topic, merges what one session matched more than once, chooses the members
// of shared groups, and gives each receiver to the Deliverer. Thread: confined to the shard.
// Limits: a match of more than Limits::fanout_slice subscribers is served in slices between other
// work; messages to the same topic wait behind it, so order holds. At most kMaxJobs such fan-outs
// wait, then the shard stops reading from publishers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/groups/member_chooser.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"
#include "broker/shard/publish/publication.h"
#include "broker/shard/queues/drop_report.h"
#include "broker/shard/retained/retained.h"

namespace skein::shard::publish {

class Fanout final : public Module,
                     private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable,
                                  SubscriptionTable, Quota, Tracing> {
 public:
  static constexpr size_t kMaxJobs = 1024;
  // A message with so many bytes of properties has smaller slices, which wait for the disk.
  static constexpr size_t kBulkyBytes = size_t{4} << 10;

  Fanout(Uses uses, Deliverer* deliverer, AckTracker* tracker, groups::MemberChooser* chooser,
         groups::BacklogOwners* owners, groups::Workers* workers, queues::DropReport* report,
         retained::Retained* retained)
      : Uses(uses),
        deliverer_(*deliverer),
        tracker_(*tracker),
        chooser_(*chooser),
        owners_(*owners),
        workers_(*workers),
        report_(*report),
        retained_(*retained) {}

  // Finds the subscribers. True: it takes more than this turn to serve them, so who waits for it
  // has to be named to Deliver().
  bool Match(const mqtt::MessagePtr& message);
  // Gives the message to those that Match() found. If it takes longer, the asker is answered then,
  // with `unserved`. False: no subscriber wants it.
  bool Deliver(Publication* publication, const Asker& asker, const PartitionSet& unserved = {});
  // The same for one member of each shared group. groups: those to serve, null = all that match;
  // those that were served are taken out.
  bool DeliverToGroups(Publication* publication, std::vector<std::string>* groups) {
    if (groups == nullptr ? matches_.shared.empty() : groups->empty()) return false;
    return DeliverToSomeGroups(publication, groups);
  }

  // No shard has a member of the group that takes the message. Returns true if that is counted as
  // the loss of a declared queue.
  bool DropForGroup(std::string_view group, const mqtt::Message& message);

  // Gives the message to these subscribers, behind the fan-outs that wait.
  void DeliverLater(const mqtt::MessagePtr& message, const routing::Subscribers& subscribers);

  // One slice of the waiting fan-outs.
  bool OnTurn() override {
    if (!jobs_.empty()) RunSomeJobs();
    return false;
  }
  bool can_run() const { return !jobs_.empty() && !AwaitsDisk(); }
  // Asked for each packet, and the size of a deque takes a dozen instructions.
  bool congested() const { return !jobs_.empty() && jobs_.size() >= kMaxJobs; }
  // Fan-outs in slices, numbered through.
  uint64_t jobs_begun() const { return jobs_begun_; }
  uint64_t jobs_done() const { return jobs_begun_ - jobs_.size(); }

  // Of the fullest session of this shard that would have to be given a message with QoS 1 or 2.
  // Asked before anybody is given it, where there is little room. Shared groups count only where
  // all of their members are here.
  routing::Fullness FullnessFor(std::string_view topic, uint64_t cost, const session::Session* own);

  // Returns true if a shared group, or a subscriber that is no connector, matches on this shard.
  bool HasReceiver(std::string_view topic);

  // The streams of this shard, by name. A stream has no subscription and no route; Match() adds it
  // to the receivers.
  using Taps = absl::flat_hash_map<std::string, routing::Subscribers>;
  void SetTaps(Taps taps);

  // Of the last Match().
  bool has_receivers() const { return receivers_ > 0; }
  const routing::SubscriptionTable::Matches& matches() const { return matches_; }
  bool PassesQueues(std::string_view group) { return workers_.PassesQueues(group); }

 private:
  // One receiver of a message: a session, and what its matching subscriptions add up to.
  struct Target {
    SessionSlot session = kNoSession;
    uint32_t identifier = 0;
    uint64_t token = 0;     // of the session
    int32_t more_ids = -1;  // index of the list in TargetList::ids when several identifiers matched
    Qos qos = Qos::kAtMostOnce;
    bool retain_as_published = false;
  };
  struct TargetList {
    std::vector<Target> targets;
    std::vector<std::vector<uint32_t>> ids;
    bool by_partition = false;  // in the order of their partitions
  };
  struct Job {
    mqtt::MessagePtr message;
    std::shared_ptr<const TargetList> list;
    size_t next = 0;
    std::optional<DeliveryScope> scope;
    DedupId dedup;
    Asker asker;
    PartitionSet unserved;
    Gate gate;
  };

  size_t SliceOf(const mqtt::Message& message) const;
  // Needs a job.
  bool AwaitsDisk() const;
  void RunSomeJobs();
  // Adds the streams to the matches, and removes the HTTP callers that wait for other messages.
  void AdjustMatches(const mqtt::MessagePtr& message);
  void MatchTaps(std::string_view topic);
  void SelectCallers(const routing::Subscribers& all, const mqtt::MessagePtr& message,
                     routing::Subscribers* selected);
  routing::Fullness FullnessFor(const routing::Subscriber& subscriber, uint64_t cost,
                                const session::Session* own);
  routing::Fullness FullnessFor(const routing::SharedGroup& group, uint64_t cost,
                                const session::Session* own);
  // Before and after a message with the retain flag is delivered.
  void NoteRetained(const Publication& publication);
  void NoteGiven(const Publication& publication);
  bool DeliverToSomeGroups(Publication* publication, std::vector<std::string>* groups);
  // False: no member here can have it.
  bool DeliverToGroup(Publication* publication, routing::SharedGroup* group);
  bool DeliverWithoutLabels(const Publication& publication, routing::SharedGroup* group);
  // The subscription matches and does not bring the message all the same: No Local.
  bool IsOwn(const routing::Subscriber& subscriber, session::Session& session,
             const mqtt::Message& message);
  void DeliverList(Publication* publication, const routing::Subscribers& list);
  void DeliverTarget(Publication* publication, const TargetList& list, const Target& target);
  void Collect(const mqtt::Message& message, TargetList* list);
  void Merge(const routing::Subscriber& subscriber, TargetList* list, Target* target);
  Job& AddJob(const mqtt::MessagePtr& message, std::shared_ptr<const TargetList> list);
  void StartJob(const Publication& publication, const Asker& asker, const PartitionSet& unserved);
  std::shared_ptr<const TargetList> ListFor(const Publication& publication);
  session::PartitionId PartitionOf(const Target& target) const;
  void RunSlice(Job* job, size_t end);

  Deliverer& deliverer_;
  AckTracker& tracker_;
  groups::MemberChooser& chooser_;
  groups::BacklogOwners& owners_;
  groups::Workers& workers_;
  queues::DropReport& report_;
  retained::Retained& retained_;
  ImageCache images_;
  routing::SubscriptionTable::Matches matches_;
  size_t receivers_ = 0;    // of the plain ones
  bool sliced_ = false;     // the same match
  bool subscribed_ = true;  // some of them are no streams
  const bool has_callers_ = std::ranges::any_of(env_.options.listeners, &ListenerInfo::http);
  bool adjusts_ = has_callers_;  // or there are taps
  Taps taps_;
  std::vector<routing::Subscribers> selected_;  // they stand for lists of matches_
  TargetList merged_;
  uint64_t stamp_ = 0;

  std::deque<Job> jobs_;
  absl::flat_hash_map<std::string, uint32_t> job_topics_;  // topics of waiting jobs, and how many
  std::shared_ptr<const TargetList> last_list_;  // of the newest job, reused while nothing changes
  std::string last_topic_;
  uint64_t last_epoch_ = 0;
  uint64_t last_publisher_ = 0;
  uint64_t jobs_begun_ = 0;
};

}  // namespace skein::shard::publish
