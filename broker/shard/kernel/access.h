// What clients may do, as their shard asks.
//
// Purpose: puts the topics that belong to the broker (auth/topic_rules.h), the node's access rules
// and those that came with a client's credentials before every way a message can take: SUBSCRIBE,
// PUBLISH, RETAIN, will, and delivery. Whoever is refused
// is told, and the operator's log says who, what and which rule (audit). Owner and thread: Core,
// confined to the shard. Limits: log lines as ClientLog has it; kRecheckSlice sessions a tick after
// a change of rules.
//
// A subscription was judged with the rules of its time. When they change, or when its filter is
// wider than what is allowed, each message is asked about before it goes to the session
// (Session::check_each): until its turn in Recheck() has come, that holds for every session.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/access/auth/access_rules.h"
#include "broker/access/auth/topic_rules.h"
#include "broker/shard/kernel/login_terms.h"
#include "broker/shard/kernel/services.h"

namespace skein::shard::clients {

// It has one of the broker's topics, and no node has made it: it goes no further. Asked about all
// that is published here or forwarded to here; whoever takes a client's message has asked before.
inline bool IsForged(Env& env, const mqtt::Message& message) {
  if (auth::ClientMayPublishTo(message.topic()) || message.from_broker()) [[likely]]
    return false;
  env.stats.Drop(DropReason::kNotAuthorized);
  env.Log(LogLevel::kWarn, "publish.refused",
          {{"topic", message.topic()}, {"rule", "the topic is the broker's own"}});
  return true;
}

class Access : private Uses<Env, ClusterMap, Journal, ConnectionTable, SessionTable,
                            SubscriptionTable, Quota, Permissions, Diagnostics> {
 public:
  static constexpr size_t kRecheckSlice = 500;

  explicit Access(Uses uses) : Uses(uses) {}

  // Other rules from now on; null: everything is allowed.
  void SetRules(std::shared_ptr<const auth::AccessRules> rules);
  // Other queues are declared, and their groups need another right than other groups.
  void RecheckWorkers() {
    permissions_.Outdate();
    pass_wanted_ = true;
  }
  // Built-in users or their roles have changed: connected clients get their new rights, or go.
  void RecheckUsers() { pass_wanted_ = true; }
  // Looks at the subscriptions of some sessions again. True if there are more.
  bool Recheck();
  // Bans and users may have changed with the rules: connected clients are asked about as well.
  struct Unwelcome {
    SlotAndGeneration client;
    Termination end;
  };
  void Reject(const Connection& connection, const Termination& end) {
    unwelcome_.push_back({{connection.slot, connection.generation}, end});
  }
  std::vector<Unwelcome> TakeUnwelcome() { return std::exchange(unwelcome_, {}); }
  bool has_findings() const { return !unwelcome_.empty() || !dropped_wills_.empty(); }
  // Transient sessions whose will has ended before it was due. ForcedCloses takes them.
  std::vector<SessionRef> TakeDroppedWills() { return std::exchange(dropped_wills_, {}); }
  // Sessions whose answers from `acl_url` are expired or missing. TopicQuestions takes them.
  std::set<SessionSlot>& unanswered() { return unanswered_; }

  // Gives the session of a built-in user its current rights; true: they are others, and Judge()
  // has to follow. A client whose credentials were revoked is noted as unwelcome. may_defer: rules
  // for which the node lacks the memory wait for the next login, and the client is unwelcome.
  bool RenewRights(session::Session& session, bool may_defer = false);
  // The session changed hands or rules: may it still have what it subscribed to?
  void Judge(session::Session& session);

  // PUBLISH by a connected client. False: it is to be refused with 0x87; the log has it.
  bool MayPublish(Connection& connection, session::Session& session, std::string_view topic,
                  bool retain);
  // A will in CONNECT. One that may not be published is dropped where mosquitto would let the
  // client in: on the broker's own topics, under another broker's rules or those of the
  // credentials, and for built-in users, who may have been imported. Else the client is refused.
  enum class WillFate : uint8_t { kKept, kDropped, kRefused };
  WillFate JudgeWill(const auth::Principal* client, std::string_view topic, bool retain) const;
  // Counts and logs kRefused.
  void NoteRefusedWill(const auth::Principal& client, std::string_view topic, bool retain,
                       const Connection& connection);
  // When the session gets it, and once more when it is published. False: the log has it.
  bool MayPublishWill(const session::Session& session, std::string_view topic, bool retain);
  // For the connection's will. delayed: the will waits, even if it is not held.
  WillLoginPtr LoginOf(const Connection& connection, const auth::Grant& grant,
                       const mqtt::Message& will, bool delayed) const;
  // Logs why the session's will ends, and removes it from the disk.
  void DropWillFor(session::Session& session, const char* why);
  // The will that has come due. That of a revoked login is dropped, trusted or not.
  bool MayPublishDueWill(session::Session& session, const session::Will& will);
  // The answer about the topic of the session's will has changed.
  void DropWillIfDenied(session::Session& session);
  // MayPublishDueWill() for a transient client whose node has failed: only its names and its
  // login are known.
  bool MayPublishWillOf(const std::string& client_id, const std::string& user_name,
                        const mqtt::Message& will, const WillLoginPtr& login);
  // By the client's rules and answers alone. False: the log has it.
  bool MayPublishWillAs(const auth::Principal& client, const mqtt::Message& will);
  // Counts and logs it. Returns false.
  bool RefuseWill(const auth::Principal& client, const mqtt::Message& will, const char* why);
  // SUBSCRIBE, `filter` as in the packet. False: SUBACK 0x87.
  bool MaySubscribe(session::Session& session, std::string_view filter);
  // The same for the past of that filter, which it needs besides.
  bool MayReadHistory(const session::Session& session, std::string_view filter);

  // A message with this topic may be given to the session; group: that it comes through, or null.
  bool MayReceive(const session::Session& session, std::string_view topic,
                  const routing::ShareRef* group) const {
    if (session.access_epoch == permissions_.epoch() && !session.check_each &&
        !session.asks_about_topics && session.tenant == 0) [[likely]]
      return true;
    return CheckDelivery(session, topic, group == nullptr ? "" : group->text());
  }
  // Logs that a message which has waited for the session may not be given to it any more.
  void NoteWithheld(const session::Session& session, const session::Delivery& delivery);

  LoginTerms& logins() { return logins_; }
  // Nothing: no reload, ban or tie has overtaken this login.
  std::optional<Termination> CheckLogin(const Connection& connection, std::string_view client_id,
                                        std::string_view user_name, uint64_t proof,
                                        const auth::WatchedLogin* watched) const;
  // The same for a change of its built-in user, if it has one.
  std::optional<Termination> CheckAccount(const auth::Grant& grant) const;
  // The session's built-in user was deleted, though another one may have its name now.
  bool IsOfDeletedUser(const session::Session& session) const {
    return StandingOf(session).state == auth::Standing::State::kDeleted;
  }

 private:
  bool CheckDelivery(const session::Session& session, std::string_view topic,
                     std::string_view group) const;
  auth::Standing StandingOf(const session::Session& session) const;
  bool LacksMemoryFor(const session::Session& session, const auth::Rights& rights) const;
  // Null: the session's login holds, as far as this node knows. login: of its will.
  const char* WhyRevoked(const session::Session& session, const WillLoginPtr& login) const;
  // The same; a session from the disk does not know its password, but its will knows its time.
  const char* WhyVoid(const session::Session& session, const session::Will& will) const;
  // The same for what a will remembers. own_name: without the tenant.
  const char* WhyRevoked(std::string_view own_name, const WillLoginPtr& login) const;
  void DropRevokedWill(session::Session& session);
  void ReviewTransientWill(session::Session& session);
  // On disk and on other nodes, too: whoever finds it there may not be able to tell any more.
  void DropWill(session::Session& session);
  // Where the login's own rules and the web server's answers are lost.
  bool MayPublishByNodeRules(const auth::Principal& client, const mqtt::Message& will,
                             const WillLoginPtr& login);
  bool MayPublishWillWith(auth::Principal client, const auth::Rights& rights,
                          const mqtt::Message& will);
  // Counts and logs a denial, and keeps it for the client's diagnosis.
  void Deny(const auth::Principal& client, const Connection* connection, DeniedAction action,
            std::string_view topic, std::string_view source);
  // A log line about a refusal, unless there were too many this second.
  void Audit(ClientLog::Kind kind, std::string_view event, const auth::Principal& client,
             const Connection* connection, std::string_view action, std::string_view topic,
             std::string_view source);
  bool CheckPublish(const auth::Principal& client, uint8_t actions, std::string_view topic,
                    const Connection* connection);
  // Nobody has asked about a superuser. So its messages wait unjudged, until each of its filters
  // has an answer or the client has reconnected.
  void Demote(session::Session& session);
  void CheckClient(const session::Session& session);
  // The session's principal, or one made of what is known.
  const auth::Principal& Of(const session::Session& session) const;

  LoginTerms logins_;
  // A pass over all sessions is finished before the next begins, or constant changes would keep the
  // last slots from ever being looked at.
  SessionSlot recheck_next_ = 0;  // 0: no pass is under way
  bool pass_wanted_ = false;
  std::vector<Unwelcome> unwelcome_;  // found by Recheck()
  std::vector<SessionRef> dropped_wills_;
  mutable std::set<SessionSlot> unanswered_;  // a delivery adds to it
  mutable auth::Principal unknown_;           // scratch of Of()
};

}  // namespace skein::shard::clients
