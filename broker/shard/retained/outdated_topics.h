// The topics whose subscribers on this shard may lack the retained value that the node has.
//
// Purpose: a subscriber is left with an outdated value if the node had missed a write, or if an
// older message has reached the subscriber after a newer one. The stored value is often just
// behind, so a topic is due only after kQuietMs without a message. RetainedCorrections then sends
// that value (docs/adr/0058). Thread: confined to the shard. Limits: one entry a topic.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/known_values.h"

namespace skein::shard::retained {

template <class Visit>
void ForEachSubscriber(const routing::SubscriptionTable::Matches& matches, Visit visit) {
  for (const routing::Subscribers* const subscribers : matches.plain) {
    for (const routing::Subscriber& subscriber : *subscribers)
      visit(subscriber);
  }
}

class OutdatedTopics : private Uses<Env, ClusterMap, ConnectionTable, SubscriptionTable> {
 public:
  static constexpr TimeMs kQuietMs = 1'000;
  // A client notices a frozen node only by its keep alive, which may be 20 minutes.
  static constexpr TimeMs kAwayMs = 30 * 60'000;
  // Of the topics that wait for such clients. Beyond that, they miss QoS 0.
  static constexpr size_t kMostParkedBytes = size_t{32} << 20;
  // QoS 0 that a session has missed adds no topic to a list of this size.
  static constexpr size_t kMostForQos0 = 65'536;

  // Sessions of this shard: the transient ones, and the durable ones by partition.
  struct Receivers {
    bool transient = false;
    PartitionSet partitions;

    static Receivers Of(const DeliveryScope* scope);
    bool empty() const { return !transient && partitions.empty(); }
    bool Has(const session::Session& session) const {
      return session.recorded() ? partitions.Has(session.key.partition) : transient;
    }
    void Set(const Receivers& these, bool included);
  };
  using SessionId = std::pair<session::PartitionId, uint64_t>;  // with its token
  // Why one session may lack the stored value.
  struct Causes {
    bool resent = false;       // it was sent an outdated QoS 1 message again
    bool away = false;         // it has missed QoS 0, or a replay has passed Entry::last
    bool unconfirmed = false;  // a failed node may have had it, and no message has come since
  };
  struct Entry {
    Receivers missed;     // the publish of the stored value may not have been for them
    Receivers lost;       // of those: no queue and no outbox has that publish for them
    Receivers overtaken;  // they got `last`, which may not be the stored value
    Receivers passed;   // they got an earlier `last` that was not the stored value, and none since
    Receivers skipped;  // a repeated publish was not for them, since they have had it
    std::map<SessionId, Causes> sessions;
    mqtt::MessagePtr last;  // null: `overtaken` is empty
    TimeMs due_at = 0;

    // How a subscription stands to the stored value.
    struct Subscription {
      bool no_local = false;
      bool qos0 = false;   // it gets the value with QoS 0, which no queue or outbox keeps
      bool qos2 = false;   // it may have got the value with QoS 2
      bool given = false;  // its queue has had the value, see KnownValues::Has()
    };
    bool IsOutdated(const session::Session& session, Subscription subscription) const;
    bool IsOutdated(session::PartitionId partition) const;
  };

  OutdatedTopics(Uses uses, KnownValues* known) : Uses(uses), known_(*known) {}

  // Returns true if a subscription may have begun on this node while the publish was under way. Its
  // route was too late for the publish, and its replay too early for the new value.
  bool MayHaveRaced(const mqtt::Message& message) const {
    return env_.ports.progress->replayed_at + kQuietMs >= message.received_at();
  }
  // Later subscribers get the new value from their replay.
  void OnMissed(std::string_view topic, const Receivers& subscribed, bool lost);
  // The same for a partition that has come here since: no earlier delivery was for its sessions.
  void OnHandedOver(std::string_view topic, session::PartitionId partition);
  // A replay sends the stored value, which a delivered message may be about to replace.
  void OnReplayed(const mqtt::Message& stored, const session::Session& session) {
    if (!entries_.empty()) NoteIfPassed(stored.topic(), session);
    if (session.recorded()) known_.OnReplayed(stored, session.key.partition);
  }
  // A publish with the retain flag goes to the subscribers in `scope`; null: to all. Returns true
  // if the topic is listed.
  bool OnDelivered(const mqtt::MessagePtr& message, const DeliveryScope* scope, bool repeated);
  // Instead of that for a repeated publish that subscribers have had. It is retained again, so it
  // may replace a value that they have had since.
  void OnSkipped(std::string_view topic, const DeliveryScope* scope);
  // Call after KnownValues::OnDeliveredOnce(), which hides that some sessions have missed it.
  void OnGivenOnce(std::string_view topic, const PartitionSet& partitions);

