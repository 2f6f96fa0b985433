// What was published, promised and received: the judge of a simulated run.
//
// Purpose: knows every publication by its payload, every subscription by when it was acknowledged,
// and says what of docs/internals/architecture.md's promises was broken. It looks at nothing but
// what clients can see, and at the FaultLog. Thread: confined to the run. `event` counts what
// clients did and saw; it orders them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "broker/base/types.h"
#include "tests/sim/fault_log.h"
#include "tests/sim/will_judge.h"

namespace skein::sim {

using Event = uint64_t;
inline constexpr Event kNotYet = std::numeric_limits<Event>::max();
// Only the last message of these topics is judged, see Statuses.
inline constexpr const char* kStatusFilter = "status/+";

struct Publication {
  std::string topic;
  std::string payload;  // unique, but for the removal of a retained message
  Qos qos = Qos::kAtLeastOnce;
  int publisher = 0;
  int number = 0;  // counts the publisher's
  // A life of a transient session, or a durable one's stay on one node. Order is promised within
  // it; and of a durable one beyond, unless messages were kept for the subscriber's partition: what
  // is kept does not follow its publisher, nor the publisher what a dead node had kept.
  int stretch = 0;
  Event sent = 0;
  Event acknowledged = kNotYet;
  bool retain = false;
  bool durable_publisher = false;
  bool repeated = false;
  bool may_be_refused = false;  // it was under way when a node refused a publish
  TimeMs sent_at = 0;
  bool all_linked = false;  // all nodes were when it was sent
  int connection = 0;       // counts the publisher's
  size_t node = 0;          // that served the publisher: its edge, or the owner of a durable one
};

struct SubscriptionEntry {
  std::string filter;
  Event acknowledged = kNotYet;
  Event ended = kNotYet;  // UNSUBSCRIBE was sent, or the session was given up
};

// One session, as its client counts: the broker may have forgotten it, and must not.
struct SessionBook {
  std::string client_id;
  bool durable = false;
  size_t partition = 0;
  Event connected = 0;  // the present connection, or the last
  bool hinted = false;  // some node has kept messages for its partition
  std::vector<SubscriptionEntry> subscriptions;
  std::map<std::string, int> received;  // by payload
  // By publisher, topic and stretch; stretch -1: of all.
  std::map<std::tuple<int, std::string, int>, int> last_number;
  std::map<int, int> last_connection;          // by publisher: the newest that it has heard from
  std::map<std::string, std::string> picture;  // the last payload of each retained topic
};

class Books {
 public:
  Event Next() { return ++event_; }
  Event now() const { return event_; }

  size_t Sent(Publication publication);
  void Repeated(size_t publication) { publications_[publication].repeated = true; }
  void Acknowledged(size_t publication) { publications_[publication].acknowledged = Next(); }
  const Publication& publication(size_t index) const { return publications_[index]; }

  size_t Open(const std::string& client_id, bool durable);
  SessionBook& session(size_t index) { return sessions_[index]; }

  // From now on some messages are kept for nodes that are away.
  void SetOutboxUsed() { outbox_used_ = true; }
  bool outbox_used() const { return outbox_used_; }
  // A node has died with such messages. Others may take them over, and not its publishers.
  void NoteHintsOrphaned(int node) { ++orphaned_[node]; }
  int TimesOrphaned(int node) { return orphaned_[node]; }
  // From now on a full disk refuses messages: a retry can come after later ones.
  void SetRefusing() { refusing_ = true; }
  // The same for a refusal during a fault. Its publisher may lose the connection before the answer.
  void NoteRefusal();
  // Nothing fails in this run: every DISCONNECT that a client sends has to be carried out.
  void SetAllIsPlanned() { will_rules_.all_is_planned = true; }
  bool all_is_planned() const { return will_rules_.all_is_planned; }
  // Any link can be slower than an edge's patience, so no owner can stop a will in time.
  void SetLinksAreSlow() { will_rules_.links_are_slow = true; }
  WillJudge::Rules& will_rules() { return will_rules_; }
  // The jobs of this topic have an ordered queue, and its workers finish them as they read them.
  void SetOrderedJobs(const std::string& topic) { ordered_topic_ = topic; }
  // A node has died, or its network has failed.
  void NoteFailure() { failures_.push_back(Next()); }
  int64_t FailuresSince(Event event) const {
    return failures_.end() - std::ranges::upper_bound(failures_, event);
  }
  void SetLastFault(Event fault) { last_fault_ = fault; }

  WillJudge& wills() { return wills_; }
  const WillCounts& will_counts() const { return wills_.counts(); }
  // A durable session has its SUBACK for all wills.
  bool AreWillsWatched() const;

  // A session got a message that was not a retained one, for the first time as its handshake goes.
  void Received(size_t session, const std::string& topic, const std::string& payload, Qos qos,
                TimeMs at);

  // A retained publication is acknowledged, and so many disks have it.
  void JudgeRetainedDisks(size_t publication, int disks);

  // When everything has settled. last_fault: what came after it must be without a gap.
  void Judge(Event last_fault);
  void JudgeWills(const FaultLog& log);
  // The acknowledged messages that the group had to keep, and that no member has received.
  std::vector<std::string> OwedTo(const std::string& group_filter) const;
  // What is retained under a topic in the end, at every node; nothing: no message.
  void JudgeRetained(const std::string& topic,
                     const std::vector<std::optional<std::string>>& at_nodes);
  // Returns the subscriber's last value of the topic, unless it is the stored one or is excused.
  std::optional<std::string> OutdatedValue(size_t session, const std::string& topic,
                                           const std::string& stored, const FaultLog& log) const;
  // A connected subscriber's last value of the topic has to be the stored one.
  void JudgePicture(size_t session, const std::string& topic, const std::string& stored,
                    const FaultLog& log);

  void Broken(const std::string& text) { broken_.push_back(text); }
  const std::vector<std::string>& broken() const { return broken_; }
  size_t acknowledged() const;
  size_t received() const { return received_; }

 private:
  bool MayBeKept(const Publication& value, const FaultLog& log) const;
  void JudgeJobOrder(const Publication& job, const std::string& who);

  Event event_ = 0;
  size_t received_ = 0;
  bool outbox_used_ = false;
  Event last_fault_ = 0;
  std::vector<Event> failures_;
  bool refusing_ = false;
  std::map<int, int> orphaned_;  // by node
  std::vector<Publication> publications_;
  std::map<std::string, size_t> by_payload_;
  std::vector<SessionBook> sessions_;
  WillJudge wills_;
  WillJudge::Rules will_rules_;
  std::set<std::string> jobs_received_;  // with QoS 2
  std::string ordered_topic_;
  std::set<std::string> jobs_finished_;
  std::map<std::pair<int, int>, int> last_job_;  // by publisher and stretch
  std::vector<std::string> broken_;
};

// "t/+" and "t/#" match "t/a"; "$share/GROUP/" is left out.
bool Matches(const std::string& filter, const std::string& topic);

}  // namespace skein::sim
