// Asks a login's TopicAuthority before the client's packets are handled.
//
// Purpose: Permissions decides without waiting, so the answers must be there first. A CONNECT waits
// in Admission, and any other packet in PacketReader. If an answer fails to come, the connection
// ends with 0x89 and the packet is not acknowledged. Thread: confined to the shard; replies come
// through ports.topic_reply. Limits: those of auth::TopicAnswers; kRecheckSlice sessions a turn.
// Source of the rules: docs/adr/0049.
#pragma once

#include <deque>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "broker/access/auth/topic_answers.h"
#include "broker/access/auth/unfinished_clients.h"
#include "broker/shard/clients/held_wills.h"
#include "broker/shard/clients/lifecycle.h"
#include "broker/shard/clients/subscribe_handler.h"
#include "broker/shard/kernel/services.h"
#include "broker/shard/publish/deliverer.h"

namespace skein::shard::clients {

class TopicQuestions final : public Module,
                             private Uses<Env, ConnectionTable, SessionTable, Permissions> {
 public:
  static constexpr SessionSlot kRecheckSlice = 500;

  TopicQuestions(Uses uses, Access* access, Lifecycle* lifecycle, HeldWills* held_wills,
                 publish::Deliverer* deliverer, const SubscribeHandler* subscribes)
      : Uses(uses),
        access_(*access),
        lifecycle_(*lifecycle),
        held_wills_(*held_wills),
        deliverer_(*deliverer),
        subscribes_(*subscribes) {}

  // Both return false if the packet has to wait until Connection::awaits_answers is false.
  // A CONNECT needs answers about its will, its session's filters and those of `auto_subscribe`.
  bool PrepareConnect(Connection& connection, const mqtt::Connect& connect, auth::Grant* grant);
  // bytes: all that has been read, from the frame on.
  bool Prepare(Connection& connection, const mqtt::Frame& frame, std::string_view bytes);

  // Asks about the filters and the will of a connected session, if their answer is expired or
  // missing.
  void RenewStanding(const session::Session& session);
  void OnReply(const AnsweredTopic& answered);
  void Recheck(auth::TopicRecheck order);

  bool OnTurn() override {
    if (!access_.unanswered().empty()) RenewUnanswered();
    return !walks_.empty() && WalkSome();
  }
  TimeMs NextWake() const override { return access_.unanswered().empty() ? kNever : env_.now; }

 private:
  struct HeldWill {
    auth::PrincipalPtr client;
    mqtt::MessagePtr message;
  };
  // The progress of a recheck.
  struct Walk {
    auth::TopicRecheck whom;
    std::vector<HeldWill> held_wills = {};  // they come before the sessions
    SessionSlot next = 0;
  };

  void AddQuestion(auth::TopicQuestion question);
  void AddPublish(const Connection& connection, const mqtt::Frame& frame);
  void AddSubscribe(const Connection& connection, const mqtt::Frame& frame);
  void AddSubscribes(const Connection& connection, std::string_view bytes);
  // For questions_.
  bool Require(Connection& connection, const auth::PrincipalPtr& client);
  uint64_t AuthenticatorOf(const auth::Principal& client) const;
  // connection: null for an offline session. session: null for a CONNECT.
  void Send(const Connection* connection, const session::Session* session,
            const auth::Principal& client);
  void OnReplyAboutWill(const AnsweredTopic& answered, auth::TopicAnswers::Outcome outcome);
  void OnReplyAboutFilter(Connection& connection, session::Session& session,
                          auth::TopicAnswers::Outcome outcome);
  void RenewUnanswered();
  void AskAboutDelayedWill(const session::Session& session);
  // For a session from the store: returns its client as its last connection shows it, without
  // answers. Returns null if it has no will about which an authority is known to be asked.
  auth::PrincipalPtr RecoverAskingClient(const session::Session& session) const;
  // The same for a held will.
  auth::PrincipalPtr RecoverAskingClient(const Wills::Due& will) const;
  // Gives the client its rules and empty answers. Returns null if nobody is asked about it.
  auth::PrincipalPtr MakeAsking(auth::Principal client, bool built_in) const;
  void AskAboutHeldWill(HeldWill will);
  void RecheckSession(const auth::TopicRecheck& order, session::Session& session);
  bool Concerns(const auth::TopicRecheck& order, const auth::Principal& client) const;
  bool WalkSome();

  Access& access_;
  Lifecycle& lifecycle_;
  HeldWills& held_wills_;
  publish::Deliverer& deliverer_;
  const SubscribeHandler& subscribes_;
  std::vector<auth::TopicQuestion> questions_;  // scratch: those of one packet
  std::deque<Walk> walks_;
  absl::flat_hash_map<const auth::TopicAnswers*, HeldWill> asked_wills_;
  auth::UnfinishedClients unfinished_;
};

}  // namespace skein::shard::clients