  // Returns true if the store has a newer value of the message's topic.
  bool IsOvertaken(const mqtt::Message& message) const;
  // A QoS 1 message with the retain flag is sent again. Only a QoS 2 message can have passed it.
  void OnResent(const mqtt::Message& message, const session::Session& session);
  // Returns true if the durable session's client is expected soon: a planned step or a node's
  // failure has recently ended its connection, or that connection is beginning or ending.
  bool IsAway(const session::Session& session) const;
  // The session has missed a retained message with QoS 0, or may have.
  void OnAway(std::string_view topic, const session::Session& session);
  // The session's queue gets a later message of the topic.
  void OnQueued(std::string_view topic, const session::Session& session);
  bool has_parked() const { return !parked_.empty(); }
  // A node has failed before the session has had the stored value for certain.
  void OnUnconfirmed(std::string_view topic, const session::Session& session) {
    Postpone(topic).sessions[IdOf(session)].unconfirmed = true;
  }
  // The session's client waits for its CONNACK, which a failure may prevent.
  void OnReturning(const session::Session& session) {
    if (!parked_.empty()) ListParkedOf(session);
  }
  // The session's client has its CONNACK.
  void OnBack(const session::Session& session) {
    if (!parked_.empty()) Unpark(session);
  }
  // Forgets the topics of clients that have stayed away. Call it once a second.
  void Sweep();
  // The durable session's connection has ended, so a failed node may have had QoS 0 for it. The
  // failure may be noticed only later, for example if the client has left a dead edge.
  void OnDisconnected(const session::Session& session, bool orderly);
  // Call once a second. failed: a link has ended unplanned in the last RecentWrites::kRecentMs.
  void ReviewLostConnections(bool failed);
  // The same after such a failure, at once, for a partition that is leaving.
  void ReviewLostConnectionsOf(session::PartitionId partition);
  // What the session had missed was listed by a process that has ended, or in lost mail.
  // planned: that process has stopped as planned, so nothing was under way.
  void OnListLost(const session::Session& session, bool planned);
  // Those sessions. FailureReview takes them.
  struct Gap {
    TimeMs since = 0;
    bool only_recent = false;  // it has had what came well before the failure
    bool planned = false;
  };
  using CutOff = std::map<SessionId, Gap>;
  CutOff& cut_off() { return cut_off_; }

  // Returns the last write of each topic since that time, except those of deleted tenants.
  std::map<std::string, RecentWrites::Write> WritesSince(TimeMs since);
  // A bound is reached, so a subscriber can keep an outdated value.
  void WarnOfForgotten(std::string_view list);

  // Returns the topics that the partition's sessions would be corrected for, if all were due now.
  std::set<std::string> TopicsOf(session::PartitionId partition) const;

  // Returns true if the topic is listed, or waits for the session's return or review.
  bool Has(std::string_view topic, const session::Session& session) const;
  // is_reading: a topic from TakeDue() awaits Finish().
  void CheckEverything(bool is_reading) const;

  // The list ends with the process, so from now on each topic is due at once.
  void BeginStop();
  bool stopping() const { return stopping_; }
  TimeMs next_at() const {
    if (order_.empty()) return kNever;
    return stopping_ ? env_.now : order_.front().first;
  }
  // Needs next_at() <= now. Returns the next topic, or null if it is not due after all.
  const std::string* TakeDue();
  // Erases a topic from TakeDue(). Returns nothing if a publish has made it wait again.
  std::optional<Entry> Finish(const std::string& topic);

 private:
  using Entries = std::map<std::string, Entry, std::less<>>;

  static SessionId IdOf(const session::Session& session) {
    return {session.key.partition, session.token()};
  }
  static size_t ParkedBytesOf(std::string_view topic);

  // The topics that an offline session has missed. They cost no work until its client is back.
  struct Parked {
    TimeMs until = 0;
    TimeMs disconnected_at = 0;
    size_t bytes = 0;
    std::set<std::string, std::less<>> topics = {};
  };

  struct LostConnection {
    SessionId session;
    TimeMs connected_at = 0;
    TimeMs ended_at = 0;
  };

  Entry& Postpone(std::string_view topic);
  template <class Visit>
  void ForEachParked(session::PartitionId partition, Visit visit) const;
  void Park(std::string_view topic, const session::Session& session);
  void Unpark(const session::Session& session);
  void NoteGap(const LostConnection& lost) {
    cut_off_.try_emplace(lost.session, Gap{lost.connected_at - kQuietMs, true});
  }
  void ListParkedOf(const session::Session& session);
  // The next process finds only the writes that have followed the end of the connection.
  void ListIfEarlier(std::string_view topic, session::PartitionId partition, const Parked& parked);
  // For a session that is back. The log names the topic, since the correction can be lost, too.
  void ListFor(std::string_view topic, const session::Session& session);
  void NoteIfPassed(std::string_view topic, const session::Session& session);
  void ReviewLast(Entry* entry) const;
  bool IsDue(const Entry& entry) const { return stopping_ || env_.now >= entry.due_at; }

  KnownValues& known_;
  Entries entries_;
  std::deque<std::pair<TimeMs, Entries::iterator>> order_;  // all but the one from TakeDue()
  CutOff cut_off_;
  std::deque<LostConnection> lost_connections_;  // by ended_at
  TimeMs review_lost_from_ = 0;
  std::map<SessionId, Parked> parked_;
  size_t parked_bytes_ = 0;
  TimeMs sweep_at_ = 0;
  TimeMs warn_from_ = 0;
  bool stopping_ = false;
};

}  // namespace skein::shard::retained
