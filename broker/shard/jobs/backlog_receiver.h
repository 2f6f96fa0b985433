// Accepts the messages that are offered to this shard's members of a shared group.
//
// Purpose: the receiver's side of GroupOffer. A member takes a message only if no message is
// dropped for it: not at a queue limit, and not near the node's quota. The answer is sent once the
// taken messages are durable. Thread: confined to the shard. Limits: a transient member is filled
// to 1/kMemoryParts of its limit.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "broker/shard/acks/ack_tracker.h"
#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/groups/share_picker.h"
#include "broker/shard/jobs/job_puller.h"
#include "broker/shard/kernel/access.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::jobs {

class BacklogReceiver final : public Module,
                              private Uses<Env, ClusterMap, Journal, Postbox, ConnectionTable,
                                           SessionTable, SubscriptionTable, Quota, Tracing> {
 public:
  static constexpr uint64_t kMemoryParts = 2;
  // Returns the session with a declared queue's dead letters.
  using DeadLettersOf = std::function<session::Session&(const session::Session& queue)>;

  BacklogReceiver(Uses uses, clients::Access* access, publish::Deliverer* deliverer,
                  publish::AckTracker* tracker, groups::SharePicker* picker,
                  groups::BacklogOwners* owners, const groups::Workers* workers,
                  const groups::JobCopies* copies, JobPuller* puller, DeadLettersOf dead_letters_of)
      : Uses(uses),
        access_(*access),
        deliverer_(*deliverer),
        tracker_(*tracker),
        picker_(*picker),
        owners_(*owners),
        workers_(*workers),
        copies_(*copies),
        puller_(*puller),
        dead_letters_of_(std::move(dead_letters_of)) {}

  void OnMail(ShardAddress from, const GroupOffer& offer);

 private:
  // The members that an offer is for, as of its arrival.
  struct Candidates {
    routing::SharedGroup group;
    bool ordered = false;
    bool stored = false;
    session::Session* queue = nullptr;  // the declared queue, if the offer may be for it
  };

  Candidates CandidatesFor(const GroupOffer& offer) const;
  GroupAnswer::Verdict Accept(ShardAddress from, const GroupOffer& offer,
                              const GroupOffer::Entry& entry, Candidates* candidates);
  GroupAnswer::Verdict GiveToMember(const GroupOffer& offer, const GroupOffer::Entry& entry,
                                    Candidates* candidates, publish::Publication* job);
  void ReturnToQueue(session::Session& queue, publish::Publication* job, bool unwanted);
  void KeepDeadLetter(const session::Session& queue, publish::Publication* letter);
  groups::Member Assess(const GroupOffer& offer, const Candidates& candidates,
                        const routing::Subscriber& subscriber, const mqtt::Message& message);
  bool Takes(const GroupOffer& offer, const Candidates& candidates,
             const routing::Subscriber& subscriber, const mqtt::Message& message) const;
  bool HasRoomFor(std::string_view group, const routing::Subscriber& subscriber,
                  const mqtt::Message& message) const;
  // Returns the QoS with which the member would get the message.
  Qos QosFor(std::string_view group, const routing::Subscriber& subscriber,
             const mqtt::Message& message) const;

  clients::Access& access_;
  publish::Deliverer& deliverer_;
  publish::AckTracker& tracker_;
  groups::SharePicker& picker_;
  groups::BacklogOwners& owners_;
  const groups::Workers& workers_;
  const groups::JobCopies& copies_;
  JobPuller& puller_;
  const DeadLettersOf dead_letters_of_;
  uint32_t turn_ = 0;  // see SharedGroup::next
};

}  // namespace skein::shard::jobs
