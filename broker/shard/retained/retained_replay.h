// Retained messages for new subscriptions.
//
// Purpose: after SUBSCRIBE, sends the retained messages that match, as the Retain Handling option
// asks [MQTT-3.3.1-9..11]. A wildcard may match more than a client's queue holds, so a replay goes
// at the pace of its client, in slices between other work. Thread: confined to the shard; the
// retained store is shared and has its own lock. Limits: one replay per (session, filter), the
// later one. A turn examines Limits::retained_slice topics for all sessions, which take turns: a
// session has kSlice of them, and its replays are served in the order they were asked for. So
// filters that examine very many topics and match none delay each other, and hardly anybody else.
// Where messages wait for the client, a replay adds one for every two that leave. It ends with its
// subscription. That of a durable session rests while the client is away (session::ReplayMark), and
// then repeats its QoS 0 messages: nobody knows which of them arrived.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/retained/outdated_topics.h"
#include "broker/shard/retained/outlet.h"

namespace skein::shard::retained {

class RetainedReplay
    : private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable, SubscriptionTable> {
 public:
  static constexpr size_t kSlice = 256;
  static constexpr size_t kFilters = 1'024;      // that may be asked for in vain, see Start()
  static constexpr uint32_t kMarkEvery = 1'024;  // messages; a restart repeats at most so many

  enum class Plan : uint8_t {
    kNone,
    kInMemory,
    kMarked,  // the Subscribed record has to say so
  };

  RetainedReplay(Uses uses, OutdatedTopics* outdated) : Uses(uses), outdated_(*outdated) {}

  // existed: the subscription replaced one with the same filter; changed: with other options.
  Plan PlanFor(const session::Session& session, std::string_view filter,
               const routing::SubscriptionOptions& options, bool existed, bool changed);
  // suback: the ordinal of the SUBACK if it is held: nothing is sent before it.
  void Start(session::Session& session, std::string_view filter, Plan plan, uint64_t suback);
  // See CallerTransport::EndRead(). The caller must have the right to receive the topic.
  void ReadFor(session::Session& caller, std::string_view topic) {
    Add(&WaitingOf(caller), {.mark = {std::string(topic), {}}});
  }

  // The session's client has its CONNACK, so the replays of its last connection go on.
  void OnResumed(const session::Session& session) {
    const session::QueueNotes* const notes = session.notes_if_any();
    if (notes != nullptr && !notes->replays.empty())
      resumed_.push_back({session.slot(), session.token()});
  }

  bool IsReplaying(const session::Session& session) const {
    return of_session_.contains(session.token());
  }

  bool BeginTurn(Outlet* outlet) {
    left_ = env_.limits.retained_slice;
    return Run(outlet);
  }
  // Goes on while the turn has something left. True if there is more that need not wait.
  bool Run(Outlet* outlet) { return (!waiting_.empty() || !resumed_.empty()) && RunSome(outlet); }

 private:
  struct Replay {
    session::ReplayMark mark;
    uint64_t suback = 0;
    uint64_t number = 0;
    bool marked = false;                               // the store has a mark of it
    bool repeating = false;                            // the reader has not passed mark.after yet
    uint32_t unmarked = 0;                             // messages since the store's mark
    std::unique_ptr<RetainedReader> reader = nullptr;  // null: its turn has not come
  };
  struct Waiting {
    SessionRef session;
    SlotAndGeneration connection;
    uint64_t spent = 0;  // of Outbound::sent(), what earns the replay no more turns
    std::deque<Replay> replays;
    absl::flat_hash_map<std::string, uint64_t> newest;  // filter -> number: older ones end
  };
  enum class Progress { kDone, kMore, kWait };

  bool IsUnderWay(const session::Session& session, std::string_view filter) const;
  bool MayMatch(std::string_view filter);
  // Of a connected session, with the replays that its last connection has left.
  Waiting& WaitingOf(session::Session& session);
  void Add(Waiting* waiting, Replay replay);
  // Its connection has ended: the replays are left with the session.
  void Suspend(Waiting* waiting, session::Session& session);
  // None: the subscription has ended.
  std::optional<routing::SubscriptionOptions> OptionsOf(const session::Session& session,
                                                        std::string_view filter) const;
  void Store(const session::Session& session, const Replay& replay, bool over);

  bool RunSome(Outlet* outlet);
  // kDone: nothing is left for the session. *steps: what it may cost, and in the end what is left.
  Progress Serve(Waiting* waiting, int64_t* steps, Outlet* outlet);
  Progress Slice(Waiting* waiting, session::Session& session, Replay* replay, int64_t* steps,
                 Outlet* outlet);
  Progress ServeRead(Connection& caller, Replay* read, Outlet* outlet);
  // Returns null if it is about $SYS, and the broker says nothing about itself.
  std::unique_ptr<RetainedReader> Open(std::string_view filter) const;
  // The session takes another message now, and neither that nor a live one is dropped for it.
  static bool HasTurn(Waiting* waiting, const session::Session& session, const Outlet& outlet);
  // False: the session has it already, or does not want it.
  bool Offer(session::Session& session, const routing::SubscriptionOptions& options,
             const mqtt::MessagePtr& message, Replay* replay, Outlet* outlet);

  OutdatedTopics& outdated_;
  std::vector<SessionRef> resumed_;
  std::list<Waiting> waiting_;
  absl::flat_hash_map<uint64_t, std::list<Waiting>::iterator> of_session_;  // by token
  uint64_t number_ = 0;
  int64_t left_ = 0;  // topics, of this turn
  std::vector<mqtt::MessagePtr> found_;
};

}  // namespace skein::shard::retained
