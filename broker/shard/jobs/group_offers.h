// Gives acknowledged messages of a shared group to its members, wherever they are.
//
// Purpose: the sender's side of GroupOffer. Unlike a publish, an offer may be declined, and the
// caller still has the message then. The shard that has asked for it comes first, then the declared
// queue, then connected members, shard after shard; offline members get only what no connected
// member may have. Thread: confined to the shard. Limits: the caller's; in each stage a message is
// offered to a shard once.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/shard/groups/backlog_owners.h"
#include "broker/shard/groups/share_picker.h"
#include "broker/shard/jobs/backlog_receiver.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/dispatcher.h"

namespace skein::shard::jobs {

// The members that were connected when an ordered move began. They get the whole backlog, so that a
// key is not split between members.
struct FirstMembers {
  std::vector<groups::GroupSurvey::Place> places;  // empty: the members in state kReceiving
  TimeMs since = 0;
};

// What a shard has asked for; see JobRequest. The default is a page for any member.
struct Demand {
  static constexpr uint32_t kMostJobs = 1'024;

  ShardAddress requester = {};
  uint32_t jobs = kMostJobs;
  uint32_t suspects = kMostJobs;
};

// What the pages of an ordered move have in common.
struct OrderedMove {
  FirstMembers first;
  bool returned = false;         // see GroupOffers::Outcome
  TimeMs blocks_since = kNever;  // since when the reconnected client has waited
  groups::Pause pause;           // the latest pause
};

class GroupOffers final : public Module, private Uses<Env, ClusterMap, Postbox> {
 public:
  enum class Fate : uint8_t {
    kOpen,
    kTaken,   // a member has the message safely
    kLater,   // no member can take it now
    kNobody,  // the group has no member that may have it
  };
  struct Terms {
    std::vector<Demand> demands;
    bool dead = false;            // they are dead letters
    bool stored = false;          // see GroupOffer
    bool asks_only = false;       // a message that no member has is kNobody
    TimeMs doubt_since = kNever;  // when the answer to an earlier offer was lost
    FirstMembers first;
  };
  struct Outcome {
    std::vector<Fate> fates;  // of each message; none is kOpen
    bool answer_lost = false;
    bool strayed = false;   // a member outside Terms::first took a message
    bool returned = false;  // an offline member that may hold a backlog took a message
  };
  // Called once, maybe before Give() returns.
  using Done = std::function<void(Outcome)>;

  GroupOffers(Uses uses, groups::BacklogOwners* owners, groups::SharePicker* picker,
              BacklogReceiver* receiver, publish::Dispatcher* dispatcher,
              const publish::JobSearch* search)
      : Uses(uses),
        owners_(*owners),
        picker_(*picker),
        receiver_(*receiver),
        dispatcher_(*dispatcher),
        search_(*search) {}

  void Give(std::string group, std::vector<GroupOffer::Entry> entries, Terms terms, Done done);
  void OnMail(ShardAddress from, const GroupAnswer& answer);
  void OnPeerDown(NodeNumber peer) override;

 private:
  enum class Stage : uint8_t {
    kAsk,
    kRequester,
    kQueue,
    kFirstMembers,
    kConnected,
    kIdle,
    kAnybody,
    kOver
  };
  // What has become of a message in the round.
  struct Progress {
    std::vector<ShardAddress> tried;
    bool busy = false;    // a member may take it later
    bool absent = false;  // a route has led to no member
  };
  struct Round {
    std::string group;
    std::vector<GroupOffer::Entry> entries;
    Terms terms;
    Done done;
    Stage stage = Stage::kAsk;
    std::vector<Progress> progress;
    Outcome outcome;
    size_t unanswered = 0;
    bool paced = false;                // see GroupOffer
    bool interrupted = false;          // a link has ended, so no further offer is sent
    std::optional<uint64_t> asked_at;  // ClusterMap::moves() when the stage kAsk began
  };
  struct Sent {
    uint64_t round = 0;
    ShardAddress to;
    std::vector<size_t> entries;
  };
  using Wave = std::map<uint16_t, std::vector<size_t>>;  // entries by ShardAddress::index()

  // Sends the next offers, or ends the round.
  void Advance(uint64_t number);
  Wave PlanAsking(Round* round, const groups::GroupSurvey& survey) const;
  Wave PlanRequested(Round* round) const;
  Wave PlanGiving(const Round& round, const groups::GroupSurvey& survey);
  // The part of the group's route that the stage chooses from.
  routing::RouteTable::SharedRoute RouteOf(const Round& round,
                                           const groups::GroupSurvey& survey) const;
  static GroupOffer::Kind KindOf(Stage stage);
  void EndStage(Round* round, const groups::GroupSurvey& survey) const;
  void Send(uint64_t number, Round* round, ShardAddress to, std::vector<size_t> entries);
  void Note(Round* round, size_t entry, GroupAnswer::Verdict verdict) const;
  // Sends a message as an ordinary publish. The caller holds a count of Round::unanswered.
  void Publish(uint64_t number, size_t entry, const DedupId& dedup);
  void OnAnswerLost(const Sent& sent);
  void CountAnswer(uint64_t number);
  void Finish(uint64_t number);

  groups::BacklogOwners& owners_;
  groups::SharePicker& picker_;
  BacklogReceiver& receiver_;
  publish::Dispatcher& dispatcher_;
  const publish::JobSearch& search_;
  uint64_t last_number_ = 0;  // of rounds and offers
  std::map<uint64_t, Round> rounds_;
  std::map<uint64_t, Sent> sent_;  // by token
};

}  // namespace skein::shard::jobs
